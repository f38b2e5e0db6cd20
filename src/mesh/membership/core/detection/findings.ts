/**
 * Acts on this node's own findings, from its probes and as an observer: it accuses a member,
 * confirms a suspicion, and declares a failure when a suspicion expires or the observers agree.
 */
import type { Outbox } from '../gossip/outbox.ts'
import type { Beliefs } from '../members/beliefs.ts'
import { EVIDENCE_REASONS, unreachableReason } from '../members/event-reasons.ts'
import type { Lifecycle } from '../members/lifecycle.ts'
import { isActive, type MemberEntry } from '../members/member-table.ts'
import type { SharedState } from '../shared-state.ts'
import { CONFIRMERS_REPORTED_MAX, type Evidence, type FailedUpdate, type Update } from '../types.ts'
import type { Prober, RunningProbe } from './prober.ts'
import type { Watch } from './watch.ts'
import type { Finding } from './watches.ts'

interface Accusation {
  readonly evidence: Evidence
  /** Start of the probe that led to the accusation. */
  readonly startedMs: number
  readonly reason: string
  /** How the suspicion is published; null if others do that. */
  readonly announces: 'at-once' | 'soon' | null
}

interface FindingsDeps {
  readonly shared: SharedState
  readonly outbox: Outbox
  readonly prober: Prober
  readonly lifecycle: Lifecycle
  readonly beliefs: Beliefs
}

export class Findings {
  readonly #deps: FindingsDeps

  constructor(deps: FindingsDeps) {
    this.#deps = deps
  }

  /** Accuses the target of a probe that ended without any ack. */
  handleUnreachable(nowMs: number, probe: RunningProbe): void {
    const { target, evidence, startedMs, ackTimeoutMs, helpers, nacks } = probe
    this.#accuse(nowMs, target, {
      evidence: evidence ?? 'probe',
      startedMs,
      reason: unreachableReason({ evidence, ackTimeoutMs, helpers: helpers.length, nacks }),
      announces: 'at-once',
    })
    // Nobody passes on the accusation of a node on probation, so only a ping can tell the suspect.
    if (target.suspicion !== null && this.#deps.shared.ownProbation.at(nowMs) !== null)
      this.#deps.prober.startLater(nowMs, target, 'probe')
  }

  /** Accuses a member that this node, as an observer, found dead. */
  handleFound(nowMs: number, finding: Finding): void {
    const { subject, evidence, startedMs } = finding
    // The other observers get a report, and their verdict usually follows within milliseconds.
    const announces = finding.announces ? 'soon' : null
    const reason = `${EVIDENCE_REASONS[evidence]}, and it does not answer pings`
    this.#accuse(nowMs, subject, { evidence, startedMs, reason, announces })
    if (subject.suspicion === null) return
    subject.suspicion.isFoundDead = true
    if (subject.heardVerdict !== null)
      this.#deps.beliefs.believe(nowMs, subject, subject.heardVerdict.update)
  }

  /**
   * A watched member answers no ping, but its host accepts connections: it may be hung or just
   * busy. Probes it through helpers or, if it is already suspect, confirms the suspicion.
   */
  handleHung(nowMs: number, { subject, silentSinceMs, evidence }: Watch): void {
    if (subject.suspicion === null) this.#deps.prober.startOnEvidence(nowMs, subject, evidence)
    else this.#confirm(nowMs, subject, subject.suspicion.evidence, silentSinceMs)
  }

  /**
   * Publishes a suspicion again, at most once a period, if the suspect answers a ping over TCP. A
   * suspect that receives no UDP learns of the suspicion only by gossipsub, which may drop it.
   */
  handleStreamAck(nowMs: number, peerId: string): void {
    const { table, options } = this.#deps.shared
    const entry = table.get(peerId)
    if (entry === undefined || entry.suspicion === null) return
    const { suspicion } = entry
    if (nowMs < (suspicion.repeatedMs ?? suspicion.startedMs) + options.probeIntervalMs) return
    suspicion.repeatedMs = nowMs
    const { outbox } = this.#deps
    for (const update of outbox.urgentFor(entry)) outbox.announce(update)
  }

  /** Declares the failure of a member that the observers agree is dead or lossy. */
  handleAgreed(nowMs: number, finding: Finding, confirmedBy: readonly string[]): void {
    const { subject, evidence, startedMs, announces } = finding
    if (!isActive(subject) && subject.probationUntilMs === null) return
    const suspectedBy = subject.suspicion?.accusers[0] ?? this.#deps.shared.selfId
    this.#declare(nowMs, subject, {
      evidence,
      suspectedBy,
      confirmedBy: confirmedBy.filter((peerId) => peerId !== suspectedBy),
      probeStartedMs: subject.suspicion?.probeStartedMs ?? startedMs,
      announces,
    })
  }

  expireSuspicion(nowMs: number, peerId: string): void {
    const { table, features, deadlines, options, counters, selfId, isJudging } = this.#deps.shared
    const entry = table.get(peerId)
    if (entry === undefined || entry.suspicion === null) return
    const { accusers, evidence, probeStartedMs, startedMs, maxMs } = entry.suspicion
    // A node that hears nobody is cut off itself, so it waits, though not for ever.
    const isPatient =
      features.stallGuard &&
      table.active.size > 1 &&
      this.#deps.shared.isIsolated(nowMs) &&
      nowMs < startedMs + 2 * maxMs
    if (!isJudging || isPatient) {
      deadlines.set(`suspect:${peerId}`, nowMs + options.probeIntervalMs)
      return
    }
    const [suspectedBy = selfId, ...confirmedBy] = accusers
    counters.suspicionsExpired++
    this.#declare(nowMs, entry, {
      evidence,
      suspectedBy,
      confirmedBy,
      probeStartedMs,
      // The suspicion expires everywhere at about the same time, so only its accusers announce it.
      announces: accusers.includes(selfId),
    })
  }

  /**
   * Probes a member whose probation has run out, once a period: only an answer readmits it. If it
   * stays silent for the longest suspicion, its observers' verdict was lost, so it fails here.
   */
  checkProbation(nowMs: number, peerId: string): void {
    const { table, deadlines, options } = this.#deps.shared
    const entry = table.get(peerId)
    if (entry === undefined || entry.probationUntilMs === null) return
    // Counted in probes, so that a stall of this node does not pass for silence of the member.
    if (++entry.probationProbes <= options.suspicionMultiplier * options.suspicionMaxMultiplier) {
      deadlines.set(`probation:${peerId}`, nowMs + options.probeIntervalMs)
      this.#deps.prober.startOnEvidence(nowMs, entry, 'probe')
    } else this.failProbation(nowMs, entry)
  }

  /** Fails a silent member on probation by this node's word alone, which convinces nobody else. */
  failProbation(nowMs: number, entry: MemberEntry): void {
    this.#declare(nowMs, entry, {
      evidence: 'probe',
      suspectedBy: this.#deps.shared.selfId,
      confirmedBy: [],
      probeStartedMs: null,
      announces: false,
    })
  }

  #accuse(nowMs: number, target: MemberEntry, accusation: Accusation): void {
    if (!isActive(target)) return
    const { evidence, startedMs, reason, announces } = accusation
    if (target.suspicion !== null) {
      this.#confirm(nowMs, target, evidence, startedMs)
      return
    }
    const { counters, selfId } = this.#deps.shared
    counters.suspicionsRaised++
    this.#deps.lifecycle.suspect(nowMs, target, {
      accuser: selfId,
      evidence,
      reason,
      probeStartedMs: startedMs,
    })
    const update = this.#claim(target, evidence)
    this.#deps.outbox.enqueue(update)
    if (announces === 'at-once') this.#deps.outbox.announce(update)
    if (announces === 'soon') this.#deps.outbox.announceSoon(update)
  }

  #confirm(nowMs: number, target: MemberEntry, evidence: Evidence, startedMs: number): void {
    const { suspicion } = target
    if (suspicion === null) return
    suspicion.probeStartedMs ??= startedMs
    if (evidence !== 'probe') suspicion.evidence = evidence
    if (this.#deps.lifecycle.confirm(nowMs, target, this.#deps.shared.selfId))
      this.#deps.outbox.enqueue(this.#claim(target, evidence))
  }

  #claim({ peerId, incarnation }: MemberEntry, evidence: Evidence): Update {
    return { kind: 'suspect', peerId, incarnation, from: this.#deps.shared.selfId, evidence }
  }

  #declare(
    nowMs: number,
    entry: MemberEntry,
    verdict: Pick<FailedUpdate, 'evidence' | 'suspectedBy' | 'confirmedBy'> & {
      readonly probeStartedMs: number | null
      readonly announces: boolean
    },
  ): void {
    const { peerId, incarnation, suspicion } = entry
    const { evidence, suspectedBy, confirmedBy, probeStartedMs, announces } = verdict
    const suspectedMs = suspicion?.startedMs ?? nowMs
    const update: FailedUpdate = {
      kind: 'failed',
      peerId,
      incarnation,
      from: this.#deps.shared.selfId,
      evidence,
      suspectedBy,
      confirmedBy: confirmedBy.slice(0, CONFIRMERS_REPORTED_MAX),
      probeMs: Math.max(0, suspectedMs - (probeStartedMs ?? suspectedMs)),
      suspicionMs: nowMs - suspectedMs,
    }
    this.#deps.shared.counters.failuresDeclared++
    this.#deps.lifecycle.fail(nowMs, entry, update)
    this.#deps.outbox.enqueue(update)
    if (announces) this.#deps.outbox.announceVerdict(nowMs, update)
  }
}
