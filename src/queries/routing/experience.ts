/**
 * What this node learns about peers from its own queries: response times, slow start, outliers, and
 * which sessions and tables belong where.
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
  /** Queries in flight at the peer, as it last reported; null when it never has. */
  readonly inFlightAt: (peerId: string) => number | null
  /** Null while unmeasured. */
  readonly roundTripMs: (peerId: string) => number | null
  /** Returns the round trip; rejects when there is no answer. */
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

  /** A member that is up serves these databases. `isNew`: it has just joined. */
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

  /** Probes a few candidates for strategies that need it. The query does not wait for them. */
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
    // An answer is as good as a probe: it brings the peer's load, and shows how long a query takes
    // there once the round trip is subtracted.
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

  /** A busy event loop here makes every peer look slower. */
  handleLoopDelay(delayMs: number): void {
    this.#feedback.handleLoopDelay(this.#deps.clock.nowMs(), delayMs)
  }

  stop(): void {
    this.#timer.stop()
    this.#probeTimer.stop()
  }

  /** A ping is enough: it shows that the load in the last datagram still holds. */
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
