/** The public API of reedbase-mesh: all of it, and nothing else. */
export { connect } from './client/connect.ts'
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
export type { MeshNode } from './node/mesh-node.ts'
export type {
  DatabaseSettings,
  Duration,
  EngineDatabaseSettings,
  NodeSettings,
  RoutingSettings,
  StrategyChoice,
} from './node/config/node-settings.ts'
export type { TableSettings } from './engines/file-tables.ts'
export type { EngineContext, EngineFactory } from './node/plugins.ts'
export { typed, type PlainValue, type TypedValue } from './query-protocol/core/query-value.ts'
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
export type {
  CandidateExplanation,
  PeerFeedback,
  PeerView,
  Priority,
  Site,
} from './queries/routing/core/types.ts'
export type { Random } from './base/core/random.ts'
export type { MemberEventType, MemberState } from './mesh/membership/core/types.ts'
export type { Log } from './base/log.ts'
export type {
  Access,
  BeginOptions,
  DatabaseRole,
  EngineBatch,
  EngineKind,
  EngineRequest,
  EngineResult,
  EngineTransaction,
  QueryEngine,
  QueryValue,
  ResultFormat,
} from './engines/engine.ts'
export type { FailedAttempt, QueryTrailer, RouteReport } from './query-protocol/types.ts'
export type {
  EventView,
  ExplainCandidateView,
  ExplainView,
  InvitationView,
  JoinView,
  MemberEventView,
  MemberView,
  MeshEventView,
  NodeStatusView,
} from './node/control/control.ts'
export {
  createRowsResult,
  type RowsColumn,
  type RowsColumnType,
  type RowsValue,
} from './query-protocol/results/rows-result.ts'
export type { ResultBatch, ResultColumn, ResultValue } from './query-protocol/results/types.ts'
