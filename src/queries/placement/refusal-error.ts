/** Turns the router's refusal into an error that says why no copy takes the request. */
import type { Decision } from '../routing/core/types.ts'
import { ERRORS, MeshError } from '../../base/errors.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { unsupportedError } from '../transactions/engine-transactions.ts'
import { askWhyUnready } from './peer-attempt.ts'
import type { PlacementDeps, Route } from './types.ts'
import { isStatement, type Routable } from './routable.ts'

/** Refusal codes for which it is worth asking the unready copies why they are not ready. */
const blameCopies: ReadonlySet<string> = new Set([
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
])

/** `isLast` is false if the refusal only leads to a wait for a primary. */
export async function refusalError(
  deps: PlacementDeps,
  { code, explanation }: Extract<Decision, { kind: 'refuse' }>,
  { request, hints: { localOnly }, isLast, among }: Route & { request: Routable; isLast: boolean },
): Promise<MeshError> {
  const unable = withoutTransactions(deps, request)
  if (unable !== null) return unsupportedError(unable)
  const { database } = request
  const nextStep = localOnly
    ? 'Leave out the hint local-only, which keeps the query on this node.'
    : deps.databases.get(database).listed.length > 0 && blameCopies.has(code)
      ? `Run rdb db:nodes ${database}. The URL must list the primary, and the node must be able to log in there.`
      : !isStatement(request) && code === 'ERR_NO_PRIMARY'
        ? `${ERRORS.ERR_NO_PRIMARY.nextStep} A transaction that only reads can begin on any copy: readOnly, or --read-only.`
        : undefined
  const own = deps.databases.get(database).local?.engine.refusal?.() ?? null
  const elsewhere =
    blameCopies.has(code) && !localOnly && request.visited.length === 0 && isLast
      ? await unreadyReasons(deps, request)
      : []
  const suggestion =
    code === 'ERR_DATABASE_UNKNOWN' ? didYouMean(database, deps.databases.names()) : ''
  // Put the copies' own reasons first, because the router only knows that they are not ready.
  const message = [own?.message, ...elsewhere, explanation.reason + suggestion, among?.reason]
    .filter((sentence) => typeof sentence === 'string')
    .reduce((all, next) => `${all.replace(/\.$/, '')}. ${next}`)
  return new MeshError(code, message, {
    ...(nextStep === undefined ? {} : { nextStep }),
    ...(own === null ? {} : { nextStep: own.nextStep }),
    details: { ...own?.details, database, node: deps.self.name, started: 'no' },
  })
}

/**
 * Asks the peers whose copies are not ready for the reason. Returns texts of the form `NAME:
 * reason`.
 */
function unreadyReasons(deps: PlacementDeps, request: Routable): Promise<readonly string[]> {
  const { databases, peerName } = deps
  return databases.get(request.database).unreadyReasons(async (peerId) => {
    const reason = await askWhyUnready(deps, peerId, request.database)
    return reason === null ? null : `${peerName(peerId)}: ${reason}`
  })
}

/**
 * Returns the local engine if the request needs transactions and that engine lacks them; else null.
 */
export function withoutTransactions(
  { databases }: PlacementDeps,
  { database, transaction }: Routable,
): QueryEngine | null {
  const engine = transaction === undefined ? undefined : databases.get(database).local?.engine
  return engine === undefined || engine.begin !== undefined ? null : engine
}
