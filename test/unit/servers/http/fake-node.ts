/** A fake node for tests of the HTTP server, with one scripted database. */
import { NodeForecasts } from '../../../../src/monitoring/forecast/core/node-forecasts.ts'
import { seriesView } from '../../../../src/monitoring/forecast/views.ts'
import type { FastifyInstance } from 'fastify'
import type { NodeListener } from '../../../../src/monitoring/inspection.ts'
import { costView } from '../../../support/cost-view.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import type { EngineBatch } from '../../../../src/query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../../../src/query-protocol/wire/types.ts'
import { createHttpApp, type HttpApp } from '../../../../src/servers/http/http-app.ts'
import type { HttpDeps } from '../../../../src/servers/http/http-context.ts'
import type { HttpInspection } from '../../../../src/servers/http/inspection.ts'
import type { HttpObserver } from '../../../../src/servers/http/http-observer.ts'
import type { Protection } from '../../../../src/servers/http/protection/protection.ts'
import type { NodeStatusView } from '../../../../src/node/status-view.ts'
import type { QueryRecord, SlowQueryView } from '../../../../src/queries/log/views.ts'
import {
  createRowsResult,
  type RowsColumn,
  type RowsValue,
} from '../../../../src/query-protocol/results/rows-result.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog, type RecordingLog } from '../../../support/log.ts'

export const selfPeerId = '12D3KooWself'

export const healthyStatus: NodeStatusView = {
  peerId: selfPeerId,
  name: 'near',
  nameConflict: false,
  pid: 1,
  state: 'alive',
  version: '0.1.0',
  uptimeMs: 5_000,
  listen: { tcpMultiaddrs: ['/ip4/127.0.0.1/tcp/7400'], udp: '127.0.0.1:7400' },
  http: null,
  build: null,
  isHttpOpen: false,
  postgres: null,
  restart: null,
  settings: { version: 0, problems: [] },
  listedServers: [],
  refusedPrimaries: [],
  transactionsInDoubt: [],
  pauses: [],
  coordination: null,
  etcd: null,
  alerts: [],
  databases: [
    { problem: null, name: 'users', role: 'primary', engine: 'duckdb', ready: true, lagMs: null },
  ],
  load: { cpuPercent: 12, memoryPercent: 30, inFlight: 0, overloaded: false, drill: false },
  members: { joining: 0, alive: 1, suspect: 0, failed: 0, left: 0 },
  localHealth: { score: 0, max: 8 },
  partition: null,
  quorum: { hasQuorum: true, reachable: 1, known: 1, needed: 1, policy: 'serve' },
  counters: {},
}

export const route: RouteReport = {
  decision: 'forward',
  executedBy: { peerId: '12D3KooWfar', name: 'remote1' },
  latencyMs: 12.3456,
  reason: 'Local CPU 85% exceeds 80% – über',
  strategy: 'nearest',
  failedAttempts: [],
  candidates: [],
  decisionUs: 12,
}

export interface FakeNode {
  readonly inspection: HttpInspection
  readonly clock: VirtualClock
  readonly log: RecordingLog
  readonly requests: QueryRequest[]
  readonly signals: AbortSignal[]
  status: NodeStatusView
  isDraining: boolean
  /** Answers the next queries. */
  answer: (request: QueryRequest, signal: AbortSignal) => Promise<QueryResponse>
  readonly report: Required<Pick<NodeListener, 'handleEvent' | 'handleQuery' | 'handleReading'>>
  readonly ended: Array<() => Promise<void> | void>
}

export function responseOf(
  columns: readonly RowsColumn[],
  rows: Iterable<readonly RowsValue[]> | AsyncIterable<readonly RowsValue[]>,
): QueryResponse {
  const { format, header, batches } = createRowsResult(columns, rows)
  return respond({ format, header, batches })
}

export function respond({
  format,
  header,
  batches,
}: Pick<QueryResponse, 'format' | 'header' | 'batches'>): QueryResponse {
  let total = 0
  let isDone = false
  async function* counted(): AsyncGenerator<EngineBatch, void, void> {
    for await (const batch of batches) {
      total += batch.rows
      yield batch
    }
    isDone = true
  }
  return {
    format,
    header,
    route,
    batches: counted(),
    trailer: () => (isDone ? { rows: total, engineMs: 1.5, load: null } : null),
  }
}

const noSettings = { node: 'near', version: 0, isConfirmed: true, settings: [], members: [] }

export function fakeNode(http: object = {}): FakeNode {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const observers: NodeListener[] = []
  const options = parseNodeOptions({ name: 'near', dataDir: 'data', http }, '/')
  const node: FakeNode = {
    clock,
    log,
    requests: [],
    signals: [],
    status: healthyStatus,
    isDraining: false,
    ended: [],
    answer: () =>
      Promise.resolve(
        responseOf(
          [
            { name: 'id', type: 'bigint' },
            { name: 'name', type: 'text' },
          ],
          [
            [1n, 'ada'],
            [2n, null],
          ],
        ),
      ),
    report: {
      handleEvent: (event) => {
        for (const observer of observers) observer.handleEvent?.(event)
      },
      handleQuery: (query) => {
        for (const observer of observers) observer.handleQuery?.(query)
      },
      handleReading: (reading) => {
        for (const observer of observers) observer.handleReading?.(reading)
      },
    },
    inspection: {
      peerId: selfPeerId,
      name: 'near',
      startedWallMs: 1_000_000,
      options,
      clock,
      log,
      status: () => node.status,
      load: () => node.status.load,
      cost: () => Promise.resolve(costView),
      members: () => [
        {
          record: {
            labels: {},
            peerId: selfPeerId,
            name: 'near',
            incarnation: 1,
            tcpMultiaddrs: [],
            udpHost: '127.0.0.1',
            udpPort: 7400,
            datagramEpoch: 1,
            datacenter: 'eu',
            rack: 'r1',
            capacity: 1,
            databases: [{ name: 'users', role: 'primary', engine: 'duckdb' }],
            softwareVersion: '0.1.0',
            wireVersion: 1,
            nameSinceMs: 0,
          },
          name: 'near',
          local: true,
          state: 'alive',
          stateSinceWallMs: 0,
          suspectedBy: [],
          status: 'healthy',
          latency: null,
          load: { ...node.status.load, ageMs: 0 },
          nameConflict: false,
          denied: false,
          probationUntilWallMs: null,
          flapping: false,
          removedBy: null,
          path: null,
        },
      ],
      differences: () => [],
      settings: {
        view: () => noSettings,
        listShared: () =>
          Promise.resolve({
            ...noSettings,
            members: [{ peerId: 'far', name: 'far', isUp: true, version: 0, problem: null }],
          }),
      },
      databases: () => [
        {
          differences: [],
          name: 'users',
          path: '/data/users',
          copies: [
            {
              peerId: selfPeerId,
              node: 'near',
              isLocal: true,
              role: 'primary',
              engine: 'duckdb',
              ready: node.status.databases[0]?.ready ?? false,
            },
          ],
        },
      ],
      nodes: (database) => ({
        database,
        pingIntervalMs: 30_000,
        thresholds: { cpuPercent: 80, memoryPercent: 90, latencyMs: 200 },
        nodes: [],
      }),
      latency: (database, hours) => ({
        database,
        hours,
        sinceWallMs: 0,
        thresholdMs: 200,
        pointMs: 60_000,
        nodes: [],
      }),
      traffic: () => null,
      distances: { nearest: () => [] },
      reading: () => null,
      forecast: () => {
        const untrained = new NodeForecasts(() => 0).cpu.describe(1_800_000_000_000)
        const series = [null, 'stock', 'users'].map((name) => seriesView(name, untrained))
        return Promise.resolve({ node: 'a', series, problem: null })
      },
      connectedPeers: () => [],
      recentEvents: () => [],
      statementCosts: { list: () => [], costliest: () => ({}) },
      recentQueries: () => [queryRecord(1), queryRecord(2)],
      slowQueries: () => [1, 2, 3].map((id) => slowQuery(id)),
      observe: (observer) => {
        observers.push(observer)
        return () => undefined
      },
      query: (request, signal) => {
        node.requests.push(request)
        node.signals.push(signal)
        return node.answer(request, signal)
      },
      explain: () => Promise.reject(new Error('not asked here')),
      isDraining: () => node.isDraining,
      dataDir: '/data',
      onReload: () => undefined,
      onDrain: () => undefined,
      onClose: (_what, close) => {
        node.ended.push(close)
      },
      formerPorts: { http: null, postgres: null },
      announceHttp: () => Promise.resolve(),
    },
  }
  return node
}

export const unobserved: HttpObserver = {
  handleRequest: () => undefined,
  handleRefusal: () => undefined,
  handleActive: () => undefined,
  handleToken: () => undefined,
  handleConnectionClosed: () => undefined,
}

/** Sources of a node without alerts, history, traces and files. */
export const quietSources: Omit<HttpDeps, 'inspection'> = {
  metrics: {
    contentType: 'text/plain',
    text: () => Promise.resolve(''),
    samples: () => Promise.resolve([]),
  },
  alerts: { list: () => [], changes: async function* () {} },
  recording: null,
  history: {
    figures: {
      read: ({ metric, fromWallMs }) =>
        Promise.resolve({
          metric,
          unit: 'ms',
          fromWallMs,
          stepMs: 60_000,
          lines: [],
          problem: null,
        }),
    },
    events: { between: () => Promise.resolve([]) },
  },
  files: () => Promise.resolve(new Map()),
  observer: unobserved,
  tracing: null,
  owner: { isOwnUser: () => Promise.resolve(true), secret: null },
}

export async function fakeApp(
  node: FakeNode,
  {
    protection = { token: null, tls: null },
    ...sources
  }: { readonly protection?: Protection } & Partial<HttpDeps> = {},
): Promise<HttpApp & { readonly app: FastifyInstance }> {
  return await createHttpApp(
    { inspection: node.inspection, ...quietSources, ...sources },
    protection,
  )
}

export function queryRecord(id: number, changes: Partial<QueryRecord> = {}): QueryRecord {
  return {
    id,
    startedWallMs: id,
    durationMs: 1,
    firstAnswerMs: 1,
    database: 'users',
    sql: 'SELECT 1',
    access: 'read',
    priority: 'normal',
    sentBy: null,
    decision: 'local',
    executedBy: { peerId: selfPeerId, name: 'near' },
    latencyMs: null,
    reason: '',
    strategy: 'nearest',
    failedAttempts: [],
    decisionUs: 1,
    rows: 1,
    engineMs: 1,
    outcome: 'ok',
    code: null,
    traceId: null,
    isSlow: false,
    ...changes,
  }
}

export function slowQuery(id: number): SlowQueryView {
  const database = id === 2 ? 'sales' : 'users'
  return { ...queryRecord(id, { database, isSlow: true }), plan: 'SEQ_SCAN', planProblem: null }
}

/** Returns a POST request like that of a local program. */
export function posted(
  url: string,
  body: unknown,
  headers: Readonly<Record<string, string>> = {},
): {
  readonly method: 'POST'
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly payload: string
} {
  return {
    method: 'POST',
    url,
    headers: { host: '127.0.0.1:7480', 'content-type': 'application/json', ...headers },
    payload: typeof body === 'string' ? body : JSON.stringify(body),
  }
}
