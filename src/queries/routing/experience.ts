/**
 * Tracks what this node learns about peers from the queries it sends them: response times, the slow
 * start of new peers, ejection of faulty peers, and which peer each session or table last used.
 */
import { SessionAffinity } from './core/affinity.ts'
import { background } from '../../base/background.ts'
import { FeedbackBook } from './core/feedback/feedback.ts'
import { type OutlierEffect, Outliers } from './core/feedback/outliers.ts'
import type { PeerFeedback } from './core/types.ts'
import { WarmPeers } from './core/feedback/warm-peers.ts'
import type { Random } from '../../base/core/random.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { RoutingEventView } from './views.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import type { AttemptEnd } from '../placement/peer-attempt.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { RoutingMachineOptions } from './options.ts'

export interface PeerExperienceDeps {
  readonly nameOf: (peerId: string) => string
  readonly publish: (event: RoutingEventView) => void
  /** Returns the number of in-flight queries that the peer last reported; null without a report. */
  readonly inFlightAt: (peerId: string) => number | null
  /** Returns the round-trip time to the peer; null if it has not been measured yet. */
  readonly roundTripMs: (peerId: string) => number | null
  /** Pings the peer and returns the round-trip time in ms. Rejects if the peer does not answer. */
  readonly ping: (peerId: string) => Promise<number>
  readonly options?: Partial<Pick<RoutingMachineOptions, 'affinity' | 'feedback' | 'outliers'>>
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

export class PeerExperience {
  readonly affinity: SessionAffinity
  readonly warmPeers = new WarmPeers()
  readonly #deps: PeerExperienceDeps
  readonly #feedback: FeedbackBook
  readonly #outliers: Outliers
  readonly #timer: MachineTimer
  readonly #probeTimer: MachineTimer

  constructor(deps: PeerExperienceDeps) {
    this.#deps = deps
    const { affinity, feedback = {}, outliers } = deps.options ?? {}
    this.affinity = new SessionAffinity(affinity)
    this.#outliers = new Outliers(outliers)
    this.#feedback = new FeedbackBook(feedback, deps.random)
    this.#probeTimer = new MachineTimer(deps.clock, this.#feedback, (nowMs) => {
      this.#feedback.handleTimeout(nowMs)
    })
    this.#timer = new MachineTimer(deps.clock, this.#outliers, (nowMs) => {
      this.#perform(nowMs, this.#outliers.handleTimeout(nowMs))
    })
  }

  get counters(): Readonly<Record<string, number>> {
    return { ...this.#feedback.counters, ...this.#outliers.counters, sessions: this.affinity.size }
  }

  feedback(peerId: string, nowMs = this.#deps.clock.nowMs()): PeerFeedback | null {
    return this.#feedback.feedback(nowMs, peerId)
  }

  /** Records which databases a live member serves. `isNew` is true if it has just joined. */
  handleServing(peerId: string, databases: readonly string[], isNew: boolean): void {
    const nowMs = this.#deps.clock.nowMs()
    if (isNew) this.#feedback.handleAppeared(nowMs, peerId)
    this.#perform(nowMs, this.#outliers.setServed(nowMs, peerId, [...new Set(databases)]))
  }

  handleGone(peerId: string): void {
    const nowMs = this.#deps.clock.nowMs()
    this.#feedback.remove(nowMs, peerId)
    this.affinity.handlePeerDown(nowMs, peerId)
    this.warmPeers.handlePeerDown(nowMs, peerId)
    this.#perform(nowMs, this.#outliers.remove(nowMs, peerId))
  }

  /**
   * Starts background probes of a few candidate peers, for strategies that rank by probe results.
   */
  requestProbes(candidates: ReadonlyArray<{ readonly peerId: string }>): void {
    for (const { peerId } of this.#feedback.requestProbes(this.#deps.clock.nowMs(), candidates))
      background(this.#probe(peerId))
    this.#probeTimer.rearm()
  }

  handleDispatch(peerId: string): void {
    this.#feedback.handleDispatch(this.#deps.clock.nowMs(), peerId)
  }

  handleOutcome(
    peerId: string,
    { database, outcome, firstRowMs }: Pick<AttemptEnd, 'database' | 'outcome' | 'firstRowMs'>,
  ): void {
    const nowMs = this.#deps.clock.nowMs()
    this.#feedback.handleOutcome(nowMs, peerId, { outcome, durationMs: firstRowMs })
    // Treat a query response as a probe result: it carries the peer's load, and its time minus the
    // network round trip shows how long a query takes there.
    const inFlight = outcome === 'answered' ? this.#deps.inFlightAt(peerId) : null
    if (inFlight !== null)
      this.#feedback.handleProbe(nowMs, peerId, {
        inFlight,
        latencyMs: Math.max(0, firstRowMs - (this.#deps.roundTripMs(peerId) ?? 0)),
      })
    this.#perform(
      nowMs,
      this.#outliers.handleOutcome(nowMs, peerId, { database, outcome, durationMs: firstRowMs }),
    )
  }

  /** Records a delay of the local event loop, so that the delay is not mistaken for slow peers. */
  handleLoopDelay(delayMs: number): void {
    this.#feedback.handleLoopDelay(this.#deps.clock.nowMs(), delayMs)
  }

  stop(): void {
    this.#timer.stop()
    this.#probeTimer.stop()
  }

  /** Probes a peer with a ping. If the peer answers, its last reported load is taken as current. */
  async #probe(peerId: string): Promise<void> {
    const { ping, inFlightAt, clock, log } = this.#deps
    try {
      const roundTripMs = await ping(peerId)
      const nowMs = clock.nowMs()
      const queryMs = this.#feedback.feedback(nowMs, peerId)?.peakEwmaMs ?? 0
      this.#feedback.handleProbe(nowMs, peerId, {
        inFlight: inFlightAt(peerId) ?? 0,
        latencyMs: Math.max(0, queryMs - roundTripMs),
      })
    } catch (error) {
      log.debug({ peerId, err: error }, 'a candidate did not answer its probe')
      this.#feedback.handleProbeLost(clock.nowMs(), peerId)
    }
    this.#probeTimer.rearm()
  }

  #perform(nowMs: number, effects: readonly OutlierEffect[]): void {
    const { nameOf, publish, clock } = this.#deps
    for (const effect of effects) {
      const { peerId } = effect
      const name = nameOf(peerId)
      let reason: string
      if (effect.kind === 'ejected') {
        this.#feedback.handleEjected(nowMs, peerId, effect.forMs)
        this.affinity.handlePeerDown(nowMs, peerId)
        reason = `${name} gets no queries from here for ${formatDuration(effect.forMs)}: ${effect.detail}`
      } else {
        this.#feedback.handleReturned(nowMs, peerId)
        reason = `${name} gets queries again${effect.reason === 'time' ? ', few at first' : ': too few other peers are left'}`
      }
      const type = effect.kind === 'ejected' ? 'peer-ejected' : 'peer-returned'
      publish({ type, atWallMs: clock.wallMs(), reason, peerId, database: null, table: null })
    }
    this.#timer.rearm()
  }
}
