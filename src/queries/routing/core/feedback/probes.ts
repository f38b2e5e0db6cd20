/**
 * Keeps the recent probe results (a peer's latency and queries in flight) from which routing
 * chooses a peer (Prequal: Wydrowski et al., "Load is Not What You Should Balance", NSDI'24, §4).
 * The pool is small and its results expire quickly. Each result serves only a few queries, because
 * those queries change the load that it reports. A query sent to a peer raises the in-flight count
 * in that peer's result. Each query also drops some results, alternately the worst and the oldest.
 * Otherwise the good results would be used up, and only bad ones would remain.
 *
 * Differences from Prequal: only the latest result of each peer is kept, since a mesh often has
 * fewer peers than the pool has slots. For the same reason the number of uses is an option:
 * Prequal's formula for it has no finite value while the pool is as large as the number of peers.
 *
 * Every operation scans the whole pool, which is small.
 */
import type { FeedbackOptions } from './options.ts'
import type { PeerFeedback } from '../types.ts'

type ProbeOptions = Pick<
  FeedbackOptions,
  'probesMax' | 'probeAgeMsMax' | 'probeUsesMax' | 'removalsPerQuery'
>

/**
 * A probe is "hot" if its number of queries in flight is above this quantile of recent probes
 * (Q_RIF in §4 of the Prequal paper: 2^-0.25).
 */
const hotQuantile = 0.84
const recentMax = 64

interface Probe {
  inFlight: number
  readonly latencyMs: number
  readonly atMs: number
  uses: number
}

export class ProbePool {
  readonly #options: ProbeOptions
  /** Oldest first. */
  readonly #probes = new Map<string, Probe>()
  /** Ring buffer with the queries in flight of the latest probes. */
  readonly #recent: number[] = []
  #recentNext = 0
  /** The values of `#recent` in ascending order, because every query needs their quantile. */
  readonly #recentSorted: number[] = []
  #removalsDue = 0
  #isOldestNext = false

  constructor(options: ProbeOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#probes.size
  }

  /** Null without a recent probe. */
  probe(nowMs: number, peerId: string): PeerFeedback['probe'] {
    const probe = this.#probes.get(peerId)
    if (probe === undefined || this.#isTooOld(nowMs, probe)) return null
    return {
      inFlight: probe.inFlight,
      latencyMs: probe.latencyMs,
      ageMs: Math.max(0, nowMs - probe.atMs),
    }
  }

  add(
    nowMs: number,
    peerId: string,
    { inFlight, latencyMs }: { readonly inFlight: number; readonly latencyMs: number },
  ): void {
    this.#dropOld(nowMs)
    this.#probes.delete(peerId)
    if (this.#probes.size >= this.#options.probesMax) this.#removeOldest()
    this.#probes.set(peerId, { inFlight, latencyMs, atMs: nowMs, uses: 0 })
    this.#noteInFlight(inFlight)
  }

  /** Call it for each query sent to a peer, whichever routing strategy chose the peer. */
  recordQuery(nowMs: number, peerId: string): void {
    if (this.#probes.size === 0) return
    this.#dropOld(nowMs)
    const probe = this.#probes.get(peerId)
    if (probe !== undefined) {
      probe.inFlight++
      probe.uses++
      if (probe.uses >= this.#options.probeUsesMax) this.#probes.delete(peerId)
    }
    this.#removalsDue += this.#options.removalsPerQuery
    for (; this.#removalsDue >= 1; this.#removalsDue--) {
      // Keep the last probe in the pool: a poor result is more useful than none.
      if (this.#probes.size > 1) {
        if (this.#isOldestNext) this.#removeOldest()
        else this.#removeWorst()
        this.#isOldestNext = !this.#isOldestNext
      }
    }
  }

  remove(peerId: string): void {
    this.#probes.delete(peerId)
  }

  #isTooOld(nowMs: number, probe: Probe): boolean {
    return nowMs - probe.atMs > this.#options.probeAgeMsMax
  }

  #dropOld(nowMs: number): void {
    for (const [peerId, probe] of this.#probes) {
      if (!this.#isTooOld(nowMs, probe)) return
      this.#probes.delete(peerId)
    }
  }

  #removeOldest(): void {
    for (const peerId of this.#probes.keys()) {
      this.#probes.delete(peerId)
      return
    }
  }

  /** Removes the hot probe with the most queries in flight or, if all are cold, the slowest. */
  #removeWorst(): void {
    const hotAbove = this.#hotAbove()
    let worstId = ''
    let worst: Probe | null = null
    for (const [peerId, probe] of this.#probes) {
      if (worst !== null && !isWorse(probe, worst, hotAbove)) continue
      worstId = peerId
      worst = probe
    }
    this.#probes.delete(worstId)
  }

  #hotAbove(): number {
    return this.#recentSorted[Math.floor(this.#recentSorted.length * hotQuantile)] ?? Infinity
  }

  #noteInFlight(inFlight: number): void {
    const leaving = this.#recent[this.#recentNext]
    if (leaving !== undefined) this.#recentSorted.splice(this.#recentSorted.indexOf(leaving), 1)
    this.#recent[this.#recentNext] = inFlight
    this.#recentNext = (this.#recentNext + 1) % recentMax
    let position = this.#recentSorted.length
    while (position > 0 && (this.#recentSorted[position - 1] as number) > inFlight) position--
    this.#recentSorted.splice(position, 0, inFlight)
  }
}

function isWorse(probe: Probe, than: Probe, hotAbove: number): boolean {
  const isHot = probe.inFlight > hotAbove
  if (isHot !== than.inFlight > hotAbove) return isHot
  return isHot ? probe.inFlight > than.inFlight : probe.latencyMs > than.latencyMs
}
