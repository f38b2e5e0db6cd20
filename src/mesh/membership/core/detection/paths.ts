/**
 * Tracks how this node's own packets reach each member (extension), so that a working fallback does
 * not hide a broken path.
 *
 * - `unknown`: not pinged yet.
 * - `direct`: it answers datagrams.
 * - `inbound-only`: its datagrams have arrived since the losses began, but it answers none of ours.
 * - `indirect-only`: nothing of its own arrives, but helpers reach it.
 * - `stream-only`: only its libp2p connection answers, so UDP is blocked.
 * - `none`: nothing at all.
 *
 * A path is broken when so many direct pings in a row go unanswered that chance does not explain
 * it: at least DEGRADED_AFTER_MIN, and so many that a path like the others would lose them all with
 * a chance of at most CHANCE. Pings are counted, not seconds, because the size of the mesh decides
 * how often one member is probed; the prober repeats a lost ping at once, so a finding takes
 * seconds. RESTORED_AFTER acks in a row restore a path: a single one would let a path that loses
 * most of its packets break and recover all day.
 *
 * The chance that a path like the others loses n pings in a row is Laplace's rule of succession
 * applied n times:
 *
 *   chance(n) = ∏ i = 0 … n−1  min(LOSS_RATIO_MAX, max(r, (lost + 1 + i) / (lost + acked + 2 + i)))
 *
 * `acked` and `lost` are the pings to other members since this run of losses began, and r is this
 * node's loss ratio. With few pings to compare it stays careful, with many it is quick; the n-th
 * power of a plain ratio would now and then fall below CHANCE by mistake. When DEGRADED_AFTER_MAX
 * pings to any members in a row get no ack, this node is deaf, and every run of DEGRADED_AFTER_MIN
 * counts.
 *
 * Simulated with one ping a second: no false finding in 20 node-hours each at 2 to 100 members and
 * 10 to 30 % loss each way. One broken path is found after 39 pings among 2 members, 17 among 3 and
 * 12 among 10 or more; at 30 % loss elsewhere after 26 to 40.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Path, PathFinding } from '../types.ts'

export const DEGRADED_AFTER_MIN = 8
export const DEGRADED_AFTER_MAX = 40
/** The chance below which a run of losses is no accident. */
export const CHANCE = 1e-6
export const RESTORED_AFTER = 3
/**
 * The ratio whose DEGRADED_AFTER_MAX-th power is CHANCE: a network that loses more of its round
 * trips cannot be told from a broken path.
 */
export const LOSS_RATIO_MAX = CHANCE ** (1 / DEGRADED_AFTER_MAX)
/** The largest `membersMax`. */
const PATHS_MAX = 100_000

/** Pings to other members that ended in an ack, and those lost before such an ack. */
export interface SettledPings {
  readonly acked: number
  readonly lost: number
}

/** The chance that a path like the others loses `run` pings in a row; see the file header. */
export function chanceOfRun(run: number, { acked, lost }: SettledPings, lossRatio: number): number {
  let chance = 1
  for (let i = 0; i < run && chance > CHANCE; i++)
    chance *= Math.min(LOSS_RATIO_MAX, Math.max(lossRatio, (lost + 1 + i) / (lost + acked + 2 + i)))
  return chance
}

export interface PathChange {
  readonly from: PathFinding
  readonly to: PathFinding
}

const DEGRADED_REASONS: Readonly<Partial<Record<PathFinding, string>>> = {
  'inbound-only': 'its datagrams arrive here, but it does not answer ours',
  'indirect-only': 'other members reach it with datagrams, this node does not',
  'stream-only': 'it answers over its connection, but not over UDP',
}

/**
 * The event for a change, or null if it needs none. A member that is gone is reported as failed
 * instead.
 */
export function pathChangeEvent({ from, to }: PathChange): {
  readonly type: 'path-degraded' | 'path-restored'
  readonly reason: string
} | null {
  const reason = DEGRADED_REASONS[to]
  if (reason !== undefined) return { type: 'path-degraded', reason }
  // A member that returns from `none` is reported as joined.
  return to === 'direct' && DEGRADED_REASONS[from] !== undefined
    ? { type: 'path-restored', reason: 'it answers datagrams again' }
    : null
}

/** A path, and the run of losses under way on it. */
interface PathState {
  readonly path: { -readonly [Field in keyof Path]: Path[Field] }
  ackedInARow: number
  firstLossMs: number
  /** Totals of settled pings when the run began. */
  ackedBefore: number
  lostBefore: number
  isExplained: boolean
}

export class PathTracker {
  readonly #states = new RecentMap<string, PathState>(PATHS_MAX)
  /**
   * Settled pings of all members. A loss counts when an ack ends its run, so that a broken path
   * does not distort the baseline for the others.
   */
  #acked = 0
  #lost = 0
  /** Pings lost to any member since the last ack from any member. */
  #lostSinceAck = 0

  noteAck(nowMs: number, peerId: string): PathChange | null {
    const state = this.#state(nowMs, peerId)
    const { path } = state
    this.#lostSinceAck = 0
    if (path.finding === 'unknown' || path.finding === 'direct') {
      this.#acked++
      this.#lost += path.lostInARow
    }
    path.lastAckMs = nowMs
    state.isExplained = true
    path.lostInARow = 0
    state.ackedInARow++
    return path.finding === 'unknown' || state.ackedInARow >= RESTORED_AFTER
      ? this.#setFinding(nowMs, state, 'direct')
      : null
  }

  /** A direct ping got no ack in time, while this node loses `lossRatio` of all its pings. */
  noteLost(nowMs: number, peerId: string, lossRatio: number): PathChange | null {
    const state = this.#state(nowMs, peerId)
    const { path } = state
    if (path.lostInARow === 0) {
      state.firstLossMs = nowMs
      state.ackedBefore = this.#acked
      state.lostBefore = this.#lost
    }
    path.lostInARow++
    state.ackedInARow = 0
    const others = { acked: this.#acked - state.ackedBefore, lost: this.#lost - state.lostBefore }
    const isDeaf = ++this.#lostSinceAck >= DEGRADED_AFTER_MAX
    // A conclusion holds until the next ack.
    if (
      path.lostInARow >= DEGRADED_AFTER_MIN &&
      (isDeaf || chanceOfRun(path.lostInARow, others, lossRatio) <= CHANCE)
    )
      state.isExplained = false
    return this.#classify(nowMs, state)
  }

  /** A datagram of any kind arrived from the member. */
  noteHeard(nowMs: number, peerId: string): void {
    this.#state(nowMs, peerId).path.lastHeardMs = nowMs
  }

  /** A helper got an ack from the member. */
  noteIndirect(nowMs: number, peerId: string): PathChange | null {
    const state = this.#state(nowMs, peerId)
    state.path.lastIndirectMs = nowMs
    return this.#classify(nowMs, state)
  }

  noteStream(nowMs: number, peerId: string): PathChange | null {
    const state = this.#state(nowMs, peerId)
    state.path.lastStreamMs = nowMs
    return this.#classify(nowMs, state)
  }

  /** Whether direct pings are being lost, but too few to conclude anything. */
  isInDoubt(peerId: string): boolean {
    const state = this.#states.get(peerId)
    return state !== undefined && state.path.lostInARow > 0 && state.isExplained
  }

  forget(peerId: string): void {
    this.#states.delete(peerId)
  }

  path(peerId: string): Path | undefined {
    const state = this.#states.get(peerId)
    return state === undefined ? undefined : { ...state.path }
  }

  paths(): Path[] {
    return Array.from(this.#states.values(), ({ path }) => ({ ...path }))
  }

  #classify(nowMs: number, state: PathState): PathChange | null {
    if (state.isExplained) return null
    const { lastHeardMs, lastIndirectMs, lastStreamMs } = state.path
    const isSince = (atMs: number | null): boolean => atMs !== null && atMs >= state.firstLossMs
    if (isSince(lastHeardMs)) return this.#setFinding(nowMs, state, 'inbound-only')
    if (isSince(lastIndirectMs)) return this.#setFinding(nowMs, state, 'indirect-only')
    return this.#setFinding(nowMs, state, isSince(lastStreamMs) ? 'stream-only' : 'none')
  }

  #setFinding(nowMs: number, { path }: PathState, to: PathFinding): PathChange | null {
    const from = path.finding
    if (from === to) return null
    path.finding = to
    path.sinceMs = nowMs
    return { from, to }
  }

  #state(nowMs: number, peerId: string): PathState {
    let state = this.#states.get(peerId)
    if (state === undefined) {
      state = {
        path: {
          peerId,
          finding: 'unknown',
          sinceMs: nowMs,
          lastAckMs: null,
          lastHeardMs: null,
          lastIndirectMs: null,
          lastStreamMs: null,
          lostInARow: 0,
        },
        ackedInARow: 0,
        firstLossMs: 0,
        ackedBefore: 0,
        lostBefore: 0,
        isExplained: true,
      }
      this.#states.set(peerId, state)
    }
    return state
  }
}
