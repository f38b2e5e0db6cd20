/**
 * SQL that brings the values of files into the types of a table. DuckDB's casts round numbers, cut
 * times and drop fields without an error, so each cast comes with a test that nothing was lost.
 */
import type { TableColumn } from '../../engines/file-tables.ts'
import { NUMBER_TYPE, textTests } from '../../sql/exact-text.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'

/** A column of the files, and the type that it has in the table. */
export interface LoadedColumn extends TableColumn {
  readonly targetType: string
}

/** The text of such a value does not say which type the value has. */
const UNTYPED_TEXT = /\b(?:VARIANT|UNION)\b/

/**
 * Selects two columns. The first is the row for a `RowBatch`. The second is null, or for a value
 * that would change: the index of its column, a colon, and its text.
 * @param isText in a text file, `""` is null for a type that has no empty value
 */
export function selectRows(
  table: string,
  columns: readonly LoadedColumn[],
  isText = false,
): string {
  const cells = columns.map((column) => `${cast(column)}${travelCast(column)}::VARCHAR`)
  const misfits = columns.flatMap((column, index) => {
    const value = sqlIdentifier(column.name)
    const tests = exactnessTests(column)
    if (tests.length === 0) return []
    const isGiven = isText && column.type === 'VARCHAR' ? `${value} <> ''` : `${value} IS NOT NULL`
    const isLost = `${isGiven} AND (${tests.join(' AND ')}) IS NOT TRUE`
    return `WHEN ${isLost} THEN '${index}:' || left(${value}::VARCHAR, 200)`
  })
  const misfit = misfits.length === 0 ? 'NULL::VARCHAR' : `CASE ${misfits.join(' ')} END`
  return `SELECT to_json([${cells.join(', ')}])::VARCHAR, ${misfit} FROM ${table}`
}

/** DuckDB would read the text of a JSON[] as one document, so its items travel as texts. */
export function travelCast({ targetType }: LoadedColumn): string {
  return targetType === 'JSON[]' ? '::VARCHAR[]' : ''
}

function cast({ name, type, targetType }: LoadedColumn): string {
  const value = sqlIdentifier(name)
  if (type === targetType) return value
  // The shortest digits of a binary fraction are those that the file has: 0.1, not 0.1000000015.
  const isByDigits = (type === 'FLOAT' || type === 'DOUBLE') && NUMBER_TYPE.test(targetType)
  return `TRY_CAST(${value}${isByDigits ? '::VARCHAR' : ''} AS ${targetType})`
}

function exactnessTests(column: LoadedColumn): string[] {
  const { type, targetType } = column
  const [before, after] = [sqlIdentifier(column.name), cast(column)]
  const equal = (one: string, other: string): string => `${one} IS NOT DISTINCT FROM ${other}`
  const travels = UNTYPED_TEXT.test(targetType)
    ? [equal(`TRY_CAST(${after}::VARCHAR AS ${targetType})`, after)]
    : []
  if (type === targetType) return travels
  const back = [after, `${after}::VARCHAR`].map((one) =>
    equal(`TRY_CAST(${one} AS ${type})`, before),
  )
  const keeps =
    type === 'VARCHAR' ? textTests(before, after, targetType) : [`(${back.join(' OR ')})`]
  return [`${after} IS NOT NULL`, ...keeps, ...travels]
}
