/**
 * The interface between the query protocol and what answers queries. A server passes each request
 * to one `QueryHandler`, and a client returns the same `QueryResponse`. So a node forwards a query
 * with a handler that calls a client, and the results pass through undecoded.
 */
import type { ClientRights } from './core/client-rights.ts'
import type { Priority } from '../base/core/priority.ts'
import type { StreamRemote } from '../base/streams/streams.ts'
import type { EngineResult } from './results/encoded-result.ts'
import type { SpanAttributes, SpanKind, TraceSpan } from '../base/tracing.ts'
import type { QueryRequest, QueryTrailer, RouteReport } from './wire/types.ts'
import type { Codec } from './compression.ts'

export const QUERY_PROTOCOL = '/reedbase/query/1.0'
/**
 * The query protocol for `rdb` on the local socket. It has reserved slots, so that operators can
 * connect when programs have taken all others.
 */
export const COMMAND_LINE_QUERY_PROTOCOL = '/reedbase/query/1.0/command-line'

/** Returning the iterator of `batches` cancels the query down to the engine. */
export interface QueryResponse extends EngineResult {
  readonly route: RouteReport | null
  /** The stream on which a peer has answered a request with `explain`. */
  readonly transport?: RouteReport['transport']
  /** Codec of the compressed batches. Absent or null if none is compressed. */
  readonly compression?: Codec | null
  /** True for a write that may have committed. Only the node's own queries have it. */
  readonly isWrite?: boolean
  /** The trailer's position as soon as it is known: for a small result, before it is read. */
  position?(): string | null
  /** Null until `batches` has been read to the end. */
  trailer(): QueryTrailer | null
}

/** A query to explain instead of to run. */
export type ExplainRequest = Pick<
  QueryRequest,
  'database' | 'sql' | 'parameters' | 'hints' | 'priority'
>

/** Observes what the handler finds out about a query, even if the query gets no response. */
export interface QueryWatch {
  handleClassified(access: QueryRequest['access'], priority: Priority): void
  handleDecision(
    kind: RouteReport['decision'] | 'refuse',
    decisionUs: number,
    explanation: Pick<RouteReport, 'reason' | 'strategy'> & { readonly isShortage?: boolean },
  ): void
  /** The query is sent to that peer. */
  handleAttempt(peerId: string): void
  /** Why a read has not moved; null if it has. */
  handleStay?(reason: string | null): void
  /** Starts the span of one stage of the query. Null if nothing is traced. */
  startSpan(name: string, kind: SpanKind, attributes: SpanAttributes): TraceSpan | null
}

export interface QueryContext {
  readonly remote: StreamRemote
  readonly signal: AbortSignal
  /** The same object for all queries of one stream. */
  readonly session?: object | undefined
  readonly watch?: QueryWatch
  /** Rights of a client with credentials. Null or absent allows everything. */
  readonly rights?: ClientRights | null
  /**
   * Announces a write outside a transaction, before it starts. After an abort of `signal`, the
   * caller then waits for the handler to say what became of the write.
   * @throws MeshError if the query has been stopped already
   */
  beginWrite?(): void
}

/** @throws MeshError, which reaches the client with its code, message, next step and details */
export type QueryHandler = (request: QueryRequest, context: QueryContext) => Promise<QueryResponse>
