/**
 * Measures how long a read would wait at each replica for the commits that it must see.
 *
 * The waits of real reads cannot tell: a replica that reads avoid has none, and a client that has
 * just waited finds its replica level. So while routing asks and somebody writes, samples are
 * taken at times of their own. The figures only order the copies, and never admit a read.
 */
import { background } from '../../base/background.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

/** The pause between two samples is a prime, so that no periodic writer keeps in step. */
const PAUSE_MS = 53
/** A replica without lag costs fewer samples. */
const LEVEL_PAUSE_MS = 250
/** Busy servers get fewer samples, so that their questions take a twentieth of the time. */
const BUSY_PAUSE = { ratio: 20, msMax: 1_000 }
/** Sampling ends this long after routing has last asked. */
const WANTED_MS = 2_000
/** The samples of a lagging replica span about a second. */
const SAMPLES_MAX = 16
/** A read waits this long for a replica, before it turns to the primary. */
const MISSED_MS = 100
/** Further replicas take turns, which bounds the traffic. */
const REPLICAS_AT_ONCE = 4
const REPLICAS_MAX = 1_024

export interface LagWaitsDeps {
  /** The primary's last known position. It changes when commits have been noticed. */
  readonly lastPosition: () => string
  /** The position that a read at a replica requires now; null if it is unknown. Never rejects. */
  readonly required: () => Promise<string | null>
  /** Whether a replica is known not to have replayed a position at this moment. Never rejects. */
  readonly lacks: (peerId: string, position: string) => Promise<boolean>
  /** Whether a read has found that a replica has a position. */
  readonly hasReached?: (peerId: string, position: string) => boolean
  /** Implements `Copy.reaches`. Never rejects. */
  readonly reaches: (peerId: string, position: string) => Promise<boolean | null>
  readonly clock: Clock
}

interface Replica {
  readonly samplesMs: number[]
  waitMs: number
  wantedAtMs: number
  /** The time of the next sample; Infinity while one is being taken. */
  dueAtMs: number
  /** The `lastPosition` before the last sample; null if the replica has missed its position. */
  levelAt: string | null
}

export class LagWaits {
  readonly #deps: LagWaitsDeps
  readonly #replicas = new RecentMap<string, Replica>(REPLICAS_MAX)
  #timer: Timer | null = null
  #isStopped = false

  constructor(deps: LagWaitsDeps) {
    this.#deps = deps
  }

  /** Returns the mean of the recent waits at a replica, and goes on measuring them. */
  waitMsAt(peerId: string): number {
    let replica = this.#replicas.get(peerId)
    if (replica === undefined) {
      replica = { samplesMs: [], waitMs: 0, wantedAtMs: 0, dueAtMs: 0, levelAt: '' }
      this.#replicas.set(peerId, replica)
    }
    const nowMs = this.#deps.clock.nowMs()
    // After a pause, the old mean holds only until the next sample.
    if (nowMs - replica.wantedAtMs > WANTED_MS)
      replica.samplesMs.splice(0, Infinity, replica.waitMs)
    replica.wantedAtMs = nowMs
    if (this.#timer === null && !this.#isStopped) this.#sampleSoon()
    return replica.waitMs
  }

  forget(peerId: string): void {
    this.#replicas.delete(peerId)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #sampleSoon(): void {
    const { clock } = this.#deps
    this.#timer = clock.setTimer(PAUSE_MS, () => {
      this.#timer = null
      const nowMs = clock.nowMs()
      const wanted = [...this.#replicas].filter(([, one]) => nowMs - one.wantedAtMs < WANTED_MS)
      const due = wanted.filter(([, one]) => nowMs >= one.dueAtMs)
      due.sort(([, a], [, b]) => a.dueAtMs - b.dueAtMs)
      for (const [peerId, replica] of due.slice(0, REPLICAS_AT_ONCE))
        background(this.#sample(peerId, replica))
      if (wanted.length > 0) this.#sampleSoon()
    })
  }

  async #sample(peerId: string, replica: Replica): Promise<void> {
    const { lastPosition, clock } = this.#deps
    const [startedMs, position] = [clock.nowMs(), lastPosition()]
    replica.dueAtMs = Infinity
    const lacked = position === replica.levelAt ? null : await this.#lacked(peerId)
    const askedMs = clock.nowMs() - startedMs
    const waitMs = lacked === null ? 0 : await this.#wait(peerId, lacked)
    replica.levelAt = waitMs < MISSED_MS ? position : null
    const { samplesMs } = replica
    if (samplesMs.push(waitMs) > SAMPLES_MAX) samplesMs.shift()
    // A single stall is no lag.
    const sumMs = samplesMs.reduce((sum, ms) => sum + ms) - Math.max(...samplesMs)
    replica.waitMs = sumMs / Math.max(1, samplesMs.length - 1)
    const busyMs = Math.min(BUSY_PAUSE.msMax, BUSY_PAUSE.ratio * askedMs)
    replica.dueAtMs = startedMs + Math.max(busyMs, waitMs + replica.waitMs > 0 ? 0 : LEVEL_PAUSE_MS)
  }

  /** Returns the required position if the replica lacks it. Being slow to answer is no lag. */
  async #lacked(peerId: string): Promise<string | null> {
    const position = (await this.#deps.required()) ?? ''
    if (position === '' || this.#deps.hasReached?.(peerId, position) === true) return null
    return (await this.#deps.lacks(peerId, position)) ? position : null
  }

  async #wait(peerId: string, position: string): Promise<number> {
    const { reaches, lacks, clock } = this.#deps
    const startedMs = clock.nowMs()
    const hasReached = await reaches(peerId, position)
    const waitMs = clock.nowMs() - startedMs
    if (hasReached === false) return Math.max(waitMs, MISSED_MS)
    // No read waits for an unsent commit, or for the end of a log that has no commit.
    return hasReached === null || (await lacks(peerId, position)) ? 0 : waitMs
  }
}
