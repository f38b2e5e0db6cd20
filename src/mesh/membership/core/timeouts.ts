/** Handles the deadlines that have passed. */
import type { Components, MembershipMachineDeps } from './components.ts'
import { isDoubted } from './members/member-table.ts'
import type { DeadlineName } from './shared-state.ts'

/** In a mesh of this size or more, follow-ups wait while several members are in doubt. */
const HOLDING_MEMBERS_MIN = 32
/** Longest wait of a follow-up, in probe periods. */
const HOLD_PERIODS = 10

export class Timeouts {
  readonly #components: Components
  readonly #wallOffsetMs: number
  readonly #probePhaseMs: number | null
  #lastGossipMs = -Infinity
  #heldSinceMs: number | null = null
  #busyUntilMs = -Infinity

  constructor(components: Components, { wallOffsetMs = 0, probePhaseMs }: MembershipMachineDeps) {
    this.#components = components
    this.#wallOffsetMs = wallOffsetMs
    this.#probePhaseMs = probePhaseMs ?? null
  }

  /** Starts the periodic work. */
  start(nowMs: number): void {
    const { deadlines, random, options } = this.#components.shared
    deadlines.set('period', this.#inPhase(nowMs + random() * options.probeIntervalMs, Math.ceil))
    deadlines.set('reconnect', nowMs + random() * options.reconnectIntervalMs)
  }

  /**
   * Sets the next gossip tick if there is news and a member to send it to. In a small mesh the
   * source of the news reaches everybody and ticks only repair losses, so the first one waits half
   * an interval, as it does on average in memberlist.
   */
  setGossip(nowMs: number): void {
    const { shared, outbox } = this.#components
    const { phase, table, deadlines, options } = shared
    if (phase !== 'alive' && phase !== 'left') return
    if (!outbox.hasNews || table.active.size === 0 || deadlines.atMs('gossip') !== undefined) return
    const firstMs = nowMs + (outbox.reachesAllAtOnce ? options.gossipIntervalMs / 2 : 0)
    deadlines.set('gossip', Math.max(firstMs, this.#lastGossipMs + options.gossipIntervalMs))
  }

  handleDue(nowMs: number): void {
    const { deadlines, features, options, isJudging } = this.#components.shared
    const lateMs = nowMs - (deadlines.nextMs() ?? Infinity)
    if (features.stallGuard && isJudging && lateMs > options.stallToleranceMs)
      this.#recoverFromStall(nowMs, lateMs)
    for (const name of deadlines.takeAllDue(nowMs)) this.#handle(nowMs, name)
  }

  #handle(nowMs: number, name: DeadlineName): void {
    const { shared, own, prober, relays, watches, findings, lifecycle } = this.#components
    const { deadlines, options, health } = shared
    const [kind = '', subject = ''] = name.split(':')
    switch (kind) {
      case 'period': {
        const periodMs = this.#inPhase(nowMs, Math.round)
        deadlines.set('period', periodMs + options.probeIntervalMs * health.intervalMultiplier)
        this.#setPulse(periodMs)
        prober.probeNext(nowMs, periodMs + this.#wallOffsetMs)
        lifecycle.forgetApplications(nowMs)
        shared.reviewStandIns(nowMs)
        break
      }
      case 'pulse':
        this.#setPulse(this.#inPhase(nowMs, Math.round))
        break
      case 'gossip':
        this.#gossip(nowMs)
        break
      case 'batch':
        this.#components.outbox.batches.flush(nowMs)
        break
      case 'reconnect':
        deadlines.set('reconnect', nowMs + options.reconnectIntervalMs)
        this.#reconnect()
        break
      case 'appeal':
        own.handleTimeout(nowMs)
        break
      case 'probe':
        prober.handleTimeout(nowMs, Number(subject))
        break
      case 'relay':
        relays.handleTimeout(Number(subject))
        break
      case 'evidence':
        prober.handlePostponed(nowMs, subject)
        break
      case 'watch':
        watches.handleTimeout(nowMs, subject)
        break
      case 'suspect':
        findings.expireSuspicion(nowMs, subject)
        break
      case 'probation':
        findings.checkProbation(nowMs, subject)
        break
      case 'settle':
        lifecycle.settle(nowMs, subject)
        break
      case 'offer':
        this.#components.tableMerge.offerRestored(subject)
        break
      case 'forget':
        lifecycle.forget(nowMs, subject)
        break
    }
  }

  /** Only a late deadline shows a stall, so a node that probes less often sets one a period. */
  #setPulse(fromMs: number): void {
    const { deadlines, options } = this.#components.shared
    const atMs = fromMs + options.probeIntervalMs
    if (atMs < (deadlines.atMs('period') ?? 0)) deadlines.set('pulse', atMs)
  }

  /** Rounds a time to one at which this node probes. */
  #inPhase(atMs: number, round: (periods: number) => number): number {
    const { probeIntervalMs } = this.#components.shared.options
    const phaseMs = this.#probePhaseMs
    return phaseMs === null
      ? atMs
      : phaseMs + round((atMs - phaseMs) / probeIntervalMs) * probeIntervalMs
  }

  /** Sends queued news to a few random members (memberlist's gossip tick). */
  #gossip(nowMs: number): void {
    const { shared, outbox } = this.#components
    const { table, random, options, counters } = shared
    this.#lastGossipMs = nowMs
    if (!this.#holdsFollowUps(nowMs)) outbox.announceFollowUps()
    for (const { peerId } of table.active.sample(random, options.gossipFanout)) {
      if (!outbox.queue.hasPressing) break
      counters.gossipPacketsSent++
      outbox.send(peerId, null)
    }
  }

  /**
   * A follow-up costs every member a signature check, and only makes up for lost datagrams. When
   * many members of a large mesh die, that time is needed for the verdicts.
   */
  #holdsFollowUps(nowMs: number): boolean {
    const { table, options, isJudging } = this.#components.shared
    if (!isJudging || table.active.size < HOLDING_MEMBERS_MIN) return false
    const doubted = table.active.items.filter((member) => isDoubted(nowMs, member))
    if (doubted.length > 1) this.#busyUntilMs = nowMs + options.probeIntervalMs
    const sinceMs = this.#heldSinceMs ?? nowMs
    const holds =
      nowMs < Math.min(this.#busyUntilMs, sinceMs + HOLD_PERIODS * options.probeIntervalMs)
    this.#heldSinceMs = holds ? sinceMs : null
    return holds
  }

  /**
   * Retries one random failed member with probability failed/alive (Serf's reconnect), so that the
   * whole mesh makes about one attempt per failed member and interval, however large it is.
   */
  #reconnect(): void {
    const { table, random } = this.#components.shared
    const { active, failed } = table
    if (failed.size === 0 || random() >= failed.size / (active.size + 1)) return
    const [target] = failed.sample(random, 1)
    if (target !== undefined) this.#components.shared.emit({ kind: 'sync', peerId: target.peerId })
  }

  /**
   * Extension: the timers ran late, so this process stood still, and acks and refutations may be
   * waiting unread in its socket. Probes and watches start anew, and suspicions about to expire get
   * one more period.
   */
  #recoverFromStall(nowMs: number, lateMs: number): void {
    const { shared, prober, watches } = this.#components
    const { counters, health, options, table, deadlines } = shared
    counters.stalls++
    shared.emit({ kind: 'stalled', forMs: lateMs })
    shared.isolation.handleStall(nowMs, lateMs, counters.pingsSent)
    shared.ownProbation.ignoreNotesUntil(nowMs + options.ackTimeoutMs)
    health.add(1)
    prober.restartAfterStall(nowMs)
    watches.restartAfterStall(nowMs)
    const graceMs = nowMs + options.probeIntervalMs
    for (const { peerId, suspicion } of table.active.items)
      if (suspicion !== null && (deadlines.atMs(`suspect:${peerId}`) ?? Infinity) < graceMs)
        deadlines.set(`suspect:${peerId}`, graceMs)
  }
}
