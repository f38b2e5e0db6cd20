/**
 * Finds the PostgreSQL replicas that have stalled or vanished, long before they count as down, so
 * that work which can move goes on at another server. A replica that keeps work waiting is asked
 * for its position. That question takes the same way as the work, also through a peer.
 */
import { background } from '../../base/background.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import { SilentPeers } from '../../query-protocol/client/silent-peers.ts'
import type { Copy } from './copy.ts'

/** Timeout for the question, and its limit after slow answers. Both keep a stall below 2 s. */
const ANSWER_MS = 700
const SLOW_ANSWER_MS = 1_000
const ASK_AGAIN_MS = 100
const ASK_FOR_MS = 60_000

/** Ends a watch. Each answer of a replica shows that it is only busy. */
export type Unwatch = (hasAnswered: boolean) => void

interface SilentReplicasDeps {
  readonly copyAt: (peerId: string) => Copy | null
  readonly isPrimaryUp: () => boolean
  readonly clock: Clock
}

export class SilentReplicas {
  readonly #deps: SilentReplicasDeps
  readonly #silent: SilentPeers

  constructor(deps: SilentReplicasDeps) {
    this.#deps = deps
    this.#silent = new SilentPeers({
      ping: (peerId) => this.#ping(peerId),
      latencyTo: (peerId) => deps.copyAt(peerId)?.roundTripMs ?? null,
      answerMs: ANSWER_MS,
      slowPingMsMax: SLOW_ANSWER_MS,
      clock: deps.clock,
    })
  }

  /** Whether a replica is silent, while the primary could take its work. */
  isSilent(peerId: string): boolean {
    return this.#silent.isSilent(peerId) && this.isReplica(peerId) && this.#deps.isPrimaryUp()
  }

  /** Whether the copy is a PostgreSQL replica. No other is watched. */
  isReplica(peerId: string): boolean {
    const copy = this.#deps.copyAt(peerId)
    return copy?.engineKind === 'postgres' && !copy.isPrimary
  }

  /** Calls `onSilent` once `isSilent` holds, which may be at once. */
  watch(peerId: string, onSilent: () => void): Unwatch {
    return this.#silent.watch(peerId, () => {
      if (this.isSilent(peerId)) onSilent()
    })
  }

  /** Returns the work's result, or null once the replica is silent. `drop` gets a later result. */
  unlessSilent<T>(
    peerId: string,
    run: () => Promise<T>,
    drop?: (late: T) => unknown,
  ): Promise<T | null> {
    if (!this.isReplica(peerId)) return run()
    if (this.isSilent(peerId)) return Promise.resolve(null)
    const work = run()
    return new Promise((resolve, reject) => {
      const unwatch = this.watch(peerId, () => {
        resolve(null)
        background(work.then(drop, () => undefined))
      })
      // A cache or a pool may have given the result, so that it is no sign of life.
      work.finally(() => unwatch(false)).then(resolve, reject)
    })
  }

  async #ping(peerId: string): Promise<void> {
    const { copyAt, clock } = this.#deps
    // A question to a peer times out after a second, also at a replica that answers others.
    const untilMs = clock.nowMs() + ASK_FOR_MS
    while (clock.nowMs() < untilMs) {
      if ((await copyAt(peerId)?.answersInTime()) !== false) return
      await pause(clock, ASK_AGAIN_MS)
    }
    throw new Error(`${peerId} does not answer`)
  }
}
