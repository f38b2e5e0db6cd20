/** The mesh as the dashboard shows it. However many clients watch, it is computed once a second. */
import { Ring } from '../../../base/core/ring.ts'
import { differencesOf } from '../../../databases/copies/difference-views.ts'
import {
  databasesWithPrimary,
  isReadOnlyCopy,
} from '../../../databases/replication/core/offered-role.ts'
import { shownRole } from '../../../databases/writer/rival-primaries.ts'
import type { HttpInspection, RestartProgress } from '../inspection.ts'
import type { RttView } from '../../../mesh/latency/views.ts'
import type { MemberView } from '../../../mesh/membership/views.ts'
import type {
  LiveDistanceView,
  LiveHistoryView,
  LiveMemberView,
  LivePointView,
  LiveRatesView,
  LiveStateView,
} from '../../../monitoring/live-views.ts'
import type { QueryRecord } from '../../../queries/log/views.ts'
import type { ReplicaReadsView, TableDifferenceView } from '../../../databases/views.ts'
import { MESH_DATABASE } from '../../../base/name-forms.ts'
import type { AlertsSource } from '../../../monitoring/alerts/alerts.ts'
import { isExpected } from '../../../mesh/membership/core/members/member-table.ts'
import { serverRows } from '../../../databases/listed/server-rows.ts'

/** Estimated distances shown for each member. */
const nearestShown = 4
const stateAgeMs = 900
const distancesAgeMs = 5_000
const historyStepMs = 10_000
/** Covers 15 minutes at one point per step. */
const historyPointsMax = 90

export type LiveInspection = Pick<
  HttpInspection,
  | 'peerId'
  | 'clock'
  | 'members'
  | 'differences'
  | 'status'
  | 'load'
  | 'observe'
  | 'distances'
  | 'replicaReads'
>

export class LiveState {
  readonly #inspection: LiveInspection
  readonly #alerts: AlertsSource
  readonly #rates = new QueryRates()
  readonly #history = new Ring<LivePointView>(historyPointsMax)
  #nextPointMs = Number.NEGATIVE_INFINITY
  #state: { readonly view: LiveStateView; readonly atMs: number } | null = null
  #estimates: { readonly views: readonly RttView[]; readonly atMs: number } | null = null

  constructor(inspection: LiveInspection, alerts: AlertsSource) {
    this.#inspection = inspection
    this.#alerts = alerts
    inspection.observe({
      handleQuery: (query) => this.#rates.handleQuery(inspection.clock.nowMs(), query),
      handleQuerySum: (sum) =>
        this.#rates.handleQuery(inspection.clock.nowMs(), sum, sum.durationsMs.length),
      handleReading: () => this.#addPoint(inspection.clock.nowMs()),
    })
  }

  view(): LiveStateView {
    const nowMs = this.#inspection.clock.nowMs()
    if (this.#state === null || nowMs - this.#state.atMs >= stateAgeMs)
      this.#state = { view: this.#createView(nowMs), atMs: nowMs }
    return this.#state.view
  }

  rates(): LiveRatesView {
    return this.#rates.view(this.#inspection.clock.nowMs())
  }

  /** Returns the last 15 minutes, so that charts are full when a dashboard opens. */
  history(): LiveHistoryView {
    return { stepMs: historyStepMs, points: this.#history.list() }
  }

  #addPoint(nowMs: number): void {
    if (nowMs < this.#nextPointMs) return
    this.#nextPointMs = nowMs + historyStepMs
    const { clock, load } = this.#inspection
    // Use the reported load, which includes the load of a drill.
    const { cpuPercent, memoryPercent } = load()
    this.#history.push({
      atWallMs: Math.round(clock.wallMs()),
      cpuPercent: Math.round(cpuPercent),
      memoryPercent: Math.round(memoryPercent),
      rates: { ...this.#rates.view(nowMs), ...shareOf(this.#inspection.replicaReads?.()) },
    })
  }

  #createView(nowMs: number): LiveStateView {
    const { clock, peerId, members, differences, status } = this.#inspection
    const all = members().map((member): MemberView =>
      isExpected(member) ? member : { ...member, state: 'left' },
    )
    const found = differences()
    const withPrimary = databasesWithPrimary(all.map(({ record }) => record))
    const {
      partition,
      quorum,
      postgres,
      restart,
      coordination,
      listedServers,
      avoidedCopies = [],
      replicaReads,
    } = status()
    // A member also stands for the listed server beside it.
    const avoidedAt = new Set(
      avoidedCopies.map(
        (copy) =>
          listedServers.find(({ name }) => name === copy.peerId)?.beside?.peerId ?? copy.peerId,
      ),
    )
    const rated = (member: MemberView): MemberView =>
      member.status === 'healthy' && avoidedAt.has(member.record.peerId)
        ? { ...member, status: 'degraded' }
        : member
    const stay = replicaReads?.stay
    const servers = serverRows(listedServers).map(
      ({ name, state, status, latencyMs, inFlight, databases }) => ({
        name,
        state,
        status,
        latencyMs: latencyMs && rounded(latencyMs),
        inFlight,
        databases,
      }),
    )
    const votes = new Map(
      coordination?.voters.map(({ peerId: voter, isLeader, problem }): [string, Vote] => [
        voter,
        {
          vote: isLeader ? 'leader' : 'voter',
          ...(problem === undefined ? {} : { voteProblem: problem }),
        },
      ]),
    )
    return {
      atWallMs: Math.round(clock.wallMs()),
      from: peerId,
      members: all.map((member) =>
        liveMember(rated(member), all, found, withPrimary, votes.get(member.record.peerId)),
      ),
      ...(servers.length > 0 && { servers }),
      ...(avoidedCopies.length > 0 && { avoidedCopies }),
      distances: this.#distances(nowMs, all),
      rates: { ...this.#rates.view(nowMs), ...shareOf(replicaReads), ...(stay && { stay }) },
      alerts: this.#alerts.list(),
      partition:
        partition === null
          ? null
          : {
              reachable: partition.reachable,
              away: partition.away,
              sinceWallMs: Math.round(partition.sinceWallMs),
            },
      hasQuorum: quorum.hasQuorum,
      ...(restart?.outcome === 'running' ? { restart: liveRestart(restart) } : {}),
      ...(postgres === null ? {} : { postgres }),
    }
  }

  /** Returns the distances that this node measured, and estimates for other pairs. */
  #distances(nowMs: number, members: readonly MemberView[]): LiveDistanceView[] {
    if (this.#estimates === null || nowMs - this.#estimates.atMs >= distancesAgeMs)
      this.#estimates = { views: this.#inspection.distances.nearest(nearestShown), atMs: nowMs }
    const from = this.#inspection.peerId
    const distances: LiveDistanceView[] = []
    const measured = new Set<string>()
    for (const { local, record, latency, state } of members) {
      if (local || latency === null || state === 'left') continue
      const to = record.peerId
      measured.add(to)
      distances.push({ from, to, rttMs: rounded(latency.distanceMs), isMeasured: true })
    }
    const known = new Set(members.map(({ record: { peerId } }) => peerId))
    for (const { fromPeerId, toPeerId, estimated } of this.#estimates.views) {
      if (estimated === null || !known.has(fromPeerId) || !known.has(toPeerId)) continue
      const peer = fromPeerId === from ? toPeerId : toPeerId === from ? fromPeerId : null
      if (peer !== null && measured.has(peer)) continue
      const rttMs = rounded(estimated.rttMs)
      distances.push({ from: fromPeerId, to: toPeerId, rttMs, isMeasured: false })
    }
    return distances
  }
}

function shareOf(
  reads: ReplicaReadsView | null | undefined,
): Pick<LiveRatesView, 'replicaPercent'> {
  if (reads === null || reads === undefined) return {}
  return { replicaPercent: reads.ratio === null ? null : Math.round(100 * reads.ratio) }
}

function liveRestart({
  nodes,
  startedWallMs,
}: RestartProgress): NonNullable<LiveStateView['restart']> {
  return {
    node: nodes.find(({ state }) => state === 'restarting')?.name ?? null,
    restarted: nodes.filter(({ state }) => state === 'restarted').length,
    nodes: nodes.length,
    startedWallMs,
  }
}

type Vote = Pick<LiveMemberView, 'vote' | 'voteProblem'>

function liveMember(
  { record, name, local, state, stateSinceWallMs, status, latency, load }: MemberView,
  members: readonly MemberView[],
  differences: readonly TableDifferenceView[],
  withPrimary: ReadonlySet<string>,
  vote: Vote = {},
): LiveMemberView {
  return {
    peerId: record.peerId,
    name,
    isLocal: local,
    state,
    stateSinceWallMs: Math.round(stateSinceWallMs),
    status,
    latencyMs: latency === null ? null : rounded(latency.distanceMs),
    cpuPercent: load === null ? null : Math.round(load.cpuPercent),
    memoryPercent: load === null ? null : Math.round(load.memoryPercent),
    inFlight: load?.inFlight ?? null,
    overloaded: load?.overloaded ?? false,
    isDrill: load?.drill ?? false,
    place: `${record.datacenter}/${record.rack}`,
    ...vote,
    databases: record.databases.map((offer) => {
      const { name: database } = offer
      const role = shownRole(offer, { state }, members)
      const { nodes } = differencesOf(name, database, differences)
      return {
        name: database,
        role,
        ...(isReadOnlyCopy(offer, withPrimary) && { isReadOnly: true as const }),
        ...(nodes.length === 0 ? {} : { differsFrom: nodes }),
      }
    }),
  }
}

/** Rounds to three digits: smaller changes would resend the state each second for nothing. */
function rounded(ms: number): number {
  return Number(ms.toPrecision(3))
}

const rateSeconds = 10

/** Rates of the queries that clients of this node sent, over the last ten seconds. */
export class QueryRates {
  readonly #seconds = Array.from({ length: rateSeconds }, () => emptySecond(-1))

  handleQuery(
    nowMs: number,
    {
      sentBy,
      database,
      decision,
      outcome,
    }: Pick<QueryRecord, 'sentBy' | 'database' | 'decision' | 'outcome'>,
    queries = 1,
  ): void {
    // Queries about the mesh itself do not count as user traffic.
    if (sentBy !== null || database === MESH_DATABASE) return
    const second = Math.floor(nowMs / 1_000)
    const index = second % rateSeconds
    let counts = this.#seconds[index]
    if (counts?.second !== second) this.#seconds[index] = counts = emptySecond(second)
    counts.queries += queries
    if (decision === 'forward') counts.forwarded += queries
    if (outcome === 'error') counts.failed += queries
  }

  view(nowMs: number): LiveRatesView {
    const oldest = Math.floor(nowMs / 1_000) - rateSeconds
    const recent = this.#seconds.filter(({ second }) => second > oldest)
    const rate = (kind: 'queries' | 'forwarded' | 'failed'): number =>
      recent.reduce((sum, counts) => sum + counts[kind], 0) / rateSeconds
    return {
      queriesPerSecond: rate('queries'),
      forwardedPerSecond: rate('forwarded'),
      failedPerSecond: rate('failed'),
    }
  }
}

function emptySecond(second: number) {
  return { second, queries: 0, forwarded: 0, failed: 0 }
}
