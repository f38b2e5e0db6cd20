/**
 * Watches member events for network partitions and lost quorum, reports both, and applies the
 * minority policy: which queries this node refuses without a quorum, and why.
 */
import type { PartitionEffect, PartitionMonitor, PartitionSizes } from './core/partition.ts'
import type {
  Expected,
  MinorityPolicy,
  QuorumCount,
  QuorumEffect,
  QuorumWatch,
} from './core/quorum.ts'
import type { Membership } from '../core/membership.ts'
import type { MemberEvent, MemberRecord } from '../core/types.ts'
import { MeshError } from '../../../base/errors.ts'
import { type Clock, type Timer, wallOf } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type {
  PartitionEventView,
  QuorumEventView,
  PartitionStatusView,
  QuorumStatusView,
} from './views.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import { seconds } from '../core/members/event-reasons.ts'

/** Delay of the census after an event, so that one census covers a whole burst. */
const censusDelayMs = 20
/**
 * The periodic census catches changes without an event: tombstones that a sync brought, and
 * forgotten members.
 */
const censusIntervalMs = 5_000

export interface PartitionDriverDeps {
  readonly monitor: PartitionMonitor
  readonly quorum: QuorumWatch
  readonly policy: MinorityPolicy
  readonly selfName: string
  /** All members but this node. */
  readonly members: () => readonly Expected[]
  /** Absent: this node counts for the majority. */
  readonly isSelfCounted?: () => boolean
  /** Absent: every member counts for the majority. */
  readonly counts?: (record: MemberRecord) => boolean
  readonly clock: Clock
  readonly log: Log
  readonly publish: (event: PartitionEventView | QuorumEventView) => void
  /** Called when lost members begin or cease to count as one partition. */
  readonly onSpreading: (isSpreading: boolean) => void
  /** Called when the policy begins or ceases to refuse every query. */
  readonly onRefusing: (isRefusing: boolean) => void
}

export class PartitionDriver {
  readonly #deps: PartitionDriverDeps
  readonly #monitorTimer: MachineTimer
  readonly #quorumTimer: MachineTimer
  #censusTimer: Timer | null = null
  #isCensusSoon = false
  #isStarted = false
  #isSpreading = false
  #isStopped = false
  readonly counters = {
    partitionsSuspected: 0,
    partitionsHealed: 0,
    quorumLosses: 0,
    minorityRefusals: 0,
  }

  constructor(deps: PartitionDriverDeps) {
    this.#deps = deps
    const { clock, monitor, quorum } = deps
    this.#monitorTimer = new MachineTimer(clock, monitor, (nowMs) => {
      this.#performPartition(monitor.handleTimeout(nowMs))
    })
    this.#quorumTimer = new MachineTimer(clock, quorum, (nowMs) => {
      this.#performQuorum(quorum.handleTimeout(nowMs))
    })
  }

  /** Adds members from an earlier run, which may still be there. */
  remember(members: ReadonlyArray<Pick<Expected, 'peerId' | 'name'>>): void {
    this.#deps.quorum.remember(this.#deps.clock.nowMs(), members)
  }

  /** Begins to judge the quorum. Call it after the attempt to join. */
  start(): void {
    this.#isStarted = true
    this.#deps.quorum.start(this.#deps.clock.nowMs())
    this.#takeCensus()
  }

  stop(): void {
    this.#isStopped = true
    this.#monitorTimer.stop()
    this.#quorumTimer.stop()
    this.#censusTimer?.cancel()
  }

  /** Returns the partition that the event belongs to; null when it stands alone. */
  handleEvent({ type, record: { peerId } }: MemberEvent, isApplication = false): string | null {
    const { monitor, clock } = this.#deps
    const nowMs = clock.nowMs()
    // A scale-in is no partition. An updated member may have become a data node, so it joins anew.
    const counted = isApplication
      ? 'member-left'
      : type === 'member-updated'
        ? 'member-joined'
        : type
    this.#performPartition(monitor.handleEvent(nowMs, { type: counted, peerId }))
    if (this.#isStarted && !this.#isCensusSoon) {
      this.#isCensusSoon = true
      this.#armCensus(censusDelayMs)
    }
    const isPart =
      type === 'member-failed'
        ? monitor.partitionOf(peerId) !== null
        : type === 'member-suspected' && monitor.isSpreading(nowMs)
    return isPart && monitor.open !== null ? partitionName(monitor.open.id) : null
  }

  /** Ends the wait for a lost member that the mesh no longer needs, such as a former voter. */
  giveUp(peerId: string): void {
    const { monitor, clock } = this.#deps
    if (monitor.partitionOf(peerId) !== null)
      this.#performPartition(monitor.handleEvent(clock.nowMs(), { type: 'member-left', peerId }))
  }

  partitionStatus(): PartitionStatusView | null {
    const { open } = this.#deps.monitor
    if (open === null) return null
    const { id, sinceMs, reachable, away, lost } = open
    const sinceWallMs = wallOf(this.#deps.clock, sinceMs)
    return { partition: partitionName(id), sinceWallMs, reachable, away, lost }
  }

  /** Whether a member counts for the majority. */
  counts(record: MemberRecord): boolean {
    return this.#deps.counts?.(record) ?? true
  }

  quorumStatus(): QuorumStatusView {
    const { quorum, policy } = this.#deps
    return { hasQuorum: quorum.hasQuorum, ...quorum.count, policy }
  }

  /** Whether the minority policy allows such a query now. Counts no refusal. */
  allows(access: 'read' | 'write' | 'unknown'): boolean {
    const { quorum, policy } = this.#deps
    return policy === 'serve' || (policy === 'read-only' && access === 'read') || quorum.hasQuorum
  }

  /**
   * Returns why this node must refuse such a query now, or null. `unknown` access counts as a
   * write.
   */
  refusalOf(access: 'read' | 'write' | 'unknown'): MeshError | null {
    const { quorum, policy, selfName } = this.#deps
    if (this.allows(access)) return null
    this.counters.minorityRefusals++
    return new MeshError(
      'ERR_QUORUM_LOST',
      `${selfName} ${quorum.count.reachable < quorum.count.needed ? describeCount(quorum.count) : this.#quorumText()}; its minority policy "${policy}" refuses ${policy === 'refuse' ? 'queries' : 'writes'}`,
      { details: { started: 'no', ...quorum.count, policy } },
    )
  }

  #performPartition(effects: readonly PartitionEffect[]): void {
    for (const effect of effects) {
      const { kind, reachable, lost, away } = effect
      const partition = partitionName(effect.id)
      if (kind === 'partition-grown') {
        this.#deps.log.info(
          { partition, reachable, lost },
          `${partition} grew: ${away} of ${reachable + away} members are lost`,
        )
        continue
      }
      if (kind === 'partition-suspected') this.counters.partitionsSuspected++
      if (kind === 'partition-healed') this.counters.partitionsHealed++
      this.#deps.publish({
        type: kind,
        atWallMs: Math.round(this.#deps.clock.wallMs()),
        reason:
          kind === 'partition-suspected'
            ? `${lost} of ${reachable + away} members were lost within ${seconds(effect.withinMs)}${away < lost ? `, and ${lost - away} came back` : ''}; ${reachable} ${reachable === 1 ? 'is' : 'are'} on this side, which ${this.#quorumText(reachable)}`
            : describeEnd(effect),
        partition,
        reachable,
        lost,
        durationMs: kind === 'partition-suspected' ? null : effect.durationMs,
      })
    }
    this.#reportSpreading()
    this.#monitorTimer.rearm()
  }

  /** `reachable` may be newer than the last census. */
  #quorumText(reachable = Infinity): string {
    const { hasQuorum, count } = this.#deps.quorum
    if (Math.min(reachable, count.reachable) < count.needed) return 'has no quorum'
    return hasQuorum ? 'has a quorum' : 'is regaining its quorum'
  }

  #performQuorum(effects: readonly QuorumEffect[]): void {
    const { clock, publish, onRefusing, policy } = this.#deps
    for (const { kind: type, ...count } of effects) {
      const isLost = type === 'quorum-lost'
      if (isLost) this.counters.quorumLosses++
      if (policy === 'refuse') onRefusing(isLost)
      publish({
        type,
        atWallMs: Math.round(clock.wallMs()),
        reason: `this node ${describeCount(count)}${isLost ? `; policy ${policy}: ${consequences[policy]}` : ''}`,
        ...count,
      })
    }
    this.#quorumTimer.rearm()
  }

  #reportSpreading(): void {
    const isSpreading = this.#deps.monitor.isSpreading(this.#deps.clock.nowMs())
    if (isSpreading === this.#isSpreading) return
    this.#isSpreading = isSpreading
    this.#deps.onSpreading(isSpreading)
  }

  #takeCensus(): void {
    if (!this.#isStarted || this.#isStopped) return
    const { quorum, clock, members, selfName } = this.#deps
    this.#isCensusSoon = false
    this.#reportSpreading()
    const isSelfCounted = this.#deps.isSelfCounted?.() ?? true
    const census = { selfName, isSelfCounted, members: members() }
    this.#performQuorum(quorum.handleCensus(clock.nowMs(), census))
    for (const { peerId, state } of census.members) if (state === 'left') this.giveUp(peerId)
    this.#armCensus(censusIntervalMs)
  }

  #armCensus(afterMs: number): void {
    this.#censusTimer?.cancel()
    if (!this.#isStopped)
      this.#censusTimer = this.#deps.clock.setTimer(
        afterMs,
        () => {
          this.#takeCensus()
        },
        'on-beat',
      )
  }
}

/**
 * Members as this node sees them for the census. A node that hears nobody is itself cut off: it
 * counts all others as failed at once, long before it has given them up one by one.
 */
export function expectedMembers(
  members: Pick<Membership, 'members' | 'isIsolated'>,
  nowMs: number,
  counts: (record: MemberRecord) => boolean = () => true,
): Expected[] {
  const isAlone = members.isIsolated(nowMs)
  return members.members().map(({ state, wasMet = false, signed: { record } }) => ({
    peerId: record.peerId,
    name: record.name,
    wasMet,
    state: !counts(record) ? 'left' : isAlone && state !== 'left' ? 'failed' : state,
  }))
}

const consequences: Readonly<Record<MinorityPolicy, string>> = {
  serve: 'this node still takes queries; writes on both sides make the copies differ',
  'read-only': 'this node refuses writes',
  refuse: 'this node refuses queries',
}

function describeCount({ reachable, known, needed }: QuorumCount): string {
  return `sees ${reachable} of ${known} expected members and needs ${needed}`
}

function describeEnd({
  kind,
  durationMs,
  lost,
  away,
}: PartitionSizes & { readonly kind: string; readonly durationMs: number }): string {
  if (kind === 'partition-ended')
    return `given up after ${seconds(durationMs)}: none of the ${lost} lost members is expected back`
  return `healed after ${seconds(durationMs)}: ${away === 0 ? `all ${lost} lost members are back` : `${away} of the ${lost} lost members ${away === 1 ? 'is' : 'are'} still away`}`
}

function partitionName(id: number): string {
  return `partition-${id}`
}
