/** Answers a query on the local node, and counts it until its batches end or its caller leaves. */
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryTrailer, RouteReport } from '../../query-protocol/wire/types.ts'
import { guarded } from '../../base/background.ts'

export interface LocalRunDeps {
  readonly clock: Clock
  readonly localLoad: () => LoadDigest
}

export interface LocalRunInput {
  /** Runs the query on the engine, or takes the result from a shared read. */
  readonly execute: () => Promise<EngineResult>
  readonly route: RouteReport | null
  readonly signal: AbortSignal
  /** Position for the caller, unless the query writes. */
  readonly position?: string | undefined
  /** Called once when the query has ended. */
  readonly release: () => void
}

export async function runLocally(
  { clock, localLoad }: LocalRunDeps,
  { execute, route, signal, position: reached, release }: LocalRunInput,
): Promise<QueryResponse> {
  const startedMs = clock.nowMs()
  let rows = 0
  let trailer: QueryTrailer | null = null
  let isFinished = false
  const finish = guarded((): void => {
    if (isFinished) return
    isFinished = true
    signal.removeEventListener('abort', finish)
    release()
  })
  try {
    const result = await execute()
    const { format, header, warnings, batches } = result
    const positionNow = result.position?.bind(result) ?? (() => reached ?? null)
    // From now on an abort ends the query, even if the reader keeps the batches.
    if (signal.aborted) finish()
    else signal.addEventListener('abort', finish, { once: true })
    return {
      format,
      header,
      warnings,
      route,
      batches: new PassedBatches(batches, {
        handleBatch: (batch) => {
          rows += batch.rows
        },
        handleCompleted: () => {
          // Release first: the reported load is what the next query will find.
          finish()
          const position = positionNow() ?? reached
          trailer = {
            rows,
            engineMs: clock.nowMs() - startedMs,
            load: localLoad(),
            ...(position === undefined ? {} : { position }),
          }
        },
        handleEnded: finish,
      }),
      position: positionNow,
      trailer: () => trailer,
    }
  } catch (error) {
    finish()
    throw error
  }
}
