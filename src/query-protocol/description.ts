/**
 * Asks an engine for the parameters and columns of a statement without running it. The question is
 * SQL itself, `PREPARE reedbase_description AS statement`, so that it takes the way of any read.
 * Nodes of older versions refuse the keyword, and so never run the statement.
 *
 * The answer has no rows, and two structs as columns: the first has a field for each parameter, the
 * second one for each column.
 */
import type { ColumnField } from './results/column-field.ts'
import { encodeColumnsHeader } from './results/columns-format.ts'
import { decodeFields } from './results/decoder.ts'
import type { EngineResult } from './results/encoded-result.ts'

/** In the way of no statement that a program would prepare. */
export const DESCRIPTION_NAME = 'reedbase_description'

export interface StatementDescription {
  readonly parameters: readonly ColumnField[]
  readonly columns: readonly ColumnField[]
}

export function toDescription(sql: string): string {
  return `PREPARE ${DESCRIPTION_NAME} AS ${sql}`
}

export function encodeDescription({ parameters, columns }: StatementDescription): EngineResult {
  const layout = { kind: 'struct' } as const
  const header = encodeColumnsHeader([
    { name: 'parameters', sqlType: 'STRUCT', layout, children: parameters },
    { name: 'columns', sqlType: 'STRUCT', layout, children: columns },
  ])
  return { format: 'columns', header, batches: noBatches() }
}

/** @throws MeshError ERR_PROTOCOL */
export function decodeDescription({
  format,
  header,
}: Pick<EngineResult, 'format' | 'header'>): StatementDescription {
  const [parameters, columns] = decodeFields(format, header)
  return { parameters: parameters?.children ?? [], columns: columns?.children ?? [] }
}

async function* noBatches(): AsyncGenerator<never, void, void> {
  // A description is its header.
}
