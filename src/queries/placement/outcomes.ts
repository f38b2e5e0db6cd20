/** Tells from an error how an attempt has ended. core/next-step.ts decides what follows. */
import { MeshError, type ErrorCode } from '../../base/errors.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { Outcome, OutcomeKind } from './core/next-step.ts'
import { copyBehind } from './own-writes.ts'
import { isStatement, type Routable } from './routable.ts'

/** An outcome, and the error that the client gets if it is the one that explains the failure. */
export interface Setback extends Outcome {
  readonly error?: Error | undefined
}

/** The errors of a copy or of the way to it. Any other belongs to the statement. */
const KINDS: Partial<Record<ErrorCode, OutcomeKind>> = {
  ERR_OVERLOADED: 'busy',
  ERR_FORBIDDEN: 'refused',
  ERR_QUORUM_LOST: 'refused',
  ERR_TRANSACTION_UNSUPPORTED: 'refused',
  ERR_TOO_STALE: 'refused',
  ERR_NOT_SERVING: 'absent',
  ERR_NOT_PRIMARY: 'absent',
  ERR_NO_PRIMARY: 'absent',
  ERR_NO_HEALTHY_PEER: 'absent',
  ERR_DATABASE_UNKNOWN: 'absent',
  ERR_DRAINING: 'absent',
  ERR_HOP_LIMIT: 'absent',
  ERR_PROTOCOL: 'absent',
  ERR_INTERNAL: 'absent',
  ERR_PEER_UNREACHABLE: 'unreachable',
  ERR_QUERY_BROKEN: 'unreachable',
}
/** An operator must see these, although a peer goes on to another copy. */
const FAULTS: ReadonlySet<ErrorCode> = new Set(['ERR_FORBIDDEN', 'ERR_PROTOCOL', 'ERR_INTERNAL'])

export function kindOfCode(code: ErrorCode): OutcomeKind {
  return KINDS[code] ?? 'failed'
}

export function outcomeOf(
  error: Error,
  request: Routable,
  isHere: boolean,
): Pick<Outcome, 'kind' | 'mayHaveRun'> {
  if (!(error instanceof MeshError)) return { kind: 'failed' }
  if (copyBehind(error) !== null) return { kind: 'behind' }
  const { code, details } = error
  const kind = kindOfCode(code)
  // Only the primary can run a writing part of a transaction, and its error says what to do.
  const isWritingPart = request.transaction?.scope === 'part' && request.access === 'write'
  const isOfThisNode = isHere && (FAULTS.has(code) || code === 'ERR_DRAINING')
  if (kind === 'failed' || isOfThisNode || (isWritingPart && kind === 'refused'))
    return { kind: 'failed' }
  if (!isStatement(request)) return { kind }
  const { started = isHere && kind !== 'unreachable' ? 'no' : 'unknown', loss } = details
  const mayHaveRun = started !== 'no'
  if (loss === 'ended' || loss === 'lost' || loss === 'crashed') return { kind: loss, mayHaveRun }
  if (!mayHaveRun || kind === 'busy' || kind === 'refused') return { kind, mayHaveRun }
  return { kind: kind === 'unreachable' ? 'lost' : 'ended', mayHaveRun }
}

/**
 * Whether this node turned down a peer's query without starting it, for a routine reason such as
 * overload. The peer then tries a different node.
 */
export function isDeclined({ visited, transaction }: QueryRequest, error: unknown): boolean {
  if (visited.length === 0 || transaction !== undefined || !(error instanceof MeshError))
    return false
  const { code, details } = error
  return details['started'] === 'no' && kindOfCode(code) !== 'failed' && !FAULTS.has(code)
}
