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
import type { SyncEntry } from '../types.ts'
import type { Beliefs } from './beliefs.ts'
import { EVIDENCE_REASONS } from './event-reasons.ts'
import type { Lifecycle } from './lifecycle.ts'
import { isIncarnation, judge } from './precedence.ts'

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
    const { table, selfId, counters, isJudging } = this.#deps.shared
    const { signed, state, leave } = entry
    const { peerId, incarnation } = signed.record
    const isTombstone = state === 'failed' || state === 'left'
    const held = table.get(peerId)
    if (isTombstone && held === undefined && peerId !== selfId) {
      this.#addTombstone(nowMs, entry, from)
      return
    }
    // A second source for a member's death, or the first one again, does not contradict the
    // tombstone.
    if (
      isTombstone &&
      leave === null &&
      held !== undefined &&
      held.tombstoneOf !== null &&
      incarnation <= held.incarnation &&
      from !== peerId
    ) {
      counters.updatesStale++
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
    // The tombstone is as old here as at the sender. One that is too old to be offered, or of
    // unknown age, is stored for the whole time but never passed on.
    const offeredMs = options.tombstoneRetentionMs / 2
    const leftMs = ageMs === undefined ? 0 : Math.max(0, offeredMs - ageMs)
    const isSilent = leftMs === 0
    const sinceMs = isSilent ? nowMs : nowMs - offeredMs + leftMs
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
    deadlines.set(`forget:${peerId}`, nowMs + (isSilent ? 2 * offeredMs : leftMs))
    this.#deps.shared.version++
  }
}
