/**
 * Closes the connections to a peer whose direct path is given up for a relay. A route steers only
 * new queries. TCP keeps a connection over a cut link open for minutes, and membership does not
 * close it while other members reach the peer. Everything on it would wait for its own deadline.
 * Closing it ends every stream of every protocol, and each handles that like any other break.
 *
 * A lost ping or datagram starts a watch, which the first byte from the peer ends. So a slow link
 * keeps its streams, and so does a path that is only longer than a detour. A peer that does not
 * answer anybody is left to membership. Without a relay the connections stay: the link may return.
 */
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Path } from '../membership/core/types.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import type { TwoHopDriver } from './two-hop.ts'

const CHECK_INTERVAL_MS = 500
/** A shorter silence is not worth the writes and transactions that end with a connection. */
const SILENCE_MS_MIN = 5_000

export interface DeadConnectionsDeps {
  readonly mesh: Pick<Mesh, 'connectedPeers' | 'allReceivedBytes' | 'ping' | 'hangUp'>
  readonly twoHop: Pick<TwoHopDriver, 'routeTo' | 'handlePathDown'>
  /** Whether the peer is a member that nobody suspects. */
  readonly isAlive: (peerId: string) => boolean
  readonly pathTo: (peerId: string) => Pick<Path, 'lastAckMs' | 'lastIndirectMs'> | undefined
  readonly nameOf: (peerId: string) => string
  readonly pingTimeoutMs: number
  /** Failed pings in a row that make a path broken. */
  readonly failuresMax: number
  readonly clock: Clock
  readonly log: Log
}

interface Watch {
  readonly sinceMs: number
  readonly receivedBytes: number
  /** Counted by checks, so that a stall of this node does not pass for silence of the peer. */
  silentMs: number
  isGivenUp: boolean
}

export class DeadConnections {
  readonly #deps: DeadConnectionsDeps
  readonly #watches = new Map<string, Watch>()
  #timer: Timer | null = null
  #isStopped = false

  constructor(deps: DeadConnectionsDeps) {
    this.#deps = deps
  }

  /** A ping or a datagram to the peer got no answer. */
  handleLost(peerId: string): void {
    const { mesh, clock } = this.#deps
    if (this.#isStopped || this.#watches.has(peerId)) return
    this.#watches.set(peerId, {
      sinceMs: clock.nowMs(),
      receivedBytes: mesh.allReceivedBytes(peerId),
      silentMs: 0,
      isGivenUp: false,
    })
    this.#scheduleCheck()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #scheduleCheck(): void {
    const { mesh, clock } = this.#deps
    this.#timer ??= clock.setTimer(CHECK_INTERVAL_MS, () => {
      this.#timer = null
      const connected = new Set(mesh.connectedPeers())
      for (const [peerId, watch] of this.#watches) {
        if (connected.has(peerId) && mesh.allReceivedBytes(peerId) === watch.receivedBytes)
          this.#handleSilence(peerId, watch)
        else this.#watches.delete(peerId)
      }
      if (this.#watches.size > 0) this.#scheduleCheck()
    })
  }

  #handleSilence(peerId: string, watch: Watch): void {
    const { twoHop } = this.#deps
    if (watch.silentMs === 0) background(this.#ping(peerId))
    watch.silentMs += CHECK_INTERVAL_MS
    if (!this.#isDead(peerId, watch)) return
    // The route comes first, so that the work which the close interrupts finds the detour.
    if (twoHop.routeTo(peerId) !== null) {
      this.#watches.delete(peerId)
      background(this.#close(peerId, watch))
    } else if (!watch.isGivenUp) {
      watch.isGivenUp = true
      twoHop.handlePathDown(peerId)
    }
  }

  /** One ping timeout is enough if datagrams, too, reach the peer only through other members. */
  #isDead(peerId: string, { sinceMs, silentMs }: Watch): boolean {
    const { isAlive, pathTo, pingTimeoutMs, failuresMax } = this.#deps
    const limitMs = Math.max(SILENCE_MS_MIN, pingTimeoutMs)
    if (silentMs < limitMs || !isAlive(peerId)) return false
    if (silentMs >= failuresMax * limitMs) return true
    const path = pathTo(peerId)
    // An early answer through a helper does not show that the peer has been running since.
    const isReachedByOthers = (path?.lastIndirectMs ?? -Infinity) >= sinceMs + limitMs / 2
    return isReachedByOthers && (path?.lastAckMs ?? -Infinity) < sinceMs
  }

  /** Makes the peer send something, since an idle connection is silent too. */
  async #ping(peerId: string): Promise<void> {
    const { mesh, log } = this.#deps
    try {
      await mesh.ping(peerId)
      this.#watches.delete(peerId)
    } catch (error) {
      log.debug({ peerId, err: error }, 'a silent connection did not answer a ping')
    }
  }

  async #close(peerId: string, { silentMs }: Watch): Promise<void> {
    const { mesh, nameOf, log } = this.#deps
    const name = nameOf(peerId)
    log.info({ peerId, silentMs }, `closing the connection to ${name}: nothing arrives on it`)
    try {
      await mesh.hangUp(peerId)
    } catch (error) {
      log.warn({ peerId, err: error }, `the silent connection to ${name} did not close`)
    }
  }
}
