/**
 * Tells a peer that hangs from one whose query is slow. While a query waits for its first row, its
 * peer gets pings on the same connection. A process that works answers them at once, however long
 * the query takes.
 *
 * A busy process takes longer. So an answer to any query counts as well, and a peer whose pings
 * took long gets more time for the next ones: leaving it would only add to the load.
 */
import type { Clock, Timer } from '../../base/clock.ts'

export interface SilentPeersParts {
  /** Resolves when the peer has answered, and rejects when it has not for some seconds. */
  readonly ping: (peerId: string) => Promise<unknown>
  /** Usual round-trip time; null while unknown. */
  readonly latencyTo: (peerId: string) => number | null
  readonly clock: Clock
  /** Time for the answer to a ping, beside some round trips. Default 400. */
  readonly answerMs?: number
}

interface Wait {
  readonly sinceMs: number
  readonly onSilent: () => void
}

interface Pulse {
  /** Queries that wait for the peer, oldest first. */
  readonly waits: Set<Wait>
  /** Time of the last answer, or of the end of a ping without one. */
  heardMs: number
  /** Longest time of a recent ping. */
  slowestMs: number
  isPinged: boolean
  /** Time of the ping that was not answered; null while the peer answers. */
  silentSinceMs: number | null
}

const LOOK_EVERY_MS = 150
/** Time without a first row or a ping's answer after which a peer gets the next ping. */
const PING_AFTER_MS = 300
/** With both times above this stays below 1 s. */
const ANSWER_MS = 400
const ROUND_TRIPS = 4
/** Time for an answer, as a multiple of the longest time that one took recently. */
const PATIENCE = 3
const PATIENCE_MS_MAX = 5_000
/** A peer that was slow once is trusted to be fast after some fast answers. */
const FORGETTING = 0.7
/** By then the membership has judged the peer. */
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
   * Watches the peer for a query, until the returned function is called, which is told whether the
   * peer has answered. `onSilent` is called once if the peer hangs, at once if that is known.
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

  /** One timer for all queries, because most end before it is due. */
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

  /** False if the peer needs no further look. */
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
        // If this process was too busy to read the answer, it is not the peer that hangs.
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
