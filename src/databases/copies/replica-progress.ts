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
/** Time for a lagging replica to say that it has a position already. */
const GLANCE_MS = 10

export interface ReplicaProgressDeps {
  /** Whether a copy has a position, or gets it within a moment. Never rejects. */
  readonly ask: (peerId: string, position: string) => Promise<boolean>
  readonly clock: Clock
}

interface Progress {
  /** The last position that the replica has confirmed. */
  reached: string
  /** The latest question, until it is answered. */
  asked: { readonly position: string; readonly answer: Promise<boolean> } | null
  missedAtMs: number
  reachedInARow: number
}

export class ReplicaProgress {
  readonly #deps: ReplicaProgressDeps
  readonly #replicas = new Map<string, Progress>()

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
    if (replica.asked?.position === position) return await replica.asked.answer
    const asked = (replica.asked = { position, answer: this.#deps.ask(peerId, position) })
    const hasReached = await asked.answer
    if (replica.asked === asked) replica.asked = null
    if (hasReached) {
      replica.reached = position
      replica.reachedInARow++
    } else this.handleMissed(peerId)
    return hasReached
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
    const isDue = this.#deps.clock.nowMs() - replica.missedAtMs >= PROBE_AFTER_MISS_MS
    if (isDue && replica.asked === null) background(this.reaches(peerId, position))
  }

  /** A replica did not get the position of a read in time. */
  handleMissed(peerId: string): void {
    const replica = this.#of(peerId)
    replica.missedAtMs = this.#deps.clock.nowMs()
    replica.reachedInARow = 0
  }

  forget(peerId: string): void {
    this.#replicas.delete(peerId)
  }

  #of(peerId: string): Progress {
    let replica = this.#replicas.get(peerId)
    if (replica === undefined) {
      replica = { reached: '', asked: null, missedAtMs: -Infinity, reachedInARow: 0 }
      this.#replicas.set(peerId, replica)
    }
    return replica
  }
}
