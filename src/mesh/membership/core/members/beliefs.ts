/**
 * Decides which claims of other members this node believes. Each claim is judged (precedence.ts);
 * an accepted one changes the member's state (lifecycle.ts) and is passed on. This node's own
 * findings are in findings.ts.
 *
 * The driver has verified signatures, so a record or a leave comes from its subject; suspect,
 * failed and removed are unsigned. These extensions limit the harm of unsigned claims:
 *
 * - Two sources. The names in a verdict are not signed, so one member could make them all up. A
 *   verdict counts when two active members have sent it, each in an authenticated message (a member
 *   passes a verdict on only if it believes it), or when this node has found the subject dead
 *   itself. Until then it is a suspicion, which the subject refutes, and a reason to probe. One
 *   liar that holds the cluster key thus cannot evict a member; two together can.
 * - A verdict on silence or loss that too few others confirmed is a mere suspicion to others. A
 *   node whose messages are held up suspects everybody, has nobody to contradict it, and would have
 *   all its verdicts believed once it is heard again. `refused` is exempt: there the host itself
 *   has answered.
 * - An accusation by a member that itself counts as failed or left is ignored: it may see the world
 *   through a broken path.
 * - This node answers a claim about itself only at exactly its own incarnation, because nobody else
 *   issues one; outranking higher ones would let a liar use them up.
 */
import type { Prober } from '../detection/prober.ts'
import { CONFIRMATIONS_MIN, confirmationsWanted } from '../detection/suspicion.ts'
import type { Watches } from '../detection/watches.ts'
import type { Outbox } from '../gossip/outbox.ts'
import type { SharedState } from '../shared-state.ts'
import {
  CONFIRMERS_REPORTED_MAX,
  type FailedUpdate,
  type RemovedUpdate,
  type SignedLeave,
  type SignedRecord,
  type SuspectUpdate,
  type Update,
} from '../types.ts'
import { describeChanges, EVIDENCE_REASONS, REASONS } from './event-reasons.ts'
import { type Lifecycle, sinceProbeMs } from './lifecycle.ts'
import { isActive, type MemberEntry } from './member-table.ts'
import { type OwnRecord, TWIN_INTERVAL_MAX_MS } from './own-record.ts'
import { type ClaimKind, isIncarnation, judge, type Verdict } from './precedence.ts'

interface BeliefsDeps {
  readonly shared: SharedState
  readonly outbox: Outbox
  readonly own: OwnRecord
  readonly prober: Prober
  readonly watches: Watches
  readonly lifecycle: Lifecycle
}

export class Beliefs {
  readonly #deps: BeliefsDeps

  constructor(deps: BeliefsDeps) {
    this.#deps = deps
  }

  /** `via`: the authenticated member that sent the updates. */
  applyAll(nowMs: number, via: string, updates: readonly Update[], bound: number): void {
    if (updates.length > bound)
      this.#deps.shared.counters.updatesMalformed += updates.length - bound
    for (const update of updates.slice(0, bound)) {
      switch (update.kind) {
        case 'record':
          this.applyRecord(nowMs, update.signed, via)
          break
        case 'suspect':
          this.applySuspect(nowMs, update)
          break
        case 'failed':
          this.#applyFailed(nowMs, update, via)
          break
        case 'left':
          this.applyLeft(nowMs, update.leave)
          break
        case 'removed':
          this.applyRemoved(nowMs, update)
          break
      }
    }
  }

  applyRecord(nowMs: number, signed: SignedRecord, via: string): void {
    const { record } = signed
    const { counters, selfId, table } = this.#deps.shared
    if (!isIncarnation(record.incarnation)) {
      counters.updatesMalformed++
      return
    }
    if (record.peerId === selfId) {
      this.#applyOwnRecord(nowMs, signed)
      return
    }
    const entry = table.get(record.peerId)
    if (entry === undefined) {
      const joined = this.#deps.lifecycle.join(nowMs, signed)
      if (joined === null) return
      this.#accepted({ kind: 'record', signed }, true)
      this.#deps.shared.emitEvent(nowMs, 'member-joined', joined, {
        from: via,
        reason: REASONS.joined,
      })
    } else if (
      judge(entry, { kind: 'record', incarnation: record.incarnation }) === 'accept' ||
      this.#isContradicted(entry, record.incarnation, via)
    )
      this.#replaceRecord(nowMs, entry, signed, via)
    else counters.updatesStale++
  }

  applySuspect(nowMs: number, claim: Omit<SuspectUpdate, 'kind'>): void {
    const entry = this.#claimedEntry(nowMs, claim, 'suspicion')
    if (entry === null) return
    const { counters, table, selfId } = this.#deps.shared
    const { peerId, incarnation, from, evidence } = claim
    const accuser = table.get(from)
    // A stranger's name, or this node's own, may be made up, so it confirms nothing.
    const isHeard =
      accuser === undefined ? from !== selfId && entry.state !== 'suspect' : isActive(accuser)
    if (!isHeard) {
      counters.updatesUnproven++
      return
    }
    const verdict = this.#judge(entry, 'suspect', incarnation)
    if (verdict === 'accept' && entry.probationUntilMs === null) {
      this.#deps.lifecycle.suspect(nowMs, entry, {
        accuser: from,
        evidence,
        reason: EVIDENCE_REASONS[evidence],
        probeStartedMs: null,
      })
    } else if (verdict !== 'confirm' || !this.#deps.lifecycle.confirm(nowMs, entry, from)) {
      // Members on probation are watched already, and late confirmations are no news.
      this.#refuse(verdict)
      return
    }
    // The first confirmations are gossiped as well (Lifeguard §IV-B: up to k).
    this.#accepted({ kind: 'suspect', peerId, incarnation, from, evidence })
  }

  #applyFailed(nowMs: number, update: FailedUpdate, via: string): void {
    const { counters, features, table, isJudging } = this.#deps.shared
    if (this.#isUnconfirmed(update)) {
      this.applySuspect(nowMs, update)
      return
    }
    const entry = this.#claimedEntry(nowMs, update, 'verdict')
    if (entry === null) return
    const verdict = this.#judge(entry, 'failed', update.incarnation)
    if (verdict !== 'accept') {
      this.#refuse(verdict)
      return
    }
    const { heardVerdict, suspicion } = entry
    const isFirst = heardVerdict === null
    if (features.observers && !table.isActive(via)) counters.updatesUnproven++
    else if (
      !features.observers ||
      (!isFirst && heardVerdict.via !== via) ||
      suspicion?.isFoundDead === true
    )
      this.believe(nowMs, entry, update)
    else {
      entry.heardVerdict = { update, via }
      this.applySuspect(nowMs, update)
      if (isFirst && isJudging) this.#deps.prober.startLater(nowMs, entry, update.evidence)
    }
  }

  /**
   * Accepts a verdict of others. An observer that was about to announce the same verdict still does
   * so, because the other members wait for a second source.
   */
  believe(nowMs: number, entry: MemberEntry, update: FailedUpdate): void {
    const announces = this.#deps.watches.isAnnouncer(entry.peerId)
    this.#deps.lifecycle.fail(nowMs, entry, update)
    this.#accepted(update)
    if (announces) this.#deps.outbox.announceVerdict(nowMs, update)
  }

  applyRemoved(nowMs: number, claim: Omit<RemovedUpdate, 'kind'>): void {
    const entry = this.#claimedEntry(nowMs, claim, 'verdict')
    if (entry === null) return
    // Operators remove members that failed or left. For any other the claim is a lie or comes too
    // early, and then a sync repeats it.
    const verdict =
      isActive(entry) || entry.probationUntilMs !== null
        ? 'unproven'
        : this.#judge(entry, 'removed', claim.incarnation)
    if (verdict === 'accept' && entry.removedBy === null) this.remove(nowMs, entry, claim.from)
    else this.#refuse(verdict)
  }

  /** Carries out an operator's removal, ordered at the node `from`. A living member refutes it. */
  remove(nowMs: number, entry: MemberEntry, from: string): void {
    const { peerId, incarnation } = entry
    entry.leave = null
    entry.removedBy = from
    this.#deps.lifecycle.leave(nowMs, entry)
    this.#accepted({ kind: 'removed', peerId, incarnation, from })
    this.#deps.shared.emitEvent(nowMs, 'member-left', entry, {
      from,
      reason: EVIDENCE_REASONS.operator,
      evidence: 'operator',
    })
  }

  applyLeft(nowMs: number, leave: SignedLeave): void {
    const { counters, selfId, table } = this.#deps.shared
    const { peerId, incarnation } = leave
    if (!isIncarnation(incarnation)) {
      counters.updatesMalformed++
      return
    }
    if (peerId === selfId) {
      if (incarnation >= this.#deps.own.incarnation) this.#deps.own.refute(incarnation)
      return
    }
    const entry = table.get(peerId)
    const verdict = entry === undefined ? 'unproven' : judge(entry, { kind: 'left', incarnation })
    if (entry === undefined || verdict !== 'accept') {
      this.#refuse(verdict)
      return
    }
    const wasLeft = entry.state === 'left'
    entry.leave = leave
    entry.removedBy = null
    entry.tombstoneOf = null
    entry.incarnation = incarnation
    this.#deps.lifecycle.leave(nowMs, entry)
    this.#accepted({ kind: 'left', leave })
    if (!wasLeft)
      this.#deps.shared.emitEvent(nowMs, 'member-left', entry, {
        from: peerId,
        reason: REASONS.left,
      })
  }

  /** Answers a verdict about this node in another member's table. */
  applyOwnVerdict(nowMs: number, incarnation: number): void {
    this.#claimedEntry(nowMs, { peerId: this.#deps.shared.selfId, incarnation }, 'verdict')
  }

  /** Outranks a record that this node's key signed with a higher incarnation than the current. */
  #applyOwnRecord(nowMs: number, { record }: SignedRecord): void {
    const own = this.#deps.shared.self.record
    if (record.incarnation <= own.incarnation) return
    if (record.datagramEpoch === own.datagramEpoch) {
      this.#deps.own.refute(record.incarnation)
      return
    }
    // The record is from an earlier run whose clock was ahead, or from a second process with the
    // same data folder. Two that run at once would outrank each other for ever, so this answer
    // waits like one to a verdict.
    this.#deps.shared.emit({ kind: 'twin', record })
    this.#deps.shared.twins.handleNewRun(nowMs, own, record)
    this.#deps.own.appeal(nowMs, record.incarnation, TWIN_INTERVAL_MAX_MS)
  }

  /**
   * Extension: whether a tombstone that rests on a single table yields to the member's own word, or
   * that of a second member, at the same incarnation. Otherwise a newcomer that joins through a
   * liar would consider living members dead until each of them refuted it.
   */
  #isContradicted(entry: MemberEntry, incarnation: number, via: string): boolean {
    const { peerId, tombstoneOf, probationUntilMs } = entry
    if (tombstoneOf === null || incarnation !== entry.incarnation || probationUntilMs !== null)
      return false
    return via === peerId || (via !== tombstoneOf && this.#deps.shared.table.isActive(via))
  }

  #replaceRecord(nowMs: number, entry: MemberEntry, signed: SignedRecord, via: string): void {
    const { table, deadlines, counters } = this.#deps.shared
    const before = entry.signed.record
    const { state, suspicion, peerId, probationUntilMs } = entry
    const sinceMs = sinceProbeMs(nowMs, entry)
    entry.signed = signed
    entry.incarnation = signed.record.incarnation
    entry.leave = null
    entry.removedBy = null
    entry.suspicion = null
    entry.heardVerdict = null
    entry.tombstoneOf = null
    entry.silent = false
    entry.view = null
    deadlines.delete(`suspect:${peerId}`)
    this.#deps.watches.handleRefutation(nowMs, peerId)
    const hasRestarted = signed.record.datagramEpoch !== before.datagramEpoch
    if (hasRestarted) this.#deps.shared.twins.handleNewRun(nowMs, before, signed.record)
    if (hasRestarted) entry.busyUntilMs = -Infinity
    else if (suspicion !== null) this.#deps.shared.noteBusy(nowMs, entry)
    const isBack =
      (state === 'failed' || state === 'left') &&
      this.#deps.lifecycle.takeBack(
        nowMs,
        entry,
        hasRestarted || signed.record.udpHost !== before.udpHost,
      )
    if (state === 'suspect') table.setState(nowMs, entry, 'alive')
    if (state !== 'failed' || isBack) entry.accusers = []
    this.#accepted({ kind: 'record', signed }, isBack && hasRestarted)
    const changes = describeChanges(before, signed.record)
    if (state === 'alive')
      this.#deps.shared.emitEvent(nowMs, 'member-updated', entry, {
        from: via,
        reason: REASONS.updated(changes),
      })
    else if (suspicion !== null) {
      counters.refutations++
      const [suspectedBy = null, ...confirmedBy] = suspicion.accusers
      this.#deps.shared.emitEvent(nowMs, 'member-refuted', entry, {
        from: via,
        reason: REASONS.refuted(changes),
        sinceProbeMs: sinceMs,
        suspectedBy,
        confirmedBy,
        suspicionMs: nowMs - suspicion.startedMs,
      })
    } else if (isBack)
      this.#deps.shared.emitEvent(nowMs, 'member-joined', entry, {
        from: via,
        reason: REASONS.returned(state === 'left' ? 'left' : 'failed', changes),
      })
    // A member on probation may take over the writes of a database, which all must learn at once.
    else if (probationUntilMs !== null && changes !== '')
      this.#deps.shared.emitEvent(nowMs, 'member-returning', entry, {
        from: via,
        reason: REASONS.changedOnProbation(changes),
      })
  }

  /** Whether too few others confirmed a verdict, which then counts as a suspicion. */
  #isUnconfirmed({ evidence, confirmedBy, peerId }: FailedUpdate): boolean {
    const { features, options, table, selfId } = this.#deps.shared
    if (!features.observers || evidence === 'refused' || peerId === selfId) return false
    const wanted = confirmationsWanted(options, table.active.size + 1, CONFIRMATIONS_MIN)
    return confirmedBy.length < Math.min(CONFIRMERS_REPORTED_MAX, wanted)
  }

  /**
   * The member that an unsigned claim is about. Null when the claim is malformed, about a stranger,
   * or about this node, which then answers it.
   */
  #claimedEntry(
    nowMs: number,
    { peerId, incarnation }: { readonly peerId: string; readonly incarnation: number },
    kind: 'suspicion' | 'verdict',
  ): MemberEntry | null {
    const { counters, selfId, table } = this.#deps.shared
    if (!isIncarnation(incarnation)) {
      counters.updatesMalformed++
      return null
    }
    if (peerId === selfId) {
      if (incarnation !== this.#deps.own.incarnation)
        this.#refuse(incarnation > this.#deps.own.incarnation ? 'unproven' : 'stale')
      else if (kind === 'verdict') this.#deps.own.appeal(nowMs, incarnation)
      else this.#deps.own.refute(incarnation)
      return null
    }
    const entry = table.get(peerId)
    if (entry === undefined) counters.updatesUnproven++
    return entry ?? null
  }

  /** A member on probation has outranked its verdict, so a new claim treats it as alive. */
  #judge(entry: MemberEntry, kind: ClaimKind, incarnation: number): Verdict {
    const state = entry.probationUntilMs === null ? entry.state : 'alive'
    return judge({ state, incarnation: entry.incarnation }, { kind, incarnation })
  }

  #refuse(verdict: Verdict): void {
    this.#deps.shared.counters[verdict === 'unproven' ? 'updatesUnproven' : 'updatesStale']++
  }

  /** Passes an accepted update on, unless this node is still joining and hears old news only. */
  #accepted(update: Update, isJoin = false): void {
    this.#deps.shared.counters.updatesAccepted++
    this.#deps.shared.version++
    if (this.#deps.shared.isJudging) this.#deps.outbox.enqueue(update, isJoin)
  }
}
