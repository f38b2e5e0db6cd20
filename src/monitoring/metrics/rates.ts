/**
 * Computes rates over the last minute from counters that are read now and then, by comparing them
 * with a reading from about a minute ago.
 */
import { messageCounters } from '../../mesh/transport/metrics.ts'
import { decisionCounters } from '../../queries/routing/metrics.ts'

const RATE_WINDOW_MS = 60_000
/** Minimum time between stored readings, so that frequent readers do not shorten the window. */
const spacingMs = 5_000

/** Rates over the last minute, or since the start if that is shorter. */
export interface Rates {
  readonly messagesPerSecond: number
  readonly queriesPerSecond: number
  /** Null without queries. */
  readonly forwardRatio: number | null
}

interface Point {
  readonly atMs: number
  readonly messages: number
  readonly queries: number
  readonly forwarded: number
}

export class RateWindow {
  /** Oldest first; at most RATE_WINDOW_MS / spacingMs + 2. */
  readonly #points: Point[]

  constructor(startedMs: number) {
    this.#points = [{ atMs: startedMs, messages: 0, queries: 0, forwarded: 0 }]
  }

  /** Number of stored readings. */
  get size(): number {
    return this.#points.length
  }

  read(nowMs: number, counters: Readonly<Record<string, number>>): Rates {
    const total = (names: readonly string[]): number =>
      names.reduce((sum, name) => sum + (counters[name] ?? 0), 0)
    const now = {
      atMs: nowMs,
      messages: total(messageCounters),
      queries: total(Object.values(decisionCounters)),
      forwarded: counters[decisionCounters.forward] ?? 0,
    }
    // The newest reading that is at least a whole window old, or else the oldest one.
    while (this.#points.length > 1 && (this.#points[1] as Point).atMs <= nowMs - RATE_WINDOW_MS)
      this.#points.shift()
    const [since = now] = this.#points
    if (nowMs - (this.#points.at(-1) as Point).atMs >= spacingMs) this.#points.push(now)
    const seconds = (nowMs - since.atMs) / 1000
    const queries = now.queries - since.queries
    return {
      messagesPerSecond: seconds > 0 ? (now.messages - since.messages) / seconds : 0,
      queriesPerSecond: seconds > 0 ? queries / seconds : 0,
      forwardRatio: queries > 0 ? (now.forwarded - since.forwarded) / queries : null,
    }
  }
}
