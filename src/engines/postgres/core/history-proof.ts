/**
 * Decides whether a replica has the history of the primary in use. The number of its timeline does
 * not prove that: two servers that are promoted apart pick the same one.
 *
 * A replica that is ahead of the primary has another history. One that replays a commit and keeps
 * step with the primary has the same, unless a twin of the primary could have led it there.
 */

export interface Comparison {
  readonly replayed: bigint
  /** Identifies the last commit that the replica has replayed. */
  readonly commit: string | null
  /** Positions of the primary and of its twins, all read after `replayed`. */
  readonly primary: bigint
  readonly twins: readonly bigint[]
}

/** Any server may jump to the start of a WAL segment, so such a position proves nothing. */
const SEGMENT_BYTES_MIN = 1n << 20n

export class HistoryProof {
  isProved = false
  #last: Comparison | null = null

  /** Returns whether the replica has the primary's history at this moment. */
  compare(now: Comparison): boolean {
    const { replayed, commit, primary, twins } = now
    const last = this.#last
    this.#last = now
    if (replayed > primary || replayed % SEGMENT_BYTES_MIN === 0n || twins.includes(replayed))
      return false
    const isLevel = replayed === primary
    if (last === null || last.commit === commit) return isLevel
    const hasCaughtUp = last.replayed < last.primary && last.primary <= replayed
    this.isProved = isLevel || (hasCaughtUp && twins.every((twin) => twin < replayed))
    return this.isProved
  }
}
