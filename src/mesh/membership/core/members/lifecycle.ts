/**
 * Moves members between their states in this node's table. Each transition changes the table, sets
 * the deadlines and reports an event; whether a claim is believed is decided before (beliefs.ts,
 * findings.ts).
 *
 *   alive ──suspect──▶ suspect ──expiry, or the observers──▶ failed ──record──▶ returning ──▶ alive
 *     ▲                   │                                    │ restarted, or cut off with many
 *     └────── record ─────┘                                    └──────────────▶ alive
 *
 * Probation (extension). A failed member that answers again without a restart had a faulty path or
 * process, and is likely to fail again. Its observers watch it, and it is readmitted only after it
 * was healthy for max(PROBATION_PERIODS_MIN periods, `probationMs`), and has then answered a probe
 * of this node. A new verdict starts that time over, but does not make it longer: a member that is
 * kept out harms nobody by failing.
 * There is no probation for a member that left, that restarted and is not flapping, that this node
 * knows as failed only from another's table, or that failed during a partition or up to
 * PARTITION_LOOKBACK_MS before it was found. Syncs report a member on probation as alive, since a
 * node that never saw it fail has no reason to keep it out.
 *
 * Tombstones. A member that failed, or that left with a copy of a database, stays until it returns
 * or is removed. A removal stays too, for the nodes that are down and still list the member.
 * Any other member that left is remembered for
 * `tombstoneRetentionMs`, so that old gossip revives nobody: syncs offer it for the first half, and
 * in the second half it is stored but not offered, so that no two nodes renew one another's
 * (extension). In a full table the oldest tombstone makes room for a newcomer, and without one the
 * newcomer is refused. An application node (roles.ts) is remembered in the same two halves, but
 * only for APPLICATION_RETENTION_MS, however it went. If it still runs, it joins anew.
 */
import type { DirectPings } from '../detection/direct-pings.ts'
import { FlapDamping, probationMs } from '../detection/flap-damping.ts'
import type { Prober } from '../detection/prober.ts'
import {
  addAccuser,
  CONFIRMATIONS_MIN,
  confirmationsWanted,
  type Suspicion,
  suspicionMinMs,
  suspicionTimeoutMs,
} from '../detection/suspicion.ts'
import type { Watches } from '../detection/watches.ts'
import type { SharedState } from '../shared-state.ts'
import {
  CONFIRMERS_REPORTED_MAX,
  type Evidence,
  type FailedUpdate,
  type SignedRecord,
} from '../types.ts'
import { failureReason, REASONS } from './event-reasons.ts'
import { holdsCopy, isActive, type MemberEntry } from './member-table.ts'

export const PARTITION_LOOKBACK_MS = 60_000
export const APPLICATION_RETENTION_MS = 60_000
/**
 * The shortest probation. It leaves the observers time to measure loss (watch.ts), and keeps nodes
 * that heard late of the failure, and so think the member was away for less, from taking it back
 * much earlier than others.
 */
export const PROBATION_PERIODS_MIN = 30

export interface Accusation {
  readonly accuser: string
  readonly evidence: Evidence
  readonly reason: string
  /** Start of this node's own probe, or null if another member accuses. */
  readonly probeStartedMs: number | null
}

export class Lifecycle {
  readonly #shared: SharedState
  readonly #pings: DirectPings
  readonly #prober: Prober
  readonly #watches: Watches
  readonly #flaps = new FlapDamping()
  #partitionOpen = false

  constructor(shared: SharedState, pings: DirectPings, prober: Prober, watches: Watches) {
    this.#shared = shared
    this.#pings = pings
    this.#prober = prober
    this.#watches = watches
  }

  /** Adds a newcomer, unless the table is full. */
  join(nowMs: number, signed: SignedRecord): MemberEntry | null {
    if (!this.#makeRoom(nowMs)) return null
    const entry = this.#shared.table.add(nowMs, signed, 'alive')
    this.#prober.addTarget(entry)
    return entry
  }

  suspect(nowMs: number, entry: MemberEntry, accusation: Accusation): void {
    const { options, features, table, deadlines, isJudging } = this.#shared
    const { accuser, evidence, reason, probeStartedMs } = accusation
    const members = table.active.size + 1
    const minMs = suspicionMinMs(options, members)
    const leastWanted = features.observers ? CONFIRMATIONS_MIN : 0
    const suspicion: Suspicion = {
      startedMs: nowMs,
      probeStartedMs,
      accusers: [accuser],
      evidence,
      isFoundDead: false,
      minMs,
      maxMs: minMs * options.suspicionMaxMultiplier,
      wanted: features.confirmations ? confirmationsWanted(options, members, leastWanted) : 0,
    }
    entry.suspicion = suspicion
    table.setState(nowMs, entry, 'suspect')
    this.#shared.version++
    deadlines.set(`suspect:${entry.peerId}`, nowMs + suspicionTimeoutMs(suspicion))
    this.#shared.emitEvent(nowMs, 'member-suspected', entry, {
      from: accuser,
      reason,
      sinceProbeMs: sinceProbeMs(nowMs, entry),
      evidence,
      suspectedBy: accuser,
    })
    if (features.observers && isJudging) this.#watches.start(nowMs, entry, evidence)
  }

  /**
   * Adds an independent confirmation. Returns true when it is new and still shortens the suspicion.
   */
  confirm(nowMs: number, entry: MemberEntry, accuser: string): boolean {
    const { suspicion } = entry
    if (suspicion === null || !addAccuser(suspicion, accuser)) return false
    entry.view = null
    this.#shared.counters.suspicionsConfirmed++
    const expiresMs = suspicion.startedMs + suspicionTimeoutMs(suspicion)
    this.#shared.deadlines.set(`suspect:${entry.peerId}`, Math.max(nowMs, expiresMs))
    return suspicion.accusers.length <= suspicion.wanted + 1
  }

  fail(nowMs: number, entry: MemberEntry, verdict: FailedUpdate): void {
    const { peerId } = entry
    const { from, evidence, suspectedBy, probeMs, suspicionMs } = verdict
    const sinceMs = sinceProbeMs(nowMs, entry)
    const confirmedBy = verdict.confirmedBy.slice(0, CONFIRMERS_REPORTED_MAX)
    const isOnProbation = entry.probationUntilMs !== null
    entry.accusers = [suspectedBy, ...confirmedBy]
    entry.awaySinceMs = entry.suspicion?.startedMs ?? nowMs
    entry.failedFor = evidence
    entry.cutOff = this.#partitionOpen
    this.#makeTombstone(nowMs, entry, 'failed')
    this.#shared.emitEvent(nowMs, 'member-failed', entry, {
      from,
      reason: failureReason(verdict, isOnProbation),
      sinceProbeMs: sinceMs,
      evidence,
      suspectedBy,
      confirmedBy,
      probeMs,
      suspicionMs,
    })
    const isNewlyFlapping = this.#flaps.note(nowMs, peerId) === 'flapping'
    if (isNewlyFlapping || entry.flapping)
      this.#shared.deadlines.set(`settle:${peerId}`, this.#flaps.settledAtMs(peerId))
    if (!isNewlyFlapping) return
    entry.flapping = true
    entry.view = null
    this.#shared.counters.flapsDamped++
    this.#shared.emitEvent(nowMs, 'member-flapping', entry, {
      from: peerId,
      reason: REASONS.flapping(this.#flaps.penalty(nowMs, peerId)),
    })
  }

  leave(nowMs: number, entry: MemberEntry): void {
    entry.accusers = []
    this.#makeTombstone(nowMs, entry, 'left')
  }

  /**
   * Handles the return of a failed or left member, whose entry already holds the new record.
   * Returns true when it is readmitted at once, false when it is on probation first. `restarted`:
   * the member's process or address is new.
   */
  takeBack(nowMs: number, entry: MemberEntry, restarted: boolean): boolean {
    const { features, deadlines, options, isJudging } = this.#shared
    const { peerId } = entry
    deadlines.delete(`forget:${peerId}`)
    if (
      entry.state === 'left' ||
      !features.probation ||
      !isJudging ||
      entry.cutOff ||
      (!entry.flapping && (restarted || this.#shared.roles.isApplication(entry.signed.record)))
    ) {
      deadlines.delete(`probation:${peerId}`)
      this.#readmit(nowMs, entry)
      return true
    }
    if (entry.probationUntilMs !== null) return false
    const awayMs = nowMs - entry.awaySinceMs
    const penalty = entry.flapping ? this.#flaps.penalty(nowMs, peerId) : 0
    const waitMs = (entry.probationMs ??= Math.max(
      PROBATION_PERIODS_MIN * options.probeIntervalMs,
      probationMs({ awayMs, penalty }),
    ))
    entry.probationUntilMs = nowMs + waitMs
    entry.probationProbes = 0
    entry.view = null
    deadlines.set(`probation:${peerId}`, nowMs + waitMs)
    this.#shared.emitEvent(nowMs, 'member-returning', entry, {
      from: peerId,
      reason: REASONS.returning(awayMs, waitMs, entry.failedFor),
    })
    if (features.observers) this.#watches.start(nowMs, entry, 'probe')
    return false
  }

  /** Readmits a member that has answered at the end of its probation. */
  endProbation(nowMs: number, entry: MemberEntry): void {
    const { peerId } = entry
    this.#shared.deadlines.delete(`probation:${peerId}`)
    entry.heardVerdict = null
    this.#readmit(nowMs, entry)
    this.#watches.drop(nowMs, peerId)
    this.#shared.version++
    this.#shared.emitEvent(nowMs, 'member-joined', entry, {
      from: peerId,
      reason: REASONS.readmitted,
    })
  }

  /** Ends a member's flapping if its penalty has sunk far enough. */
  settle(nowMs: number, peerId: string): void {
    const entry = this.#shared.table.get(peerId)
    if (entry === undefined || !entry.flapping) return
    if (!this.#flaps.settle(nowMs, peerId)) {
      const atMs = Math.max(nowMs + 1, this.#flaps.settledAtMs(peerId))
      this.#shared.deadlines.set(`settle:${peerId}`, atMs)
      return
    }
    entry.flapping = false
    entry.view = null
    this.#shared.emitEvent(nowMs, 'member-settled', entry, {
      from: peerId,
      reason: REASONS.settled,
    })
  }

  /** Members that fail during a partition were cut off, not unstable. */
  setPartition(nowMs: number, isOpen: boolean): void {
    this.#partitionOpen = isOpen
    if (!isOpen) return
    for (const entry of this.#shared.table.failed.items)
      if (nowMs - entry.stateSinceMs <= PARTITION_LOOKBACK_MS) entry.cutOff = true
  }

  /** Stops offering a tombstone after half its time, and forgets it after the other half. */
  forget(nowMs: number, peerId: string): void {
    const { table, deadlines, options } = this.#shared
    const entry = table.get(peerId)
    if (entry === undefined || isActive(entry) || entry.probationUntilMs !== null) return
    this.#shared.version++
    if (entry.silent) {
      this.#remove(nowMs, entry)
      return
    }
    entry.silent = true
    deadlines.set(`forget:${peerId}`, nowMs + options.tombstoneRetentionMs / 2)
  }

  /** Call it regularly: a member may become an application node after it has gone. */
  forgetApplications(nowMs: number): void {
    const shared = this.#shared
    const due = shared.table
      .tombstones()
      .filter(
        ({ stateSinceMs, probationUntilMs, silent, signed }) =>
          nowMs - stateSinceMs >= APPLICATION_RETENTION_MS / (silent ? 1 : 2) &&
          probationUntilMs === null &&
          shared.roles.mayForget(signed.record),
      )
    for (const entry of due) {
      shared.version++
      if (entry.silent) this.#remove(nowMs, entry, { isApplication: true })
      entry.silent = true
    }
  }

  #makeRoom(nowMs: number): boolean {
    const { table, options, counters } = this.#shared
    if (table.size + 1 < options.membersMax) return true
    const oldest = table.oldestTombstone()
    if (oldest === null) {
      counters.membersRefused++
      return false
    }
    counters.tombstonesEvicted++
    this.#remove(nowMs, oldest)
    return true
  }

  #remove(nowMs: number, entry: MemberEntry, facts: { isApplication?: true } = {}): void {
    const { peerId } = entry
    this.#shared.table.remove(entry)
    this.#pings.paths.forget(peerId)
    this.#shared.emit({ kind: 'forgotten', peerId, ...facts })
    this.#watches.drop(nowMs, peerId)
    for (const name of ['forget', 'probation', 'settle'] as const)
      this.#shared.deadlines.delete(`${name}:${peerId}`)
  }

  #readmit(nowMs: number, entry: MemberEntry): void {
    entry.probationUntilMs = entry.probationMs = null
    this.#shared.table.setState(nowMs, entry, 'alive')
    this.#prober.addTarget(entry)
  }

  #makeTombstone(nowMs: number, entry: MemberEntry, state: 'failed' | 'left'): void {
    const { table, deadlines, options } = this.#shared
    const { peerId } = entry
    entry.suspicion = null
    entry.heardVerdict = null
    entry.silent = false
    entry.probationUntilMs = null
    table.setState(nowMs, entry, state)
    this.#shared.version++
    deadlines.delete(`suspect:${peerId}`)
    deadlines.delete(`probation:${peerId}`)
    this.#prober.drop(nowMs, entry)
    this.#watches.drop(nowMs, peerId)
    if (entry.leave === null || holdsCopy(entry.signed.record)) deadlines.delete(`forget:${peerId}`)
    else deadlines.set(`forget:${peerId}`, nowMs + options.tombstoneRetentionMs / 2)
  }
}

/** Time since this node's own probe that led to the suspicion, or null when there was none. */
export function sinceProbeMs(nowMs: number, { suspicion }: MemberEntry): number | null {
  const startedMs = suspicion?.probeStartedMs ?? null
  return startedMs === null ? null : nowMs - startedMs
}
