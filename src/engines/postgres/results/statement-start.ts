import { takesServerRows } from '../../../query-protocol/results/encoded-result.ts'
import { emptyRows } from '../../../query-protocol/results/postgres/server-rows.ts'
import type { StatementRun } from '../connections/query-run.ts'
import type { BoundParameters } from '../parameters.ts'
import type { Inspection } from '../statements/classifier.ts'
import { mayReturnRows } from '../statements/statement-policy.ts'
import { encodeCount, encodeNothing, ResultEncoder } from './result-encoder.ts'
import type { EncodedStart } from '../../result-stream.ts'
import type { TypeCatalog } from './type-catalog.ts'

interface StartContext {
  readonly catalog: Pick<TypeCatalog, 'typesOf'>
  /** Result formats that the reader can decode. */
  readonly formats: number | undefined
}

/** Runs a statement up to its first batch. */
export async function startStatement(
  run: StatementRun,
  sql: string,
  bound: BoundParameters,
  { access, facts }: Inspection,
  { catalog, formats }: StartContext,
): Promise<{ readonly start: EncodedStart; readonly encoder: ResultEncoder }> {
  let count: number | null = null
  let rows = 0
  const encoder = new ResultEncoder({
    read: async (rowsMax) => {
      const read = await run.read(rowsMax)
      count = read.count
      rows += read.rows.length
      return read
    },
    typesOf: (columns) => catalog.typesOf(columns),
  })
  if (access === 'write' && !mayReturnRows(facts)) {
    await run.runAlone(sql, bound.values)
    return { start: encodeNothing(), encoder }
  }
  run.open(sql, bound)
  const start = await encoder.start()
  if (encoder.columnCount > 0) return { start, encoder }
  const isCounted = facts.kind !== 'SelectStmt' && count !== null
  if (isCounted) return { start: encodeCount(count as unknown as number), encoder }
  if (rows === 0 || !takesServerRows(formats)) return { start: encodeNothing(), encoder }
  const first = { bytes: emptyRows(rows), rows }
  return { start: { ...encodeNothing(), format: 'postgres', first }, encoder }
}
