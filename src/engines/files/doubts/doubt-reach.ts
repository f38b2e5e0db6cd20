/**
 * Says which queries a doubt can change.
 *
 * | doubt                                   | warns each query that                        |
 * | --------------------------------------- | -------------------------------------------- |
 * | lines, files and rows that may be wrong | reads the table                              |
 * | cells, or the reading of a column       | uses the column                              |
 * | dates or quantities kept as text        | sorts them, or compares another spelling     |
 * | the same in several spellings           | also compares, groups or joins them          |
 *
 * The last two depend on the query's values, so text-doubts.ts finds them for each query.
 */
import type { TableNotice } from '../../file-tables.ts'
import { fold } from '../../../sql/names.ts'

/** Any other kind concerns the whole table. */
const OF_A_COLUMN: ReadonlySet<string> = new Set([
  ...['ambiguous-dates', 'ambiguous-numbers', 'two-digit-years', 'mixed-dates', 'mixed-zones'],
  ...['merged-values', 'leading-zeros', 'rounded-numbers', 'cut-numbers', 'cut-times'],
  ...['stray-text', 'error-cells', 'formulas-without-results', 'missing-marks'],
  'periods-as-numbers',
])

/** @param columns the names that the query has, in lower case; undefined if it may read all */
export function concerns(
  { kind, column }: Pick<TableNotice, 'kind' | 'column'>,
  columns: ReadonlySet<string> | undefined,
): boolean {
  return column === null || !OF_A_COLUMN.has(kind) || readsColumn(columns, column)
}

/** @param label a column, or a path into one, such as `items[].price` */
export function readsColumn(columns: ReadonlySet<string> | undefined, label: string): boolean {
  if (columns === undefined) return true
  const path = fold(label)
  return [...path.matchAll(/[.[]|$/g)].some(({ index }) => columns.has(path.slice(0, index)))
}
