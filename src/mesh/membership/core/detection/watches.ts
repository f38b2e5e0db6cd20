/**
 * Ends a suspicion early, either way (extension). Rapid (ATC'18 §4) decides every membership change
 * by K observers per member and their watermarks; here they only shorten a suspicion.
 *
 * As soon as a member is suspected, or its connections break, its observers (observers.ts) ping it
 * at once, try its TCP port, and report to one another. When most of them agree the verdict is
 * declared immediately; when they do not, the suspicion runs its course.
 *
 *   ping, ping, ping … and one TCP connect
 *     ├─ nothing answers, the port is refused            ▶ dead    (the process is gone)
 *     ├─ nothing answers, not even the host, for longer  ▶ dead    (the host or the path is gone)
 *     ├─ nothing answers, but the host accepts, for long ▶ dead    (the process hangs)
 *     ├─ it answers, but loses far more than others do   ▶ lossy
 *     └─ it answers                                      ▶ well
 *
 * `dead` needs HIGH_SHARE of the live observers and nobody that finds the subject well; `lossy`
 * needs LOSSY_SHARE. While more than LOW_SHARE find it faulty the watch goes on, so that all nodes
 * end with the same decision about a borderline member. A node that hears nobody, or suspects most
 * of the subject's observers, decides nothing: it may be the one that is cut off. A lone accuser
 * that is cut off thus cannot get a member declared failed.
 *
 * When many members die at once, some lose most of their observers. So for a subject whose port
 * refuses, the next in rank replace the observers that are suspected or whose connection has
 * broken.
 *
 * Pings follow one another after max(2.5 · `ackTimeoutFloorMs`, ack timeout) until FAST_PINGS are
 * sent and a silent host would be found, then each period. The TCP connect is repeated after a
 * refutation, after another broken connection, and while a host that accepts answers no ping,
 * because a dying process closes its connections before its port.
 *
 * Bounds: WATCHES_MAX at once, the others wait; WATCH_PINGS_MAX pings a watch; reports go to the
 * other observers only, at most one datagram each.
 */
import type { Coordinate } from '../../../latency/core/coordinate.ts'
import type { Outbox } from '../gossip/outbox.ts'
import { isActive, isDoubted, type MemberEntry } from '../members/member-table.ts'
import type { SharedState } from '../shared-state.ts'
import type { Evidence, Report } from '../types.ts'
import { ackTimeoutMs, type DirectPings } from './direct-pings.ts'
import { hashPeerId, observersOf } from './observers.ts'
import { suspicionMinMs } from './suspicion.ts'
import {
  type ConnectResult,
  FAST_PINGS,
  type Fault,
  SILENT_PINGS_MIN,
  Watch,
  WATCH_PINGS_MAX,
  type WatchContext,
} from './watch.ts'

export const WATCHES_MAX = 16
const MANY_WATCHES = 2
/** Longest time from the start of a probe to the suspicion, in ping periods. */
const HUNG_LEAD = 1
/** TCP connects of one watch between two answered pings. */
export const CONNECTS_MAX = 8
/** Silent connects in a row that show a silent host in a lossy network, where SYNs get lost. */
export const LOSSY_CONNECTS = 3
/**
 * Observers that announce a finding, the first in rank: one more than a verdict needs (beliefs.ts).
 * The findings of the others travel by piggyback.
 */
export const ANNOUNCERS = 3
/** Ping periods for which a broken connection keeps a silent member from observing. */
const DOUBT_PERIODS = 5

export class Watches {
  readonly #shared: SharedState
  readonly #outbox: Outbox
  readonly #pings: DirectPings
  readonly #listener: WatchListener
  readonly #selfHash: number
  readonly #watches = new Map<string, Watch>()
  readonly #bySequence = new Map<number, Watch>()
  /** Members to watch when another watch ends. */
  readonly #waiting = new Map<string, Evidence>()

  constructor(shared: SharedState, outbox: Outbox, pings: DirectPings, listener: WatchListener) {
    this.#shared = shared
    this.#outbox = outbox
    this.#pings = pings
    this.#listener = listener
    this.#selfHash = hashPeerId(shared.selfId)
  }

  /** Starts a watch if this node is one of the subject's observers. Returns whether it is. */
  start(nowMs: number, subject: MemberEntry, evidence: Evidence): boolean {
    const { peerId } = subject
    if (this.#watches.has(peerId)) return true
    const { selfId, counters } = this.#shared
    let observers = this.#observersOf(subject)
    if (evidence === 'refused' && !observers.includes(selfId))
      observers = this.#soundObserversOf(nowMs, subject)
    if (!observers.includes(selfId)) return false
    if (this.#watches.size >= WATCHES_MAX) {
      this.#waiting.set(peerId, evidence)
      return true
    }
    const watch = new Watch({ subject, evidence, observers, startedMs: nowMs })
    this.#watches.set(peerId, watch)
    counters.watches++
    this.#check(nowMs, watch)
    return true
  }

  /** Like `start`, but a running watch looks again: the subject's connection has just broken. */
  startAnew(nowMs: number, subject: MemberEntry, evidence: Evidence): boolean {
    const watch = this.#watches.get(subject.peerId)
    if (watch === undefined) return this.start(nowMs, subject, evidence)
    if (nowMs < watch.connectedMs + this.#shared.options.ackTimeoutFloorMs) return true
    watch.fastUntil = watch.sent + FAST_PINGS
    this.#check(nowMs, watch)
    return true
  }

  /** Notes that a member's connection has broken. Its next datagram ends the doubt. */
  doubt(nowMs: number, member: MemberEntry): void {
    member.doubtedUntilMs = nowMs + DOUBT_PERIODS * this.#shared.options.probeIntervalMs
    if (this.#outbox.reachesAllAtOnce)
      this.#outbox.batches.handleBroken(nowMs, member.doubtedUntilMs)
  }

  /** Whether this node is among the first observers that have found the member dead. */
  isAnnouncer(peerId: string): boolean {
    const { selfId } = this.#shared
    const watch = this.#watches.get(peerId)
    return (
      watch?.findingDead(this.#live(watch), selfId).slice(0, ANNOUNCERS).includes(selfId) === true
    )
  }

  /** Returns whether the ack answers a ping of a watch. */
  handleAck(nowMs: number, from: string, sequence: number, coordinate: Coordinate | null): boolean {
    const watch = this.#bySequence.get(sequence)
    if (watch?.subject.peerId !== from) return false
    const ping = watch.pings.find((one) => one.sequence === sequence)
    // A late answer counts as one: it was slow, not lost.
    if (ping !== undefined && ping.outcome !== 'answered') {
      ping.outcome = 'answered'
      watch.connects = 0
      watch.isStreamPinged = false
      this.#shared.counters.acksReceived++
      this.#pings.noteAnswered(nowMs, watch.subject, nowMs - ping.sentMs, coordinate)
      this.#judge(nowMs, watch)
    }
    return true
  }

  /** Clears the suspicion of a hang: the subject answered a ping over its connection. */
  handleStreamAck(nowMs: number, peerId: string): void {
    const watch = this.#watches.get(peerId)
    if (watch === undefined) return
    watch.heardMs = nowMs
    watch.isStreamPinged = false
  }

  handleConnect(nowMs: number, peerId: string, result: ConnectResult): void {
    const watch = this.#watches.get(peerId)
    if (watch === undefined || watch.connect !== null) return
    watch.silences = result === 'silent' ? watch.silences + 1 : 0
    if (
      result === 'silent' &&
      watch.silences < LOSSY_CONNECTS &&
      watch.connects < CONNECTS_MAX &&
      this.#pings.loss.isNetworkLossy(nowMs, peerId)
    ) {
      this.#connect(nowMs, watch)
      return
    }
    watch.connect = result
    const pending = watch.pings.find(({ outcome }) => outcome === 'pending')
    if (result === 'refused' && pending !== undefined) {
      watch.nextCheckMs = Math.max(nowMs, pending.sentMs + this.#timeoutMs(watch))
      this.#arm(watch)
    } else if (result === 'open' && watch.connects === 1 && watch.nextCheckMs < Infinity) {
      // The port of a dying process may still be open, so ask again soon.
      const soonMs = nowMs + this.#shared.options.ackTimeoutFloorMs
      watch.nextCheckMs = Math.min(watch.nextCheckMs, soonMs)
      this.#arm(watch)
    }
    this.#judge(nowMs, watch)
  }

  handleReport(nowMs: number, from: string, report: Report): void {
    const { table, counters } = this.#shared
    const { peerId, incarnation, verdict, evidence } = report
    const subject = table.get(peerId)
    if (subject === undefined || incarnation > subject.incarnation) {
      counters.updatesUnproven++
      return
    }
    const isWatchable = isActive(subject) || subject.probationUntilMs !== null
    if (incarnation < subject.incarnation || !isWatchable) {
      counters.updatesStale++
      return
    }
    if (verdict !== 'well') this.start(nowMs, subject, evidence)
    const watch = this.#watches.get(peerId)
    if (watch === undefined || !watch.observers.includes(from)) {
      counters.updatesUnproven++
      return
    }
    watch.reports.set(from, verdict)
    // Only a fault can complete a verdict. Judging a `well` as well would let the observers that
    // find the subject well report that to one another for ever.
    if (verdict === 'well') return
    if (watch.verdict(this.#context(nowMs, watch)) === 'well')
      this.#send(nowMs, from, watch, 'well')
    this.#judge(nowMs, watch)
  }

  handleTimeout(nowMs: number, peerId: string): void {
    const watch = this.#watches.get(peerId)
    if (watch === undefined) return
    if (watch.connect === 'refused') this.#replaceLostObservers(nowMs, watch)
    if (nowMs >= watch.nextCheckMs) {
      for (let lost = watch.takeLost(nowMs, this.#timeoutMs(watch)); lost > 0; lost--)
        this.#pings.noteLost(nowMs, watch.subject)
      // A probation is long, and the port's last answer may be from an earlier fault.
      const isOutdated = watch.subject.probationUntilMs !== null && watch.connects === 0
      if ((watch.connect === 'open' || isOutdated) && watch.isUnheard) this.#connect(nowMs, watch)
      this.#judge(nowMs, watch)
      if (this.#watches.get(peerId) !== watch) return
    }
    if (nowMs >= watch.nextPingMs) {
      this.#repeatReport(nowMs, watch)
      if (watch.isDone(this.#context(nowMs, watch), this.#live(watch), this.#shared.selfId)) {
        this.drop(nowMs, peerId)
        return
      }
      this.#ping(nowMs, watch)
    }
    this.#arm(watch)
  }

  /**
   * The subject has refuted the suspicion, so it is alive: reports of its death are void, its
   * losses still count.
   */
  handleRefutation(nowMs: number, peerId: string): void {
    const watch = this.#watches.get(peerId)
    if (watch === undefined) return
    watch.heardMs = nowMs
    watch.isStreamPinged = false
    watch.reported = null
    for (const [observer, verdict] of watch.reports)
      if (verdict === 'dead') watch.reports.delete(observer)
    this.#connect(nowMs, watch)
  }

  /**
   * Forgets all pings after a stall of this node: their answers may be waiting unread. If the port
   * refuses, only the first stall counts. Otherwise a node that is busy with many deaths would
   * never reach a verdict.
   */
  restartAfterStall(nowMs: number): void {
    for (const watch of this.#watches.values()) {
      if (watch.connect === 'refused' && watch.hasRestarted) continue
      watch.hasRestarted = true
      watch.isStreamPinged = false
      for (const ping of watch.pings) this.#bySequence.delete(ping.sequence)
      watch.pings.length = 0
      watch.reported = null
      watch.nextPingMs = nowMs
      watch.nextCheckMs = Infinity
      this.#arm(watch)
    }
  }

  drop(nowMs: number, peerId: string): void {
    this.#waiting.delete(peerId)
    const watch = this.#watches.get(peerId)
    if (watch === undefined) return
    this.#watches.delete(peerId)
    for (const ping of watch.pings) this.#bySequence.delete(ping.sequence)
    this.#shared.deadlines.delete(`watch:${peerId}`)
    for (const [waiting, evidence] of this.#waiting) {
      this.#waiting.delete(waiting)
      const subject = this.#shared.table.get(waiting)
      if (subject === undefined || !isActive(subject)) continue
      this.start(nowMs, subject, evidence)
      break
    }
  }

  clear(): void {
    this.#watches.clear()
    this.#bySequence.clear()
    this.#waiting.clear()
  }

  // --- one watch

  #observersOf(subject: MemberEntry, among = this.#shared.table.active.items): string[] {
    const { selfId, options } = this.#shared
    return observersOf(subject, { peerId: selfId, hash: this.#selfHash }, among, options.observers)
  }

  /** The observers among the members that seem alive. A node that doubts half may be cut off. */
  #soundObserversOf(nowMs: number, subject: MemberEntry): string[] {
    const { items } = this.#shared.table.active
    const sound = items.filter((member) => !isDoubted(nowMs, member))
    return this.#observersOf(subject, 2 * sound.length > items.length ? sound : items)
  }

  /** The new observers start their own watch when they get this node's report. */
  #replaceLostObservers(nowMs: number, watch: Watch): void {
    const observers = this.#soundObserversOf(nowMs, watch.subject)
    if (!observers.includes(this.#shared.selfId)) return
    const added = observers.filter((peerId) => !watch.observers.includes(peerId))
    watch.observers = observers
    if (watch.reported === 'dead')
      for (const peerId of added) this.#send(nowMs, peerId, watch, 'dead')
  }

  /**
   * A lost report would leave the other observers one short, so it is repeated with each ping. With
   * many watches that would cost more time than it saves, and happens once a period.
   */
  #repeatReport(nowMs: number, watch: Watch): void {
    const { subject, reported, repeatedMs } = watch
    if (!isActive(subject) || reported === null || reported === 'well') return
    const isDue = nowMs >= repeatedMs + this.#shared.options.probeIntervalMs
    if (this.#watches.size >= MANY_WATCHES && !isDue) return
    watch.repeatedMs = nowMs
    this.#report(nowMs, watch, reported)
  }

  #check(nowMs: number, watch: Watch): void {
    this.#connect(nowMs, watch)
    this.#ping(nowMs, watch)
    this.#arm(watch)
  }

  /** A host that refused has shown how near it is, so its pings get the shortest ack timeout. */
  #timeoutMs({ connect, subject }: Watch): number {
    const { options, health } = this.#shared
    const timeoutMs =
      connect === 'refused' ? options.ackTimeoutFloorMs : ackTimeoutMs(options, subject.rtt)
    return timeoutMs * health.multiplier
  }

  #connect(nowMs: number, watch: Watch): void {
    if (watch.connects >= CONNECTS_MAX) return
    watch.connects++
    watch.connect = null
    watch.connectedMs = nowMs
    const { options } = this.#shared
    this.#shared.emit({
      kind: 'connect',
      peerId: watch.subject.peerId,
      timeoutMs: options.ackTimeoutMs,
    })
  }

  #ping(nowMs: number, watch: Watch): void {
    const { options, counters } = this.#shared
    const sequence = this.#pings.nextSequence()
    watch.pings.push({ sequence, sentMs: nowMs, outcome: 'pending' })
    if (watch.pings.length > WATCH_PINGS_MAX)
      this.#bySequence.delete(watch.pings.shift()?.sequence ?? -1)
    this.#bySequence.set(sequence, watch)
    watch.sent++
    counters.pingsSent++
    const timeoutMs = this.#timeoutMs(watch)
    const fastMs = Math.max(2.5 * options.ackTimeoutFloorMs, timeoutMs)
    const isFast =
      watch.sent < Math.max(watch.fastUntil, watch.silentPings(this.#context(nowMs, watch)) + 1)
    watch.nextPingMs = nowMs + (isFast ? fastMs : Math.max(fastMs, options.probeIntervalMs))
    watch.nextCheckMs = Math.min(watch.nextCheckMs, nowMs + timeoutMs)
    this.#outbox.probe(nowMs, watch.subject.peerId, { kind: 'ping', sequence })
  }

  #arm({ subject, nextPingMs, nextCheckMs }: Watch): void {
    this.#shared.deadlines.set(`watch:${subject.peerId}`, Math.min(nextPingMs, nextCheckMs))
  }

  /** The observers that are alive here, this node included. */
  #live(watch: Watch): string[] {
    const { selfId, table } = this.#shared
    return watch.observers.filter(
      (peerId) => peerId === selfId || table.get(peerId)?.state === 'alive',
    )
  }

  #context(nowMs: number, watch: Watch): WatchContext {
    const { isolation, table, options, features, health } = this.#shared
    return {
      nowMs,
      directLoss: this.#pings.loss,
      liveObservers: this.#live(watch).length,
      hearsOthers: isolation.heardMs > watch.startedMs || table.active.size <= 1,
      hungAfterMs: features.hangs
        ? (options.suspicionMultiplier - HUNG_LEAD) * options.probeIntervalMs * health.multiplier
        : Infinity,
      // Not scaled by local health: with no other member to probe, that would never recover.
      hungOnProbationAfterMs: features.hangs
        ? suspicionMinMs(options, table.active.size + 2) + HUNG_LEAD * options.probeIntervalMs
        : Infinity,
    }
  }

  /**
   * Reports to the other observers when this node's verdict changes, and ends the suspicion when
   * they agree.
   */
  #judge(nowMs: number, watch: Watch): void {
    const context = this.#context(nowMs, watch)
    const verdict = watch.verdict(context)
    if (watch.isVerdictOverdue(context)) this.#listener.onOverdue(nowMs, watch.subject)
    else if (verdict === 'dead' || verdict === 'lossy') this.#judgeFault(nowMs, watch, verdict)
    else if (verdict === null) {
      if (watch.connect === 'open' && watch.lostInARow >= SILENT_PINGS_MIN)
        this.#judgeHung(nowMs, watch, context)
    } else if (watch.reported !== null) {
      if (watch.reported !== 'well') this.#report(nowMs, watch, 'well')
    } else {
      // This node has reported no fault, so only observers that found a fault need to know.
      for (const [observer, theirs] of watch.reports)
        if (theirs !== 'well') this.#send(nowMs, observer, watch, 'well')
    }
  }

  /** Pings the connection of a subject that may be hung or just busy, and judges it again later. */
  #judgeHung(nowMs: number, watch: Watch, context: WatchContext): void {
    const { subject } = watch
    this.#listener.onHung(nowMs, watch)
    if (!watch.isStreamPinged)
      watch.streamGraceUntilMs = nowMs + this.#shared.options.probeIntervalMs
    const hungAtMs = watch.hungAtMs(context)
    if (hungAtMs === Infinity || hungAtMs <= nowMs || this.#watches.get(subject.peerId) !== watch)
      return
    if (!watch.isStreamPinged) {
      watch.isStreamPinged = true
      this.#shared.counters.streamPings++
      this.#shared.emit({
        kind: 'stream-ping',
        peerId: subject.peerId,
        sequence: this.#pings.nextSequence(),
        timeoutMs: hungAtMs - nowMs,
      })
    }
    watch.nextCheckMs = Math.min(watch.nextCheckMs, hungAtMs)
    this.#arm(watch)
  }

  #judgeFault(nowMs: number, watch: Watch, fault: Fault): void {
    const { selfId, counters } = this.#shared
    const live = this.#live(watch)
    const findingOf = (observers: readonly string[]): Finding => ({
      subject: watch.subject,
      evidence: watch.evidenceOf(fault),
      startedMs: fault === 'dead' ? watch.silentSinceMs : watch.startedMs,
      announces: observers.slice(0, ANNOUNCERS).includes(selfId),
    })
    if (fault === 'dead') this.#listener.onFound(nowMs, findingOf(live))
    if (this.#watches.get(watch.subject.peerId) !== watch) return
    if (watch.reported !== fault) this.#report(nowMs, watch, fault)
    const agreeing = watch.agreeing(fault, live, selfId)
    if (agreeing === null) return
    counters.earlyVerdicts++
    const confirmedBy = agreeing.filter((peerId) => peerId !== selfId)
    this.#listener.onAgreed(nowMs, findingOf(agreeing), confirmedBy)
  }

  #report(nowMs: number, watch: Watch, verdict: Report['verdict']): void {
    watch.reported = verdict
    for (const observer of this.#live(watch))
      if (observer !== this.#shared.selfId) this.#send(nowMs, observer, watch, verdict)
  }

  #send(nowMs: number, observer: string, watch: Watch, verdict: Report['verdict']): void {
    this.#shared.counters.reportsSent++
    this.#outbox.report(nowMs, observer, watch.report(verdict))
  }
}

/** This observer's own verdict on a subject. */
export interface Finding {
  readonly subject: MemberEntry
  readonly evidence: Evidence
  /** Time of the first ping behind the verdict. */
  readonly startedMs: number
  /** True if this node is one of the observers that announce the verdict. */
  readonly announces: boolean
}

export interface WatchListener {
  /** Called when this observer finds the subject dead. */
  readonly onFound: (nowMs: number, finding: Finding) => void
  /** Called when the observers agree; `confirmedBy` lists the others. */
  readonly onAgreed: (nowMs: number, finding: Finding, confirmedBy: readonly string[]) => void
  /** Called when the subject answers no ping, but its host accepts connections. */
  readonly onHung: (nowMs: number, watch: Watch) => void
  /** Called when a member on probation hangs or is dead, and its observers do not agree in time. */
  readonly onOverdue: (nowMs: number, subject: MemberEntry) => void
}
