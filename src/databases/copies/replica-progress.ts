/**
 * Remembers how far the replicas of a database have got. A replica that has let a read wait in vain
 * counts as lagging. No read waits for it then; questions in the background show when it is back.
 */
import { background } from '../../base/background.ts'
import { waitAtMost, type Clock } from '../../base/time/clock.ts'

/** A replica counts as lagging for this long after it last missed a position. */
const LAGGING_MS = 2_000
/** It is back sooner if it gets this many positions in a row in time. */
const RECOVERED_AFTER = 3
const PROBE_AFTER_MISS_MS = 100
const PROBE_AFTER_UNSENT_MS = 25
/** Time for a lagging replica to say that it has a position already. */
const GLANCE_MS = 10

export interface ReplicaProgressDeps {
  /** Implements `Copy.reaches`. Never rejects. */
  readonly ask: (peerId: string, position: string) => Promise<boolean | null>
  readonly clock: Clock
}

interface Progress {
  /** The last position that the replica has confirmed. */
  reached: string
  /** The latest question, until it is answered. */
  asked: { readonly position: string; readonly answer: Promise<boolean | null> } | null
  missedAtMs: number
  reachedInARow: number
  /** Whether its last miss was an asynchronous commit that the primary had not sent. */
  wasUnsent: boolean
}

export class ReplicaProgress {
  readonly #deps: ReplicaProgressDeps
  readonly #replicas = new Map<string, Progress>()
  #epoch = 0

  constructor(deps: ReplicaProgressDeps) {
    this.#deps = deps
  }

  hasReached(peerId: string, position: string): boolean {
    return position === '' || this.#replicas.get(peerId)?.reached === position
  }

  isLagging(peerId: string): boolean {
    const replica = this.#replicas.get(peerId)
    if (replica === undefined || replica.reachedInARow >= RECOVERED_AFTER) return false
    return this.#deps.clock.nowMs() - replica.missedAtMs < LAGGING_MS
  }

  /** Whether a replica has a position, or gets it within a moment. Callers share the question. */
  async reaches(peerId: string, position: string): Promise<boolean> {
    const replica = this.#of(peerId)
    if (replica.reached === position) return true
    if (replica.asked?.position === position) return (await replica.asked.answer) === true
    const asked = (replica.asked = { position, answer: this.#deps.ask(peerId, position) })
    const epoch = this.#epoch
    const hasReached = await asked.answer
    if (replica.asked === asked) replica.asked = null
    if (hasReached === true) {
      if (epoch === this.#epoch) replica.reached = position
      // A replica that only lacked an unsent commit is not slow, and so is back at once.
      replica.reachedInARow += replica.wasUnsent ? RECOVERED_AFTER : 1
    } else this.handleMissed(peerId, hasReached === null)
    return hasReached === true
  }

  /** Whether a replica has lately missed a commit only because the primary had not sent it. */
  get lacksUnsent(): boolean {
    const sinceMs = this.#deps.clock.nowMs() - LAGGING_MS
    return [...this.#replicas.values()].some((one) => one.wasUnsent && one.missedAtMs > sinceMs)
  }

  /** Whether a lagging replica has a position already. */
  async glance(peerId: string, position: string): Promise<boolean> {
    if (this.#of(peerId).asked === null)
      await waitAtMost(this.#deps.clock, GLANCE_MS, this.reaches(peerId, position))
    return this.hasReached(peerId, position)
  }

  /** Asks a lagging replica for a position, without waiting for the answer. */
  probe(peerId: string, position: string): void {
    const replica = this.#of(peerId)
    const pauseMs = replica.wasUnsent ? PROBE_AFTER_UNSENT_MS : PROBE_AFTER_MISS_MS
    const isDue = this.#deps.clock.nowMs() - replica.missedAtMs >= pauseMs
    if (isDue && replica.asked === null) background(this.reaches(peerId, position))
  }

  /** A replica did not get the position of a read in time. */
  handleMissed(peerId: string, wasUnsent = false): void {
    const replica = this.#of(peerId)
    replica.wasUnsent = wasUnsent
    replica.missedAtMs = this.#deps.clock.nowMs()
    replica.reachedInARow = 0
  }

  /** A replica may have confirmed a position by a proof, which ends with its primary's life. */
  handleEpoch(): void {
    this.#epoch++
    for (const replica of this.#replicas.values()) [replica.reached, replica.asked] = ['', null]
  }

  forget(peerId: string): void {
    this.#replicas.delete(peerId)
  }

  #of(peerId: string): Progress {
    let replica = this.#replicas.get(peerId)
    if (replica === undefined) {
      replica = {
        reached: '',
        asked: null,
        missedAtMs: -Infinity,
        reachedInARow: 0,
        wasUnsent: false,
      }
      this.#replicas.set(peerId, replica)
    }
    return replica
  }
}
