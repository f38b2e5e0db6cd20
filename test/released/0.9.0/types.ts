/**
 * The types of 0.9.0, from `dist/bundle/index.d.ts` of that version, without the members that the
 * changelog has removed since. compatibility.ts compares today's types with them.
 */
type Priority = 'critical' | 'high' | 'normal' | 'low'
interface MessageOptions {
  readonly priority?: Priority
  readonly signal?: AbortSignal
}
interface RequestOptions extends MessageOptions {
  readonly timeoutMs?: number
}
interface BroadcastResult {
  readonly peerId: string
  readonly name: string
  readonly error: Error | null
}
interface ReceivedMessage<Body = unknown> {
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
type MessageHandler<Body = unknown> = (message: ReceivedMessage<Body>) => unknown
interface Messages {
  send(to: string, type: string, body?: unknown, options?: MessageOptions): Promise<void>
  request<Reply = unknown>(
    to: string,
    type: string,
    body?: unknown,
    options?: RequestOptions,
  ): Promise<Reply>
  broadcast(type: string, body?: unknown, options?: MessageOptions): Promise<BroadcastResult[]>
}
interface ClientMessages extends Messages {
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): Promise<() => Promise<void>>
}
interface NodeMessages extends Messages {
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): () => void
}
type PlainValue =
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
type QueryValue =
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
declare class TypedValue {
  readonly type: string
  readonly value: PlainValue
  constructor(type: string, value: PlainValue)
}
export declare function typed(type: string, value: PlainValue): TypedValue
interface ErrorEntry {
  readonly when: string
  readonly stateChanged: 'no' | 'unknown'
  readonly retry: 'no' | 'safe' | 'unsafe'
  readonly exitCode: 1 | 2 | 3 | 4 | 70 | 130
  readonly nextStep: string
}
export declare const ERRORS: {
  ERR_OPTION_UNKNOWN: ErrorEntry
  ERR_OPTION_INVALID: ErrorEntry
  ERR_CONFIG_FILE: ErrorEntry
  ERR_NODE_VERSION: ErrorEntry
  ERR_DATA_DIR_LOCKED: ErrorEntry
  ERR_IDENTITY_IN_USE: ErrorEntry
  ERR_DATA_DIR_UNUSABLE: ErrorEntry
  ERR_BACKUP_FILE: ErrorEntry
  ERR_KEY_FILE_DAMAGED: ErrorEntry
  ERR_KEYRING_DAMAGED: ErrorEntry
  ERR_INSECURE_LISTEN: ErrorEntry
  ERR_PORT_BUSY: ErrorEntry
  ERR_ADDRESS_UNAVAILABLE: ErrorEntry
  ERR_DATABASE_PATH: ErrorEntry
  ERR_DATABASE_UNKNOWN: ErrorEntry
  ERR_DATABASE_IN_USE: ErrorEntry
  ERR_START_FAILED: ErrorEntry
  ERR_NO_NODE: ErrorEntry
  ERR_SEVERAL_NODES: ErrorEntry
  ERR_CLUSTER_KEY: ErrorEntry
  ERR_INVITATION: ErrorEntry
  ERR_KEY_UNKNOWN: ErrorEntry
  ERR_KEY_IN_USE: ErrorEntry
  ERR_KEYS_INCOMPLETE: ErrorEntry
  ERR_MEMBER_UNKNOWN: ErrorEntry
  ERR_MEMBER_ALIVE: ErrorEntry
  ERR_CANNOT_RESTART: ErrorEntry
  ERR_NO_QUIET_HOUR: ErrorEntry
  ERR_UPGRADE_FAILED: ErrorEntry
  ERR_RESTART_STOPPED: ErrorEntry
  ERR_LEAVE_TIMEOUT: ErrorEntry
  ERR_NO_HEALTHY_PEER: ErrorEntry
  ERR_NO_PRIMARY: ErrorEntry
  ERR_READ_ONLY: ErrorEntry
  ERR_SQL: ErrorEntry
  ERR_TABLE_FILE: ErrorEntry
  ERR_ENGINE_CRASHED: ErrorEntry
  ERR_QUERY_TIMEOUT: ErrorEntry
  ERR_QUERY_CANCELLED: ErrorEntry
  ERR_QUERY_BROKEN: ErrorEntry
  ERR_QUERY_AMBIGUOUS: ErrorEntry
  ERR_TRANSACTION_LOST: ErrorEntry
  ERR_TRANSACTION_ABORTED: ErrorEntry
  ERR_TRANSACTION_BUSY: ErrorEntry
  ERR_TRANSACTION_CONFLICT: ErrorEntry
  ERR_TRANSACTION_UNSUPPORTED: ErrorEntry
  ERR_QUERY_TOO_LARGE: ErrorEntry
  ERR_OVERLOADED: ErrorEntry
  ERR_NOT_SERVING: ErrorEntry
  ERR_NOT_PRIMARY: ErrorEntry
  ERR_TOO_STALE: ErrorEntry
  ERR_FOLLOW: ErrorEntry
  ERR_ARCHIVE: ErrorEntry
  ERR_HANDOVER: ErrorEntry
  ERR_WRITE_LOST: ErrorEntry
  ERR_DRAINING: ErrorEntry
  ERR_QUORUM_LOST: ErrorEntry
  ERR_HOP_LIMIT: ErrorEntry
  ERR_PEER_UNREACHABLE: ErrorEntry
  ERR_PROTOCOL: ErrorEntry
  ERR_EVENTS_LOST: ErrorEntry
  ERR_NO_HANDLER: ErrorEntry
  ERR_HANDLER_FAILED: ErrorEntry
  ERR_MESSAGE_UNCONFIRMED: ErrorEntry
  ERR_MESSAGE_CANCELLED: ErrorEntry
  ERR_MESSAGE_TOO_LARGE: ErrorEntry
  ERR_PEER_VERSION: ErrorEntry
  ERR_NODE_STOPPED: ErrorEntry
  ERR_HTTP_UNPROTECTED: ErrorEntry
  ERR_POSTGRES_UNPROTECTED: ErrorEntry
  ERR_REQUEST_INVALID: ErrorEntry
  ERR_REQUEST_TOO_LARGE: ErrorEntry
  ERR_MEDIA_TYPE: ErrorEntry
  ERR_NOT_ACCEPTABLE: ErrorEntry
  ERR_RESOURCE_UNKNOWN: ErrorEntry
  ERR_METHOD: ErrorEntry
  ERR_TOKEN: ErrorEntry
  ERR_TOKEN_THROTTLED: ErrorEntry
  ERR_FORBIDDEN: ErrorEntry
  ERR_CROSS_SITE: ErrorEntry
  ERR_ROWS_MAX: ErrorEntry
  ERR_NO_COORDINATION: ErrorEntry
  ERR_VALUE_CHANGED: ErrorEntry
  ERR_LEASE_BUSY: ErrorEntry
  ERR_LEASE_LOST: ErrorEntry
  ERR_TOKENS_BEHIND: ErrorEntry
  ERR_OUTPUT: ErrorEntry
  ERR_INTERNAL: ErrorEntry
}
type ErrorCode = keyof typeof ERRORS
interface MeshErrorInit {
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
interface ClusterMembership {
  readonly id: string
  readonly group: number
}
type Random = () => number
type Labels = Readonly<Record<string, string>>
interface Prices {
  readonly perGb: number | null
  readonly perGbTo: ReadonlyArray<{
    readonly datacenter: string
    readonly perGb: number
  }>
  readonly perSecond: number | null
}
type MemberState = 'joining' | 'alive' | 'suspect' | 'failed' | 'left'
declare const NODE_ROLES: readonly ['data', 'witness', 'application']
type NodeRole = (typeof NODE_ROLES)[number] | Later
interface DatabaseOffer {
  readonly name: string
  readonly role: 'primary' | 'replica'
  readonly engine: string
  readonly server?: CopyServer
  readonly hasServerRoles?: true
  readonly hasStrongReads?: true
}
interface CopyServer {
  readonly report: ServerReport | null
  readonly isOrphaned: boolean
  readonly mayCancelReads?: true
  readonly otherSettings?: readonly string[]
  readonly inUse: PrimaryInUse | null
  readonly cluster?: ClusterMembership
}
interface MemberRecord {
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
  readonly softwareBuild?: string
  readonly wireVersion: number
  readonly nameSinceMs: number
  readonly labels: Labels
  readonly alertReceivers?: readonly number[]
  readonly promotions?: readonly SeenPromotion[]
  readonly allDatabasesOf?: string
  readonly role?: NodeRole
  readonly listsServers?: boolean
  readonly coordination?: string
  readonly prices?: Prices | undefined
}
type Evidence = 'probe' | 'closed' | 'refused' | 'silent' | 'lossy' | 'table' | 'operator' | Later
interface LoadDigest {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  readonly drill: boolean
  readonly sequence: number
  readonly serviceMs?: number | null
}
type PathFinding =
  'unknown' | 'direct' | 'inbound-only' | 'indirect-only' | 'stream-only' | 'none' | Later
type MemberEventType =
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
interface ServerReport {
  readonly state: 'primary' | 'standby' | 'recovering'
  readonly system: string
  readonly timeline: number
  readonly startedUs: number
}
interface PrimaryInUse {
  readonly system: string
  readonly timeline: number
  readonly peerId: string
  readonly name: string
  readonly sinceMs: number
  readonly foundedMs: number
  readonly term: number
}
interface SeenPromotion extends Pick<PrimaryInUse, 'system' | 'timeline' | 'term' | 'foundedMs'> {
  readonly database: string
}
type PassedOver =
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
interface CandidateExplanation {
  readonly peerId: string
  readonly name: string
  readonly latencyMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number
  readonly score: number | null
  readonly verdict: 'chosen' | 'fallback' | PassedOver
  readonly price?: CandidatePrice
}
interface CandidatePrice {
  readonly perGb: number | null
  readonly perSecond: number | null
  readonly expectedCost: number
}
interface RoutePrice {
  readonly expectedCost: number
  readonly expectedSaving: number
}
declare const CONSISTENCIES: readonly ['strong', 'node', 'eventual']
type Consistency = (typeof CONSISTENCIES)[number]
interface FailedAttempt {
  readonly peerId: string
  readonly name: string
  readonly code: string
  readonly message: string
}
interface RouteReport {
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
  readonly price?: RoutePrice
  readonly transport?: 'tls' | 'libp2p'
}
interface QueryTrailer {
  readonly rows: number
  readonly engineMs: number
  readonly load: LoadDigest | null
  readonly position?: string
}
interface ResultColumn {
  readonly name: string
  readonly type: string
}
type ResultValue =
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
interface ResultBatch {
  readonly rowCount: number
  value(rowIndex: number, columnIndex: number): ResultValue
}
interface QueryWarning {
  readonly table: string | null
  readonly kind: string
  readonly message: string
  readonly nextStep: string | null
  readonly file: string | null
  readonly line: number | null
  readonly column: string | null
  readonly count?: number
}
interface ConnectOptions {
  readonly dataDir?: string
  readonly node?: string | readonly string[]
  readonly keyringDir?: string
  readonly cluster?: string
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}
interface QueryOptions {
  readonly database?: string
  readonly parameters?: readonly QueryValue[]
  readonly priority?: Priority
  readonly route?: RouteWishes | string
  readonly session?: string
  readonly after?: string
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  readonly explain?: boolean
  readonly strict?: boolean
}
interface RouteWishes {
  readonly localOnly?: boolean
  readonly preferRemote?: boolean
  readonly zone?: string
  readonly label?: string | readonly string[]
  readonly maxStalenessMs?: number
  readonly consistency?: 'strong' | 'node' | 'eventual'
  readonly strategy?: string
  readonly withinMs?: number
  readonly cheapest?: boolean
}
interface QueryResult extends AsyncIterable<ResultBatch> {
  readonly columns: readonly ResultColumn[]
  readonly route: RouteReport | null
  readonly warnings: readonly QueryWarning[]
  rows(): AsyncIterable<Readonly<Record<string, ResultValue>>>
  rows<Row>(): AsyncIterable<Row>
  arrowStream(): AsyncIterable<Uint8Array>
  trailer(): QueryTrailer | null
}
interface Client {
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  transaction<T>(
    database: string | readonly string[],
    work: (transaction: Transaction) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>
  readonly messages: ClientMessages
  close(): Promise<void>
}
type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable'
interface TransactionOptions {
  readonly readOnly?: boolean
  readonly isolation?: IsolationLevel
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  readonly priority?: Priority
  readonly route?: RouteWishes | string
  readonly session?: string
  readonly explain?: boolean
  readonly strict?: boolean
}
interface TransactionQueryOptions {
  readonly database?: string
  readonly parameters?: readonly QueryValue[]
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}
interface Transaction {
  readonly route: RouteReport | null
  query(sql: string, options?: TransactionQueryOptions): Promise<QueryResult>
}
export declare function connect(options?: ConnectOptions): Promise<Client>
interface JsonOptions {
  readonly bigint?: 'number' | 'string'
}
export declare function toJson(value: unknown, { bigint }?: JsonOptions): string
interface OptionRange {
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
type RoutingOptions = {
  readonly [Name in keyof typeof ROUTING_OPTIONS]: number
}
type TroubleCode =
  | 'slow'
  | 'overdue'
  | 'frozen'
  | 'no-connection'
  | 'damaged'
  | 'failing'
  | 'no-memory'
  | 'no-disk'
  | 'behind'
  | 'other-settings'
  | Later
interface Trouble {
  readonly code: TroubleCode
  readonly hereMs?: number
  readonly elsewhereMs?: number
  readonly error?: string
  readonly settings?: readonly string[]
}
interface AvoidedCopy {
  readonly database: string
  readonly peerId: string
  readonly name: string
  readonly code: TroubleCode
  readonly reason: string
  readonly nextStep: string
  readonly sinceWallMs: number
}
interface LatencySummary {
  readonly currentMs: number
  readonly distanceMs: number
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
type PeerStatus = 'healthy' | 'degraded' | 'unhealthy'
interface ExpectedLoad {
  readonly cpuPercent: number
  readonly lowPercent: number
  readonly highPercent: number
}
interface ReportedForecast extends ExpectedLoad {
  readonly overloaded: boolean
}
interface Site {
  readonly datacenter: string
  readonly rack: string
}
interface PeerFeedback {
  readonly peakEwmaMs: number | null
  readonly penaltyMs?: number
  readonly probe: {
    readonly inFlight: number
    readonly latencyMs: number
    readonly ageMs: number
  } | null
  readonly ejectedForMs: number
  readonly warmth: number
}
type ObstacleCode =
  | 'wrong-copy'
  | 'not-ready'
  | 'too-stale'
  | 'draining'
  | 'sick'
  | 'orphaned'
  | 'overload'
  | 'strain'
  | 'slow'
  | 'preference'
  | 'forecast'
  | 'queue'
  | Later
interface PeerView {
  readonly peerId: string
  readonly name: string
  readonly site: Site
  readonly labels?: Labels
  readonly prices?: Prices | undefined
  readonly capacity: number
  readonly feedback: PeerFeedback | null
  readonly lagMs: number | null
  readonly isOrphaned?: boolean
  readonly isLagging?: boolean
  readonly isSlowed?: boolean
  readonly trouble?: Trouble | undefined
  readonly hasPositions?: boolean
  readonly state: MemberState
  readonly status: PeerStatus
  readonly statusReason?: string | null
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  readonly latencyMs: number | null
  readonly overloaded: boolean
  readonly isInDrill?: boolean
  readonly isCalm?: boolean
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly expected?: ReportedForecast | null
  readonly inFlightThere: number
  readonly serviceMs?: number | null
  readonly inFlightFromHere: number
  readonly loadAgeMs: number | null
  readonly refusal?: PeerRefusal | null
  readonly warmTables?: number
}
interface AnswerEstimate {
  readonly distanceMs: number
  readonly questionMs: number
  readonly lagMs: number
  readonly cpuWaitMs: number
  readonly queueMs: number
  readonly serviceMs: number
  readonly totalMs: number
}
interface PeerRefusal {
  readonly action: 'queries' | 'writes'
  readonly reason: string
}
interface Explanation {
  readonly strategy: string
  readonly reason: string
  readonly isShortage: boolean
  readonly candidates: readonly CandidateExplanation[]
  readonly estimates?: ReadonlyMap<string, AnswerEstimate>
  readonly share: LoadShare | null
  readonly price?: RoutePrice
  readonly localPrice?: CandidatePrice
}
interface LoadShare {
  readonly forwardedRatio: number
  readonly isKept: boolean
}
type LastResort = 'all-ejected' | 'all-overloaded'
interface Decided {
  readonly lastResort: LastResort | null
  readonly explanation: Explanation
}
type Decision = Decided &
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
        readonly obstacle?: ObstacleCode | undefined
        readonly isRelief: boolean
        readonly ifNobody: 'local' | 'local-overloaded' | null
      }
    | {
        readonly kind: 'refuse'
        readonly code: RefusalCode
      }
  )
type RefusalCode =
  | 'ERR_DATABASE_UNKNOWN'
  | 'ERR_NO_HEALTHY_PEER'
  | 'ERR_NO_PRIMARY'
  | 'ERR_OVERLOADED'
  | 'ERR_DRAINING'
  | 'ERR_NOT_SERVING'
  | 'ERR_NOT_PRIMARY'
  | 'ERR_TOO_STALE'
  | 'ERR_FORBIDDEN'
interface RankContext {
  readonly options: RoutingOptions
  readonly random: Random
  readonly nowMs: number
  readonly site: Site
  readonly places: number
}
interface Ranking {
  readonly order: readonly number[]
}
interface RoutingStrategy {
  readonly name: string
  readonly isStateless?: boolean
  readonly usesProbes?: boolean
  score(
    candidates: readonly PeerView[],
    context: Omit<RankContext, 'random' | 'places'>,
  ): ArrayLike<number>
  rank(candidates: readonly PeerView[], context: RankContext): Ranking
}
type StrategyFactory = (random?: Random) => RoutingStrategy
type AlertSeverity = 'warning' | 'critical'
declare const SPECS: {
  readonly cpu: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 90
    readonly marginRatio: 0.05
    readonly forMs: number
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'Look at the busiest queries (SELECT * FROM queries in the database reedbase), lower the CPU threshold so that more reads run on other nodes, or add a copy.'
  }
  readonly memory: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 95
    readonly marginRatio: 0.02
    readonly forMs: 60000
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'Lower the memory limits of the databases on that node, or move one of them: the host is about to kill processes.'
  }
  readonly forwardRate: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'percent'
    readonly above: 50
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'The node is overloaded, or its copy cannot answer them. See why on that node: rdb status.'
  }
  readonly peerLatency: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 200
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly measure: (peer: string) => string
    readonly remedy: 'Check the network to that node: rdb reachability --mesh.'
  }
  readonly decisionTime: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 1
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'The process lacks CPU, or chooses among very many copies. Check its host: rdb doctor.'
  }
  readonly measurementErrors: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'percent'
    readonly above: 20
    readonly marginRatio: 0.1
    readonly forMs: number
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'See which nodes do not answer: rdb reachability. Check the host: rdb doctor.'
  }
  readonly quorum: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Too few members are reachable. See which are missing: rdb members.'
  }
  readonly partition: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Many members were lost at once. Check the network between the sites; the mesh then heals by itself.'
  }
  readonly disk: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: (database: string, node: string) => string
    readonly resolved: (database: string, node: string) => string
    readonly remedy: 'Free disk space, or make the data folder writable. The node keeps running without a history.'
  }
  readonly clock: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 2000
    readonly marginRatio: 0.25
    readonly forMs: 60000
    readonly measure: (_: string, node: string) => string
    readonly remedy: 'Check the time service of that host.'
  }
  readonly primaries: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Programs may write to the wrong one. See what to do: rdb doctor.'
  }
  readonly copies: {
    readonly scope: 'mesh'
    readonly severity: 'warning'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: number
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Copy the right data to the other nodes.'
  }
  readonly memberFailed: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly fired: (node: string) => string
    readonly resolved: (node: string) => string
    readonly remedy: 'It answers again, and is readmitted when its probation ends.'
  }
  readonly noReadyCopy: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Start one of its nodes again, or serve a copy on another one.'
  }
  readonly noPrimary: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Start the primary again, or promote a replica. Reads go on.'
  }
  readonly lastCopy: {
    readonly scope: 'mesh'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly severity: 'warning'
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Bring the other copies back before the last one fails, too.'
  }
  readonly noLeader: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'See which voters or etcd servers are down: rdb coordination:status.'
  }
  readonly leasesRefused: {
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly scope: 'node'
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Raise the fencing tokens, which is safe at any time: rdb coordination:raise-tokens.'
  }
  readonly writesRefused: {
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly scope: 'node'
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'See why on its node: rdb doctor.'
  }
  readonly voterDown: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly severity: 'warning'
    readonly scope: 'mesh'
    readonly forMs: number
    readonly fired: (node: string) => string
    readonly resolved: (node: string) => string
    readonly remedy: 'Free or repair its disk. It then votes again by itself.'
  }
  readonly memberStopped: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly severity: 'warning'
    readonly scope: 'mesh'
    readonly forMs: number
    readonly fired: (node: string) => string
    readonly resolved: (node: string) => string
    readonly remedy: 'Start it again, or remove it if it is gone for good.'
  }
  readonly coordinationGroups: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly fired: () => string
    readonly resolved: () => string
    readonly remedy: 'Each group gives out its own leases, so a job may run twice. Keep one of them, as the guide to coordination says under "When voters fail".'
  }
  readonly sharedIdentity: {
    readonly scope: 'mesh'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: (node: string) => string
    readonly resolved: (node: string) => string
    readonly remedy: 'One data folder is a copy of the other, as after cloning a machine. Stop the one that was copied later, and delete identity.key from its data folder. If it has a primary, keep its file: it may have writes that the other lacks.'
  }
  readonly certificate: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 0
    readonly fired: (path: string, node: string) => string
    readonly resolved: (path: string, node: string) => string
    readonly remedy: 'Renew it, then let the node load it: clients refuse an expired one.'
  }
  readonly followerStuck: {
    readonly scope: 'node'
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 60000
    readonly fired: (database: string, node: string) => string
    readonly resolved: (database: string, node: string) => string
    readonly remedy: 'See why on its node: rdb doctor.'
  }
  readonly followerLag: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 60000
    readonly marginRatio: 0.25
    readonly forMs: number
    readonly measure: (database: string, node: string) => string
    readonly remedy: 'The source changes faster than the follower can fetch. Raise the bandwidth of the follower, or check its disk and the network to its source.'
  }
  readonly serverDown: {
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly forMs: 10000
    readonly scope: 'node'
    readonly fired: (server: string) => string
    readonly resolved: (server: string) => string
    readonly remedy: 'Start the server, or take it out of the URL.'
  }
  readonly serverLag: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 60000
    readonly marginRatio: 0.25
    readonly forMs: number
    readonly measure: (server: string) => string
    readonly remedy: 'Other servers carry its reads. Check pg_stat_replication at the primary, and the disk and the long queries of the replica.'
  }
  readonly copyAvoided: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 60000
    readonly fired: (copy: string) => string
    readonly resolved: (copy: string) => string
    readonly remedy: 'See why: rdb status.'
  }
  readonly transactionInDoubt: {
    readonly severity: 'critical'
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly forMs: 60000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'It keeps its locks. See what it waits for: rdb transactions.'
  }
  readonly noSuccessor: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 60000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'A takeover needs a follower and three voters. See which nodes to start or add: rdb members.'
  }
  readonly takeoverRefused: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 60000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'A takeover needs three voters. See which nodes to start or add: rdb coordination:status.'
  }
  readonly unmerged: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 0
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Compare each file with the database, and delete it when you are done.'
  }
  readonly archiveBehind: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 60000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Check the bucket or folder, and the AWS_* variables of the primary.'
  }
  readonly longLog: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly forMs: 60000
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'End its long transactions and queries. If there are none, look at the log of the node.'
  }
  readonly clientWait: {
    readonly scope: 'node'
    readonly severity: 'warning'
    readonly unit: 'ms'
    readonly above: 1000
    readonly marginRatio: 0.5
    readonly forMs: 15000
    readonly measure: (database: string, node: string) => string
    readonly remedy: 'See who holds the connections in the tables clients and pools of the database reedbase. End long transactions, or allow more connections.'
  }
  readonly databasePaused: {
    readonly unit: 'state'
    readonly above: 0
    readonly marginRatio: 0
    readonly severity: 'warning'
    readonly scope: 'mesh'
    readonly forMs: number
    readonly fired: (database: string) => string
    readonly resolved: (database: string) => string
    readonly remedy: 'Resume it if the maintenance is over.'
  }
}
type AlertRuleName = keyof typeof SPECS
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
type AdmissionOptions = {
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
type TwoHopOptions = {
  readonly [Name in keyof typeof TWO_HOP_OPTIONS]: number
}
declare const HOTSPOT_OPTIONS: {
  queriesPerSecond: OptionRange
  windowMs: OptionRange
  coolRatio: OptionRange
  tablesMax: OptionRange
  shareToMoveMax: OptionRange
}
type HotspotOptions = {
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
type MembershipOptions = {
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
type MembershipPreset = keyof typeof MEMBERSHIP_PRESETS
type MinorityPolicy = 'serve' | 'read-only' | 'refuse'
type Allowed = 'all' | 'none' | readonly string[]
declare const PEER_ACTIONS: readonly ['queries', 'writes', 'copies', 'keys', 'settings']
type PeerAction = (typeof PEER_ACTIONS)[number]
type MessageRules = Allowed | Readonly<Record<string, Allowed>>
declare const AFFINITY_OPTIONS: {
  timeoutMs: OptionRange
  keysMax: OptionRange
}
type AffinityOptions = {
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
type FeedbackOptions = {
  readonly [Name in keyof typeof FEEDBACK_OPTIONS]: number
}
declare const HEDGING_OPTIONS: {
  afterMs: OptionRange
  quantile: OptionRange
  requestRatio: OptionRange
  tokensMax: OptionRange
}
type HedgingOptions = {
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
type OutlierOptions = {
  readonly [Name in keyof typeof OUTLIER_OPTIONS]: number
}
declare const RETRY_BUDGET_OPTIONS: {
  requestRatio: OptionRange
  perSecond: OptionRange
  tokensMax: OptionRange
}
type RetryBudgetOptions = {
  readonly [Name in keyof typeof RETRY_BUDGET_OPTIONS]: number
}
declare const STRATEGY_NAMES: readonly [
  'nearest',
  'round-robin',
  'least-connections',
  'weighted-round-robin',
  'locality',
  'adaptive',
  'peak-ewma',
  'probe-pool',
]
type StrategyName = (typeof STRATEGY_NAMES)[number]
interface TableSettings {
  readonly encoding?: string
  readonly delimiter?: string
  readonly quote?: '"' | "'" | 'none'
  readonly escape?: 'backslash' | 'none'
  readonly decimal?: '.' | ','
  readonly dateFormat?: string
  readonly header?: boolean
  readonly skip?: number
  readonly footer?: number
  readonly rowNames?: boolean
  readonly types?: Readonly<Record<string, string>>
  readonly convertText?: boolean
  readonly accept?: readonly string[]
  readonly strict?: boolean
}
interface TableNotice {
  readonly kind: string
  readonly message: string
  readonly nextStep: string | null
  readonly file: string | null
  readonly line: number | null
  readonly column: string | null
  readonly isDoubt?: boolean
}
interface TableColumn {
  readonly name: string
  readonly type: string
}
type TableState = 'unread' | 'reading' | 'ready' | 'failed'
interface TableReport {
  readonly name: string
  readonly state: TableState
  readonly progress: number
  readonly columns: readonly TableColumn[]
  readonly rows: number | null
  readonly files: readonly string[]
  readonly encodings: readonly string[]
  readonly notices: readonly TableNotice[]
  readonly passedOver?: readonly TableNotice[]
  readonly error: {
    readonly message: string
    readonly nextStep: string
  } | null
  readonly digest: string | null
}
type TableDigest = Pick<TableReport, 'name' | 'digest'>
declare const RESULT_FORMATS: readonly ['arrow', 'columns', 'raw', 'postgres']
type ResultFormat = (typeof RESULT_FORMATS)[number]
interface EngineBatch {
  readonly bytes: Uint8Array
  readonly rows: number
  readonly rawBytes?: number
}
interface EngineResult {
  readonly format: ResultFormat
  readonly header: Uint8Array
  readonly warnings?: readonly QueryWarning[] | undefined
  readonly batches: AsyncIterable<EngineBatch>
  position?(): string | null
}
type Credential = 'user' | 'token' | 'peer'
interface ClientRights {
  readonly client: string
  readonly credential?: Credential
  readonly application?: string
  readonly databases: Allowed
  readonly writes: boolean
  readonly monitors?: boolean
}
type DatabaseRole = 'primary' | 'replica'
type EngineKind = string
type Access = 'read' | 'write'
interface EngineRequest {
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  readonly signal: AbortSignal
  readonly timeoutMs?: number
  readonly lockTimeoutMs?: number | undefined
  readonly formats?: number | undefined
  readonly timeZone?: string | undefined
  readonly isWrite?: boolean
  readonly dividesIntegers?: boolean | undefined
  readonly isReadOnly?: boolean | undefined
  readonly wantsPosition?: boolean
  readonly reader?: ClientRights | undefined
  readonly client?: object | undefined
  readonly acceptsReplica?: ((what: 'sequence' | 'foreign-table') => boolean) | undefined
  readonly isOwn?: boolean
}
interface PrimaryState {
  readonly isClone?: boolean
  readonly hasEquals?: true
  readonly refusal: string | null
  readonly inUse: {
    readonly system: string
    readonly timeline: number
  } | null
  readonly writers?: readonly string[]
  readonly isUp: boolean
}
interface AskedPosition {
  readonly position: string
  readonly ageMs: number
}
type UnlessSilent = <T>(ask: () => Promise<T | null>) => Promise<T | null>
interface FailoverServer {
  report(): ServerReport | null
  isOrphaned(): boolean
  mayCancelReads?(): boolean
  stalenessMs(): number | null
  position(): Promise<string | null>
  nextTransaction?(): Promise<string | null>
  followSilence?(unlessSilent: UnlessSilent): void
  followWriter?(hasWriter: () => boolean): void
  followPrimarySilence?(isSilent: () => boolean): void
  handlePrimary(state: PrimaryState): void
  followPosition(ask: (peerId?: string) => Promise<AskedPosition | null>): void
}
interface QueryEngine {
  readonly failover?: FailoverServer | undefined
  readonly database: string
  readonly kind: EngineKind
  readonly role: DatabaseRole
  readonly isReadOnly?: boolean
  readonly isPrivate?: boolean
  readonly cluster?: ClusterMembership | null
  needsCoordinator?(sql: string): Promise<boolean | null>
  readonly hasServerRoles?: boolean
  readonly isStrict?: ((table: string | null) => boolean) | undefined
  isReady(): boolean
  readonly refusesLogin?: boolean
  refusal?(): MeshError | null
  stall?(): 'frozen' | 'no-connection' | null
  problem?(): MeshError | null
  onChange?(listener: () => void): () => void
  lagMs?(): number | null
  dataVersion?(): Promise<string | null>
  mayVary?(sql: string, signal: AbortSignal): Promise<boolean>
  readonly awaitPosition?:
    | ((
        position: string,
        signal: AbortSignal,
        read?: Pick<EngineRequest, 'sql' | 'parameters'> & {
          readonly timeoutMs?: number
        },
      ) => Promise<string>)
    | undefined
  readonly currentPosition?: (() => Promise<string | null>) | undefined
  readonly confirmRead?: ((signal: AbortSignal) => Promise<boolean>) | undefined
  classify(sql: string, signal?: AbortSignal, mayGiveUp?: () => boolean): Promise<Access>
  tablesOf?(sql: string): readonly string[]
  tables?(): Promise<readonly TableReport[]>
  tableDigests?(): Promise<readonly TableDigest[] | null>
  execute(request: EngineRequest): Promise<EngineResult>
  readonly transactionsMax?: number
  begin?(options: BeginOptions): Promise<EngineTransaction>
  partRefusal?(replicas: readonly string[]): Promise<MeshError | null>
  readonly prepared?: PreparedTransactions
  close(): Promise<void>
}
interface PreparedTransaction {
  readonly name: string
  readonly sinceWallMs: number
  readonly ageMs: number
  readonly locks: readonly string[]
}
interface PreparedTransactions {
  identify(): Promise<{
    readonly store: string
    readonly isEnabled: boolean
  }>
  list(options?: { readonly withLocks?: boolean }): Promise<PreparedTransaction[]>
  finish(name: string, outcome: 'commit' | 'abort'): Promise<boolean>
}
interface BeginOptions {
  readonly isPart?: boolean
  readonly isReadOnly?: boolean | undefined
  readonly access: Access
  readonly signal: AbortSignal
  readonly idleTimeoutMs?: number
  readonly timeoutMs?: number
  readonly beginTimeoutMs?: number
  readonly wantsPosition?: boolean
  readonly onLost?: (error: MeshError) => void
}
interface EngineTransaction {
  execute(request: EngineRequest): Promise<EngineResult>
  commit(): Promise<void>
  prepare?(name: string): Promise<void>
  position?(): string | null
  rollback(): Promise<void>
}
type Duration = string
type StrategyChoice = StrategyName | (string & Record<never, never>)
interface DatabaseSettings {
  readonly path: string
  readonly role?: DatabaseRole
  readonly failover?: 'auto' | 'manual'
  readonly sync?: 0 | 1
  readonly withoutFollower?: 'continue' | 'block'
  readonly keep?: Duration
  readonly keepSize?: string
  readonly archive?: string
  readonly archiveKeep?: string
  readonly threads?: number
  readonly memory?: string
  readonly strategy?: StrategyChoice
  readonly consistency?: 'strong' | 'node' | 'eventual'
  readonly transactionReads?: 'strong' | 'session'
  readonly writers?: 'one' | 'all'
  readonly within?: Duration
  readonly cheapest?: boolean
  readonly tables?: Readonly<Record<string, TableSettings>>
  readonly serveStale?: Duration
  readonly strict?: boolean
  readonly convertText?: boolean
  readonly slowAfter?: Duration
  readonly slowRows?: number
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
}
interface FollowedDatabaseSettings extends Omit<
  DatabaseSettings,
  'path' | 'role' | 'tables' | 'strict' | 'convertText' | 'failover' | 'sync' | 'withoutFollower'
> {
  readonly follow: true
  readonly bandwidth?: string
}
interface EngineDatabaseSettings {
  readonly engine: QueryEngine | string
  readonly strategy?: StrategyChoice
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
  readonly settings?: unknown
}
type WithoutUnit<Name extends string> = Name extends `${infer Base}Ms`
  ? Base
  : Name extends `${infer Base}MsMax`
    ? `${Base}Max`
    : Name extends `${infer Base}MsMin`
      ? `${Base}Min`
      : Name
type Group<Options, Elsewhere extends string = never> = {
  readonly [Name in Exclude<keyof Options & string, Elsewhere> as WithoutUnit<Name>]?:
    number | Duration
}
type WeightName = keyof RoutingOptions & `adaptive${string}`
interface RoutingSettings {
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
interface NodeSettings {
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
  readonly role?: 'auto' | 'data' | 'witness' | 'application'
  readonly labels?: Readonly<Record<string, string | number | boolean>> | readonly string[]
  readonly capacity?: number
  readonly price?: {
    readonly gb?: number
    readonly gbTo?: Readonly<Record<string, number>> | readonly string[]
    readonly second?: number
  }
  readonly connectionsMax?: number
  readonly seedRetryMax?: Duration
  readonly databases?: Readonly<
    Record<string, string | DatabaseSettings | FollowedDatabaseSettings | EngineDatabaseSettings>
  >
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
  readonly within?: Duration
  readonly hedgeAfter?: Duration
  readonly readYourWrites?: Duration
  readonly forecast?: 'show' | 'on'
  readonly hotspotRate?: number
  readonly tableAffinity?: boolean
  readonly cacheSize?: string
  readonly cacheAge?: Duration
  readonly coalesce?: boolean
  readonly compression?: 'auto' | 'always' | 'never'
  readonly queryTransport?: 'auto' | 'libp2p'
  readonly inFlightMax?: number
  readonly transactionsMax?: number
  readonly transactionIdle?: Duration
  readonly transactionLimit?: Duration
  readonly quorumMin?: number
  readonly minorityPolicy?: MinorityPolicy
  readonly drain?: Duration
  readonly upgradeCommand?: string
  readonly normalPriority?: boolean
  readonly routing?: RoutingSettings
  readonly membership?: {
    readonly preset?: MembershipPreset
  } & {
    readonly [Name in keyof MembershipOptions as WithoutUnit<Name>]?: number | Duration
  }
  readonly http?: {
    readonly listen?: string
    readonly tokenFile?: string
    readonly requireToken?: boolean
    readonly tlsCert?: string
    readonly tlsKey?: string
    readonly requestsMax?: number
    readonly bodyMax?: string
    readonly rowsMax?: number
    readonly timeoutMax?: Duration
  }
  readonly postgres?: {
    readonly listen?: string
    readonly sharePort?: boolean
    readonly socketDir?: string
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
interface Log {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  child(fields: object): Log
}
interface EngineContext {
  readonly database: string
  readonly settings: unknown
  readonly log: Log
}
type EngineFactory = (context: EngineContext) => Promise<QueryEngine>
interface LoadView {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  readonly isRecovering?: true
  readonly drill: boolean
}
type MemberRecordView = Omit<MemberRecord, 'datagramPublicKey' | 'labels'> & {
  readonly labels?: MemberRecord['labels']
}
interface NameConflictEventView {
  readonly type: 'name-conflict' | 'name-conflict-ended'
  readonly atWallMs: number
  readonly reason: string
  readonly name: string
  readonly keeper: string | null
  readonly others: readonly string[]
}
interface MemberEventView {
  readonly type: MemberEventType
  readonly isApplication?: true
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
interface LocalHealthView {
  readonly score: number
  readonly max: number
}
interface MemberView {
  readonly record: MemberRecordView
  readonly name: string
  readonly local: boolean
  readonly state: MemberState
  readonly stateSinceWallMs: number
  readonly suspectedBy: readonly string[]
  readonly isDispensable?: true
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
  readonly probationReason?: string
  readonly mayHang?: true
  readonly sharedBy?: readonly string[]
  readonly flapping: boolean
  readonly removedBy: string | null
  readonly path: PathFinding | null
}
interface ProbationView {
  readonly name: string
  readonly local: boolean
  readonly untilWallMs: number
  readonly reason: string
}
interface ForceLeaveView {
  readonly peerId: string
  readonly name: string
  readonly wasGone: boolean
}
interface AlertView {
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
interface PartitionEventView {
  readonly type: 'partition-suspected' | 'partition-healed' | 'partition-ended'
  readonly atWallMs: number
  readonly reason: string
  readonly partition: string
  readonly reachable: number
  readonly lost: number
  readonly durationMs: number | null
}
interface QuorumEventView {
  readonly type: 'quorum-lost' | 'quorum-regained'
  readonly atWallMs: number
  readonly reason: string
  readonly reachable: number
  readonly known: number
  readonly needed: number
}
interface PartitionStatusView {
  readonly partition: string
  readonly sinceWallMs: number
  readonly reachable: number
  readonly away: number
  readonly lost: number
}
interface QuorumStatusView {
  readonly hasQuorum: boolean
  readonly reachable: number
  readonly known: number
  readonly needed: number
  readonly policy: MinorityPolicy
}
interface GroupVoterView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  readonly isLeader: boolean
  readonly isLocal: boolean
  readonly problem?: string
  readonly hasLostLog?: true
  readonly tcpMultiaddrs?: readonly string[]
}
interface EtcdView {
  readonly etcd: {
    readonly server: string
    readonly problem: string | null
  }
}
interface GroupView {
  readonly group: string
  readonly leader: Pick<GroupVoterView, 'peerId' | 'name'> | null
  readonly term: number
  readonly voters: readonly GroupVoterView[]
  readonly spareVoters: number
  readonly rivals?: readonly string[]
}
interface CoordinationEventView {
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
interface CopyProblemView {
  readonly reason: string
  readonly nextStep: string
}
declare const COPY_ACTIVITIES: readonly [
  'serving',
  'unused',
  'checking',
  'fetching',
  'following',
  'stuck',
  'refusing',
  'mending',
]
interface ReplicationView {
  readonly part: 'source' | 'follower'
  readonly activity: (typeof COPY_ACTIVITIES)[number]
  readonly identity: string | null
  readonly epoch: number | null
  readonly sequence: number | null
  readonly lagMs: number | null
  readonly progress: {
    readonly doneBytes: number
    readonly totalBytes: number
  } | null
  readonly sentBytes: number
  readonly receivedBytes: number
  readonly diskBytes: number | null
  readonly problem: CopyProblemView | null
  readonly takeover?: TakeoverView | undefined
  readonly unmerged?: readonly string[] | undefined
  readonly archive?: ArchiveView | undefined
}
interface ArchiveView {
  readonly url: string
  readonly hasState: boolean
  readonly ageMs: number
  readonly sentBytes: number
  readonly problem: {
    readonly reason: string
    readonly nextStep: string
  } | null
}
interface TakeoverView {
  readonly failover: 'auto' | 'manual'
  readonly sync: 0 | 1
  readonly withoutFollower: 'continue' | 'block'
  readonly synchronousFollower: string | null
  readonly refusal: string | null
  readonly obstacle: string | null
}
interface LocalCopyView {
  readonly name: string
  readonly role: string
  readonly isReadOnly?: true
  readonly engine: string
  readonly ready: boolean
  readonly lagMs: number | null
  readonly problem?: CopyProblemView | null
  readonly replication?: ReplicationView
  readonly writeProblem?: CopyProblemView
  readonly longLogBytes?: number
  readonly followsWrites?: true
  readonly handover?: string
}
interface RefusedPrimaryView {
  readonly database: string
  readonly node: string
  readonly isSource?: true
  readonly reason: string
  readonly nextStep: string
}
interface ReplicaReadsView {
  readonly ratio: number | null
  readonly stay: {
    readonly code: string
    readonly reason: string
    readonly nextStep: string
  } | null
  readonly stepMs: number
  readonly ratios: ReadonlyArray<number | null>
}
interface ListedServerView extends NodeView {
  readonly database: string
  readonly ready: boolean
  readonly nextStep: string | null
}
interface NodeView {
  readonly name: string
  readonly peerId: string
  readonly type: 'local' | 'remote'
  readonly isListed?: true
  readonly beside?: {
    readonly name: string
    readonly peerId: string
  }
  readonly state: MemberState
  readonly status: PeerStatus
  readonly statusReason: string | null
  readonly role: string
  readonly mayCancelReads?: true
  readonly citus?: 'coordinator' | 'worker' | undefined
  readonly lagMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number | null
  readonly overloaded: boolean
  readonly drill: boolean
  readonly expected?: ReportedForecast
  readonly latencyMs: number | null
  readonly lastCheckWallMs: number | null
  readonly timedOut?: boolean
  readonly replication?: ReplicationView
  readonly notes?: readonly string[]
}
interface LocalDoubtView {
  readonly database: string
  readonly count: number
  readonly ageMs: number
  readonly reason: string
}
interface PauseView {
  readonly database: string
  readonly untilWallMs: number
  readonly waiting: number
}
type ShedReason = 'class-full' | 'queue-full' | 'displaced'
interface QueuePosition {
  readonly running: number
  readonly limit: number
  readonly position: number
  readonly waiting: number
  readonly waitingMax: number
  readonly refusal: Exclude<ShedReason, 'displaced'> | null
}
interface ExplainView {
  readonly database: string
  readonly access: 'read' | 'write' | 'unknown'
  readonly tables: readonly string[]
  readonly priority: Priority
  readonly session: string | null
  readonly consistency?: Consistency
  readonly decision: Decision['kind'] | Later
  readonly code: string | null
  readonly reason: string
  readonly strategy: string
  readonly price?: RoutePrice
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
  readonly queue: QueuePosition | null
  readonly candidates: readonly ExplainCandidateView[]
  readonly omitted: number
}
interface ExplainCandidateView extends Omit<CandidateExplanation, 'verdict'> {
  readonly isLocal: boolean
  readonly place: string
  readonly role: string
  readonly via: string | null
  readonly estimate?: AnswerEstimate
  readonly verdict: CandidateExplanation['verdict'] | 'passed-over'
  readonly reason: string
}
interface RoutingEventView {
  readonly type:
    | 'peer-ejected'
    | 'peer-returned'
    | 'hotspot-detected'
    | 'hotspot-ended'
    | 'session-moved'
    | 'session-lost'
  readonly atWallMs: number
  readonly reason: string
  readonly peerId: string | null
  readonly movedTo?: string
  readonly database: string | null
  readonly table: string | null
}
interface CheapReadsView {
  readonly databases: readonly string[]
  readonly overload: CheapOverloadView | null
}
interface CheapOverloadView {
  readonly databases: readonly string[]
  readonly readsPerSecond: number
  readonly endedAgoMs: number | null
}
interface MonitoredStatus {
  readonly state: MemberState
  readonly uptimeMs: number
  readonly databases: readonly LocalCopyView[]
  readonly listedServers?: readonly ListedServerView[]
  readonly avoidedCopies?: readonly AvoidedCopy[]
  readonly cheapReads?: CheapReadsView
  readonly replicaReads?: ReplicaReadsView
  readonly refusedPrimaries?: readonly RefusedPrimaryView[]
  readonly transactionsInDoubt?: readonly LocalDoubtView[]
  readonly pauses?: readonly PauseView[]
  readonly load: LoadView
  readonly members: Readonly<Record<MemberState, number>>
  readonly localHealth: LocalHealthView
  readonly partition: PartitionStatusView | null
  readonly quorum: QuorumStatusView
  readonly coordination?: GroupView | null
  readonly etcd?: EtcdView['etcd'] | null
  readonly tokenProblem?: string
}
interface SettingsStatusView {
  readonly version: number
  readonly problems: ReadonlyArray<{
    readonly key: string
    readonly reason: string
    readonly nextStep: string
  }>
}
type NodeRestartState = 'waiting' | 'restarting' | 'restarted' | 'failed'
type RestartOutcome = 'running' | 'done' | 'stopped' | 'cancelled'
interface RollingRestartView {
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
interface NodeStatusView extends MonitoredStatus {
  readonly peerId: string
  readonly name: string
  readonly nameConflict: boolean
  readonly probations?: readonly ProbationView[]
  readonly joinProblem?: {
    readonly reason: string
    readonly nextStep: string
  }
  readonly pid: number
  readonly version: string
  readonly build?: string | null
  readonly listen: {
    readonly tcpMultiaddrs: readonly string[]
    readonly udp: string
  }
  readonly http: string | null
  readonly isHttpOpen?: boolean
  readonly postgres?: string | null
  readonly alerts: ReadonlyArray<
    Pick<AlertView, 'rule' | 'severity' | 'subject' | 'summary' | 'sinceWallMs'>
  >
  readonly restart?: RollingRestartView | null
  readonly settings?: SettingsStatusView
  readonly counters: Readonly<Record<string, number>>
}
interface LeaseHolder {
  readonly peerId: string
  readonly name: string
  readonly purpose: string
}
interface LeaseView {
  readonly name: string
  readonly token: number
  readonly holder: LeaseHolder
  readonly ttlMs: number
  readonly sinceWallMs: number
  readonly waiting: readonly LeaseHolder[]
}
interface FailoverPart {
  readonly kind: 'writes' | 'leadership' | 'lease' | 'sessions' | 'reads'
  readonly name: string | null
  readonly to: readonly string[]
  readonly afterMs: number | null
  readonly why: string | null
  readonly count?: number
  readonly ratio?: number
}
interface Account {
  readonly peerId: string
  readonly hasFailed: boolean
  readonly parts: readonly FailoverPart[]
}
interface FailoverEventView extends Omit<Account, 'parts'> {
  readonly type: 'failover'
  readonly atWallMs: number
  readonly reason: string
  readonly node: string
  readonly seenBy: string
  readonly durationMs: number | null
  readonly moved: readonly FailoverPart[]
  readonly notMoved: readonly FailoverPart[]
  readonly omitted: number
}
type EventView =
  | MemberEventView
  | MeshEventView
  | { readonly type: Later; readonly atWallMs: number; readonly reason: string }
type MeshEventView =
  | RestartEventView
  | PartitionEventView
  | QuorumEventView
  | NameConflictEventView
  | RoutingEventView
  | CoordinationEventView
  | FailoverEventView
  | ServerEventView
interface ServerEventView {
  readonly type:
    | 'server-joined'
    | 'server-failed'
    | 'server-returned'
    | 'server-promoted'
    | 'server-demoted'
    | 'server-removed'
  readonly atWallMs: number
  readonly reason: string
  readonly node: string
  readonly isListed: true
}
interface RestartEventView {
  readonly type:
    'restart-began' | 'node-restarting' | 'node-restarted' | 'restart-done' | 'restart-stopped'
  readonly atWallMs: number
  readonly reason: string
  readonly peerId: string | null
  readonly restart: string
  readonly restarted: number
  readonly nodes: number
}
interface InvitationView {
  readonly id: string
  readonly invitation: string | null
  readonly command: readonly string[] | null
  readonly addresses: readonly string[]
  readonly expiresWallMs: number
  readonly isLocalOnly: boolean
}
interface JoinView {
  readonly peerId: string
  readonly name: string
  readonly address: string
  readonly members: number
}
interface LeaseOptions {
  readonly ttlMs?: number
  readonly waitMs?: number
  readonly purpose?: string
  readonly signal?: AbortSignal
}
interface Lease {
  readonly name: string
  readonly token: number
  readonly signal: AbortSignal
  remainingMs(): number
  release(): Promise<void>
  abandon(): void
}
interface LeaseService {
  acquire(name: string, options?: LeaseOptions): Promise<Lease>
  list(): Promise<readonly LeaseView[]>
}
interface ReloadReport {
  readonly changed: readonly string[]
  readonly needsRestart: readonly string[]
  readonly overridden?: readonly string[]
}
interface RollingRestartOptions {
  readonly nodes?: readonly string[]
  readonly pauseMs?: number
  readonly timeoutMs?: number
  readonly upgrade?: boolean
}
interface RollingRestarts {
  start(options?: RollingRestartOptions): Promise<RollingRestartView>
  status(): Promise<RollingRestartView | null>
  cancel(): Promise<RollingRestartView>
}
interface FollowOptions extends Omit<FollowedDatabaseSettings, 'follow'> {
  readonly reset?: boolean
  readonly signal?: AbortSignal
}
interface MeshNode {
  readonly peerId: string
  readonly name: string
  readonly tcpMultiaddrs: readonly string[]
  readonly members: {
    list(): MemberView[]
    events(signal?: AbortSignal): AsyncIterableIterator<EventView>
    remove(member: string): Promise<ForceLeaveView>
  }
  readonly restarts: RollingRestarts
  readonly leases: LeaseService
  readonly messages: NodeMessages
  status(): NodeStatusView
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  transaction<T>(
    database: string | readonly string[],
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
  setStrategy(database: string, strategy: string | null): Promise<void>
  join(to: string): Promise<JoinView>
  invite(options?: { readonly forMs?: number }): InvitationView
  follow(database: string, options?: FollowOptions): Promise<void>
  unfollow(
    database: string,
    options?: {
      readonly force?: boolean
    },
  ): Promise<void>
  reload(): Promise<ReloadReport>
  stop(reason: string): Promise<void>
  readonly done: Promise<void>
  failure(): MeshError | null
}
interface MetricSettings {
  readonly name: string
  readonly help: string
  readonly labelNames?: readonly string[]
}
interface HistogramSettings extends MetricSettings {
  readonly buckets?: readonly number[]
}
type MetricLabels = Readonly<Record<string, string>>
interface ApplicationCounter {
  increase(by?: number, labels?: MetricLabels): void
}
interface ApplicationGauge {
  set(value: number, labels?: MetricLabels): void
}
interface ApplicationHistogram {
  observe(value: number, labels?: MetricLabels): void
}
interface ApplicationMetrics {
  counter(settings: MetricSettings): ApplicationCounter
  gauge(settings: MetricSettings): ApplicationGauge
  histogram(settings: HistogramSettings): ApplicationHistogram
}
interface OperatedNode extends MeshNode {
  readonly http: string | null
  readonly metrics: ApplicationMetrics
}
interface NodeAdditions {
  readonly log?: Log
  readonly engines?: Readonly<Record<string, EngineFactory>>
  readonly strategies?: Readonly<Record<string, StrategyFactory>>
}
export declare function createNode(
  settings?: NodeSettings,
  additions?: NodeAdditions,
): Promise<OperatedNode>
interface ScoreContext extends Omit<RankContext, 'random' | 'places'> {
  readonly inFlight: number
}
type PeerScore = (peer: PeerView, context: ScoreContext) => number
export declare function createScoringStrategy(name: string, scoreOf: PeerScore): RoutingStrategy
type RowsColumnType = 'boolean' | 'bigint' | 'double' | 'text' | 'timestamp' | 'blob'
interface RowsColumn {
  readonly name: string
  readonly type: RowsColumnType
}
type RowsValue =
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
export type {
  Access,
  AnswerEstimate,
  ApplicationCounter,
  ApplicationGauge,
  ApplicationHistogram,
  ApplicationMetrics,
  BeginOptions,
  BroadcastResult,
  CandidateExplanation,
  CandidatePrice,
  Client,
  ClientMessages,
  ConnectOptions,
  DatabaseRole,
  DatabaseSettings,
  Duration,
  EngineBatch,
  EngineContext,
  EngineDatabaseSettings,
  EngineFactory,
  EngineKind,
  EngineRequest,
  EngineResult,
  EngineTransaction,
  ErrorCode,
  ErrorEntry,
  EventView,
  ExplainCandidateView,
  ExplainView,
  FailedAttempt,
  FailoverEventView,
  FailoverPart,
  FollowOptions,
  FollowedDatabaseSettings,
  ForceLeaveView,
  HistogramSettings,
  InvitationView,
  IsolationLevel,
  JoinView,
  JsonOptions,
  Lease,
  LeaseHolder,
  LeaseOptions,
  LeaseService,
  LeaseView,
  Log,
  MemberEventType,
  MemberEventView,
  MemberState,
  MemberView,
  MeshEventView,
  MeshNode,
  MessageHandler,
  MessageOptions,
  Messages,
  MetricLabels,
  MetricSettings,
  NodeAdditions,
  NodeMessages,
  NodeSettings,
  NodeStatusView,
  OperatedNode,
  PeerFeedback,
  PeerScore,
  PeerView,
  PlainValue,
  PreparedTransaction,
  PreparedTransactions,
  Priority,
  QueryEngine,
  QueryOptions,
  QueryResult,
  QueryTrailer,
  QueryValue,
  QueryWarning,
  Random,
  RankContext,
  Ranking,
  ReceivedMessage,
  RequestOptions,
  ResultBatch,
  ResultColumn,
  ResultFormat,
  ResultValue,
  RollingRestartOptions,
  RollingRestartView,
  RollingRestarts,
  RoutePrice,
  RouteReport,
  RouteWishes,
  RoutingOptions,
  RoutingSettings,
  RoutingStrategy,
  RowsColumn,
  RowsColumnType,
  RowsValue,
  ScoreContext,
  Site,
  StrategyChoice,
  StrategyFactory,
  TableSettings,
  Transaction,
  TransactionOptions,
  TransactionQueryOptions,
  TypedValue,
}
/** A value that a later version may add to those that a program reads. */
export type Later = string & Record<never, never>
