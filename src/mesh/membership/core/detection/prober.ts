/**
 * Probing (SWIM §3.1): ping a member; if it does not answer in time, ask k others to ping it; if no
 * ack of any kind arrives, the member is unreachable. A helper's nack tells the two kinds of
 * silence apart (relays.ts).
 *
 *   ping ──ack──▶ done                    (direct: also a round-trip sample)
 *     │ ack timeout
 *   ping-request × k ──ack──▶ answered    (indirect: reachable, but the direct ping counts as lost)
 *     │ end of the probe
 *   unreachable
 *
 * A late direct ack still counts until the probe ends: the ack timeout only decides when helpers
 * are asked. Local health scales both durations and learns from the outcome.
 *
 * Extensions:
 * - Beside the helpers the member is pinged over its libp2p connection, which gets through where
 *   datagrams are lost or filtered (memberlist's fallback, without its dial). An answer there saves
 *   the member from suspicion; the path tracker records that its datagrams fail.
 * - A probe ends `INDIRECT_SHARE` · `ackTimeoutMs` after the ack timeout where SWIM waits for the
 *   end of the period: with a known round trip, nothing sent in time can arrive later. In a lossy
 *   network it lasts the whole period, so that streams can repeat what was lost.
 * - Evidence against a member, such as a closed connection, starts a probe out of turn. Members
 *   that this node does not observe are probed one to two ack timeouts later, if they still count
 *   as alive, so that a crash costs K pings and not N. If there are many, they are spread further.
 * - A member is also probed at the end of its probation, and any kind of answer readmits it.
 */
import type { Coordinate } from '../../../latency/core/coordinate.ts'
import type { Outbox } from '../gossip/outbox.ts'
import { isActive, type MemberEntry } from '../members/member-table.ts'
import type { SharedState } from '../shared-state.ts'
import type { Evidence } from '../types.ts'
import { ackTimeoutMs, type DirectPings } from './direct-pings.ts'
import { hashPeerId } from './observers.ts'
import { ProbeRing, ProbeSchedule } from './probe-order.ts'

/**
 * Share of the longest ack timeout that helpers and streams get, unless the probe lasts a period.
 */
export const INDIRECT_SHARE = 0.8

export interface RunningProbe {
  readonly sequence: number
  readonly target: MemberEntry
  readonly startedMs: number
  readonly ackTimeoutMs: number
  readonly endsMs: number
  /** The evidence that started the probe out of turn; null for the member whose turn it was. */
  readonly evidence: Evidence | null
  phase: 'direct' | 'indirect' | 'answered'
  helpers: readonly string[]
  nacks: number
  isStreamPinged: boolean
}

export interface ProbeListener {
  /** Called when a probe ends without any ack. */
  readonly onUnreachable: (nowMs: number, probe: RunningProbe) => void
  /** Called when a member answers at the end of its probation. */
  readonly onProbationPassed: (nowMs: number, target: MemberEntry) => void
}

export class Prober {
  readonly #shared: SharedState
  readonly #outbox: Outbox
  readonly #pings: DirectPings
  readonly #listener: ProbeListener
  readonly #schedule: ProbeSchedule
  readonly #ring = new ProbeRing()
  readonly #bySequence = new Map<number, RunningProbe>()
  readonly #byTarget = new Map<string, RunningProbe>()
  /** Members to probe on evidence, first come first served. */
  readonly #waiting = new Map<string, Evidence>()
  /** Members to probe on evidence once their deadline `evidence:` has passed. */
  readonly #postponed = new Map<string, Evidence>()
  #evidenceProbes = 0

  constructor(shared: SharedState, outbox: Outbox, pings: DirectPings, listener: ProbeListener) {
    this.#shared = shared
    this.#outbox = outbox
    this.#pings = pings
    this.#listener = listener
    this.#schedule = new ProbeSchedule({ peerId: shared.selfId, hash: hashPeerId(shared.selfId) })
  }

  /** Inserts a member that has just become active into the round robin. */
  addTarget(entry: MemberEntry): void {
    if (!this.#shared.features.schedule) this.#ring.insert(this.#shared.random, entry)
  }

  /** Probes the member whose turn it is. `wallMs`: the clock by which members agree on turns. */
  probeNext(nowMs: number, wallMs: number): void {
    const { features, options, random, table } = this.#shared
    const target = features.schedule
      ? this.#schedule.target(Math.floor(wallMs / options.probeIntervalMs), table.active)
      : this.#ring.next(random, table.active.items, ({ peerId }) => this.#byTarget.has(peerId))
    if (target !== null && !this.#byTarget.has(target.peerId)) this.#start(nowMs, target, null)
  }

  /**
   * Probes out of turn, at once or as soon as fewer than `evidenceProbesMax` such probes run,
   * unless the member is being probed already.
   */
  startOnEvidence(nowMs: number, target: MemberEntry, evidence: Evidence): void {
    if (this.#byTarget.has(target.peerId)) return
    this.#waiting.set(target.peerId, evidence)
    this.#startWaiting(nowMs)
  }

  /** Probes out of turn after an ack timeout or more, if the member is still up then. */
  startLater(nowMs: number, { peerId }: MemberEntry, evidence: Evidence): void {
    const { options, random, deadlines } = this.#shared
    this.#postponed.set(peerId, evidence)
    const spread = Math.max(1, this.#postponed.size / 2)
    deadlines.set(`evidence:${peerId}`, nowMs + options.ackTimeoutMs * (1 + spread * random()))
  }

  /** The deadline `evidence:` of a member has passed. */
  handlePostponed(nowMs: number, peerId: string): void {
    const evidence = this.#postponed.get(peerId)
    this.#postponed.delete(peerId)
    const entry = this.#shared.table.get(peerId)
    if (evidence !== undefined && entry !== undefined && isActive(entry))
      this.startOnEvidence(nowMs, entry, evidence)
  }

  /** The deadline `probe:` has passed: asks helpers, or ends the probe. */
  handleTimeout(nowMs: number, sequence: number): void {
    const probe = this.#bySequence.get(sequence)
    if (probe === undefined) return
    if (probe.phase !== 'direct') {
      this.#end(nowMs, probe)
      return
    }
    probe.phase = 'indirect'
    const { options, features, random, table, deadlines, counters } = this.#shared
    const { target, endsMs } = probe
    const helpers = table.active.sample(random, options.indirectProbes, target)
    probe.helpers = helpers.map(({ peerId }) => peerId)
    for (const helper of probe.helpers) {
      counters.pingRequestsSent++
      this.#outbox.send(helper, { kind: 'ping-request', sequence, target: target.peerId })
    }
    if (features.streamProbes) {
      probe.isStreamPinged = true
      counters.streamPings++
      this.#shared.emit({
        kind: 'stream-ping',
        peerId: target.peerId,
        sequence,
        timeoutMs: endsMs - nowMs,
      })
    }
    deadlines.set(`probe:${sequence}`, endsMs)
  }

  /** The member answered a `stream-ping` effect; an answer after the probe only marks the path. */
  handleStreamAck(nowMs: number, peerId: string, sequence: number): void {
    const target = this.#shared.table.get(peerId)
    if (target !== undefined)
      this.#pings.reportPath(nowMs, target, this.#pings.paths.noteStream(nowMs, peerId))
    const probe = this.#bySequence.get(sequence)
    if (probe?.target.peerId !== peerId || !probe.isStreamPinged) return
    this.#shared.counters.streamAcks++
    probe.phase = 'answered'
    this.#passProbation(nowMs, probe)
  }

  handleAck(nowMs: number, from: string, sequence: number, coordinate: Coordinate | null): void {
    const { counters, health } = this.#shared
    counters.acksReceived++
    const probe = this.#bySequence.get(sequence)
    if (probe?.target.peerId === from) {
      this.#pings.noteAnswered(nowMs, probe.target, nowMs - probe.startedMs, coordinate)
      health.add(-1)
      this.#remove(nowMs, probe)
      this.#passProbation(nowMs, probe)
    } else if (probe?.helpers.includes(from) === true) {
      if (probe.phase === 'indirect') counters.indirectAcks++
      probe.phase = 'answered'
      const { target } = probe
      this.#pings.reportPath(nowMs, target, this.#pings.paths.noteIndirect(nowMs, target.peerId))
      this.#passProbation(nowMs, probe)
    } else counters.answersUnexpected++
  }

  handleNack(from: string, sequence: number): void {
    const { counters } = this.#shared
    const probe = this.#bySequence.get(sequence)
    if (probe?.helpers.includes(from) === true) {
      counters.nacksReceived++
      probe.nacks = Math.min(probe.nacks + 1, probe.helpers.length)
    } else counters.answersUnexpected++
  }

  /** Drops every probe of a member that is no longer up. */
  drop(nowMs: number, { peerId }: MemberEntry): void {
    this.#waiting.delete(peerId)
    this.#postponed.delete(peerId)
    this.#shared.deadlines.delete(`evidence:${peerId}`)
    const probe = this.#byTarget.get(peerId)
    if (probe !== undefined) this.#remove(nowMs, probe)
  }

  /** Restarts every running probe after a stall of this node: acks may be waiting unread. */
  restartAfterStall(nowMs: number): void {
    const running = [...this.#bySequence.values()]
    for (const { target, evidence } of running)
      this.#waiting.set(target.peerId, evidence ?? 'probe')
    for (const probe of running) this.#remove(nowMs, probe)
    this.#startWaiting(nowMs)
  }

  clear(): void {
    this.#bySequence.clear()
    this.#byTarget.clear()
    this.#waiting.clear()
    this.#postponed.clear()
    this.#evidenceProbes = 0
  }

  #start(nowMs: number, target: MemberEntry, evidence: Evidence | null): void {
    const { options, features, deadlines, health, counters } = this.#shared
    const { peerId } = target
    const directMs = ackTimeoutMs(options, target.rtt) * health.multiplier
    const periodMs = options.probeIntervalMs * health.multiplier
    const isShort = features.evidence && !this.#pings.loss.isNetworkLossy(nowMs, peerId)
    const indirectMs = INDIRECT_SHARE * options.ackTimeoutMs * health.multiplier
    const probe: RunningProbe = {
      sequence: this.#pings.nextSequence(),
      target,
      startedMs: nowMs,
      ackTimeoutMs: directMs,
      endsMs: nowMs + (isShort ? Math.min(periodMs, directMs + indirectMs) : periodMs),
      evidence,
      phase: 'direct',
      helpers: [],
      nacks: 0,
      isStreamPinged: false,
    }
    const { sequence } = probe
    this.#bySequence.set(sequence, probe)
    this.#byTarget.set(peerId, probe)
    if (evidence !== null) this.#evidenceProbes++
    deadlines.set(`probe:${sequence}`, nowMs + directMs)
    counters.pingsSent++
    this.#outbox.probe(nowMs, peerId, { kind: 'ping', sequence })
  }

  /** Ends a probe whose direct ping was lost. */
  #end(nowMs: number, probe: RunningProbe): void {
    const { counters, features, health } = this.#shared
    const { target, phase, helpers, nacks } = probe
    const { peerId } = target
    counters.pingsLost++
    this.#shared.emit({ kind: 'lost', peerId })
    this.#pings.noteLost(nowMs, target)
    this.#remove(nowMs, probe)
    if (phase === 'answered') {
      health.add(-1)
      // The member is alive, but its direct path is in doubt: look at it now, not when its turn
      // comes again. In a lossy network one loss says little.
      const isSignificant = !this.#pings.loss.isNetworkLossy(nowMs, peerId)
      if (features.streamProbes && isSignificant && this.#pings.paths.isInDoubt(peerId))
        this.startOnEvidence(nowMs, target, 'probe')
      return
    }
    // The silence of a member on probation is no surprise, and says nothing about this node.
    if (!isActive(target)) return
    // A nack shows that this node can hear. Each silent helper worsens its local health.
    health.add(features.nacks && helpers.length > 0 ? helpers.length - nacks : 1)
    this.#listener.onUnreachable(nowMs, probe)
  }

  #passProbation(nowMs: number, { target }: RunningProbe): void {
    if (isProbationDue(nowMs, target)) this.#listener.onProbationPassed(nowMs, target)
  }

  #remove(nowMs: number, { sequence, target, evidence }: RunningProbe): void {
    this.#bySequence.delete(sequence)
    this.#byTarget.delete(target.peerId)
    this.#shared.deadlines.delete(`probe:${sequence}`)
    if (evidence === null) return
    this.#evidenceProbes--
    this.#startWaiting(nowMs)
  }

  #startWaiting(nowMs: number): void {
    const { options, table } = this.#shared
    for (const [peerId, evidence] of this.#waiting) {
      if (this.#evidenceProbes >= options.evidenceProbesMax) return
      this.#waiting.delete(peerId)
      const target = table.get(peerId)
      if (target === undefined || this.#byTarget.has(peerId)) continue
      if (isActive(target) || isProbationDue(nowMs, target)) this.#start(nowMs, target, evidence)
    }
  }
}

function isProbationDue(nowMs: number, { probationUntilMs }: MemberEntry): boolean {
  return probationUntilMs !== null && nowMs >= probationUntilMs
}
