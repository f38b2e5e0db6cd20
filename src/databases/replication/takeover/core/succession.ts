/** Ranks followers for the writes, and continues the history of a database after a takeover. */
import { type History, isBehind } from '../../core/lineage.ts'
import type { WalPosition, StateVersion } from '../../core/state.ts'
import { type SwitchPoint, switchPointsSince, isBeyond, type WriterRecord } from './record.ts'

export interface Contender {
  readonly peerId: string
  /** The relative weight of its node. */
  readonly capacity: number
  /** Its round trip to the primary; null if that is not measured. */
  readonly roundTripMs: number | null
}

/** A follower as it answers a poll. */
export interface Rival extends Contender, Pick<StateVersion, 'epoch' | 'sequence'> {}

/** More than a primary can have given out beyond a follower that takes over by itself. */
const SEQUENCE_MARGIN = 1_000_000

/** Sorts the best first: by capacity, then by distance. */
export function byFitness(a: Contender, b: Contender): number {
  const distance = ({ roundTripMs }: Contender): number => roundTripMs ?? Number.MAX_SAFE_INTEGER
  return b.capacity - a.capacity || distance(a) - distance(b) || (a.peerId < b.peerId ? -1 : 1)
}

/** Sorts the best first: by freshness, then by fitness. */
export function byFreshness(a: Rival, b: Rival): number {
  return b.epoch - a.epoch || b.sequence - a.sequence || byFitness(a, b)
}

/** The history of a follower that has become the primary with the state `held`. */
export function historyAfter(switchPoint: SwitchPoint, held: StateVersion, run: string): History {
  const reserved = held.sequence + SEQUENCE_MARGIN * (switchPoint.nextEpoch - held.epoch)
  const ended = [
    {
      run: switchPoint.run,
      sequence: switchPoint.isLossless ? reserved : switchPoint.sequence,
      mark: null,
    },
  ]
  const { identity } = held
  return {
    identity,
    epoch: switchPoint.nextEpoch,
    run,
    reserved,
    ended,
    origin: null,
    isAgreed: true,
  }
}

/** How a deposed primary finds its file. */
export interface Left {
  readonly history: History
  readonly mark: WalPosition
  /** Whether the present run has let any write begin. */
  readonly hasWritten: boolean
  /** See `History.completeAt`. */
  readonly completeAt?: History['completeAt']
}

/** Whether the file may have commits that a takeover has left behind. In doubt it has. */
export function hasUnmerged(record: WriterRecord, left: Left): boolean {
  const { history, mark, hasWritten, completeAt } = left
  const [switchPoint, ...later] = switchPointsSince(record, history)
  if (switchPoint === undefined || later.some(({ epoch }) => epoch <= switchPoint.epoch))
    return true
  // Checkpoints move the file on without a commit.
  if (completeAt?.run === switchPoint.run && completeAt.sequence <= switchPoint.sequence)
    return false
  const before = history.ended.at(-1)
  // Opening a file advances its log position, so the one recorded at the start is used.
  const last = hasWritten || before?.run !== switchPoint.run ? { run: history.run, mark } : before
  if (last.run !== switchPoint.run || last.mark === null || switchPoint.mark === null) return true
  return isBehind(switchPoint.mark, last.mark)
}

/**
 * Says what a follower with an earlier epoch does before it follows the writer of the record.
 * Returns null if no takeover has happened since its state.
 * @param deposedIn the epoch of the record by which the copy has stepped down as primary, or 0.
 * It has judged its file against the takeovers up to that one.
 */
export function yieldOf(
  record: WriterRecord,
  held: StateVersion,
  deposedIn: number,
): { readonly isAhead: boolean; readonly keepsAside: boolean } | null {
  const cuts = switchPointsSince(record, held)
  const wasDeposed = deposedIn > held.epoch
  if (cuts.length === 0 && !wasDeposed) return null
  const keepsAside = cuts.some(
    (switchPoint) => switchPoint.nextEpoch > deposedIn && isBeyond(switchPoint, held),
  )
  return { isAhead: keepsAside || wasDeposed, keepsAside }
}
