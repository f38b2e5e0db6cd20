/**
 * Runs a query on the local node, and counts it as in flight until its result ends or is aborted.
 */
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
  /** Runs the query on the engine, or takes its result from the cache or from an identical read. */
  readonly execute: () => Promise<EngineResult>
  readonly route: RouteReport | null
  readonly signal: AbortSignal
  /**
   * The log position to report to the client, unless the query writes and so yields a newer one.
   */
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
    // From here on, an abort releases the query, even if the client never finishes reading the
    // batches.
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
          // Release the query first, so that the load in the trailer no longer includes it.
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
