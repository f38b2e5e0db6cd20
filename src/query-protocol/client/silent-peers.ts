/**
 * Distinguishes a hung peer from one whose query is slow. While a query waits for its first row,
 * its peer is pinged on the same connection. A healthy process responds at once, however long the
 * query takes.
 *
 * A busy process takes longer. So a response to any query counts as well, and a peer with slow
 * pings gets a longer timeout: failing over would only add to the load.
 */
import type { Clock, Timer } from '../../base/clock.ts'

export interface SilentPeersParts {
  /** Resolves when the peer responds; rejects after some seconds without a response. */
  readonly ping: (peerId: string) => Promise<unknown>
  /** Usual round-trip time; null while unknown. */
  readonly latencyTo: (peerId: string) => number | null
  readonly clock: Clock
  /** Ping timeout, to which some round trips are added. Default 400. */
  readonly answerMs?: number
}

interface Wait {
  readonly sinceMs: number
  readonly onSilent: () => void
}

interface Pulse {
  /** Queries that wait for the peer, oldest first. */
  readonly waits: Set<Wait>
  /** Time of the last response, or of the end of a failed ping. */
  heardMs: number
  /** Longest time of a recent ping. */
  slowestMs: number
  isPinged: boolean
  /** Time of the unanswered ping; null while the peer responds. */
  silentSinceMs: number | null
}

const LOOK_EVERY_MS = 150
/** A peer is pinged after this time without a first row or a ping response. */
const PING_AFTER_MS = 300
/** Default ping timeout. With the two times above, detection stays below 1 s. */
const ANSWER_MS = 400
const ROUND_TRIPS = 4
/** The ping timeout grows to this multiple of the slowest recent ping. */
const PATIENCE = 3
const PATIENCE_MS_MAX = 5_000
/** The slowest ping's time decays by this factor with each later ping. */
const FORGETTING = 0.7
/** Drop the record after 60 s: SWIM has decided by then. */
const FORGET_MS = 60_000

export class SilentPeers {
  readonly #parts: SilentPeersParts
  readonly #pulses = new Map<string, Pulse>()
  #isLooking = false

  constructor(parts: SilentPeersParts) {
    this.#parts = parts
  }

  isSilent(peerId: string): boolean {
    return (this.#pulses.get(peerId)?.silentSinceMs ?? null) !== null
  }

  /**
   * Watches the peer for one query. Call the returned function to stop, with whether the peer has
   * responded. `onSilent` is called once if the peer hangs, at once if that is known already.
   */
  watch(peerId: string, onSilent: () => void): (hasAnswered: boolean) => void {
    const nowMs = this.#parts.clock.nowMs()
    let pulse = this.#pulses.get(peerId)
    if (pulse === undefined) {
      pulse = {
        waits: new Set(),
        heardMs: -Infinity,
        slowestMs: 0,
        isPinged: false,
        silentSinceMs: null,
      }
      this.#pulses.set(peerId, pulse)
    }
    const watched = pulse
    const { waits, silentSinceMs } = watched
    const wait = { sinceMs: nowMs, onSilent }
    if (silentSinceMs === null) waits.add(wait)
    else onSilent()
    this.#look()
    return (hasAnswered) => {
      waits.delete(wait)
      if (hasAnswered) watched.heardMs = this.#parts.clock.nowMs()
    }
  }

  /** Schedules the next check. All queries share one timer, because most end before it fires. */
  #look(): void {
    if (this.#isLooking) return
    this.#isLooking = true
    this.#parts.clock.setTimer(LOOK_EVERY_MS, () => {
      this.#isLooking = false
      let isNeeded = false
      for (const [peerId, pulse] of this.#pulses) isNeeded = this.#lookAt(peerId, pulse) || isNeeded
      if (isNeeded) this.#look()
    })
  }

  /** Pings the peer if that is due. Returns false if it needs no further check. */
  #lookAt(peerId: string, pulse: Pulse): boolean {
    const { waits, heardMs, silentSinceMs, isPinged } = pulse
    const nowMs = this.#parts.clock.nowMs()
    const [oldest] = waits
    if (isPinged) return true
    const isUnused = oldest === undefined
    if ((isUnused || silentSinceMs !== null) && nowMs - (silentSinceMs ?? heardMs) >= FORGET_MS) {
      this.#pulses.delete(peerId)
      return false
    }
    if (isUnused && silentSinceMs === null) return false
    if (nowMs - Math.max(heardMs, oldest?.sinceMs ?? -Infinity) >= PING_AFTER_MS)
      void this.#ping(peerId, pulse)
    return true
  }

  async #ping(peerId: string, pulse: Pulse): Promise<void> {
    const { clock, ping, latencyTo, answerMs = ANSWER_MS } = this.#parts
    const sentMs = clock.nowMs()
    const limitMs = Math.max(
      answerMs + ROUND_TRIPS * (latencyTo(peerId) ?? 0),
      Math.min(PATIENCE_MS_MAX, PATIENCE * pulse.slowestMs),
    )
    let timer: Timer | null = null
    const wait = (dueMs: number): void => {
      timer = clock.setTimer(dueMs - clock.nowMs(), () => {
        // A late timer means that this process was too busy to read the response: wait longer.
        if (clock.nowMs() - dueMs > LOOK_EVERY_MS) wait(clock.nowMs() + LOOK_EVERY_MS)
        else if (pulse.heardMs > sentMs && pulse.heardMs + limitMs > clock.nowMs())
          wait(pulse.heardMs + limitMs)
        else this.#handleSilence(pulse, sentMs)
      })
    }
    wait(sentMs + limitMs)
    pulse.isPinged = true
    try {
      await ping(peerId)
      pulse.silentSinceMs = null
    } catch {
      this.#handleSilence(pulse, sentMs)
    }
    ;(timer as Timer | null)?.cancel()
    pulse.isPinged = false
    pulse.heardMs = clock.nowMs()
    pulse.slowestMs = Math.max(pulse.heardMs - sentMs, FORGETTING * pulse.slowestMs)
  }

  #handleSilence(pulse: Pulse, sinceMs: number): void {
    pulse.silentSinceMs ??= sinceMs
    const waits = [...pulse.waits]
    pulse.waits.clear()
    for (const { onSilent } of waits) onSilent()
  }
}
