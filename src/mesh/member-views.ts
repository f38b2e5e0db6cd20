/** Members, nodes and databases as operators see them. */
import type { PeerLatencies } from './latency/core/peer-latencies.ts'
import type { StatusThresholds } from './latency/core/peer-status.ts'
import type { LoadMonitor } from './load/core/load-monitor.ts'
import type { PeerLoads } from './load/core/peer-loads.ts'
import type { Member, MemberState, PathFinding } from './membership/core/types.ts'
import { type Clock, wallOf } from '../base/clock.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { MemberView } from './membership/views.ts'
import type { LoadView } from './load/views.ts'
import type {
  DatabaseCopyView,
  DatabaseView,
  TableDifferenceView,
  NodesView,
  NodeView,
} from '../databases/views.ts'
import type { MembershipPlane } from './membership/open-membership.ts'
import type { Primaries } from '../databases/writer/primaries.ts'
import type { PeerDirectory, PeerDirectoryParts } from '../queries/routing/directory.ts'
import type { CopiesDriver } from '../databases/copies/copies.ts'
import { differenceView } from '../databases/copies/difference-views.ts'
import { recordView } from './membership/to-views.ts'

export interface MemberViewsParts {
  readonly membership: PeerDirectoryParts['membership'] & Pick<MembershipPlane, 'names'>
  readonly directory: Pick<PeerDirectory, 'assess' | 'isReady' | 'latencyTo'>
  readonly latencies: Pick<PeerLatencies, 'summary' | 'options'>
  readonly monitor: LoadMonitor
  readonly loads: PeerLoads
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly copies: Pick<CopiesDriver, 'differences'>
  readonly primaries: Pick<Primaries, 'refused' | 'isUp'>
  readonly thresholds: Pick<StatusThresholds, 'latencyMs'>
  readonly startedWallMs: number
  readonly lastReadingWallMs: () => number | null
  readonly clock: Clock
}

export const orphaned = {
  status: 'degraded',
  reason: 'its replica has lost the primary, so that its data are old',
} as const
const notReady = { status: 'unhealthy', reason: 'its copy is not ready' } as const

export class MemberViews {
  readonly #parts: MemberViewsParts

  constructor(parts: MemberViewsParts) {
    this.#parts = parts
  }

  self(): { readonly name: string; readonly peerId: string } {
    const { members, nameOf } = this.#parts.membership
    const { peerId } = members.self.record
    return { peerId, name: nameOf(peerId) }
  }

  localLoad(): LoadView {
    return loadView(this.#parts.monitor.digest())
  }

  membersByState(): Record<MemberState, number> {
    const { members } = this.#parts.membership
    const counts = { joining: 0, alive: 0, suspect: 0, failed: 0, left: 0 }
    counts[members.selfState]++
    for (const { state } of members.members()) counts[state]++
    return counts
  }

  /** This node first. */
  memberViews(): MemberView[] {
    const { membership, monitor, startedWallMs } = this.#parts
    const { members, names } = membership
    const { record } = members.self
    const findings = new Map(members.paths().map(({ peerId, finding }) => [peerId, finding]))
    const self: MemberView = {
      ...this.self(),
      record: recordView(record),
      local: true,
      state: members.selfState,
      stateSinceWallMs: startedWallMs,
      suspectedBy: [],
      status: monitor.overloaded ? 'degraded' : 'healthy',
      latency: null,
      load: { ...this.localLoad(), ageMs: 0 },
      nameConflict: names.isContested(record.name),
      denied: false,
      probationUntilWallMs: null,
      flapping: false,
      removedBy: null,
      path: null,
    }
    return [self, ...members.members().map((member) => this.#memberView(member, findings))]
  }

  #memberView(member: Member, findings: ReadonlyMap<string, PathFinding>): MemberView {
    const { membership, directory, latencies, loads, clock } = this.#parts
    const { access, names, nameOf } = membership
    const { state, stateSinceMs, suspectedBy, probationUntilMs, flapping, removedBy } = member
    const { record } = member.signed
    const { peerId } = record
    const load = loads.get(peerId)
    const latency = latencies.summary(peerId)
    const nowMs = clock.nowMs()
    return {
      record: recordView(record),
      name: nameOf(peerId),
      local: false,
      state,
      stateSinceWallMs: wallOf(clock, stateSinceMs),
      suspectedBy: suspectedBy.map(nameOf),
      status: directory.assess(member).status,
      latency: latency !== null && latency.samples > 0 ? latency : null,
      nameConflict: names.isContested(record.name),
      denied: !access.isAllowed(peerId),
      probationUntilWallMs: probationUntilMs === null ? null : wallOf(clock, probationUntilMs),
      flapping,
      removedBy: removedBy === null ? null : nameOf(removedBy),
      path: findings.get(peerId) ?? 'unknown',
      load:
        load === null ? null : { ...loadView(load), ageMs: Math.round(nowMs - load.reportedAtMs) },
      clockAheadMs: state === 'alive' ? loads.clockAheadMs(nowMs, clock.wallMs(), peerId) : null,
    }
  }

  /** Nodes that serve the database, this node first. */
  nodesView(database: string): NodesView {
    const { membership, monitor, thresholds, latencies } = this.#parts
    const { cpuPercent, memoryPercent } = monitor.thresholdsFor(database)
    const remote = membership.members.members().flatMap((member) => {
      const offer = member.signed.record.databases.find(({ name }) => name === database)
      if (offer === undefined) return []
      const isOrphaned = offer.server?.isOrphaned === true
      return [this.#nodeView(member, { database, role: offer.role, isOrphaned })]
    })
    return {
      database,
      pingIntervalMs: latencies.options.pingIntervalMs,
      nodes: [...this.#localNode(database), ...remote],
      thresholds: { cpuPercent, memoryPercent, latencyMs: thresholds.latencyMs },
    }
  }

  #localNode(database: string): NodeView[] {
    const { membership, engines, monitor, lastReadingWallMs } = this.#parts
    const engine = engines.get(database)
    if (engine === undefined) return []
    const { overloaded, reason } = monitor.loadFor(database)
    const assessed = engine.isReady()
      ? (this.#serverProblem(database, this.self().peerId, engine.failover?.isOrphaned()) ?? {
          status: overloaded ? ('degraded' as const) : ('healthy' as const),
          reason,
        })
      : notReady
    return [
      {
        ...this.self(),
        type: 'local',
        state: membership.members.selfState,
        role: engine.role,
        lagMs: shownLagMs(engine.role, engine.lagMs?.()),
        ...this.localLoad(),
        status: assessed.status,
        statusReason: assessed.reason,
        latencyMs: null,
        lastCheckWallMs: lastReadingWallMs(),
        timedOut: false,
      },
    ]
  }

  #nodeView(
    member: Member,
    {
      database,
      role,
      isOrphaned,
    }: { readonly database: string; readonly role: string; readonly isOrphaned: boolean },
  ): NodeView {
    const { membership, directory, latencies, loads, clock } = this.#parts
    const { peerId } = member.signed.record
    const load = loads.get(peerId)
    const latency = latencies.summary(peerId)
    // The latencies of a failed peer are gone, and the check that found it failed was the last one.
    const hasFailed = member.state === 'failed'
    const lastCheckMs = latency?.lastCheckMs ?? (hasFailed ? member.stateSinceMs : null)
    const assessed = directory.assess(member, { database })
    const { status, reason } =
      assessed.status === 'unhealthy'
        ? assessed
        : directory.isReady(peerId, database)
          ? (this.#serverProblem(database, peerId, isOrphaned) ?? assessed)
          : notReady
    return {
      name: membership.nameOf(peerId),
      peerId,
      type: 'remote',
      state: member.state,
      status,
      statusReason: reason,
      role,
      lagMs: shownLagMs(role, load?.lagsMs[database]),
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      inFlight: load?.inFlight ?? null,
      overloaded: load?.overloaded ?? false,
      drill: load?.drill ?? false,
      latencyMs: directory.latencyTo(peerId),
      lastCheckWallMs: lastCheckMs === null ? null : Math.round(wallOf(clock, lastCheckMs)),
      timedOut: hasFailed || (latency !== null && latency.consecutiveFailures > 0),
    }
  }

  /** A server that gets no writes although it calls itself a primary, or has lost its primary. */
  #serverProblem(
    database: string,
    peerId: string,
    isOrphaned = false,
  ): { readonly status: 'degraded'; readonly reason: string } | null {
    const { primaries } = this.#parts
    const refused = primaries.isUp(database, peerId) ? primaries.refused(database, peerId) : null
    if (refused === null) return isOrphaned ? orphaned : null
    const reason = `its server is a second primary and gets no writes: ${refused.reason}`
    return { status: 'degraded', reason }
  }

  /** Tables that are not the same in all copies of a database. */
  differences(): TableDifferenceView[] {
    const { copies, membership, clock } = this.#parts
    const { nameOf } = membership
    return copies.differences.map((difference) => differenceView(difference, { clock, nameOf }))
  }

  /** Every database that a member serves, by name. `paths`: those of databases served here. */
  databasesView(
    paths: ReadonlyArray<{ readonly name: string; readonly path: string }>,
  ): DatabaseView[] {
    const { membership, directory, engines } = this.#parts
    const { members, nameOf } = membership
    const self = members.self.record
    const serving = members
      .members()
      .filter(({ state }) => state !== 'left' && state !== 'failed')
      .map(({ signed }) => signed.record)
    const copies = [self, ...serving].flatMap(({ peerId, databases }) =>
      databases.map(({ name, role, engine }) => {
        const isLocal = peerId === self.peerId
        const ready = isLocal
          ? (engines.get(name)?.isReady() ?? false)
          : directory.isReady(peerId, name)
        const copy: DatabaseCopyView = {
          peerId,
          node: nameOf(peerId),
          isLocal,
          role,
          engine,
          ready,
        }
        return { name, copy }
      }),
    )
    const differences = this.differences()
    return [...Map.groupBy(copies, ({ name }) => name)]
      .map(([name, group]) => ({
        name,
        path: paths.find((known) => known.name === name)?.path ?? null,
        copies: group.map(({ copy }) => copy),
        differences: differences.filter(({ database }) => database === name),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  }
}

/** Null for a primary, which follows no other copy. */
export function shownLagMs(role: string, lagMs: number | null | undefined): number | null {
  return role === 'primary' || lagMs === undefined || lagMs === null ? null : Math.round(lagMs)
}

function loadView({ cpuPercent, memoryPercent, inFlight, overloaded, drill }: LoadView): LoadView {
  return { cpuPercent, memoryPercent, inFlight, overloaded, drill }
}
