/**
 * Tracks what this node learns about its peers from its own queries and probes. None of it comes
 * from gossip, so it is fresh and reflects the network path from this node. Three measures keep
 * nodes from all choosing the same peer:
 *
 * - the **response time**, which is sensitive to peaks (response-time.ts). This node's own event
 *   loop delay is subtracted. Otherwise a busy node would find all its peers slow, and the nearest
 *   peers would be distorted most;
 * - a few **probes** of the peers' load, requested with each query and used for only a few queries
 *   (probes.ts);
 * - **warmth**: a new or returning peer has a cold cache, but looks best to every node because it
 *   has no queue. So its share of queries rises linearly over half a minute (after Envoy's slow
 *   start, aggression 1).
 *
 * A query counts as in flight from its dispatch, so that queueing on this node is included.
 */
import { Deadlines } from '../../../../base/core/deadlines.ts'
import { randomInteger, type Random } from '../../../../base/core/random.ts'
import { parseFeedbackOptions, type FeedbackOptions } from './options.ts'
import { ProbePool } from './probes.ts'
import { ResponseTime } from './response-time.ts'
import type { PeerFeedback } from '../types.ts'

/**
 * `refused`: a healthy peer declined. `broken`: no answer, or an incomplete one. `cancelled`: the
 * caller stopped waiting.
 */
export type QueryOutcome = 'answered' | 'refused' | 'broken' | 'cancelled'

export interface OutcomeInput {
  readonly durationMs: number
  readonly outcome: QueryOutcome
}

export interface ProbeInput {
  /** Queries in flight at the peer. */
  readonly inFlight: number
  /** Time that the peer currently needs for a query. */
  readonly latencyMs: number
}

/**
 * Tells the caller to probe a peer's load, and to report the result with `handleProbe` or
 * `handleProbeLost`.
 */
export type FeedbackEffect = { readonly kind: 'probe'; readonly peerId: string }

export interface FeedbackCounters {
  /** Outcomes without a dispatched query or with an invalid duration. */
  outcomesIgnored: number
  probesIgnored: number
  probesLost: number
  /** Peers not tracked because `peersMax` is reached. */
  peersRefused: number
}

/** Age at which a measured event loop delay expires. */
const loopDelayMsMax = 5_000
/** Random draws per probe; bounds the search while most candidates are being probed. */
const drawsMax = 4

interface Peer {
  inFlight: number
  responseTime: ResponseTime
  warmSinceMs: number
  ejectedUntilMs: number
  /** The peer was removed with queries still in flight. Its entry is kept only to count them. */
  isGone: boolean
}

export class FeedbackBook {
  readonly options: FeedbackOptions
  readonly counters: FeedbackCounters = {
    outcomesIgnored: 0,
    probesIgnored: 0,
    probesLost: 0,
    peersRefused: 0,
  }
  readonly #random: Random
  readonly #peers = new Map<string, Peer>()
  readonly #probes: ProbePool
  /** Timeouts of unanswered probes, by PeerId. */
  readonly #deadlines = new Deadlines<string>()
  #probesDue = 0
  #loopDelayMs = 0
  #loopDelayAtMs = -Infinity

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<FeedbackOptions>>, random: Random) {
    this.options = parseFeedbackOptions(options)
    this.#probes = new ProbePool(this.options)
    this.#random = random
  }

  // --- getters

  get size(): number {
    return this.#peers.size
  }

  get probesUnderWay(): number {
    return this.#deadlines.size
  }

  get probesHeld(): number {
    return this.#probes.size
  }

  /** Null for a peer that neither appeared nor received a query. O(1). */
  feedback(nowMs: number, peerId: string): PeerFeedback | null {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || peer.isGone) return null
    return {
      peakEwmaMs: peer.responseTime.estimateMs(nowMs),
      penaltyMs: peer.responseTime.penaltyMs(nowMs),
      probe: this.#probes.probe(nowMs, peerId),
      ejectedForMs: Math.max(0, peer.ejectedUntilMs - nowMs),
      warmth: this.#warmth(nowMs, peer),
    }
  }

  /** Queries sent to the peer and not finished. */
  inFlight(peerId: string): number {
    return this.#peers.get(peerId)?.inFlight ?? 0
  }

  // --- inputs

  /**
   * Call it when a peer starts to serve queries. Begins the peer's slow start, and resets
   * everything known about the peer except its number of queries in flight.
   */
  handleAppeared(nowMs: number, peerId: string): void {
    this.#peers.set(peerId, { ...this.#newPeer(nowMs), inFlight: this.inFlight(peerId) })
    this.#probes.remove(peerId)
    this.#bound(peerId)
  }

  /** A query is sent to the peer. Each one must end in exactly one `handleOutcome`. */
  handleDispatch(nowMs: number, peerId: string): void {
    this.#probes.recordQuery(nowMs, peerId)
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      peer = this.#newPeer(nowMs)
      this.#peers.set(peerId, peer)
      if (!this.#bound(peerId)) return
    }
    peer.inFlight++
  }

  /** `durationMs` runs from the dispatch to the outcome; for an answer, to its first row. */
  handleOutcome(nowMs: number, peerId: string, { durationMs, outcome }: OutcomeInput): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || peer.inFlight === 0) {
      this.counters.outcomesIgnored++
      return
    }
    peer.inFlight--
    if (peer.isGone) {
      if (peer.inFlight === 0) this.#peers.delete(peerId)
      return
    }
    if (!(durationMs >= 0 && durationMs < Infinity)) {
      this.counters.outcomesIgnored++
      return
    }
    const { responseTime } = peer
    switch (outcome) {
      case 'answered':
        responseTime.recordAnswer(nowMs, Math.max(0, durationMs - this.#ownDelayMs(nowMs)))
        return
      case 'refused':
        responseTime.recordRefused(nowMs, durationMs)
        return
      case 'broken':
        responseTime.recordBroken(nowMs, durationMs)
        return
      case 'cancelled':
        responseTime.recordCancelled(nowMs, Math.max(0, durationMs - this.#ownDelayMs(nowMs)))
        return
    }
  }

  /**
   * Records a peer's load from a probe response, or from a query response that carries the same
   * values. Invalid values and values from unknown peers are counted and dropped.
   */
  handleProbe(nowMs: number, peerId: string, { inFlight, latencyMs }: ProbeInput): void {
    this.#deadlines.delete(peerId)
    const peer = this.#peers.get(peerId)
    const isUsable =
      peer !== undefined &&
      !peer.isGone &&
      Number.isSafeInteger(inFlight) &&
      inFlight >= 0 &&
      latencyMs >= 0 &&
      latencyMs < Infinity
    if (isUsable) this.#probes.add(nowMs, peerId, { inFlight, latencyMs })
    else this.counters.probesIgnored++
  }

  /** Records that a probe failed, and drops the peer's earlier probe result too. */
  handleProbeLost(_nowMs: number, peerId: string): void {
    if (this.#deadlines.atMs(peerId) === undefined) return
    this.#deadlines.delete(peerId)
    this.#probes.remove(peerId)
    this.counters.probesLost++
  }

  /** Latest event loop delay of this node; expires after 5 s. */
  handleLoopDelay(nowMs: number, delayMs: number): void {
    if (!(delayMs >= 0 && delayMs < Infinity)) return
    this.#loopDelayMs = delayMs
    this.#loopDelayAtMs = nowMs
  }

  /** `Outliers` ejected the peer. Its probe is dropped, so that it attracts no query. */
  handleEjected(nowMs: number, peerId: string, forMs: number): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    peer.ejectedUntilMs = nowMs + forMs
    this.#probes.remove(peerId)
  }

  /** `Outliers` readmitted the peer: begins its slow start and keeps its response time. */
  handleReturned(nowMs: number, peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    peer.ejectedUntilMs = -Infinity
    peer.warmSinceMs = nowMs
  }

  // --- commands

  /**
   * Returns the probes to send for one query. Their targets are random candidates that have no
   * unanswered probe. Call it only if the routing strategy uses probes. O(probesPerQuery).
   */
  requestProbes(
    nowMs: number,
    candidates: ReadonlyArray<{ readonly peerId: string }>,
  ): FeedbackEffect[] {
    this.handleTimeout(nowMs)
    const { probesPerQuery, probesUnderWayMax, probeTimeoutMs } = this.options
    const effects: FeedbackEffect[] = []
    this.#probesDue += probesPerQuery
    let draws = candidates.length === 0 ? 0 : drawsMax * Math.ceil(probesPerQuery)
    for (; this.#probesDue >= 1; this.#probesDue--) {
      let peerId: string | null = null
      while (peerId === null && draws > 0 && this.#deadlines.size < probesUnderWayMax) {
        draws--
        const drawn = (
          candidates[randomInteger(this.#random, candidates.length)] as { readonly peerId: string }
        ).peerId
        if (this.#deadlines.atMs(drawn) === undefined) peerId = drawn
      }
      if (peerId === null) continue
      this.#deadlines.set(peerId, nowMs + probeTimeoutMs)
      effects.push({ kind: 'probe', peerId })
    }
    return effects
  }

  /** The peer left, failed or stopped serving. Later outcomes only reduce its query count. */
  remove(_nowMs: number, peerId: string): void {
    this.#probes.remove(peerId)
    this.#deadlines.delete(peerId)
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    if (peer.inFlight > 0) peer.isGone = true
    else this.#peers.delete(peerId)
  }

  // --- time

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  /** Gives up unanswered probes. */
  handleTimeout(nowMs: number): FeedbackEffect[] {
    for (const due of this.#deadlines.takeAllDue(nowMs)) {
      this.#probes.remove(due)
      this.counters.probesLost++
    }
    return []
  }

  // --- inside

  #newPeer(nowMs: number): Peer {
    return {
      inFlight: 0,
      responseTime: new ResponseTime(this.options),
      warmSinceMs: nowMs,
      ejectedUntilMs: -Infinity,
      isGone: false,
    }
  }

  /** Enforces `peersMax`: if it is exceeded, removes the peer just added and returns false. */
  #bound(peerId: string): boolean {
    if (this.#peers.size <= this.options.peersMax) return true
    this.#peers.delete(peerId)
    this.counters.peersRefused++
    return false
  }

  #warmth(nowMs: number, { warmSinceMs }: Peer): number {
    const { slowStartMs, warmthMin } = this.options
    if (nowMs - warmSinceMs >= slowStartMs) return 1
    return warmthMin + (1 - warmthMin) * (Math.max(0, nowMs - warmSinceMs) / slowStartMs)
  }

  #ownDelayMs(nowMs: number): number {
    return nowMs - this.#loopDelayAtMs <= loopDelayMsMax ? this.#loopDelayMs : 0
  }
}
