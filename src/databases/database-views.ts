/** Shows operators what the owners of the databases know. */
import type { PeerStatusVerdict } from '../mesh/latency/core/peer-status.ts'
import { isCitus } from '../base/core/clusters.ts'
import { wallOf, type Clock } from '../base/time/clock.ts'
import type { LatencyPlane } from '../mesh/latency/open-latency.ts'
import type { LoadPlane } from '../mesh/load/open-load.ts'
import type { MemberViews } from '../mesh/member-views.ts'
import type { DatabaseOffer } from '../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import { differenceView } from './copies/difference-views.ts'
import type { RemoteCopy } from './copies/remote-copies.ts'
import {
  copyProblem,
  lagProblem,
  ORPHANED_REASON,
  avoidedProblem,
  settingsProblem,
  stayBeside,
  type Avoided,
} from './copy-problems.ts'
import type { Database } from './database.ts'
import type { Databases } from './databases.ts'
import { ListedViews } from './listed-views.ts'
import {
  copyRoleOf,
  databasesWithPrimary,
  isReadOnlyCopy,
  isWaitingPrimary,
} from './replication/core/offered-role.ts'
import { replicaOf } from './replication/open-replication.ts'
import { ABOUT_VOTERS, refusalOf } from './replication/takeover/options.ts'
import type { CopyWatch } from './replication/watch/open-watch.ts'
import type {
  CopyProblemView,
  ListedServerView,
  LocalCopyView,
  ReadsView,
  RefusedPrimaryView,
  DatabaseCopyView,
  DatabaseView,
  NodesView,
  NodeView,
  TableDifferenceView,
} from './views.ts'
import { LongLogs } from './local/long-log.ts'

export interface DatabaseViewsDeps {
  readonly databases: Databases
  readonly copyWatch: Pick<CopyWatch, 'statusOf'>
  readonly membership: Pick<MembershipPlane, 'members' | 'nameOf'>
  readonly memberViews: Pick<MemberViews, 'self' | 'localLoad'>
  readonly load: Pick<LoadPlane, 'monitor' | 'peers'> & {
    readonly driver: Pick<LoadPlane['driver'], 'lastReadingWallMs'>
  }
  readonly latency: Pick<LatencyPlane, 'peers' | 'health'>
  readonly avoided?: Avoided
  readonly readShares?: { recent(database: string): ReadsView | null }
  readonly clock: Clock
}

const orphaned = { status: 'degraded', reason: ORPHANED_REASON } as const
const behind = {
  status: 'degraded',
  reason: 'its copy does not keep up with its source, so that its data may be old',
} as const
const waiting = {
  status: 'degraded',
  reason: 'its copy is the primary, and takes no writes until coordination confirms that',
} as const
const notReady = { status: 'unhealthy', reason: 'its copy is not ready' } as const

export class DatabaseViews {
  readonly #longLogs = new LongLogs()
  readonly #deps: DatabaseViewsDeps
  readonly #listed: ListedViews

  constructor(deps: DatabaseViewsDeps) {
    this.#deps = deps
    this.#listed = new ListedViews(deps)
  }

  /** The copies of the database: the local one or the listed servers, then those at peers. */
  nodesView(name: string): NodesView {
    const { databases, latency } = this.#deps
    const database = databases.get(name)
    const { cpuPercent, memoryPercent, latencyMs } = latency.health.thresholds(name)
    const { servers, replaced } = this.#listed.of(database)
    const reads = this.#readsOf(name)
    // With these settings only single reads ask the primary, such as the node's first.
    const { consistency, transactionReads } = database.settings
    const isRare = transactionReads === 'session' && (consistency ?? 'strong') !== 'strong'
    const questionMs = !isRare && reads && database.reads.positions.questionMs(reads.windowMs)
    const remote = database
      .remoteCopies()
      .filter(({ peerId }) => !replaced.has(peerId))
      .map((copy) => this.#remoteNode(database, copy))
    return {
      database: name,
      pingIntervalMs: latency.peers.options.pingIntervalMs,
      nodes: [...this.#localNode(database), ...servers, ...remote],
      thresholds: { cpuPercent, memoryPercent, latencyMs },
      ...(reads && { reads: questionMs ? { ...reads, questionMs } : reads }),
    }
  }

  #readsOf(database: string): ReadsView | null {
    const reads = this.#deps.readShares?.recent(database) ?? null
    const avoided = (this.#deps.avoided?.list() ?? []).filter((copy) => copy.database === database)
    return reads && { ...reads, stays: reads.stays.map((stay) => stayBeside(stay, avoided)) }
  }

  /** Tables that are not the same in all copies of their database. */
  differences(): TableDifferenceView[] {
    return this.#deps.databases.all().flatMap((database) => this.#differencesOf(database))
  }

  /** Lists the databases of all members by name. `paths` has the paths of the local copies. */
  databasesView(
    paths: ReadonlyArray<{ readonly name: string; readonly path: string }>,
  ): DatabaseView[] {
    const { databases, membership } = this.#deps
    const self = membership.members.self.record
    const serving = membership.members
      .members()
      .filter(({ state }) => state !== 'left' && state !== 'failed')
      .map(({ signed }) => signed.record)
    // One pass over the members: asking each database for its copies would take one pass each.
    const offers = [self, ...serving].flatMap(({ peerId, databases: offered }) =>
      offered.map((offer) => ({ peerId, ...offer })),
    )
    const withPrimary = this.#databasesWithPrimary()
    const groups = Map.groupBy(offers, ({ name }) => name)
    for (const { name, listed } of databases.all())
      if (listed.length > 0 && !groups.has(name)) groups.set(name, [])
    return [...groups]
      .map(([name, group]) => {
        const database = databases.get(name)
        const { servers, replaced } = this.#listed.of(database)
        const others = group.filter(({ peerId }) => !replaced.has(peerId))
        return {
          name,
          path: paths.find((known) => known.name === name)?.path ?? null,
          copies: [
            ...servers.map(listedCopy),
            ...others.map((offer) => this.#copyView(database, offer, withPrimary)),
          ],
          ...(replaced.size > 0 && { peersBesideServers: [...replaced] }),
          differences: this.#differencesOf(database),
        }
      })
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** The servers to which this node connects itself, of all databases. */
  listedServers(): ListedServerView[] {
    return this.#deps.databases.all().flatMap((database) => this.#listed.of(database).servers)
  }

  /** The copies that this node announces. */
  localCopies(): LocalCopyView[] {
    const { databases, membership } = this.#deps
    const { peerId: self } = membership.members.self.record
    const withPrimary = this.#databasesWithPrimary()
    return databases.served().flatMap((database) => {
      const { name, local, offer } = database
      if (local === null) return []
      const { role, ready, engine } = local
      const isRefused = database.refusedPrimaries().some(({ peerId }) => peerId === self)
      const problem = isRefused
        ? null
        : (copyProblem(engine) ?? this.#readProblem(database, self) ?? unarmedProblem(database))
      const replication = this.#deps.copyWatch.statusOf(database)
      const replica = replicaOf(database)
      const handover = replica?.note ?? null
      const writeProblem = replica?.lease?.writeProblem ?? null
      const longLogBytes = replica?.role === 'primary' ? this.#longLogs.bytesOf(replica) : null
      return {
        name,
        role,
        ...(offer !== null && isReadOnlyCopy(offer, withPrimary) && { isReadOnly: true as const }),
        engine: engine.kind,
        ready,
        lagMs: shownLagMs(offer, local.lagMs),
        problem,
        ...(writeProblem !== null && { writeProblem }),
        ...(longLogBytes !== null && { longLogBytes }),
        ...(replica?.follower?.shown?.mark && { followsWrites: true as const }),
        ...(replication === null ? {} : { replication }),
        ...(handover !== null && { handover }),
      }
    })
  }

  /** Servers that answer and call themselves primary, but get no writes. */
  refusedPrimaries(): RefusedPrimaryView[] {
    const { databases, membership } = this.#deps
    return databases.all().flatMap((database) => {
      const { replaced } = this.#listed.of(database)
      const refused = database.refusedPrimaries().filter(({ peerId }) => !replaced.has(peerId))
      return refused.map(({ peerId, isSource, reason, nextStep }) => ({
        database: database.name,
        node: membership.nameOf(peerId),
        ...(isSource === true && { isSource }),
        reason,
        nextStep,
      }))
    })
  }

  #databasesWithPrimary(): Set<string> {
    const { members } = this.#deps.membership
    const others = members.members().map(({ signed }) => signed.record)
    return databasesWithPrimary([members.self.record, ...others])
  }

  #copyView(
    database: Database,
    offer: DatabaseOffer & { readonly peerId: string },
    withPrimary: ReadonlySet<string>,
  ): DatabaseCopyView {
    const { peerId, role, engine } = offer
    const { membership, load } = this.#deps
    const isLocal = peerId === membership.members.self.record.peerId
    const reportedMs = isLocal
      ? database.local?.lagMs
      : load.peers.get(peerId)?.lagsMs[database.name]
    const lagMs = shownLagMs(offer, reportedMs ?? null)
    return {
      peerId,
      node: membership.nameOf(peerId),
      isLocal,
      role,
      ...(isReadOnlyCopy(offer, withPrimary) && { isReadOnly: true }),
      engine,
      ready: database.copyAt(peerId)?.ready === true,
      ...cancelsOf(offer),
      ...(offer?.server?.otherSettings && { otherSettings: offer.server.otherSettings }),
      ...(lagMs === null ? {} : { lagMs }),
    }
  }

  #differencesOf({ differences }: Database): TableDifferenceView[] {
    const { membership, clock } = this.#deps
    const { nameOf } = membership
    return differences.map((difference) => differenceView(difference, { clock, nameOf }))
  }

  #readProblem(database: Database, peerId: string): CopyProblemView | null {
    return (
      avoidedProblem(this.#deps.avoided, database, peerId) ?? lagProblem(database.copyAt(peerId))
    )
  }

  #slowness(database: Database, peerId: string): PeerStatusVerdict | null {
    const problem = this.#readProblem(database, peerId)
    return problem && { status: 'degraded', reason: problem.reason }
  }

  #localNode(database: Database): NodeView[] {
    const { membership, memberViews, load } = this.#deps
    const { local } = database
    if (local === null) return []
    const self = memberViews.self()
    const { overloaded, reason } = load.monitor.loadFor(database.name)
    const { reportedForecast } = load.monitor
    const assessed: PeerStatusVerdict = local.ready
      ? (serverProblem(database, self.peerId, database.offer) ??
        this.#slowness(database, self.peerId) ?? {
          status: overloaded ? 'degraded' : 'healthy',
          reason,
        })
      : notReady
    return [
      {
        ...self,
        type: 'local',
        state: membership.members.selfState,
        role: local.role,
        ...citusRoleOf(database, self.peerId),
        ...cancelsOf(database.offer),
        lagMs: shownLagMs(database.offer, local.lagMs),
        ...memberViews.localLoad(),
        ...(reportedForecast && { expected: reportedForecast }),
        status: assessed.status,
        statusReason: assessed.reason,
        latencyMs: null,
        lastCheckWallMs: load.driver.lastReadingWallMs,
        timedOut: false,
      },
    ]
  }

  #remoteNode(database: Database, copy: RemoteCopy): NodeView {
    const { peerId, member, offer, role, ready, lagMs } = copy
    const { membership, clock } = this.#deps
    const { health, peers: latencies } = this.#deps.latency
    const load = this.#deps.load.peers.get(peerId)
    const latency = latencies.summary(peerId)
    // The latencies of a failed peer are gone, and the check that found it failed was the last one.
    const hasFailed = member.state === 'failed'
    const lastCheckMs = latency?.lastCheckMs ?? (hasFailed ? member.stateSinceMs : null)
    const assessed = health.assess(member, { database: database.name })
    const { status, reason } =
      assessed.status === 'unhealthy'
        ? assessed
        : ready
          ? (serverProblem(database, peerId, offer) ?? this.#slowness(database, peerId) ?? assessed)
          : notReady
    return {
      name: membership.nameOf(peerId),
      peerId,
      type: 'remote',
      state: member.state,
      status,
      statusReason: reason,
      role,
      ...citusRoleOf(database, peerId),
      ...cancelsOf(offer),
      lagMs: shownLagMs(offer, lagMs),
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      inFlight: load?.inFlight ?? null,
      overloaded: load?.overloaded ?? false,
      drill: load?.drill ?? false,
      ...(load?.expected && { expected: load.expected }),
      latencyMs: health.latencyTo(peerId),
      lastCheckWallMs: lastCheckMs === null ? null : Math.round(wallOf(clock, lastCheckMs)),
      timedOut: hasFailed || (latency !== null && latency.consecutiveFailures > 0),
    }
  }
}

function listedCopy({
  peerId,
  name,
  role,
  ready,
  lagMs,
  mayCancelReads,
  beside,
}: ListedServerView): DatabaseCopyView {
  return {
    peerId,
    node: name,
    isLocal: false,
    isListed: true,
    ...(beside && { beside }),
    ...(mayCancelReads && { mayCancelReads }),
    role,
    engine: 'postgres',
    ready,
    ...(lagMs !== null && { lagMs }),
  }
}

function cancelsOf(offer: DatabaseOffer | null): Pick<NodeView, 'mayCancelReads'> {
  return offer?.server?.mayCancelReads === true ? { mayCancelReads: true } : {}
}

function citusRoleOf(database: Database, peerId: string): Pick<NodeView, 'citus'> {
  if (!isCitus(database.cluster) || !database.isMemberAt(peerId)) return {}
  return { citus: database.isCoordinatorAt(peerId) ? 'coordinator' : 'worker' }
}

/** Assesses a refused primary or an orphaned replica as degraded; null for other servers. */
function serverProblem(
  database: Database,
  peerId: string,
  offer: DatabaseOffer | null,
): PeerStatusVerdict | null {
  if (offer !== null && isWaitingPrimary(peerId, offer)) return waiting
  const refused = database.refusedPrimary(peerId)
  const settings = settingsProblem(offer?.server?.otherSettings)
  if (settings !== null) return { status: 'degraded', reason: settings.reason }
  if (refused === null)
    return offer?.server?.isOrphaned !== true
      ? null
      : copyRoleOf(offer) === 'plain'
        ? orphaned
        : behind
  const what =
    refused.isSource === true
      ? 'its copy is a second source, which the mesh does not use'
      : 'its server is a second primary and gets no writes'
  return { status: 'degraded', reason: `${what}: ${refused.reason}` }
}

/** Rounds the lag. A primary or a source follows no other copy, so its lag is null. */
function shownLagMs(offer: DatabaseOffer | null, lagMs: number | null): number | null {
  const isFirst = offer !== null && (offer.role === 'primary' || copyRoleOf(offer) === 'source')
  return isFirst || lagMs === null ? null : Math.round(lagMs)
}

/** Says why the settings `failover` and `sync` of the local primary are not in force. */
function unarmedProblem(database: Database): CopyProblemView | null {
  const lease = replicaOf(database)?.lease ?? null
  const unarmed = lease?.unarmed ?? null
  if (lease === null || unarmed === null) return null
  const reason = refusalOf(lease.policy, database.name, unarmed)
  return { reason, nextStep: `${ABOUT_VOTERS} The setting then takes effect by itself.` }
}
