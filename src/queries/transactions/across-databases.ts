/** The hooks through which transactions across databases (../two-phase) join the way of a query. */
import type { BeginOptions, EngineTransaction, QueryEngine } from '../../engines/engine.ts'
import type { QueryContext, QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, TransactionStep } from '../../query-protocol/wire/types.ts'

/** A part that writes, at the primary of its database. */
export interface PartTransaction extends EngineTransaction {
  /** The header of the answer to its begin. */
  readonly header: Uint8Array
  prepare(text: string): Promise<void>
}

export interface AcrossDatabases {
  /** Begins a client's transaction in several databases. */
  begin(request: QueryRequest, id: string, context: QueryContext): Promise<QueryResponse>
  /** Returns null unless the step belongs to such a transaction. */
  step(
    request: QueryRequest,
    step: TransactionStep,
    context: QueryContext,
  ): Promise<QueryResponse> | null
  /** Holds a request until its database shows a reported commit; null if it need not wait. */
  untilVisible(request: QueryRequest, signal: AbortSignal): Promise<void> | null
  beginBranch(
    engine: QueryEngine,
    request: QueryRequest,
    options: BeginOptions,
  ): Promise<PartTransaction>
}
