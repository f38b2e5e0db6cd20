/**
 * Notices several processes with one identity that identity-guard.ts has not told apart, such as
 * those that cannot reach each other. Each process outranks the records of the others in turn, so
 * earlier runs of the member keep coming back. After a restart, the earlier run never comes back.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { MemberRecord } from '../types.ts'

/** A single return may be an old record of a run whose clock was ahead. */
const RETURNS_MIN = 2
/** Twins outrank each other at least every two minutes (own-record.ts). */
const FORGET_MS = 300_000
const MEMBERS_MAX = 1_024
const RUNS_MAX = 16

interface Runs {
  /** The latest record of each recent run, the present run first. */
  readonly records: readonly MemberRecord[]
  readonly returns: number
  readonly atMs: number
}

export class Twins {
  readonly #runs = new RecentMap<string, Runs>(MEMBERS_MAX)

  /** A record of another run has outranked the one that was held. */
  handleNewRun(nowMs: number, held: MemberRecord, next: MemberRecord): void {
    const known = this.#runs.get(next.peerId)
    const earlier = known?.records.find(({ datagramEpoch }) => datagramEpoch === next.datagramEpoch)
    if (earlier !== undefined && earlier.incarnation >= next.incarnation) return
    // This node holds its own record throughout, so each return of its twin stands for two.
    const step = earlier === known?.records[0] ? RETURNS_MIN : 1
    const returns = known === undefined || earlier === undefined ? 0 : known.returns + step
    const others = (known?.records ?? []).filter(
      ({ datagramEpoch }) =>
        datagramEpoch !== next.datagramEpoch && datagramEpoch !== held.datagramEpoch,
    )
    const records = [next, held, ...others].slice(0, RUNS_MAX)
    this.#runs.set(next.peerId, { records, returns, atMs: nowMs })
  }

  /** Returns the records of the two latest processes while a member has a twin; otherwise null. */
  of(nowMs: number, peerId: string): readonly MemberRecord[] | null {
    const runs = this.#runs.get(peerId)
    const isCurrent = runs !== undefined && nowMs - runs.atMs < FORGET_MS
    return isCurrent && runs.returns >= RETURNS_MIN ? runs.records.slice(0, 2) : null
  }
}
