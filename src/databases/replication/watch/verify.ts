/**
 * `rdb db:verify`: every copy hashes its files and compares them with its own state. Then the state
 * of each follower is compared with the source's state of the same stamp, so that writes may go on.
 * Copies that follow nobody are compared by the digests of their tables.
 */
import { randomUUID } from 'node:crypto'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { type Clock, pause, waitAtMost } from '../../../base/time/clock.ts'
import type { DatabaseOffer } from '../../../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import type { Database } from '../../database.ts'
import type { VerificationProgress, VerifiedCopyView } from '../../views.ts'
import { isWaitingPrimary, copyRoleOf } from '../core/offered-role.ts'
import type { Answers, Ask, Findings } from './wire.ts'

export interface VerifyDeps {
  readonly membership: Pick<MembershipPlane, 'self' | 'nameOf'>
  readonly ask: Ask
  readonly signal: AbortSignal
  readonly clock: Clock
}

type Outcome = Pick<VerifiedCopyView, 'verdict'> &
  Partial<Pick<VerifiedCopyView, 'note' | 'sequence' | 'digest'>>

interface Copy extends Pick<VerifiedCopyView, 'node' | 'peerId' | 'part'> {
  readonly offer: DatabaseOffer
  checked: Answers['check']
  /** Null until it is decided. */
  outcome: Outcome | null
}

const PROGRESS_MS = 500
/** A follower gets this many tries to reach the state that the source had after its check. */
const CATCH_UP_TRIES = 40
const CATCH_UP_PAUSE_MS = 250
const NAMED_MAX = 5

export async function* verifyCopies(
  database: Database,
  deps: VerifyDeps,
): AsyncGenerator<VerificationProgress> {
  const copies = copiesOf(database, deps)
  const progress = { isDone: false }
  const work = compare(database, copies, deps).finally(() => {
    progress.isDone = true
  })
  const sum = (field: 'doneBytes' | 'totalBytes'): number =>
    copies.reduce((bytes, { checked }) => bytes + checked[field], 0)
  for (;;) {
    await waitAtMost(deps.clock, PROGRESS_MS, work)
    deps.signal.throwIfAborted()
    if (progress.isDone) break
    yield { kind: 'hashing', doneBytes: sum('doneBytes'), totalBytes: sum('totalBytes') }
  }
  const views = copies.map(({ node, peerId, part, checked, outcome }): VerifiedCopyView => {
    const { verdict = 'not-compared', sequence = null, digest = null, note = null } = outcome ?? {}
    return { node, peerId, part, verdict, sequence, digest, hashedBytes: checked.doneBytes, note }
  })
  const view = {
    database: database.name,
    hasDifferences: views.some(({ verdict }) => verdict === 'differs' || verdict === 'damaged'),
    isComplete: views.every(({ verdict }) => !['not-compared', 'unreachable'].includes(verdict)),
    copies: views,
  }
  yield { kind: 'done', view }
}

/** Lists the copies, the best reference first. */
function copiesOf(database: Database, { membership: { self, nameOf } }: VerifyDeps): Copy[] {
  const { offer: own, primary } = database
  const local = own === null ? [] : [{ peerId: self.peerId, offer: own, state: 'alive' }]
  const rank = ({ peerId, part, offer }: Copy): number =>
    (part === 'source' ? (peerId === primary?.peerId ? 8 : 4) : part === 'plain' ? 2 : 0) +
    Number(offer.role === 'primary')
  return [...local, ...database.remoteCopies()]
    .map(({ peerId, offer, state }): Copy => {
      const outcome: Outcome | null =
        state === 'failed' || state === 'left'
          ? { verdict: 'unreachable', note: `its node has ${state}` }
          : offer.engine === 'duckdb'
            ? null
            : notCompared(`it is served by the engine ${offer.engine}`)
      const checked = { doneBytes: 0, totalBytes: 0, findings: null }
      const part = isWaitingPrimary(peerId, offer) ? 'source' : copyRoleOf(offer)
      return { node: nameOf(peerId), peerId, part, offer, checked, outcome }
    })
    .sort((a, b) => rank(b) - rank(a) || a.node.localeCompare(b.node))
}

async function compare(
  { name: database }: Database,
  copies: readonly Copy[],
  deps: VerifyDeps,
): Promise<void> {
  const id = randomUUID()
  const open = (): Copy[] => copies.filter(({ outcome }) => outcome === null)
  const each = async (work: (copy: Copy) => Promise<Outcome | null>): Promise<void> => {
    await Promise.all(
      open().map(async (copy) => {
        copy.outcome = await work(copy).catch(failureOf)
      }),
    )
  }
  const own = open().filter(({ part }) => part !== 'follower')
  await each(async (copy) => {
    const withTables = own.length > 1 && own.includes(copy)
    while (copy.checked.findings === null) {
      deps.signal.throwIfAborted()
      copy.checked = await deps.ask(copy.peerId, { type: 'check', database, id, withTables })
    }
    return damageOf(copy, copy.checked.findings)
  })
  // A damaged source still knows what its followers should have.
  const reference = own.find(({ checked }) => checked.findings !== null)
  const source = reference?.part === 'source' ? reference : undefined
  await each(async (copy) => {
    if (copy.part === 'follower') return await compareStates(database, copy, source, deps)
    if (copy !== reference && reference !== undefined) return compareTables(copy, reference)
    const { states } = await deps.ask(copy.peerId, { type: 'states', database })
    const skipped = copy.checked.findings?.skipped ?? 0
    const note = skipped === 0 ? null : `${skipped} blocks were being written, and were left out`
    return { verdict: 'reference', ...states.at(-1), note }
  })
}

function damageOf({ part }: Copy, { damaged }: Findings): Outcome | null {
  if (damaged.length === 0) return null
  const note =
    part === 'follower'
      ? `${new Intl.ListFormat('en-GB').format(damaged)} had changed on its disk. It mends itself`
      : `${new Intl.ListFormat('en-GB').format(damaged)} changed on its disk without a write. Check the disk. Save a follower's copy with rdb db:export before this node restarts`
  return { verdict: 'damaged', note }
}

async function compareStates(
  database: string,
  follower: Copy,
  source: Copy | undefined,
  { ask, clock, signal }: VerifyDeps,
): Promise<Outcome> {
  const statesOf = ({ peerId }: Copy): Promise<Answers['states']> =>
    ask(peerId, { type: 'states', database })
  let wanted: number | undefined
  for (let tries = 1; ; tries++) {
    const { states, isRefusing, problem } = await statesOf(follower)
    const [held] = states
    if (isRefusing) return { verdict: 'differs', ...held, note: problem }
    if (held === undefined || follower.offer.server?.report === null)
      return notCompared(problem ?? 'it had no whole state yet')
    const known = source && (await statesOf(source).catch(() => undefined))?.states
    if (known === undefined)
      return { ...notCompared('its files are whole, but no source answers'), ...held }
    wanted ??= known.at(-1)?.sequence ?? 0
    const same = known.find(
      ({ identity, run, sequence }) =>
        identity === held.identity && run === held.run && sequence === held.sequence,
    )
    if (same !== undefined && same.digest !== held.digest)
      return { verdict: 'differs', ...held, note: 'the source has other files for this state' }
    if (held.digest === known.at(-1)?.digest || (same !== undefined && held.sequence >= wanted))
      return { verdict: 'equal', ...held }
    if (tries === CATCH_UP_TRIES || signal.aborted) {
      const why = problem === null ? '' : `: ${problem}`
      return { ...notCompared(`its files are whole, but it is behind the source${why}`), ...held }
    }
    await pause(clock, CATCH_UP_PAUSE_MS, signal)
  }
}

function compareTables(copy: Copy, reference: Copy): Outcome {
  const [own, other] = [copy, reference].map(({ checked }) => checked.findings?.tables ?? null)
  if (!own || !other) return notCompared('it follows nobody, and has too many tables')
  const [ours, theirs] = [own, other].map((all) => new Map(all.map((one) => [one.name, one])))
  const differing: string[] = []
  const unknown: string[] = []
  for (const name of new Set([...own, ...other].map((table) => table.name))) {
    const [a, b] = [ours?.get(name), theirs?.get(name)]
    const differs = (field: 'rows' | 'digest'): boolean =>
      a?.[field] !== null && b?.[field] !== null && a?.[field] !== b?.[field]
    if (a === undefined || b === undefined || differs('rows') || differs('digest'))
      differing.push(name)
    else if (a.digest === null || b.digest === null) unknown.push(name)
  }
  if (differing.length > 0) {
    const note = `it differs from ${reference.node} in ${named(differing)}. Let it follow, or copy the right data to it`
    return { verdict: 'differs', note }
  }
  return unknown.length === 0
    ? { verdict: 'equal', note: 'it follows nobody; its tables have the same columns and rows' }
    : notCompared(`no difference was found, but there is no digest of ${named(unknown)}`)
}

function named(names: readonly string[]): string {
  const more = names.length - NAMED_MAX
  return new Intl.ListFormat('en-GB').format(
    more > 0 ? [...names.slice(0, NAMED_MAX), `${more} more`] : names,
  )
}

function notCompared(note: string): Outcome {
  return { verdict: 'not-compared', note }
}

function failureOf(error: unknown): Outcome {
  const isLost = error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE'
  return { verdict: isLost ? 'unreachable' : 'not-compared', note: errorMessage(error) }
}
