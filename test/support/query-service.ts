/** A node's query service on a virtual clock, with scripted peers. */
import { Hedging, type HedgingOptions } from '../../src/queries/routing/core/hedging.ts'
import type { AdmissionOptions } from '../../src/queries/admission/core/options.ts'
import { Admission } from '../../src/queries/admission/core/admission.ts'
import { ResultCache } from '../../src/queries/cache/core/result-cache.ts'
import { SessionAffinity } from '../../src/queries/routing/core/affinity.ts'
import { RetryBudget } from '../../src/queries/routing/core/retry-budget.ts'
import { parseRoutingOptions } from '../../src/queries/routing/core/options.ts'
import { ReadTimes, type ReadTimesDeps } from '../../src/queries/routing/read-times.ts'
import type { ClientRights } from '../../src/query-protocol/core/client-rights.ts'
import type { StrategyFactory } from '../../src/queries/routing/core/strategies/registry.ts'
import type { LocalView, PeerView } from '../../src/queries/routing/core/types.ts'
import { createRandom } from '../../src/base/core/random.ts'
import { MeshError, type ErrorCode } from '../../src/base/errors.ts'
import { DatabaseStrategies } from '../../src/queries/routing/database-strategies.ts'
import { HotspotDriver } from '../../src/queries/routing/hotspots.ts'
import { AdmissionDriver } from '../../src/queries/admission/admission-driver.ts'
import { QueryService, type QueryServiceDeps } from '../../src/queries/query-service.ts'
import { Waits } from '../../src/queries/placement/waits.ts'
import { testDatabases } from './databases.ts'
import { SharedReads } from '../../src/queries/cache/shared-reads.ts'
import { Sessions } from '../../src/queries/placement/sessions.ts'
import type { Access, QueryEngine } from '../../src/engines/engine.ts'
import type { EngineBatch } from '../../src/query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../src/query-protocol/wire/types.ts'
import { VirtualClock } from './clock.ts'
import { fakeEngine } from './fake-engine.ts'

export const batch = (text: string): EngineBatch => ({ bytes: Buffer.from(text), rows: 1 })
export const load = {
  cpuPercent: 5,
  memoryPercent: 5,
  inFlight: 0,
  overloaded: false,
  drill: false,
  sequence: 1,
}

export function engineOf({
  access = 'read',
  role = 'replica',
}: { access?: Access; role?: 'primary' | 'replica' } = {}): QueryEngine {
  return fakeEngine({
    role,
    classify: () => Promise.resolve(access),
    execute: () =>
      Promise.resolve({ format: 'raw', header: Buffer.from('h'), batches: from([batch('here')]) }),
  })
}

export async function* from(
  batches: readonly EngineBatch[],
  error?: MeshError,
): AsyncGenerator<EngineBatch, void, void> {
  yield* batches
  if (error !== undefined) throw error
}

export const answer = (batches: AsyncIterable<EngineBatch>): QueryResponse => ({
  format: 'raw',
  header: Buffer.from('h'),
  route: null,
  batches,
  trailer: () => ({ rows: 1, engineMs: 1, load }),
})
export const fails =
  (code: ErrorCode, started: 'no' | 'unknown' = 'no') =>
  (): Promise<QueryResponse> =>
    Promise.reject(new MeshError(code, `says ${code}`, { details: { started } }))
export const answers = (text: string) => (): Promise<QueryResponse> =>
  Promise.resolve(answer(from([batch(text)])))

export interface Setup {
  readonly engine?: QueryEngine | null
  readonly local?: Partial<LocalView>
  readonly peers?: ReadonlyArray<Partial<PeerView> & { peerId: string }>
  readonly behaviour?: Readonly<
    Record<string, (request: QueryRequest, signal: AbortSignal) => Promise<QueryResponse>>
  >
  readonly retryBudget?: RetryBudget
  readonly onInFlight?: (inFlight: number) => void
  readonly localLoad?: () => typeof load
  readonly hedging?: Partial<HedgingOptions>
  readonly admission?: Partial<AdmissionOptions>
  readonly cacheBytes?: number
  readonly custom?: Readonly<Record<string, StrategyFactory>>
  readonly refusalOf?: (access: QueryRequest['access']) => MeshError | null
  readonly classifyUnserved?: (database: string, sql: string) => Promise<'read' | 'unknown'>
  /** Requests may wait for a copy. */
  readonly waits?: boolean
  /** Reads are timed, and leave a copy that is late or faulty. */
  readonly rescues?: boolean
  readonly deps?: Partial<QueryServiceDeps>
}

export function setUp({
  engine = engineOf(),
  local = {},
  peers = [],
  behaviour = {},
  retryBudget = new RetryBudget(),
  onInFlight,
  localLoad = () => load,
  refusalOf = () => null,
  hedging = {},
  admission = {},
  cacheBytes = 0,
  custom = {},
  classifyUnserved = (_database, sql) =>
    Promise.resolve(sql.startsWith('SELECT') ? 'read' : 'unknown'),
  waits = false,
  rescues = false,
  deps = {},
}: Setup) {
  const asked: string[] = []
  const inFlight: number[] = []
  const outcomes: string[] = []
  const probed: string[] = []
  const clock = new VirtualClock()
  const strategies = new DatabaseStrategies({
    standard: 'nearest',
    ofDatabase: new Map(),
    custom,
    random: createRandom(3),
  })
  const { databases, setMember } = testDatabases({
    engines: engine === null ? [] : [engine],
    clock,
  })
  setMember(
    'far',
    ['orders', 'users'].map((name) => ({ name, role: 'replica', engine: 'duckdb' })),
    { state: 'joining' },
  )
  const views: Pick<QueryServiceDeps, 'localView' | 'peerViews'> = {
    localView: () => ({
      peerId: 'self',
      name: 'local1',
      role: engine?.role ?? null,
      ready: true,
      draining: false,
      overloaded: false,
      overloadReason: null,
      site: { datacenter: '', rack: '' },
      cpuPercent: 5,
      memoryPercent: 5,
      inFlight: 0,
      inFlightMax: 64,
      excessRatio: 1,
      lagMs: 0,
      ...local,
    }),
    peerViews: () =>
      peers.map((peer, index): PeerView => ({
        name: peer.peerId,
        state: 'alive',
        status: 'healthy',
        role: 'replica',
        ready: true,
        latencyMs: 10 * (index + 1),
        overloaded: false,
        cpuPercent: 5,
        memoryPercent: 5,
        inFlightThere: 0,
        inFlightFromHere: 0,
        loadAgeMs: 10,
        site: { datacenter: '', rack: '' },
        capacity: 1,
        feedback: null,
        lagMs: null,
        ...peer,
      })),
  }
  const monitor = {
    ...{ cores: 2, cpuPercent: 5, memoryPercent: 5, drill: false, mayStallItself: false },
    strain: { peakPercent: 5, waitMs: 0 },
    needsRelief: () => false,
    thresholdsFor: () => ({ memoryPercent: 90 }),
  } as unknown as ReadTimesDeps['monitor']
  const options = parseRoutingOptions()
  const readTimes = new ReadTimes({
    ...views,
    selfPeerId: 'self',
    databases,
    monitor,
    options,
    clock,
  })
  const service = new QueryService({
    self: { peerId: 'self', name: 'local1' },
    engines: engine === null ? new Map() : new Map([['db', engine]]),
    ...views,
    ...(rescues ? { readTimes } : {}),
    peerName: (peerId) => peerId,
    databases,
    forward: (peerId, request, { signal }) => {
      asked.push(peerId)
      return (behaviour[peerId] ?? answers(peerId))(request, signal)
    },
    classifyUnserved,
    ...(waits ? { waits: new Waits(clock) } : {}),
    localLoad,
    refusalOf,
    inFlightChanged: (count) => {
      inFlight.push(count)
      onInFlight?.(count)
    },
    latencyTo: (peerId) => 10 * (peers.findIndex((peer) => peer.peerId === peerId) + 1),
    sessions: new Sessions({
      affinity: new SessionAffinity(),
      readYourWritesMs: 5_000,
      isTableAffine: true,
      clock,
    }),
    hotspots: new HotspotDriver({
      options: { queriesPerSecond: 1_000 },
      otherCopies: () => 1,
      publish: () => undefined,
      clock,
      random: createRandom(2),
    }),
    strategies: (database) => strategies.of(database),
    sharedReads: new SharedReads({
      cache: new ResultCache({ bytesMax: cacheBytes }),
      coalescer: null,
      clock,
    }),
    admission: new AdmissionDriver(new Admission({ limitMax: 64, ...admission }), clock),
    requestProbes: (candidates) => {
      probed.push(...candidates.map(({ peerId }) => peerId))
    },
    ping: () => Promise.resolve(),
    routeTo: () => null,
    onDelivered: () => undefined,
    isReachable: () => true,
    onDispatch: () => undefined,
    onOutcome: (peerId, { outcome }) => {
      outcomes.push(`${peerId} ${outcome}`)
    },
    hedging: new Hedging(hedging),
    retryBudget,
    routing: parseRoutingOptions(),
    clock,
    random: createRandom(1),
    ...deps,
  })
  const ask = (
    overrides: Partial<QueryRequest> = {},
    signal = new AbortController().signal,
    rights: ClientRights | null = null,
  ): Promise<QueryResponse> =>
    service.handle(
      {
        database: 'db',
        sql: 'SELECT 1',
        parameters: [],
        access: 'unknown',
        priority: 'normal',
        timeoutMs: 10_000,
        visited: [],
        explain: false,
        lastResort: false,
        finalPeerId: '',
        hints: {},
        ...overrides,
      },
      { remote: { kind: 'local-client' }, signal, rights },
    )
  return { service, asked, inFlight, outcomes, probed, clock, ask, databases, setMember, readTimes }
}

export async function read(response: QueryResponse): Promise<string[]> {
  const texts: string[] = []
  for await (const { bytes } of response.batches) texts.push(Buffer.from(bytes).toString())
  return texts
}

export const overloaded = {
  overloaded: true,
  overloadReason: 'CPU 95% exceeds threshold 80%',
} as const
export const primary = { role: 'primary' } as const

/** Makes a PostgreSQL primary of `db` known. Each later one needs a higher timeline. */
export function announcePrimary(
  { setMember }: Pick<ReturnType<typeof setUp>, 'setMember'>,
  peerId: string,
  { timeline = 1, isUp = true } = {},
): void {
  const inUse = { system: '7', timeline, peerId, name: peerId, sinceMs: 0, foundedMs: 0, term: 0 }
  const report = { state: 'primary', system: '7', timeline, startedUs: timeline } as const
  const server = { report, isOrphaned: false, inUse }
  setMember(peerId, [{ name: 'db', role: 'primary', engine: 'postgres', server }], {
    state: isUp ? 'alive' : 'failed',
  })
}
