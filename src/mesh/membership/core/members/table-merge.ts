/**
 * Merges the rows of another member's table (push-pull.ts).
 *
 * | row                                | effect                                                  |
 * |------------------------------------|---------------------------------------------------------|
 * | alive                              | like the record                                         |
 * | suspect                            | like the record, then a suspicion by the sender         |
 * | failed, of a known member          | a suspicion by the sender, and a probe at once          |
 * | failed, left, removed; a stranger  | a tombstone without an event: old gossip revives nobody |
 * | left or removed, of a known member | like the leave, or the removal by the sender            |
 * | failed or removed, here too        | the later of the two; a removal outranks its failure    |
 * | left there and removed here        | the later of the two; a removal outranks its leave      |
 * | this node as suspect or failed     | refuted                                                 |
 *
 * Another table's verdict may come from the far side of a partition, so it is only a suspicion
 * (like memberlist's merge). Extension: it is not gossiped; the ping carries it, and the living
 * answer with a refutation, so a healed partition costs one round trip a member, not a storm of
 * suspicions.
 */
import type { Prober } from '../detection/prober.ts'
import type { Outbox } from '../gossip/outbox.ts'
import type { SharedState } from '../shared-state.ts'
import type { SavedMember, SyncEntry } from '../types.ts'
import type { Beliefs } from './beliefs.ts'
import { EVIDENCE_REASONS } from './event-reasons.ts'
import { APPLICATION_RETENTION_MS, type Lifecycle } from './lifecycle.ts'
import { holdsCopy, type MemberEntry } from './member-table.ts'
import { isIncarnation, judge } from './precedence.ts'

/** Time for which syncs omit a restored member, which other nodes may well be reaching. */
export const RESTORED_SILENCE_MS = 30_000

interface TableMergeDeps {
  readonly shared: SharedState
  readonly outbox: Outbox
  readonly prober: Prober
  readonly lifecycle: Lifecycle
  readonly beliefs: Beliefs
}

export class TableMerge {
  readonly #deps: TableMergeDeps

  constructor(deps: TableMergeDeps) {
    this.#deps = deps
  }

  apply(nowMs: number, from: string, entry: SyncEntry): void {
    const { table, selfId, isJudging } = this.#deps.shared
    const { signed, state, leave } = entry
    const { peerId, incarnation } = signed.record
    const isTombstone = state === 'failed' || state === 'left'
    const held = table.get(peerId)
    if (isTombstone && held === undefined && peerId !== selfId) {
      // A peer may still offer an application node that this node has forgotten.
      const isOld = (entry.ageMs ?? Infinity) >= APPLICATION_RETENTION_MS / 2
      if (!isOld || !this.#deps.shared.roles.isApplication(signed.record))
        this.#addTombstone(nowMs, entry, from)
      return
    }
    if (isTombstone && from !== peerId && held !== undefined && staysAway(nowMs, held, entry)) {
      this.#mergeTombstones(nowMs, held, entry, from)
      return
    }
    const wasActive = table.isActive(peerId)
    this.#deps.beliefs.applyRecord(nowMs, signed, from)
    // A newcomer's own announcement reaches nobody until gossipsub knows who listens, so the member
    // that it joins through announces it.
    if (from === peerId && !wasActive && table.isActive(peerId) && isJudging)
      this.#deps.outbox.announceUrgently({ kind: 'record', signed })
    if (state === 'suspect')
      this.#deps.beliefs.applySuspect(nowMs, { peerId, incarnation, from, evidence: 'table' })
    else if (state === 'left' && leave !== null) this.#deps.beliefs.applyLeft(nowMs, leave)
    else if (state === 'left') this.#deps.beliefs.applyRemoved(nowMs, { peerId, incarnation, from })
    else if (state === 'failed' && peerId === selfId)
      this.#deps.beliefs.applyOwnVerdict(nowMs, incarnation)
    else if (state === 'failed') this.#suspect(nowMs, peerId, incarnation, from)
  }

  /** Lists a member of an earlier run as failed, left or removed, unless the table knows more. */
  restore(nowMs: number, { signed, removedBy, leave: savedLeave, ageMs }: SavedMember): void {
    const { table, selfId, deadlines } = this.#deps.shared
    const { peerId, incarnation } = signed.record
    const held = table.get(peerId)
    // A peer that has just woken up may still list an earlier run of the member as alive.
    if (held?.removedBy === null && !isAway(held) && held.incarnation < incarnation) {
      this.#deps.beliefs.applyRecord(nowMs, signed, selfId)
      if (savedLeave) this.#deps.beliefs.applyLeft(nowMs, savedLeave)
      return
    }
    // A peer that was away for longer may have supplied an older leave or failure.
    const isOutdated =
      held !== undefined && isAway(held) && held.signed.record.incarnation < incarnation
    if (peerId === selfId || (held !== undefined && !isOutdated)) return
    if (held !== undefined) {
      table.remove(held)
      deadlines.delete(`forget:${peerId}`)
    }
    const heldLeave = held?.leave ?? null
    const leave =
      heldLeave && heldLeave.incarnation >= incarnation ? heldLeave : (savedLeave ?? null)
    const state = removedBy === null && leave === null ? 'failed' : 'left'
    this.#addTombstone(nowMs, { signed, state, leave, ageMs }, selfId)
    const entry = table.get(peerId)
    if (entry === undefined) return
    entry.removedBy = removedBy
    if (state === 'left') return
    entry.wasMet = true
    entry.silent = true
    deadlines.set(`offer:${peerId}`, nowMs + RESTORED_SILENCE_MS)
  }

  /** Begins to offer a restored member that has not returned. */
  offerRestored(peerId: string): void {
    const entry = this.#deps.shared.table.get(peerId)
    if (entry?.state !== 'failed') return
    entry.silent = false
    this.#deps.shared.version++
  }

  /**
   * Merges a row about a member that both tables list as away. Nodes that went down at
   * different times hold different records of it, and the newer record must not revive it.
   */
  #mergeTombstones(nowMs: number, held: MemberEntry, row: SyncEntry, from: string): void {
    const { shared, beliefs } = this.#deps
    const { signed, state, leave, ageMs = 0 } = row
    const { incarnation, datagramEpoch } = signed.record
    const isNewer = incarnation > held.incarnation && isIncarnation(incarnation)
    if (isNewer) {
      const hasRunSinceRemoval =
        held.state === 'left' &&
        datagramEpoch !== held.signed.record.datagramEpoch &&
        nowMs - ageMs > held.stateSinceMs
      held.signed = signed
      held.incarnation = incarnation
      held.tombstoneOf = from
      held.view = null
      shared.version++
      if (state === 'failed' && hasRunSinceRemoval) {
        held.removedBy = null
        shared.table.setState(nowMs - ageMs, held, 'failed')
      }
    }
    // A row has the incarnation of its record, which that of the leave held here may exceed.
    if (state === 'left' && leave === null && incarnation >= held.signed.record.incarnation)
      beliefs.applyRemoved(nowMs, { peerId: held.peerId, incarnation: held.incarnation, from })
    else if (!isNewer) shared.counters.updatesStale++
  }

  #suspect(nowMs: number, peerId: string, incarnation: number, accuser: string): void {
    const entry = this.#deps.shared.table.get(peerId)
    if (
      entry === undefined ||
      entry.probationUntilMs !== null ||
      judge(entry, { kind: 'suspect', incarnation }) !== 'accept'
    )
      return
    this.#deps.lifecycle.suspect(nowMs, entry, {
      accuser,
      evidence: 'table',
      reason: EVIDENCE_REASONS.table,
      probeStartedMs: null,
    })
    if (this.#deps.shared.isJudging) this.#deps.prober.startOnEvidence(nowMs, entry, 'table')
  }

  #addTombstone(nowMs: number, { signed, state, leave, ageMs }: SyncEntry, from: string): void {
    const { table, options, counters, deadlines } = this.#deps.shared
    const { peerId } = signed.record
    const incarnation = Math.max(signed.record.incarnation, leave?.incarnation ?? 0)
    if (!isIncarnation(incarnation) || (leave !== null && leave.peerId !== peerId)) {
      counters.updatesMalformed++
      return
    }
    // In a full table no tombstone replaces another: each sync would bring back what the last one
    // drove out.
    if (table.size + 1 >= options.membersMax) return
    // The tombstone is as old here as at the sender. A leave that is too old to be offered, or of
    // unknown age, is stored for the whole time but never passed on.
    const offeredMs = options.tombstoneRetentionMs / 2
    const leftMs = ageMs === undefined ? 0 : Math.max(0, offeredMs - ageMs)
    const expires = leave !== null && !holdsCopy(signed.record)
    const isSilent = expires && leftMs === 0
    const sinceMs = isSilent ? nowMs : nowMs - (ageMs ?? 0)
    const entry = table.add(sinceMs, signed, state === 'left' ? 'left' : 'failed')
    if (state === 'left') {
      entry.incarnation = incarnation
      entry.leave = leave
      if (leave === null) entry.removedBy = from
    }
    if (entry.leave === null) entry.tombstoneOf = from
    entry.awaySinceMs = nowMs
    // It failed before this node knew it, so this node cannot know whether it was unstable.
    entry.cutOff = true
    entry.silent = isSilent
    if (expires) deadlines.set(`forget:${peerId}`, nowMs + (isSilent ? 2 * offeredMs : leftMs))
    this.#deps.shared.version++
  }
}

/** A member that an operator has removed meanwhile stays removed. */
function isAway({ state, probationUntilMs, removedBy }: MemberEntry): boolean {
  return (state === 'left' || state === 'failed') && probationUntilMs === null && removedBy === null
}

/** Whether another table's tombstone meets one here, which its record must not revive. */
function staysAway(nowMs: number, held: MemberEntry, row: SyncEntry): boolean {
  const { state, probationUntilMs, removedBy, stateSinceMs, incarnation } = held
  if (row.leave !== null) {
    const hasRunSince =
      row.signed.record.incarnation > incarnation && nowMs - (row.ageMs ?? 0) > stateSinceMs
    return removedBy !== null && !hasRunSince
  }
  if (held.leave !== null) return row.state === 'left'
  return removedBy !== null || (state === 'failed' && probationUntilMs === null)
}
