/**
 * Computes the values for the alert rules from what a node observes, over windows, so that a single
 * slow ping or busy second raises no alert.
 */
import { lostQuorumText } from '../../mesh/membership/partitions/count-text.ts'
import type { Signal } from './core/alert-book.ts'
import { Ring } from '../../base/core/ring.ts'
import type { NodeInspection, NodeListener } from '../inspection.ts'
import { wallOf } from '../../base/time/clock.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { RecordingState } from '../history/recording/disk-health.ts'
import { certificateSignals, type ServedCertificate } from './certificate-signals.ts'
import { followerSignals } from './follower-signals.ts'
import { membersAway, quorumAdvice } from './mesh-signals.ts'
import { primarySignals } from './primary-signals.ts'
import { listOfNames } from './advice.ts'
import { outageSignals } from './outage-signals.ts'
import { PrimaryDisks } from './primary-disks.ts'
import { avoidedSignals } from './avoided-signals.ts'
import { clientSignals } from './client-signals.ts'

/** Window for readings of CPU and memory. */
const readingsWindowMs = 10_000
/** Window for queries, decisions and measurements. */
const windowMs = 60_000
/** Minimum number of items for a share or percentile. */
const countMin = 20
/** Maximum number of items per window, the latest ones. */
const windowItemsMax = 4_096
/** The load is read once a second. */
const readingsMax = 10

interface Timed {
  readonly atMs: number
}

export interface SignalSources {
  readonly inspection: NodeInspection
  /** Null if the node records no history. */
  readonly recording: Pick<RecordingState, 'problem'> | null
  readonly certificates: () => readonly ServedCertificate[]
}

export class AlertSignals implements NodeListener {
  readonly #sources: SignalSources
  readonly #inspection: NodeInspection
  readonly #readings = new Ring<
    Timed & { readonly cpuPercent: number; readonly memoryPercent: number }
  >(readingsMax)
  readonly #queries = new Ring<
    Timed & {
      readonly isForwarded: boolean
      readonly isDrill: boolean
      readonly decisionUs: number | null
    }
  >(windowItemsMax)
  readonly #measurements = new Ring<Timed & { readonly peerId: string; readonly isLost: boolean }>(
    windowItemsMax,
  )
  readonly #disks = new PrimaryDisks()
  /** Databases with a copy on this node, as of the last `read`. */
  #served: ReadonlySet<string>

  constructor(sources: SignalSources) {
    this.#sources = sources
    this.#inspection = sources.inspection
    this.#served = servedIn(sources.inspection.status())
  }

  handleReading({
    cpuPercent,
    memoryPercent,
  }: Parameters<NonNullable<NodeListener['handleReading']>>[0]): void {
    this.#readings.push({ atMs: this.#inspection.clock.nowMs(), cpuPercent, memoryPercent })
  }

  handleRtt(peerId: string): void {
    this.#measurements.push({ atMs: this.#inspection.clock.nowMs(), peerId, isLost: false })
  }

  handleLost(peerId: string): void {
    this.#measurements.push({ atMs: this.#inspection.clock.nowMs(), peerId, isLost: true })
  }

  handleQuery({
    sentBy,
    database,
    decision,
    isShortage,
    decisionUs,
  }: Parameters<NonNullable<NodeListener['handleQuery']>>[0]): void {
    // Count only queries that this node could place: those of its own clients, on a local copy.
    if (sentBy === null && this.#served.has(database))
      this.#queries.push({
        atMs: this.#inspection.clock.nowMs(),
        isForwarded: decision === 'forward' && isShortage === true,
        isDrill: this.#inspection.load().drill,
        decisionUs,
      })
  }

  read(): Signal[] {
    // Read these once: both go through all members, which takes longer than the rest.
    const status = this.#inspection.status()
    const members = this.#inspection.members({ withRemoved: true })
    this.#served = servedIn(status)
    return [
      ...this.#loadSignals(),
      ...this.#querySignals(),
      this.#measurementSignal(members),
      ...this.#stateSignals(status, members),
      this.#clockSignal(),
      ...certificateSignals(this.#sources.certificates(), this.#inspection),
      ...primarySignals(members, status),
      ...this.#copySignals(),
      ...followerSignals(this.#inspection.name, status),
      ...clientSignals(this.#inspection.name, this.#inspection.pooling.waits(), status),
      ...peerSignals(members),
      ...this.#meshSignals(status, members),
    ]
  }

  /** Returns the measured load and, during a fire drill, the simulated load as well. */
  #loadSignals(): Signal[] {
    const { clock, name: node } = this.#inspection
    const load = this.#inspection.load()
    const readings = since(this.#readings, clock.nowMs() - readingsWindowMs)
    return (['cpu', 'memory'] as const).flatMap((rule) => {
      const field = `${rule}Percent` as const
      const measured: Signal = { rule, node, value: mean(readings.map((one) => one[field])) }
      return load.drill ? [measured, { rule, node, value: load[field], isDrill: true }] : [measured]
    })
  }

  /** A drill makes this node forward queries, which says nothing about its real load. */
  #querySignals(): Signal[] {
    const { clock, name: node } = this.#inspection
    const queries = since(this.#queries, clock.nowMs() - windowMs)
    const [simulated, real] = [true, false].map((isDrill) =>
      queries.filter((query) => query.isDrill === isDrill),
    ) as [typeof queries, typeof queries]
    const isForwarded = (query: (typeof queries)[number]): boolean => query.isForwarded
    const decisionsUs = queries.flatMap(({ decisionUs }) => decisionUs ?? [])
    return [
      {
        rule: 'forwardRate',
        node,
        value: real.length === 0 && simulated.length > 0 ? null : sharePercent(real, isForwarded),
      },
      ...(simulated.length === 0
        ? []
        : [
            {
              rule: 'forwardRate',
              node,
              value: sharePercent(simulated, isForwarded),
              isDrill: true,
            } as const,
          ]),
      {
        rule: 'decisionTime',
        node,
        value:
          decisionsUs.length === 0
            ? 0
            : decisionsUs.length < countMin
              ? null
              : p99(decisionsUs) / 1_000,
      },
    ]
  }

  /** Ignores members that have failed or left, because no answer is expected from them. */
  #measurementSignal(views: readonly MemberView[]): Signal {
    const { clock, name } = this.#inspection
    const members = new Map(views.map((member) => [member.record.peerId, member]))
    const measurements = since(this.#measurements, clock.nowMs() - windowMs).filter(
      ({ peerId }) => !['failed', 'left'].includes(members.get(peerId)?.state ?? ''),
    )
    const lost = measurements.filter(({ isLost }) => isLost)
    const [worst] = [...Map.groupBy(lost, ({ peerId }) => peerId)].sort(
      ([, one], [, other]) => other.length - one.length,
    )
    const culprit =
      worst !== undefined && worst[1].length * 2 > lost.length
        ? (members.get(worst[0])?.name ?? null)
        : null
    return {
      rule: 'measurementErrors',
      node: culprit ?? name,
      value: sharePercent(measurements, ({ isLost }) => isLost),
      detail: culprit === null ? '' : `${name} sent them, mostly to ${culprit}`,
    }
  }

  #stateSignals({ quorum, partition }: MonitoredStatus, members: readonly MemberView[]): Signal[] {
    const problem = this.#sources.recording?.problem() ?? null
    const away = membersAway({ members, partition }).map(({ name }) => name)
    // Once enough members are back, the quorum returns by itself in a moment.
    const lacksMembers = !quorum.hasQuorum && quorum.reachable < quorum.needed
    // The first of them may have failed before the partition was found.
    const among = away.length < (partition?.away ?? 0) ? 'among them ' : ''
    return [
      {
        rule: 'quorum',
        value: lacksMembers ? 1 : 0,
        detail: lacksMembers ? lostQuorumText(quorum) : '',
        remedy: quorumAdvice(members),
      },
      {
        rule: 'partition',
        value: partition === null ? 0 : 1,
        detail:
          partition === null
            ? ''
            : partition.away === 0
              ? 'all lost members have just come back'
              : `${partition.away} ${partition.away === 1 ? 'member is' : 'members are'} missing${away.length === 0 ? '' : ` (${among}${listOfNames(away)})`}, ${partition.reachable} ${partition.reachable === 1 ? 'is' : 'are'} reachable`,
      },
      {
        rule: 'disk',
        node: this.#inspection.name,
        value: problem === null ? 0 : 1,
        detail: problem?.message ?? '',
      },
    ]
  }

  #meshSignals(status: MonitoredStatus, members: readonly MemberView[]): Signal[] {
    const { clock, name } = this.#inspection
    const offsetMs = wallOf(clock, 0)
    const databases = this.#inspection.databases()
    const outages = outageSignals(name, {
      status,
      members,
      databases,
      events: this.#inspection.recentEvents(),
      partition: status.partition,
      monotonicOf: (wallMs) => wallMs - offsetMs,
    })
    const avoided = avoidedSignals(name, status.avoidedCopies ?? [], databases)
    return [...outages, ...avoided, ...this.#disks.read(name, databases)]
  }

  /** Returns one signal for each database whose copies differ. */
  #copySignals(): Signal[] {
    const differences = this.#inspection.differences()
    return [...Map.groupBy(differences, ({ database }) => database)].map(([subject, found]) => {
      const [first] = found
      const others = found.length - 1
      const more =
        others < 1 ? '' : `, and ${others} more ${others === 1 ? 'table differs' : 'tables differ'}`
      return {
        rule: 'copies',
        subject,
        value: 1,
        detail: first === undefined ? '' : `${first.summary}${more}`,
        remedy: `Copy the right data to the others. See on each node what it has: rdb db:tables ${subject}.`,
      }
    })
  }

  /** Uses the median offset, so that one peer with a wrong clock raises no alert. */
  #clockSignal(): Signal {
    const aheadMs = this.#inspection
      .clockOffsets()
      .map(({ aheadMs: ms }) => ms)
      .sort((one, other) => one - other)
    const median = aheadMs[Math.floor(aheadMs.length / 2)]
    if (median === undefined) return { rule: 'clock', value: 0 }
    const peers = aheadMs.length === 1 ? 'its only peer' : `most of its ${aheadMs.length} peers`
    return {
      rule: 'clock',
      node: this.#inspection.name,
      value: Math.abs(median),
      detail: `its clock is ${median > 0 ? 'ahead of' : 'behind'} ${peers}`,
    }
  }
}

function servedIn({ databases }: MonitoredStatus): Set<string> {
  return new Set(databases.map(({ name }) => name))
}

/** Returns a signal for each problem of a peer. Failed members are left out: events report them. */
function peerSignals(members: readonly MemberView[]): Signal[] {
  return members
    .filter(
      ({ local, state, denied }) => !local && !denied && (state === 'alive' || state === 'suspect'),
    )
    .map(({ name, latency }) => ({
      rule: 'peerLatency',
      subject: name,
      node: name,
      value: latency === null || latency.samples === 0 ? null : latency.p99Ms,
    }))
}

function since<T extends Timed>(items: Ring<T>, sinceMs: number): T[] {
  return items.list().filter(({ atMs }) => atMs >= sinceMs)
}

function mean(figures: readonly number[]): number | null {
  return figures.length === 0
    ? null
    : figures.reduce((sum, figure) => sum + figure, 0) / figures.length
}

/** Returns 0 without items, and null with too few. */
function sharePercent<T>(items: readonly T[], is: (item: T) => boolean): number | null {
  if (items.length === 0) return 0
  return items.length < countMin ? null : (100 * items.filter(is).length) / items.length
}

function p99(figures: number[]): number {
  figures.sort((one, other) => one - other)
  return figures[Math.ceil(0.99 * figures.length) - 1] ?? 0
}
