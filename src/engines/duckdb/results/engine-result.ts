/** Builds the result that the engine returns for a statement. */
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { type EncodedStart, streamResult } from '../../result-stream.ts'
import type { QueryRun } from '../connections/query-run.ts'
import type { ResultEncoder } from './result-encoder.ts'

export function withSchemaWarnings(
  result: EngineResult,
  warnings: readonly QueryWarning[],
): EngineResult {
  return warnings.length === 0 ? result : { ...result, warnings }
}

/** Builds the result of a started statement. Its batches end the run, however they end. */
export function resultOf(
  run: Pick<QueryRun, 'end'>,
  start: EncodedStart,
  encoder: ResultEncoder,
  fail: (error: unknown) => Promise<Error>,
): EngineResult {
  return streamResult({
    start,
    encoder,
    finish: () => run.end(),
    leave: () => {
      encoder.close()
      return run.end()
    },
    fail: (error) => {
      encoder.close()
      return fail(error)
    },
  })
}
