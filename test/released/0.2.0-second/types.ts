/** The types of 0.2.0-second, from `dist/index.d.ts` of that version. compatibility.ts compares today's with them. */
export type Random = () => number
export interface ServerReport {
  readonly state: 'primary' | 'standby' | 'recovering'
  readonly system: string
  readonly timeline: number
  readonly startedUs: number
}
export interface PrimaryInUse {
  readonly system: string
  readonly timeline: number
  readonly peerId: string
  readonly name: string
  readonly sinceMs: number
  readonly foundedMs: number
  readonly term: number
}
export type Labels = Readonly<Record<string, string>>
export type MemberState = 'joining' | 'alive' | 'suspect' | 'failed' | 'left'
export interface DatabaseOffer {
  readonly name: string
  readonly role: 'primary' | 'replica'
  readonly engine: string
  readonly server?: CopyServer
}
export interface CopyServer {
  readonly report: ServerReport | null
  readonly isOrphaned: boolean
  readonly inUse: PrimaryInUse | null
}
export interface MemberRecord {
  readonly peerId: string
  readonly name: string
  readonly incarnation: number
  readonly tcpMultiaddrs: readonly string[]
  readonly udpHost: string
  readonly udpPort: number
  readonly datagramPublicKey: Uint8Array
  readonly datagramEpoch: number
  readonly datacenter: string
  readonly rack: string
  readonly capacity: number
  readonly databases: readonly DatabaseOffer[]
  readonly softwareVersion: string
  readonly wireVersion: number
  readonly nameSinceMs: number
  readonly labels: Labels
  readonly alertReceivers?: readonly number[]
  readonly coordination?: string
}
export type Evidence =
  'probe' | 'closed' | 'refused' | 'silent' | 'lossy' | 'table' | 'operator' | Later
export interface LoadDigest {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  readonly drill: boolean
  readonly sequence: number
  readonly serviceMs?: number | null
}
export type PathFinding =
  'unknown' | 'direct' | 'inbound-only' | 'indirect-only' | 'stream-only' | 'none' | Later
export type MemberEventType =
  | 'member-joined'
  | 'member-updated'
  | 'member-suspected'
  | 'member-refuted'
  | 'member-failed'
  | 'member-left'
  | 'member-returning'
  | 'member-flapping'
  | 'member-settled'
  | 'path-degraded'
  | 'path-restored'
  | Later
export interface LatencySummary {
  readonly currentMs: number
  readonly smoothedMs: number
  readonly meanMs: number
  readonly p99Ms: number
  readonly minMs: number
  readonly maxMs: number
  readonly lossRatio: number
  readonly quality: number
  readonly samples: number
  readonly consecutiveFailures: number
  readonly lastCheckMs: number
}
export type PeerStatus = 'healthy' | 'degraded' | 'unhealthy'
export type Priority = 'critical' | 'high' | 'normal' | 'low'
export interface Site {
  readonly datacenter: string
  readonly rack: string
}
export interface PeerFeedback {
  readonly peakEwmaMs: number | null
  readonly probe: {
    readonly inFlight: number
    readonly latencyMs: number
    readonly ageMs: number
  } | null
  readonly ejectedForMs: number
  readonly warmth: number
}
export interface PeerView {
  readonly peerId: string
  readonly name: string
  readonly site: Site
  readonly labels?: Labels
  readonly capacity: number
  readonly feedback: PeerFeedback | null
  readonly lagMs: number | null
  readonly isOrphaned?: boolean
  readonly hasPositions?: boolean
  readonly state: MemberState
  readonly status: PeerStatus
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  readonly latencyMs: number | null
  readonly overloaded: boolean
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlightThere: number
  readonly serviceMs?: number | null
  readonly inFlightFromHere: number
  readonly loadAgeMs: number | null
  readonly refusal?: PeerRefusal | null
  readonly warmTables?: number
}
export interface PeerRefusal {
  readonly action: 'queries' | 'writes'
  readonly reason: string
}
export type PassedOver =
  | 'does-not-serve'
  | 'not-ready'
  | 'not-primary'
  | 'not-alive'
  | 'unhealthy'
  | 'overloaded'
  | 'stale-load'
  | 'too-many-in-flight'
  | 'spare'
  | 'degraded'
  | 'slow'
  | 'ejected'
  | 'orphaned'
  | 'too-stale'
  | 'other-zone'
  | 'other-labels'
  | 'forbidden'
  | 'pinned-elsewhere'
  | Later
export interface CandidateExplanation {
  readonly peerId: string
  readonly name: string
  readonly latencyMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number
  readonly score: number | null
  readonly verdict: 'chosen' | 'fallback' | PassedOver
}
export interface Explanation {
  readonly strategy: string
  readonly reason: string
  readonly candidates: readonly CandidateExplanation[]
  readonly share: LoadShare | null
}
export interface LoadShare {
  readonly forwardedRatio: number
  readonly isKept: boolean
}
export type LastResort = 'all-ejected' | 'all-overloaded'
export interface Decided {
  readonly lastResort: LastResort | null
  readonly explanation: Explanation
}
export type Decision = Decided &
  (
    | {
        readonly kind: 'local'
      }
    | {
        readonly kind: 'local-overloaded'
      }
    | {
        readonly kind: 'forward'
        readonly chain: readonly string[]
        readonly latencyMs: number | null
        readonly isRelief: boolean
        readonly ifNobody: 'local' | 'local-overloaded' | null
      }
    | {
        readonly kind: 'refuse'
        readonly code: RefusalCode
      }
  )
export type RefusalCode =
  | 'ERR_DATABASE_UNKNOWN'
  | 'ERR_NO_HEALTHY_PEER'
  | 'ERR_NO_PRIMARY'
  | 'ERR_OVERLOADED'
  | 'ERR_DRAINING'
  | 'ERR_NOT_SERVING'
  | 'ERR_NOT_PRIMARY'
  | 'ERR_TOO_STALE'
  | 'ERR_FORBIDDEN'
export interface MessageOptions {
  readonly priority?: Priority
  readonly signal?: AbortSignal
}
export interface RequestOptions extends MessageOptions {
  readonly timeoutMs?: number
}
export interface BroadcastResult {
  readonly peerId: string
  readonly name: string
  readonly error: Error | null
}
export interface ReceivedMessage<Body = unknown> {
  readonly type: string
  readonly body: Body
  readonly from: {
    readonly peerId: string
    readonly name: string
  }
  readonly priority: Priority
  readonly isRequest?: boolean
  readonly signal: AbortSignal
}
export type MessageHandler<Body = unknown> = (message: ReceivedMessage<Body>) => unknown
export interface Messages {
  send(to: string, type: string, body?: unknown, options?: MessageOptions): Promise<void>
  request<Reply = unknown>(
    to: string,
    type: string,
    body?: unknown,
    options?: RequestOptions,
  ): Promise<Reply>
  broadcast(type: string, body?: unknown, options?: MessageOptions): Promise<BroadcastResult[]>
}
export interface ClientMessages extends Messages {
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): Promise<() => Promise<void>>
}
export interface NodeMessages extends Messages {
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): () => void
}
export type PlainValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly PlainValue[]
  | {
      readonly [field: string]: PlainValue
    }
export type QueryValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Date
  | TypedValue
  | readonly QueryValue[]
  | {
      readonly [field: string]: QueryValue
    }
export declare class TypedValue {
  readonly type: string
  readonly value: PlainValue
  constructor(type: string, value: PlainValue)
}
export declare function typed(type: string, value: PlainValue): TypedValue
export interface ErrorEntry {
  readonly when: string
  readonly stateChanged: 'no' | 'unknown'
  readonly retry: 'no' | 'safe' | 'unsafe'
  readonly exitCode: 1 | 2 | 3 | 4 | 70 | 130
  readonly nextStep: string
}
export declare const ERRORS: Readonly<Record<ErrorCode, ErrorEntry>>
export type ErrorCode =
  | 'ERR_OPTION_UNKNOWN'
  | 'ERR_OPTION_INVALID'
  | 'ERR_CONFIG_FILE'
  | 'ERR_NODE_VERSION'
  | 'ERR_DATA_DIR_LOCKED'
  | 'ERR_DATA_DIR_UNUSABLE'
  | 'ERR_KEY_FILE_DAMAGED'
  | 'ERR_KEYRING_DAMAGED'
  | 'ERR_INSECURE_LISTEN'
  | 'ERR_PORT_BUSY'
  | 'ERR_ADDRESS_UNAVAILABLE'
  | 'ERR_DATABASE_PATH'
  | 'ERR_DATABASE_UNKNOWN'
  | 'ERR_DATABASE_IN_USE'
  | 'ERR_START_FAILED'
  | 'ERR_NO_NODE'
  | 'ERR_SEVERAL_NODES'
  | 'ERR_CLUSTER_KEY'
  | 'ERR_INVITATION'
  | 'ERR_KEY_UNKNOWN'
  | 'ERR_KEY_IN_USE'
  | 'ERR_KEYS_INCOMPLETE'
  | 'ERR_MEMBER_UNKNOWN'
  | 'ERR_MEMBER_ALIVE'
  | 'ERR_CANNOT_RESTART'
  | 'ERR_UPGRADE_FAILED'
  | 'ERR_RESTART_STOPPED'
  | 'ERR_LEAVE_TIMEOUT'
  | 'ERR_NO_HEALTHY_PEER'
  | 'ERR_NO_PRIMARY'
  | 'ERR_READ_ONLY'
  | 'ERR_SQL'
  | 'ERR_TABLE_FILE'
  | 'ERR_ENGINE_CRASHED'
  | 'ERR_QUERY_TIMEOUT'
  | 'ERR_QUERY_CANCELLED'
  | 'ERR_QUERY_BROKEN'
  | 'ERR_QUERY_AMBIGUOUS'
  | 'ERR_TRANSACTION_LOST'
  | 'ERR_TRANSACTION_ABORTED'
  | 'ERR_TRANSACTION_BUSY'
  | 'ERR_TRANSACTION_CONFLICT'
  | 'ERR_TRANSACTION_UNSUPPORTED'
  | 'ERR_QUERY_TOO_LARGE'
  | 'ERR_OVERLOADED'
  | 'ERR_NOT_SERVING'
  | 'ERR_NOT_PRIMARY'
  | 'ERR_TOO_STALE'
  | 'ERR_WRITE_LOST'
  | 'ERR_DRAINING'
  | 'ERR_QUORUM_LOST'
  | 'ERR_HOP_LIMIT'
  | 'ERR_PEER_UNREACHABLE'
  | 'ERR_PROTOCOL'
  | 'ERR_EVENTS_LOST'
  | 'ERR_NO_HANDLER'
  | 'ERR_HANDLER_FAILED'
  | 'ERR_MESSAGE_UNCONFIRMED'
  | 'ERR_MESSAGE_CANCELLED'
  | 'ERR_MESSAGE_TOO_LARGE'
  | 'ERR_PEER_VERSION'
  | 'ERR_NODE_STOPPED'
  | 'ERR_HTTP_UNPROTECTED'
  | 'ERR_POSTGRES_UNPROTECTED'
  | 'ERR_REQUEST_INVALID'
  | 'ERR_REQUEST_TOO_LARGE'
  | 'ERR_MEDIA_TYPE'
  | 'ERR_NOT_ACCEPTABLE'
  | 'ERR_RESOURCE_UNKNOWN'
  | 'ERR_METHOD'
  | 'ERR_TOKEN'
  | 'ERR_TOKEN_THROTTLED'
  | 'ERR_FORBIDDEN'
  | 'ERR_CROSS_SITE'
  | 'ERR_ROWS_MAX'
  | 'ERR_NO_COORDINATION'
  | 'ERR_VALUE_CHANGED'
  | 'ERR_LEASE_BUSY'
  | 'ERR_LEASE_LOST'
  | 'ERR_OUTPUT'
  | 'ERR_INTERNAL'
export interface MeshErrorInit {
  readonly nextStep?: string
  readonly details?: Readonly<Record<string, string | number | boolean | null>>
  readonly cause?: unknown
}
export declare class MeshError extends Error {
  readonly name = 'MeshError'
  readonly code: ErrorCode
  readonly nextStep: string
  readonly details: Readonly<Record<string, string | number | boolean | null>>
  constructor(code: ErrorCode, message: string, init?: MeshErrorInit)
  get exitCode(): number
}
export interface TableSettings {
  readonly encoding?: string
  readonly delimiter?: string
  readonly decimal?: '.' | ','
  readonly dateFormat?: string
  readonly header?: boolean
  readonly skip?: number
  readonly types?: Readonly<Record<string, string>>
}
export interface TableNotice {
  readonly kind: string
  readonly message: string
  readonly nextStep: string | null
  readonly file: string | null
  readonly line: number | null
  readonly column: string | null
}
export interface TableColumn {
  readonly name: string
  readonly type: string
}
export type TableState = 'unread' | 'reading' | 'ready' | 'failed'
export interface TableReport {
  readonly name: string
  readonly state: TableState
  readonly progress: number
  readonly columns: readonly TableColumn[]
  readonly rows: number | null
  readonly files: readonly string[]
  readonly encodings: readonly string[]
  readonly notices: readonly TableNotice[]
  readonly error: {
    readonly message: string
    readonly nextStep: string
  } | null
  readonly digest: string | null
}
export type TableDigest = Pick<TableReport, 'name' | 'digest'>
export type DatabaseRole = 'primary' | 'replica'
export type EngineKind = string
export type Access = 'read' | 'write'
declare const RESULT_FORMATS: readonly ['arrow', 'columns', 'raw', 'postgres']
export type ResultFormat = (typeof RESULT_FORMATS)[number]
export interface EngineRequest {
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  readonly signal: AbortSignal
  readonly timeoutMs?: number
  readonly formats?: number | undefined
  readonly timeZone?: string | undefined
  readonly dividesIntegers?: boolean | undefined
  readonly wantsPosition?: boolean
}
export interface EngineBatch {
  readonly bytes: Uint8Array
  readonly rows: number
  readonly rawBytes?: number
}
export interface EngineResult {
  readonly format: ResultFormat
  readonly header: Uint8Array
  readonly batches: AsyncIterable<EngineBatch>
  position?(): string | null
}
export interface PrimaryState {
  readonly refusal: string | null
  readonly inUse: {
    readonly system: string
    readonly timeline: number
  } | null
  readonly isUp: boolean
}
export interface AskedPosition {
  readonly position: string
  readonly ageMs: number
}
export interface FailoverServer {
  report(): ServerReport | null
  isOrphaned(): boolean
  stalenessMs(): number | null
  position(): Promise<string | null>
  handlePrimary(state: PrimaryState): void
  followPosition(ask: () => Promise<AskedPosition | null>): void
}
export interface QueryEngine {
  readonly failover?: FailoverServer
  readonly database: string
  readonly kind: EngineKind
  readonly role: DatabaseRole
  readonly isReadOnly?: boolean
  readonly isPrivate?: boolean
  isReady(): boolean
  refusal?(): MeshError | null
  onChange?(listener: () => void): () => void
  lagMs?(): number | null
  dataVersion?(): Promise<string | null>
  awaitPosition?(position: string, signal: AbortSignal): Promise<string>
  classify(sql: string, signal?: AbortSignal): Promise<Access>
  tablesOf?(sql: string): readonly string[]
  tables?(): Promise<readonly TableReport[]>
  tableDigests?(): Promise<readonly TableDigest[] | null>
  execute(request: EngineRequest): Promise<EngineResult>
  readonly transactionsMax?: number
  begin?(options: BeginOptions): Promise<EngineTransaction>
  close(): Promise<void>
}
export interface BeginOptions {
  readonly access: Access
  readonly signal: AbortSignal
  readonly idleTimeoutMs?: number
  readonly timeoutMs?: number
  readonly wantsPosition?: boolean
  readonly onLost?: (error: MeshError) => void
}
export interface EngineTransaction {
  execute(request: EngineRequest): Promise<EngineResult>
  commit(): Promise<void>
  position?(): string | null
  rollback(): Promise<void>
}
export type Allowed = 'all' | 'none' | readonly string[]
export interface FailedAttempt {
  readonly peerId: string
  readonly name: string
  readonly code: string
  readonly message: string
}
export interface RouteReport {
  readonly decision: 'local' | 'forward' | 'local-overloaded'
  readonly executedBy: {
    readonly peerId: string
    readonly name: string
  }
  readonly latencyMs: number | null
  readonly reason: string
  readonly strategy: string
  readonly failedAttempts: readonly FailedAttempt[]
  readonly candidates: readonly CandidateExplanation[]
  readonly decisionUs: number
}
export interface QueryTrailer {
  readonly rows: number
  readonly engineMs: number
  readonly load: LoadDigest | null
  readonly position?: string
}
export interface ResultColumn {
  readonly name: string
  readonly type: string
}
export type ResultValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly ResultValue[]
  | {
      readonly [field: string]: ResultValue
    }
export interface ResultBatch {
  readonly rowCount: number
  value(rowIndex: number, columnIndex: number): ResultValue
}
export interface ConnectOptions {
  readonly dataDir?: string
  readonly node?: string | readonly string[]
  readonly keyringDir?: string
  readonly cluster?: string
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}
export interface QueryOptions {
  readonly database?: string
  readonly parameters?: readonly QueryValue[]
  readonly priority?: Priority
  readonly route?: RouteWishes | string
  readonly session?: string
  readonly after?: string
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  readonly explain?: boolean
}
export interface RouteWishes {
  readonly localOnly?: boolean
  readonly preferRemote?: boolean
  readonly zone?: string
  readonly label?: string | readonly string[]
  readonly maxStalenessMs?: number
  readonly strategy?: string
}
export interface QueryResult extends AsyncIterable<ResultBatch> {
  readonly columns: readonly ResultColumn[]
  readonly route: RouteReport | null
  rows(): AsyncIterable<Readonly<Record<string, ResultValue>>>
  arrowStream(): AsyncIterable<Uint8Array>
  trailer(): QueryTrailer | null
}
export interface Client {
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  transaction<T>(
    database: string,
    work: (transaction: Transaction) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>
  readonly messages: ClientMessages
  close(): Promise<void>
}
export type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable'
export interface TransactionOptions {
  readonly readOnly?: boolean
  readonly isolation?: IsolationLevel
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  readonly priority?: Priority
  readonly route?: RouteWishes | string
  readonly session?: string
  readonly explain?: boolean
}
export interface TransactionQueryOptions {
  readonly parameters?: readonly QueryValue[]
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}
export interface Transaction {
  readonly route: RouteReport | null
  query(sql: string, options?: TransactionQueryOptions): Promise<QueryResult>
}
export declare function connect(options?: ConnectOptions): Promise<Client>
export interface OptionRange {
  readonly unit: 'ms' | 'percent' | 'count' | 'bytes' | 'ratio' | 'per-second'
  readonly min: number
  readonly max: number
  readonly default: number
  readonly description: string
}
declare const ROUTING_OPTIONS: {
  failoverMax: OptionRange
  staleAfterMs: OptionRange
  tieRatio: OptionRange
  tieMs: OptionRange
  tieMsMax: OptionRange
  unmeasuredLatencyMs: OptionRange
  inFlightFromHereMax: OptionRange
  scanMax: OptionRange
  loadHalfLifeMs: OptionRange
  shareMin: OptionRange
  shareFullAt: OptionRange
  slowRatio: OptionRange
  slowedRatio: OptionRange
  slowMarginMs: OptionRange
  slowSharePerSecond: OptionRange
  reliefRatio: OptionRange
  slowTrialMs: OptionRange
  slowTrialMsMax: OptionRange
  spillBelow: OptionRange
  adaptiveLoadWeight: OptionRange
  adaptiveLatencyWeight: OptionRange
  adaptiveResourceWeight: OptionRange
  adaptiveLocalityWeight: OptionRange
  probesMin: OptionRange
  probeShare: OptionRange
  hotQuantile: OptionRange
}
export type RoutingOptions = {
  readonly [Name in keyof typeof ROUTING_OPTIONS]: number
}
export interface RankContext {
  readonly options: RoutingOptions
  readonly random: Random
  readonly nowMs: number
  readonly site: Site
  readonly places: number
}
export interface Ranking {
  readonly order: readonly number[]
}
export interface RoutingStrategy {
  readonly name: string
  readonly isStateless?: boolean
  readonly usesProbes?: boolean
  score(
    candidates: readonly PeerView[],
    context: Omit<RankContext, 'random' | 'places'>,
  ): ArrayLike<number>
  rank(candidates: readonly PeerView[], context: RankContext): Ranking
}
declare function createRoundRobin(random?: Random): RoutingStrategy
declare function createWeightedRoundRobin(): RoutingStrategy & {
  readonly size: number
}
export type StrategyFactory = (random?: Random) => RoutingStrategy
declare const factories: {
  readonly nearest: () => RoutingStrategy
  readonly 'round-robin': typeof createRoundRobin
  readonly 'least-connections': () => RoutingStrategy
  readonly 'weighted-round-robin': typeof createWeightedRoundRobin
  readonly locality: () => RoutingStrategy
  readonly adaptive: () => RoutingStrategy
  readonly 'peak-ewma': () => RoutingStrategy
  readonly 'probe-pool': () => RoutingStrategy
}
export type StrategyName = keyof typeof factories
declare const SPECS: {
  readonly cpu: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 90
    readonly marginRatio: 0.05
    readonly forMs: number
    readonly title: 'CPU'
    readonly remedy: 'Look at the busiest queries (SELECT * FROM queries in the database reedbase), lower the CPU threshold so that more reads run on other nodes, or add a copy.'
  }
  readonly memory: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 95
    readonly marginRatio: 0.02
    readonly forMs: 60000
    readonly title: 'Memory'
    readonly remedy: 'Lower the memory limits of the databases on this node, or move one of them: the host is about to kill processes.'
  }
  readonly forwardRate: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 50
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly title: 'Share of queries that are forwarded'
    readonly remedy: 'Most queries run on other nodes, because this one lacks CPU or a copy of the data. rdb db:explain-route shows why.'
  }
  readonly peerLatency: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 200
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly title: 'Round trip (p99)'
    readonly remedy: 'Check the network to that node with rdb db:latency and rdb reachability --mesh.'
  }
  readonly decisionTime: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 1
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly title: 'Time of a routing decision (p99)'
    readonly remedy: 'The process lacks CPU or knows very many copies. Check the event loop delay.'
  }
  readonly measurementErrors: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'percent'
    readonly above: 20
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly title: 'Failed measurements'
    readonly remedy: 'Pings and datagrams go unanswered. rdb reachability shows to which nodes; rdb doctor checks this host.'
  }
  readonly quorum: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly title: 'Quorum lost'
    readonly remedy: 'Too few members are reachable. Bring them back, or remove those that are gone for good with rdb members:force-leave.'
  }
  readonly partition: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly title: 'Partition'
    readonly remedy: 'Many members were lost at once. Check the network between the sites; the mesh then heals by itself.'
  }
  readonly disk: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly title: 'Disk'
    readonly remedy: 'The tables in the data folder cannot be written. Free disk space or make the folder writable; the node keeps running without them.'
  }
  readonly clock: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 2000
    readonly marginRatio: 0.25
    readonly forMs: 60000
    readonly title: 'Clock skew'
    readonly remedy: 'The clock of this host differs from most others. Check its time service.'
  }
  readonly primaries: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly title: 'Second primary'
    readonly remedy: 'rdb doctor says what to do. Until then, programs may write to the wrong one.'
  }
  readonly copies: {
    readonly scope: 'mesh'
    readonly severity: 'warning'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: number
    readonly title: 'Difference between the copies'
    readonly remedy: 'Run rdb db:tables with the name of the database on each of these nodes to see what they have, and copy the right data to the others.'
  }
  readonly memberFailed: {
    readonly title: 'Failed member'
    readonly fired: (node: string) => string
    readonly resolved: (node: string) => string
    readonly remedy: 'Look at its host and its log, and start it again. If it is gone for good, remove it with rdb members:force-leave.'
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly noReadyCopy: {
    readonly title: 'No ready copy'
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Start one of its nodes again, or serve a copy on another one with rdb db:register.'
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly noPrimary: {
    readonly title: 'No primary'
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Start the primary again, or promote a replica. Reads go on.'
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly lastCopy: {
    readonly severity: 'warning'
    readonly title: 'One copy left'
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Bring the others back before this one fails, too.'
    readonly scope: 'mesh'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly noLeader: {
    readonly title: 'No agreement'
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Leases end and shared settings cannot change; queries go on. Start the voters or etcd servers that rdb coordination:status shows as down.'
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly coordinationGroups: {
    readonly title: 'Several coordination groups'
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Each group gives out its own leases, so a job may run twice. Keep one of them, as the guide to coordination says under "When voters fail".'
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
  }
  readonly certificate: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly title: 'Certificate'
    readonly fired: (path: string) => string
    readonly resolved: (path: string) => string
    readonly remedy: 'Renew it, then let the node load it: clients refuse an expired one.'
  }
}
export type AlertRuleName = keyof typeof SPECS
declare const ADMISSION_OPTIONS: {
  limitMax: OptionRange
  limitMin: OptionRange
  limitInitial: OptionRange
  rttTolerance: OptionRange
  smoothingRatio: OptionRange
  windowMs: OptionRange
  windowSamplesMin: OptionRange
  longTermMs: OptionRange
  kindsMax: OptionRange
  waitingMax: OptionRange
  waitingPerClassMax: OptionRange
  agingMs: OptionRange
}
export type AdmissionOptions = {
  readonly [Name in keyof typeof ADMISSION_OPTIONS]: number
}
declare const TWO_HOP_OPTIONS: {
  recomputeIntervalMs: OptionRange
  enterGainRatio: OptionRange
  leaveGainRatio: OptionRange
  gainMsMin: OptionRange
  relayMs: OptionRange
  legLossRatioMax: OptionRange
  vectorAgeMsMax: OptionRange
  vectorsMax: OptionRange
}
export type TwoHopOptions = {
  readonly [Name in keyof typeof TWO_HOP_OPTIONS]: number
}
declare const HOTSPOT_OPTIONS: {
  queriesPerSecond: OptionRange
  windowMs: OptionRange
  coolRatio: OptionRange
  tablesMax: OptionRange
  shareToMoveMax: OptionRange
}
export type HotspotOptions = {
  readonly [Name in keyof typeof HOTSPOT_OPTIONS]: number
}
declare const MEMBERSHIP_OPTIONS: {
  probeIntervalMs: OptionRange
  ackTimeoutMs: OptionRange
  ackTimeoutFloorMs: OptionRange
  indirectProbes: OptionRange
  suspicionMultiplier: OptionRange
  suspicionMaxMultiplier: OptionRange
  localHealthMax: OptionRange
  observers: OptionRange
  gossipIntervalMs: OptionRange
  gossipFanout: OptionRange
  retransmitMultiplier: OptionRange
  evidenceProbesMax: OptionRange
  reconnectIntervalMs: OptionRange
  tombstoneRetentionMs: OptionRange
  stallToleranceMs: OptionRange
  membersMax: OptionRange
}
export type MembershipOptions = {
  readonly [Name in keyof typeof MEMBERSHIP_OPTIONS]: number
}
declare const MEMBERSHIP_PRESETS: {
  readonly lan: {}
  readonly wan: {
    readonly probeIntervalMs: 5000
    readonly ackTimeoutMs: 3000
    readonly ackTimeoutFloorMs: 500
    readonly suspicionMultiplier: 6
    readonly gossipIntervalMs: 500
    readonly gossipFanout: 4
    readonly reconnectIntervalMs: 60000
    readonly stallToleranceMs: 2000
  }
  readonly local: {
    readonly probeIntervalMs: 500
    readonly ackTimeoutMs: 200
    readonly ackTimeoutFloorMs: 50
    readonly indirectProbes: 1
    readonly suspicionMultiplier: 3
    readonly gossipIntervalMs: 100
    readonly retransmitMultiplier: 3
    readonly reconnectIntervalMs: 10000
    readonly stallToleranceMs: 250
  }
}
export type MembershipPreset = keyof typeof MEMBERSHIP_PRESETS
export type MinorityPolicy = 'serve' | 'read-only' | 'refuse'
declare const PEER_ACTIONS: readonly ['queries', 'writes', 'keys', 'settings']
export type PeerAction = (typeof PEER_ACTIONS)[number]
export type MessageRules = Allowed | Readonly<Record<string, Allowed>>
declare const AFFINITY_OPTIONS: {
  timeoutMs: OptionRange
  keysMax: OptionRange
}
export type AffinityOptions = {
  readonly [Name in keyof typeof AFFINITY_OPTIONS]: number
}
declare const FEEDBACK_OPTIONS: {
  decayMs: OptionRange
  priorMs: OptionRange
  brokenPenaltyMs: OptionRange
  refusedFactor: OptionRange
  slowStartMs: OptionRange
  warmthMin: OptionRange
  probesMax: OptionRange
  probeAgeMsMax: OptionRange
  probeUsesMax: OptionRange
  probesPerQuery: OptionRange
  removalsPerQuery: OptionRange
  probesUnderWayMax: OptionRange
  probeTimeoutMs: OptionRange
  peersMax: OptionRange
}
export type FeedbackOptions = {
  readonly [Name in keyof typeof FEEDBACK_OPTIONS]: number
}
declare const HEDGING_OPTIONS: {
  afterMs: OptionRange
  quantile: OptionRange
  requestRatio: OptionRange
  tokensMax: OptionRange
}
export type HedgingOptions = {
  readonly [Name in keyof typeof HEDGING_OPTIONS]: number
}
declare const OUTLIER_OPTIONS: {
  consecutiveFailures: OptionRange
  intervalMs: OptionRange
  baseEjectionMs: OptionRange
  ejectionMsMax: OptionRange
  ejectedShareMax: OptionRange
  successQueriesMin: OptionRange
  successPeersMin: OptionRange
  successDeviations: OptionRange
  latencyFactor: OptionRange
  latencyMarginMs: OptionRange
  latencyQueriesMin: OptionRange
  latencyPeersMin: OptionRange
  peersMax: OptionRange
}
export type OutlierOptions = {
  readonly [Name in keyof typeof OUTLIER_OPTIONS]: number
}
declare const RETRY_BUDGET_OPTIONS: {
  requestRatio: OptionRange
  perSecond: OptionRange
  tokensMax: OptionRange
}
export type RetryBudgetOptions = {
  readonly [Name in keyof typeof RETRY_BUDGET_OPTIONS]: number
}
export type Duration = string
export type StrategyChoice = StrategyName | (string & Record<never, never>)
export interface DatabaseSettings {
  readonly path: string
  readonly role?: DatabaseRole
  readonly threads?: number
  readonly memory?: string
  readonly strategy?: StrategyChoice
  readonly tables?: Readonly<Record<string, TableSettings>>
  readonly serveStale?: Duration
  readonly slowAfter?: Duration
  readonly slowRows?: number
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
}
export interface EngineDatabaseSettings {
  readonly engine: QueryEngine | string
  readonly strategy?: StrategyChoice
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
  readonly settings?: unknown
}
export type WithoutUnit<Name extends string> = Name extends `${infer Base}Ms`
  ? Base
  : Name extends `${infer Base}MsMax`
    ? `${Base}Max`
    : Name extends `${infer Base}MsMin`
      ? `${Base}Min`
      : Name
export type Group<Options, Elsewhere extends string = never> = {
  readonly [Name in Exclude<keyof Options & string, Elsewhere> as WithoutUnit<Name>]?:
    number | Duration
}
export type WeightName = keyof RoutingOptions & `adaptive${string}`
export interface RoutingSettings {
  readonly adaptive?: {
    readonly [
      Name in WeightName as Name extends `adaptive${infer Rest}` ? Uncapitalize<Rest> : never
    ]?: number
  }
  readonly choice?: Group<RoutingOptions, WeightName | 'failoverMax' | 'staleAfterMs'>
  readonly feedback?: Group<FeedbackOptions>
  readonly outliers?: Group<OutlierOptions>
  readonly gate?: Group<AdmissionOptions, 'limitMax'>
  readonly twoHop?: Group<TwoHopOptions>
  readonly affinity?: Group<AffinityOptions>
  readonly hedging?: Group<HedgingOptions, 'afterMs'>
  readonly retries?: Group<RetryBudgetOptions>
  readonly hotspots?: Group<HotspotOptions, 'queriesPerSecond'>
}
export interface NodeSettings {
  readonly name?: string
  readonly dataDir?: string
  readonly listen?: string
  readonly advertise?: string
  readonly seeds?: readonly string[]
  readonly join?: string
  readonly discover?: boolean
  readonly cluster?: string
  readonly allowPeers?: readonly string[]
  readonly denyPeers?: readonly string[]
  readonly peers?: {
    readonly [Action in PeerAction]?: Allowed
  } & {
    readonly messages?: MessageRules
  }
  readonly coordination?: string
  readonly coordinationPace?: 'default' | 'fast'
  readonly insecure?: boolean
  readonly datacenter?: string
  readonly rack?: string
  readonly labels?: Readonly<Record<string, string | number | boolean>> | readonly string[]
  readonly capacity?: number
  readonly connectionsMax?: number
  readonly seedRetryMax?: Duration
  readonly databases?: Readonly<Record<string, string | DatabaseSettings | EngineDatabaseSettings>>
  readonly tableCacheSize?: string
  readonly pingInterval?: Duration
  readonly pingTimeout?: Duration
  readonly latencyThreshold?: Duration
  readonly unhealthyAfterFailures?: number
  readonly loadInterval?: Duration
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
  readonly failoverMax?: number
  readonly strategy?: StrategyChoice
  readonly hedgeAfter?: Duration
  readonly readYourWrites?: Duration
  readonly hotspotRate?: number
  readonly tableAffinity?: boolean
  readonly cacheSize?: string
  readonly cacheAge?: Duration
  readonly coalesce?: boolean
  readonly compression?: 'auto' | 'always' | 'never'
  readonly inFlightMax?: number
  readonly transactionsMax?: number
  readonly transactionIdle?: Duration
  readonly transactionLimit?: Duration
  readonly quorumMin?: number
  readonly minorityPolicy?: MinorityPolicy
  readonly drain?: Duration
  readonly upgradeCommand?: string
  readonly routing?: RoutingSettings
  readonly membership?: {
    readonly preset?: MembershipPreset
  } & {
    readonly [Name in keyof MembershipOptions as WithoutUnit<Name>]?: number | Duration
  }
  readonly http?: {
    readonly listen?: string
    readonly tokenFile?: string
    readonly tlsCert?: string
    readonly tlsKey?: string
    readonly requestsMax?: number
    readonly bodyMax?: string
    readonly rowsMax?: number
    readonly timeoutMax?: Duration
  }
  readonly postgres?: {
    readonly listen?: string
    readonly tlsCert?: string
    readonly tlsKey?: string
    readonly connectionsMax?: number
  }
  readonly tables?: {
    readonly write?: 'on' | 'off'
    readonly rawRetention?: Duration
    readonly aggregateRetention?: Duration
    readonly sizeMax?: string
    readonly metricsInterval?: Duration
  }
  readonly queryLog?: 'full' | 'redacted' | 'off'
  readonly slowQueries?: {
    readonly after?: Duration
    readonly rows?: number
  }
  readonly alerts?: {
    readonly webhook?: string
    readonly receivers?: readonly string[]
    readonly rules?: {
      readonly [Rule in AlertRuleName]?:
        | 'off'
        | number
        | {
            readonly above?: number
            readonly for?: Duration
            readonly severity?: 'warning' | 'critical'
          }
    }
  }
  readonly traces?: {
    readonly endpoint?: string
    readonly sampleRatio?: number
  }
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error'
  readonly logFormat?: 'auto' | 'pretty' | 'json'
}
export interface Log {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  child(fields: object): Log
}
export interface EngineContext {
  readonly database: string
  readonly settings: unknown
  readonly log: Log
}
export type EngineFactory = (context: EngineContext) => Promise<QueryEngine>
export interface GroupVoterView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  readonly isLeader: boolean
  readonly isLocal: boolean
  readonly problem?: string
  readonly tcpMultiaddrs?: readonly string[]
}
export interface EtcdView {
  readonly etcd: {
    readonly server: string
    readonly problem: string | null
  }
}
export interface GroupView {
  readonly group: string
  readonly leader: Pick<GroupVoterView, 'peerId' | 'name'> | null
  readonly term: number
  readonly voters: readonly GroupVoterView[]
  readonly spareVoters: number
  readonly rivals?: readonly string[]
}
export type MemberRecordView = Omit<MemberRecord, 'datagramPublicKey' | 'labels'> & {
  readonly labels?: MemberRecord['labels']
}
export type EventView =
  | MemberEventView
  | MeshEventView
  | { readonly type: Later; readonly atWallMs: number; readonly reason: string }
export type MeshEventView =
  | RestartEventView
  | PartitionEventView
  | QuorumEventView
  | NameConflictEventView
  | RoutingEventView
  | CoordinationEventView
export interface PartitionEventView {
  readonly type: 'partition-suspected' | 'partition-healed' | 'partition-ended'
  readonly atWallMs: number
  readonly reason: string
  readonly partition: string
  readonly reachable: number
  readonly lost: number
  readonly durationMs: number | null
}
export interface QuorumEventView {
  readonly type: 'quorum-lost' | 'quorum-regained'
  readonly atWallMs: number
  readonly reason: string
  readonly reachable: number
  readonly known: number
  readonly needed: number
}
export interface RoutingEventView {
  readonly type:
    'peer-ejected' | 'peer-returned' | 'hotspot-detected' | 'hotspot-ended' | 'session-moved'
  readonly atWallMs: number
  readonly reason: string
  readonly peerId: string | null
  readonly database: string | null
  readonly table: string | null
}
export interface RestartEventView {
  readonly type:
    'restart-began' | 'node-restarting' | 'node-restarted' | 'restart-done' | 'restart-stopped'
  readonly atWallMs: number
  readonly reason: string
  readonly peerId: string | null
  readonly restart: string
  readonly restarted: number
  readonly nodes: number
}
export interface CoordinationEventView {
  readonly type:
    | 'leader-elected'
    | 'leader-lost'
    | 'group-founded'
    | 'group-joined'
    | 'group-recovered'
    | 'lease-acquired'
    | 'lease-lost'
  readonly atWallMs: number
  readonly reason: string
  readonly peerId: string | null
  readonly lease: string | null
}
export interface NameConflictEventView {
  readonly type: 'name-conflict' | 'name-conflict-ended'
  readonly atWallMs: number
  readonly reason: string
  readonly name: string
  readonly keeper: string | null
  readonly others: readonly string[]
}
export interface MemberEventView {
  readonly type: MemberEventType
  readonly atWallMs: number
  readonly record: MemberRecordView
  readonly name: string
  readonly from: string
  readonly reason: string
  readonly sinceProbeMs: number | null
  readonly evidence: Evidence | null
  readonly suspectedBy: string | null
  readonly confirmedBy: readonly string[]
  readonly probeMs: number | null
  readonly suspicionMs: number | null
}
export type NodeRestartState = 'waiting' | 'restarting' | 'restarted' | 'failed'
export type RestartOutcome = 'running' | 'done' | 'stopped' | 'cancelled'
export interface RollingRestartView {
  readonly id: string
  readonly by: string
  readonly startedWallMs: number
  readonly endedWallMs: number | null
  readonly pauseMs: number
  readonly upgrade: boolean
  readonly outcome: RestartOutcome
  readonly nodes: ReadonlyArray<{
    readonly peerId: string
    readonly name: string
    readonly state: NodeRestartState
    readonly sinceWallMs: number | null
    readonly problem: string | null
  }>
}
export type AlertSeverity = 'warning' | 'critical'
export interface AlertView {
  readonly rule: string
  readonly severity: AlertSeverity
  readonly subject: string
  readonly node: string | null
  readonly isDrill: boolean
  readonly state: 'pending' | 'firing' | 'resolved'
  readonly value: number | null
  readonly threshold: number | null
  readonly unit: string
  readonly summary: string
  readonly sinceWallMs: number
  readonly firedAtWallMs: number | null
  readonly resolvedAtWallMs: number | null
}
export interface SettingsStatusView {
  readonly version: number
  readonly problems: ReadonlyArray<{
    readonly key: string
    readonly reason: string
    readonly nextStep: string
  }>
}
export type ShedReason = 'class-full' | 'queue-full' | 'displaced'
export interface QueuePlace {
  readonly running: number
  readonly limit: number
  readonly position: number
  readonly waiting: number
  readonly waitingMax: number
  readonly refusal: Exclude<ShedReason, 'displaced'> | null
}
export interface ExplainView {
  readonly database: string
  readonly access: 'read' | 'write' | 'unknown'
  readonly tables: readonly string[]
  readonly priority: Priority
  readonly session: string | null
  readonly decision: Decision['kind'] | Later
  readonly code: string | null
  readonly reason: string
  readonly strategy: string
  readonly node: {
    readonly peerId: string
    readonly name: string
  }
  readonly target: {
    readonly peerId: string
    readonly name: string
    readonly latencyMs: number | null
    readonly via: string | null
  } | null
  readonly forwardedRatio: number | null
  readonly hotspotRatio: number
  readonly hotspots: ReadonlyArray<{
    readonly scope: 'node' | 'table'
    readonly table: string | null
    readonly ratePerSecond: number
  }>
  readonly keptTo: {
    readonly why: 'written' | 'session' | 'tables'
    readonly peerId: string
    readonly name: string
    readonly forMs: number | null
  } | null
  readonly shared: 'held' | 'under-way' | null
  readonly queue: QueuePlace | null
  readonly candidates: readonly ExplainCandidateView[]
  readonly omitted: number
}
export interface ExplainCandidateView extends Omit<CandidateExplanation, 'verdict'> {
  readonly isLocal: boolean
  readonly place: string
  readonly role: string
  readonly via: string | null
  readonly verdict: CandidateExplanation['verdict'] | 'passed-over'
  readonly reason: string
}
export interface InvitationView {
  readonly id: string
  readonly invitation: string | null
  readonly command: readonly string[] | null
  readonly addresses: readonly string[]
  readonly expiresWallMs: number
  readonly isLocalOnly: boolean
}
export interface JoinView {
  readonly peerId: string
  readonly name: string
  readonly address: string
  readonly members: number
}
export interface NodeStatusView {
  readonly peerId: string
  readonly name: string
  readonly nameConflict: boolean
  readonly pid: number
  readonly state: MemberState
  readonly version: string
  readonly uptimeMs: number
  readonly listen: {
    readonly tcpMultiaddrs: readonly string[]
    readonly udp: string
  }
  readonly http: string | null
  readonly postgres?: string | null
  readonly alerts: ReadonlyArray<
    Pick<AlertView, 'rule' | 'severity' | 'subject' | 'summary' | 'sinceWallMs'>
  >
  readonly databases: ReadonlyArray<{
    readonly name: string
    readonly role: string
    readonly engine: string
    readonly ready: boolean
    readonly lagMs: number | null
    readonly problem?: CopyProblemView | null
  }>
  readonly refusedPrimaries?: readonly RefusedPrimaryView[]
  readonly load: LoadView
  readonly members: Readonly<Record<MemberState, number>>
  readonly localHealth: LocalHealthView
  readonly partition: PartitionStatusView | null
  readonly quorum: QuorumStatusView
  readonly restart?: RollingRestartView | null
  readonly coordination?: GroupView | null
  readonly etcd?: EtcdView['etcd'] | null
  readonly settings?: SettingsStatusView
  readonly counters: Readonly<Record<string, number>>
}
export interface LocalHealthView {
  readonly score: number
  readonly max: number
}
export interface ReloadReport {
  readonly changed: readonly string[]
  readonly needsRestart: readonly string[]
}
export interface PartitionStatusView {
  readonly partition: string
  readonly sinceWallMs: number
  readonly reachable: number
  readonly away: number
  readonly lost: number
}
export interface QuorumStatusView {
  readonly hasQuorum: boolean
  readonly reachable: number
  readonly known: number
  readonly needed: number
  readonly policy: MinorityPolicy
}
export interface LoadView {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  readonly drill: boolean
}
export interface MemberView {
  readonly record: MemberRecordView
  readonly name: string
  readonly local: boolean
  readonly state: MemberState
  readonly stateSinceWallMs: number
  readonly suspectedBy: readonly string[]
  readonly status: PeerStatus
  readonly latency: LatencySummary | null
  readonly load:
    | (LoadView & {
        readonly ageMs: number
      })
    | null
  readonly nameConflict: boolean
  readonly clockAheadMs?: number | null
  readonly denied: boolean
  readonly probationUntilWallMs: number | null
  readonly flapping: boolean
  readonly removedBy: string | null
  readonly path: PathFinding | null
}
export interface CopyProblemView {
  readonly reason: string
  readonly nextStep: string
}
export interface RefusedPrimaryView {
  readonly database: string
  readonly node: string
  readonly reason: string
  readonly nextStep: string
}
export interface LeaseHolder {
  readonly peerId: string
  readonly name: string
  readonly purpose: string
}
export interface LeaseView {
  readonly name: string
  readonly token: number
  readonly holder: LeaseHolder
  readonly ttlMs: number
  readonly sinceWallMs: number
  readonly waiting: readonly LeaseHolder[]
}
export interface LeaseOptions {
  readonly ttlMs?: number
  readonly waitMs?: number
  readonly purpose?: string
  readonly signal?: AbortSignal
}
export interface Lease {
  readonly name: string
  readonly token: number
  readonly signal: AbortSignal
  remainingMs(): number
  release(): Promise<void>
  abandon(): void
}
export interface LeaseService {
  acquire(name: string, options?: LeaseOptions): Promise<Lease>
  list(): Promise<readonly LeaseView[]>
}
export interface MeshNode {
  readonly peerId: string
  readonly name: string
  readonly tcpMultiaddrs: readonly string[]
  readonly members: {
    list(): MemberView[]
    events(signal?: AbortSignal): AsyncIterableIterator<EventView>
  }
  readonly leases: LeaseService
  readonly messages: NodeMessages
  status(): NodeStatusView
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  transaction<T>(
    database: string,
    work: (transaction: Transaction) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>
  explain(
    sql: string,
    options: Pick<
      QueryOptions,
      'database' | 'parameters' | 'priority' | 'route' | 'session' | 'signal'
    >,
  ): Promise<ExplainView>
  join(to: string): Promise<JoinView>
  invite(options?: { readonly forMs?: number }): InvitationView
  reload(): Promise<ReloadReport>
  stop(reason: string): Promise<void>
  readonly done: Promise<void>
}
export interface MetricSettings {
  readonly name: string
  readonly help: string
  readonly labelNames?: readonly string[]
}
export interface HistogramSettings extends MetricSettings {
  readonly buckets?: readonly number[]
}
export type MetricLabels = Readonly<Record<string, string>>
export interface ApplicationCounter {
  increase(by?: number, labels?: MetricLabels): void
}
export interface ApplicationGauge {
  set(value: number, labels?: MetricLabels): void
}
export interface ApplicationHistogram {
  observe(value: number, labels?: MetricLabels): void
}
export interface ApplicationMetrics {
  counter(settings: MetricSettings): ApplicationCounter
  gauge(settings: MetricSettings): ApplicationGauge
  histogram(settings: HistogramSettings): ApplicationHistogram
}
export interface OperatedNode extends MeshNode {
  readonly http: string | null
  readonly metrics: ApplicationMetrics
}
export interface NodeAdditions {
  readonly log?: Log
  readonly engines?: Readonly<Record<string, EngineFactory>>
  readonly strategies?: Readonly<Record<string, StrategyFactory>>
}
export declare function createNode(
  settings?: NodeSettings,
  additions?: NodeAdditions,
): Promise<OperatedNode>
export interface ScoreContext extends Omit<RankContext, 'random' | 'places'> {
  readonly inFlight: number
}
export type PeerScore = (peer: PeerView, context: ScoreContext) => number
export declare function createScoringStrategy(name: string, scoreOf: PeerScore): RoutingStrategy
export type RowsColumnType = 'boolean' | 'bigint' | 'double' | 'text' | 'timestamp' | 'blob'
export interface RowsColumn {
  readonly name: string
  readonly type: RowsColumnType
}
export type RowsValue =
  | Exclude<
      ResultValue,
      | readonly ResultValue[]
      | {
          readonly [field: string]: ResultValue
        }
    >
  | Date
export declare function createRowsResult(
  columns: readonly RowsColumn[],
  rows: Iterable<readonly RowsValue[]> | AsyncIterable<readonly RowsValue[]>,
): EngineResult & {
  readonly format: 'columns'
}
/** A value that a later version may add to those that a program reads. */
export type Later = string & Record<never, never>
