/** The public API of reedbase-mesh: all of it, and nothing else. */
export { connect } from './client/connect.ts'
export { toJson, type JsonOptions } from './client/to-json.ts'
export type {
  Client,
  ConnectOptions,
  QueryOptions,
  QueryResult,
  RouteWishes,
  Transaction,
  TransactionOptions,
  IsolationLevel,
  TransactionQueryOptions,
} from './client/types.ts'
export { ERRORS, MeshError, type ErrorCode, type ErrorEntry } from './base/errors.ts'
export type {
  BroadcastResult,
  ClientMessages,
  MessageHandler,
  MessageOptions,
  Messages,
  NodeMessages,
  ReceivedMessage,
  RequestOptions,
} from './mesh/messages/types.ts'
export { createNode, type NodeAdditions } from './node/create-node.ts'
export type { OperatedNode } from './node/start-operated-node.ts'
export type {
  ApplicationCounter,
  ApplicationGauge,
  ApplicationHistogram,
  ApplicationMetrics,
  HistogramSettings,
  MetricLabels,
  MetricSettings,
} from './monitoring/metrics/program-metrics.ts'
export type { Lease, LeaseOptions, LeaseService } from './coordination/leases/leases.ts'
export type { LeaseHolder, LeaseView } from './coordination/coordination.ts'
export type { FollowOptions, MeshNode } from './node/mesh-node.ts'
export type { RollingRestartOptions, RollingRestarts } from './node/operations.ts'
export type { RollingRestartView } from './node/restarts/views.ts'
export type {
  DatabaseSettings,
  Duration,
  EngineDatabaseSettings,
  FollowedDatabaseSettings,
  NodeSettings,
  RoutingSettings,
  StrategyChoice,
} from './node/config/node-settings.ts'
export type { TableSettings } from './engines/file-tables.ts'
export type { EngineContext, EngineFactory } from './node/plugins.ts'
export {
  typed,
  type PlainValue,
  type TypedValue,
  type QueryValue,
} from './query-protocol/core/query-value.ts'
export {
  createScoringStrategy,
  type PeerScore,
  type ScoreContext,
} from './queries/routing/core/strategies/scoring.ts'
export type { StrategyFactory } from './queries/routing/core/strategies/registry.ts'
export type {
  RankContext,
  Ranking,
  RoutingStrategy,
} from './queries/routing/core/strategies/strategy.ts'
export type { RoutingOptions } from './queries/routing/core/options.ts'
export type { AnswerEstimate, PeerFeedback, PeerView, Site } from './queries/routing/core/types.ts'
export type {
  CandidateExplanation,
  CandidatePrice,
  RoutePrice,
} from './query-protocol/core/route-explanation.ts'
export type { Priority } from './base/core/priority.ts'
export type { Random } from './base/core/random.ts'
export type { MemberEventType, MemberState } from './mesh/membership/core/types.ts'
export type { Log } from './base/log.ts'
export type {
  Access,
  BeginOptions,
  DatabaseRole,
  EngineKind,
  EngineRequest,
  EngineTransaction,
  PreparedTransaction,
  PreparedTransactions,
  QueryEngine,
} from './engines/engine.ts'
export type {
  EngineBatch,
  EngineResult,
  ResultFormat,
} from './query-protocol/results/encoded-result.ts'
export type { FailedAttempt, QueryTrailer, RouteReport } from './query-protocol/wire/types.ts'
export type { NodeStatusView } from './node/status-view.ts'
export type { EventView, MeshEventView } from './monitoring/events/views.ts'
export type { FailoverEventView } from './monitoring/failovers/views.ts'
export type { FailoverPart } from './monitoring/failovers/core/types.ts'
export type { ForceLeaveView, MemberEventView, MemberView } from './mesh/membership/views.ts'
export type { ExplainCandidateView, ExplainView } from './queries/routing/views.ts'
export type { InvitationView, JoinView } from './mesh/membership/joining/views.ts'
export {
  createRowsResult,
  type RowsColumn,
  type RowsColumnType,
  type RowsValue,
} from './query-protocol/results/rows-result.ts'
export type { QueryWarning } from './query-protocol/core/warnings.ts'
export type { ResultBatch, ResultColumn, ResultValue } from './query-protocol/results/types.ts'
