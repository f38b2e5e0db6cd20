/**
 * Distinguishes a hung ("silent") peer from one whose query is merely slow. While a query waits for
 * its first row, the peer is pinged on the same connection. A healthy process answers a ping at
 * once, however long the query takes.
 *
 * A busy peer answers pings late, and failing over would only add load. So a response to any query
 * also counts as a sign of life, and a peer with slow pings gets a longer timeout. On a slow link a
 * ping queues behind results, so incoming bytes count as a sign of life too.
 */
import type { Clock, Timer } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'

export interface SilentPeersDeps {
  /**
   * Pings the peer. Resolves when it responds, and rejects after some seconds without a response.
   */
  readonly ping: (peerId: string) => Promise<unknown>
  /** Returns the network round-trip time to the peer; null while unknown. */
  readonly latencyTo: (peerId: string) => number | null
  /**
   * Returns a smoothed round-trip time, which grows while either node is busy. If known, it is used
   * instead of `latencyTo`.
   */
  readonly smoothedRttTo?: (peerId: string) => number | null
  /** Bytes that have arrived so far on the connection that carries the pings. */
  readonly receivedBytes?: (peerId: string) => number
  /** Returns the bytes of requests that may be queued ahead of a ping to the peer. */
  readonly unansweredBytes?: (peerId: string) => number
  readonly clock: Clock
  /** Base timeout for a ping, to which four round trips are added. Default: 400. */
  readonly answerMs?: number
  /** Upper limit to which a peer's ping timeout grows after slow pings. Default: 5,000. */
  readonly slowPingMsMax?: number
}

interface Wait {
  readonly sinceMs: number
  readonly onSilent: () => void
}

interface PeerState {
  /** Queries that wait for the peer, oldest first. */
  readonly waits: Set<Wait>
  /** When the peer last responded, or when the last ping to it ended. */
  heardMs: number
  /** Duration of the slowest recent ping to the peer. */
  slowestMs: number
  isPinged: boolean
  /** When the ping that went unanswered was sent; null while the peer responds. */
  silentSinceMs: number | null
}

const CHECK_INTERVAL_MS = 150
/** A peer is pinged once a query has waited this long without any response from that peer. */
const PING_AFTER_MS = 300
/**
 * Default ping timeout. Together with the check interval and the delay before the ping, a hung peer
 * is detected within 1 s.
 */
const ANSWER_MS = 400
const ROUND_TRIPS = 4
/**
 * Extends the ping timeout by the time to upload the requests queued ahead of it, assuming 1
 * Mbit/s, but by at most 8 s.
 */
const UPLOAD = { bytesPerMs: 125, msMax: 8_000 } as const
/**
 * If this many bytes arrive from a peer during a ping timeout, the peer counts as alive. Gossip
 * alone sends less.
 */
const FLOWING_BYTES = 4 << 10
/** The ping timeout grows to this multiple of the slowest recent ping. */
const SLOW_PING_FACTOR = 3
const SLOW_PING_MS_MAX = 5_000
/** With each ping, the remembered duration of the slowest ping is multiplied by this factor. */
const SLOW_PING_DECAY = 0.7
/**
 * A peer's record is dropped after 60 s. By then the SWIM failure detector has ruled on a hung
 * peer.
 */
const FORGET_MS = 60_000

export class SilentPeers {
  readonly #deps: SilentPeersDeps
  readonly #peers = new Map<string, PeerState>()
  #isCheckScheduled = false

  constructor(deps: SilentPeersDeps) {
    this.#deps = deps
  }

  isSilent(peerId: string): boolean {
    return (this.#peers.get(peerId)?.silentSinceMs ?? null) !== null
  }

  /**
   * Watches a peer while one query waits for it. `onSilent` is called once if the peer hangs, and
   * immediately if it is already known to hang. To stop watching, call the returned function with
   * whether the peer answered.
   */
  watch(peerId: string, onSilent: () => void): (hasAnswered: boolean) => void {
    const nowMs = this.#deps.clock.nowMs()
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      peer = {
        waits: new Set(),
        heardMs: -Infinity,
        slowestMs: 0,
        isPinged: false,
        silentSinceMs: null,
      }
      this.#peers.set(peerId, peer)
    }
    const watched = peer
    const { waits, silentSinceMs } = watched
    const wait = { sinceMs: nowMs, onSilent }
    if (silentSinceMs === null) waits.add(wait)
    else onSilent()
    this.#scheduleCheck()
    return (hasAnswered) => {
      waits.delete(wait)
      if (hasAnswered) watched.heardMs = this.#deps.clock.nowMs()
    }
  }

  /** Schedules the next check. All queries share one timer, because most end before it fires. */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled) return
    this.#isCheckScheduled = true
    this.#deps.clock.setTimer(CHECK_INTERVAL_MS, () => {
      this.#isCheckScheduled = false
      let isNeeded = false
      for (const [peerId, pulse] of this.#peers) isNeeded = this.#check(peerId, pulse) || isNeeded
      if (isNeeded) this.#scheduleCheck()
    })
  }

  /** Pings the peer if a ping is due. Returns false if the peer needs no further checks. */
  #check(peerId: string, peer: PeerState): boolean {
    const { waits, heardMs, silentSinceMs, isPinged } = peer
    const nowMs = this.#deps.clock.nowMs()
    const [oldest] = waits
    if (isPinged) return true
    const isUnused = oldest === undefined
    if ((isUnused || silentSinceMs !== null) && nowMs - (silentSinceMs ?? heardMs) >= FORGET_MS) {
      this.#peers.delete(peerId)
      return false
    }
    if (isUnused && silentSinceMs === null) return false
    if (nowMs - Math.max(heardMs, oldest?.sinceMs ?? -Infinity) >= PING_AFTER_MS)
      background(this.#ping(peerId, peer))
    return true
  }

  async #ping(peerId: string, peer: PeerState): Promise<void> {
    const { clock, ping, latencyTo, smoothedRttTo, answerMs = ANSWER_MS } = this.#deps
    const sentMs = clock.nowMs()
    const limitMs = Math.max(
      answerMs + ROUND_TRIPS * (smoothedRttTo?.(peerId) ?? latencyTo(peerId) ?? 0),
      Math.min(this.#deps.slowPingMsMax ?? SLOW_PING_MS_MAX, SLOW_PING_FACTOR * peer.slowestMs),
    )
    let timer: Timer | null = null
    let seenBytes = this.#deps.receivedBytes?.(peerId) ?? 0
    let flowedMs = -Infinity
    const isFlowing = (): boolean => {
      const bytes = this.#deps.receivedBytes?.(peerId) ?? 0
      const hasGrown = bytes - seenBytes >= FLOWING_BYTES
      if (hasGrown) flowedMs = clock.nowMs()
      seenBytes = bytes
      return hasGrown
    }
    const wait = (dueMs: number): void => {
      timer = clock.setTimer(dueMs - clock.nowMs(), () => {
        // If the timer fired late, this process may have been too busy to read the response, so
        // wait longer.
        if (clock.nowMs() - dueMs > CHECK_INTERVAL_MS) wait(clock.nowMs() + CHECK_INTERVAL_MS)
        else if (peer.heardMs > sentMs && peer.heardMs + limitMs > clock.nowMs())
          wait(peer.heardMs + limitMs)
        else if (isFlowing()) wait(clock.nowMs() + limitMs)
        else this.#handleSilence(peer, sentMs)
      })
    }
    const aheadBytes = this.#deps.unansweredBytes?.(peerId) ?? 0
    const uploadedMs = sentMs + Math.min(UPLOAD.msMax, Math.floor(aheadBytes / UPLOAD.bytesPerMs))
    wait(uploadedMs + limitMs)
    peer.isPinged = true
    try {
      await ping(peerId)
      peer.silentSinceMs = null
    } catch {
      if (clock.nowMs() - flowedMs > limitMs) this.#handleSilence(peer, sentMs)
    }
    ;(timer as Timer | null)?.cancel()
    peer.isPinged = false
    peer.heardMs = clock.nowMs()
    peer.slowestMs = Math.max(peer.heardMs - sentMs, SLOW_PING_DECAY * peer.slowestMs)
  }

  #handleSilence(peer: PeerState, sinceMs: number): void {
    peer.silentSinceMs ??= sinceMs
    const waits = [...peer.waits]
    peer.waits.clear()
    for (const { onSilent } of waits) onSilent()
  }
}
