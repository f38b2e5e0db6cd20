/** Builds the result that the engine returns for a statement. */
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import type { TextNotices } from '../../files/doubts/text-doubts.ts'
import type { HeldTables } from '../../files/tables/held-tables.ts'
import { type EncodedStart, streamResult } from '../../result-stream.ts'
import type { QueryRun } from '../connections/query-run.ts'
import type { Inspection } from '../statements/classifier.ts'
import type { ResultEncoder } from './result-encoder.ts'

/** Adds the doubts about the tables that a statement has read. A description reads none. */
export function withWarnings(
  result: EngineResult,
  { references, isDescription }: Inspection,
  held: HeldTables | undefined,
  ofText: TextNotices | undefined,
): EngineResult {
  if (references === null || isDescription === true) return result
  const warnings = held?.warnings(references, ofText)
  return warnings === undefined ? result : { ...result, warnings }
}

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
