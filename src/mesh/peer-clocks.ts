/**
 * Tells clock skew from delay. A load report that arrives late looks like one from a clock that is
 * behind. So a large offset counts only as far as a round trip proves it: the peer reads its clock
 * after the request has left, and so is behind by at least the time of sending less its reading.
 */
import { background } from '../base/background.ts'
import { RecentMap } from '../base/core/recent-map.ts'
import { MeshError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import type { PeerLoads } from './load/core/peer-loads.ts'
import type { MessagesPlane } from './messages/open-messages.ts'

/** Type of the request whose reply is the Unix time of the receiver in milliseconds. */
const CLOCK_TYPE = 'reedbase.clock'
/** Nobody reports a smaller offset, so it needs no proof. */
const DOUBTED_MS = 1_000
const ASK_INTERVAL_MS = 10_000
const PEERS_MAX = 10_000

export interface PeerClocksDeps {
  readonly load: { readonly peers: Pick<PeerLoads, 'clockAheadMs'> }
  readonly messages: { readonly product: Pick<MessagesPlane['product'], 'request' | 'handle'> }
  readonly clock: Clock
}

interface Check {
  readonly askedMs: number
  provenMs: number | null
}

export class PeerClocks {
  readonly #deps: PeerClocksDeps
  readonly #checks = new RecentMap<string, Check>(PEERS_MAX)

  constructor(deps: PeerClocksDeps) {
    this.#deps = deps
    deps.messages.product.handle(CLOCK_TYPE, () => deps.clock.wallMs())
  }

  /** How far the local clock is ahead of a peer's: negative if behind, null if unknown. */
  aheadMs(peerId: string): number | null {
    const { load, clock } = this.#deps
    const nowMs = clock.nowMs()
    const seemingMs = load.peers.clockAheadMs(nowMs, clock.wallMs(), peerId)
    let check = this.#checks.get(peerId)
    if (seemingMs === null || seemingMs < DOUBTED_MS) {
      if (check !== undefined) check.provenMs = null
      return seemingMs
    }
    if (check === undefined || nowMs - check.askedMs >= ASK_INTERVAL_MS) {
      check = { askedMs: nowMs, provenMs: check?.provenMs ?? null }
      this.#checks.set(peerId, check)
      background(this.#ask(peerId, check))
    }
    return check.provenMs === null ? null : Math.min(seemingMs, check.provenMs)
  }

  async #ask(peerId: string, check: Check): Promise<void> {
    const { messages, clock } = this.#deps
    const [sentMs, sentWallMs] = [clock.nowMs(), clock.wallMs()]
    try {
      const wallMs = await messages.product.request(
        { peerId, name: peerId },
        CLOCK_TYPE,
        undefined,
        { timeoutMs: ASK_INTERVAL_MS },
      )
      check.provenMs = typeof wallMs === 'number' ? Math.max(0, sentWallMs - wallMs) : null
    } catch (error) {
      // A node that is starting refuses the request. One that does so at once is not slow.
      const isRefused = error instanceof MeshError && error.code === 'ERR_NO_HANDLER'
      check.provenMs = isRefused && clock.nowMs() - sentMs < DOUBTED_MS ? Infinity : null
    }
  }
}
