/** One moment of the mesh, as `rdb top` shows it. Rates are differences of the node's counters. */
import type { PeerStatus } from '../../../mesh/latency/core/peer-status.ts'
import type { MemberState } from '../../../mesh/membership/core/types.ts'
import type { NodeStatusView } from '../../../node/status-view.ts'
import type { MemberView } from '../../../mesh/membership/views.ts'
import { type ServerRow, serverRows } from '../../../databases/listed/server-rows.ts'
import { listed } from '../../output/format.ts'
import { databaseTexts, statusName, withRole } from '../../output/state-text.ts'
import { isExpected } from '../../../mesh/membership/core/members/member-table.ts'

export interface TopNode {
  readonly name: string
  readonly peerId: string
  readonly isLocal: boolean
  /** True for a listed PostgreSQL server that is down, or has no node beside it. */
  readonly isListed?: true
  readonly state: MemberState
  readonly status: PeerStatus
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number | null
  readonly overloaded: boolean
  readonly drill: boolean
  /** Latency and loss are null for the local node and until the first measurement. */
  readonly latencyMs: number | null
  readonly p99Ms: number | null
  readonly lossPercent: number | null
  /** The zone, as `datacenter/rack`. */
  readonly place: string
  readonly databases: readonly string[]
}

/** Rates per second on the local node. */
export interface TopRates {
  readonly queries: number
  readonly local: number
  readonly forwarded: number
  readonly forPeers: number
  readonly failed: number
  readonly datagrams: number
  readonly datagramBytes: number
}

export interface TopSnapshot extends Pick<
  NodeStatusView,
  | 'name'
  | 'version'
  | 'build'
  | 'uptimeMs'
  | 'http'
  | 'members'
  | 'quorum'
  | 'partition'
  | 'replicaReads'
> {
  readonly atWallMs: number
  /** The first snapshot has no rates. */
  readonly rates: TopRates | null
  /** Sentences about problems, the most severe first. */
  readonly attention: readonly string[]
  readonly nodes: readonly TopNode[]
}

export interface TopSample {
  readonly atWallMs: number
  /** Monotonic time of the status. */
  readonly atMs: number
  readonly status: NodeStatusView
  readonly members: readonly MemberView[]
}

export function toSnapshot(sample: TopSample, before: TopSample | null): TopSnapshot {
  const { status, members, atWallMs } = sample
  const { name, version, build, uptimeMs, http, quorum, partition } = status
  const nodes = members.filter(isExpected).map((member) => toNode(member, members))
  return {
    atWallMs,
    name,
    version,
    build,
    uptimeMs,
    http,
    members: status.members,
    quorum,
    partition,
    ...(status.replicaReads && { replicaReads: status.replicaReads }),
    rates: before === null ? null : ratesBetween(before, sample),
    attention: attentionTo(status, nodes),
    nodes: [...nodes, ...serverRows(status.listedServers).map(serverNode)],
  }
}

function serverNode({ name, state, status, latencyMs, inFlight, databases }: ServerRow): TopNode {
  return {
    name,
    peerId: name,
    isLocal: false,
    isListed: true,
    state,
    status,
    cpuPercent: null,
    memoryPercent: null,
    inFlight,
    overloaded: false,
    drill: false,
    latencyMs,
    p99Ms: null,
    lossPercent: null,
    place: '',
    databases: databases.map(withRole),
  }
}

function toNode(member: MemberView, members: readonly MemberView[]): TopNode {
  const { record, name, local, state, status, latency, load } = member
  const measured = local ? null : latency
  return {
    name,
    peerId: record.peerId,
    isLocal: local,
    state,
    status,
    cpuPercent: load?.cpuPercent ?? null,
    memoryPercent: load?.memoryPercent ?? null,
    inFlight: load?.inFlight ?? null,
    overloaded: load?.overloaded ?? false,
    drill: load?.drill ?? false,
    latencyMs: measured?.distanceMs ?? null,
    p99Ms: measured?.p99Ms ?? null,
    lossPercent: measured === null ? null : measured.lossRatio * 100,
    place: `${record.datacenter}/${record.rack}`,
    databases: databaseTexts(member, members),
  }
}

const localCounters = ['queriesLocal', 'queriesLocalOverloaded']

/** Returns the rates between two samples, or null if the node restarted in between. */
function ratesBetween(before: TopSample, after: TopSample): TopRates | null {
  const seconds = (after.atMs - before.atMs) / 1_000
  if (before.status.pid !== after.status.pid || !(seconds > 0)) return null
  const increase = (name: string): number =>
    Math.max(0, (after.status.counters[name] ?? 0) - (before.status.counters[name] ?? 0))
  const rate = (...names: readonly string[]): number =>
    names.reduce((sum, name) => sum + increase(name), 0) / seconds
  return {
    queries: rate(...localCounters, 'queriesForwarded'),
    local: rate(...localCounters),
    forwarded: rate('queriesForwarded'),
    forPeers: rate('queriesServedForPeers'),
    failed: rate('queryLogFailed'),
    datagrams: rate('datagramsSent', 'datagramsReceived'),
    datagramBytes: rate('datagramsSentBytes', 'datagramsReceivedBytes'),
  }
}

function attentionTo(status: NodeStatusView, nodes: readonly TopNode[]): string[] {
  const { quorum, partition, localHealth, databases, nameConflict, alerts } = status
  const servers = status.listedServers.map((server) => ({
    ...server,
    name: `${server.database} at ${server.name}`,
  }))
  const avoided = (status.avoidedCopies ?? []).map(({ database, name }) => ({
    name: `${database} at ${name}`,
  }))
  const sentence = (items: ReadonlyArray<{ readonly name: string }>, text: string): string[] =>
    items.length === 0
      ? []
      : [
          `${listed(
            items.map(({ name }) => name),
            3,
          )} ${text}`,
        ]
  return [
    ...(quorum.hasQuorum
      ? []
      : [`quorum lost: ${quorum.reachable} of ${quorum.known} here, ${quorum.needed} needed`]),
    ...(partition === null
      ? []
      : [`partition: ${partition.away} of ${partition.lost} lost members are away`]),
    ...alerts
      // The sentences above already cover quorum and partition.
      .filter(({ rule }) => rule !== 'quorum' && rule !== 'partition')
      .map(
        ({ rule, severity, subject }) =>
          `${severity} alert ${rule}${subject === '' ? '' : ` (${subject})`}`,
      ),
    ...sentence(
      nodes.filter(({ state }) => state === 'failed'),
      'failed',
    ),
    ...sentence(
      nodes.filter(({ state }) => state === 'suspect'),
      'suspected',
    ),
    ...sentence(
      databases.filter(({ ready }) => !ready),
      'not ready here',
    ),
    ...sentence(
      servers.filter(({ ready }) => !ready),
      'down',
    ),
    ...sentence(avoided, 'avoided by reads'),
    ...sentence(
      servers.filter(
        (server) =>
          server.status === 'degraded' &&
          !server.overloaded &&
          !avoided.some(({ name }) => name === server.name),
      ),
      'degraded',
    ),
    ...['Unhealthy', 'Overloaded', 'Degraded'].flatMap((word) =>
      sentence(
        nodes.filter((node) => node.state === 'alive' && statusName(node) === word),
        word.toLowerCase(),
      ),
    ),
    ...(localHealth.score > 0
      ? [`this node runs late (local health ${localHealth.score} of ${localHealth.max})`]
      : []),
    ...(nameConflict ? ['another member has the name of this node'] : []),
  ]
}
