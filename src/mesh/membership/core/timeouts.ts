/** Handles the deadlines that have passed. */
import type { Components } from './components.ts'
import type { DeadlineName } from './shared-state.ts'

export class Timeouts {
  readonly #components: Components
  readonly #wallOffsetMs: number
  #lastGossipMs = -Infinity

  constructor(components: Components, wallOffsetMs: number) {
    this.#components = components
    this.#wallOffsetMs = wallOffsetMs
  }

  /** Starts the periodic work. */
  start(nowMs: number): void {
    const { deadlines, random, options } = this.#components.shared
    // A random phase, so that nodes started by one script do not probe in step for ever.
    deadlines.set('period', nowMs + random() * options.probeIntervalMs)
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
      this.#recoverFromStall(nowMs)
    for (const name of deadlines.takeAllDue(nowMs)) this.#handle(nowMs, name)
  }

  #handle(nowMs: number, name: DeadlineName): void {
    const { shared, own, prober, relays, watches, findings, lifecycle } = this.#components
    const { deadlines, options, health } = shared
    const [kind = '', subject = ''] = name.split(':')
    switch (kind) {
      case 'period':
        deadlines.set('period', nowMs + options.probeIntervalMs * health.intervalMultiplier)
        prober.probeNext(nowMs, nowMs + this.#wallOffsetMs)
        break
      case 'gossip':
        this.#gossip(nowMs)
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
        lifecycle.endProbation(nowMs, subject)
        break
      case 'settle':
        lifecycle.settle(nowMs, subject)
        break
      case 'forget':
        lifecycle.forget(nowMs, subject)
        break
    }
  }

  /** Sends queued news to a few random members (memberlist's gossip tick). */
  #gossip(nowMs: number): void {
    const { shared, outbox } = this.#components
    const { table, random, options, counters } = shared
    this.#lastGossipMs = nowMs
    outbox.announceFollowUps()
    for (const { peerId } of table.active.sample(random, options.gossipFanout)) {
      if (outbox.queue.size === 0) break
      counters.gossipPacketsSent++
      outbox.send(peerId, null)
    }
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
  #recoverFromStall(nowMs: number): void {
    const { shared, prober, watches } = this.#components
    const { counters, health, options, table, deadlines } = shared
    counters.stalls++
    health.add(1)
    prober.restartAfterStall(nowMs)
    watches.restartAfterStall(nowMs)
    const graceMs = nowMs + options.probeIntervalMs
    for (const { peerId, suspicion } of table.active.items)
      if (suspicion !== null && (deadlines.atMs(`suspect:${peerId}`) ?? Infinity) < graceMs)
        deadlines.set(`suspect:${peerId}`, graceMs)
  }
}
