/** Finds cells that are no values, and that a clean copy of a text leaves out. */
import duckdb from '@duckdb/node-bindings'
import { strings } from '../../duckdb/raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { type ColumnEvidence, isPlainText } from './column-evidence.ts'

/**
 * Whether a column of numbers or dates has blank cells, or all columns are text and a row repeats
 * the header.
 * @param source an SQL FROM item with the text columns c0, c1, …
 */
export async function hasStrayCells(
  connection: duckdb.Connection,
  source: string,
  header: readonly string[] | null,
  evidence: readonly ColumnEvidence[],
): Promise<boolean> {
  const typed = evidence.filter((found) => !isPlainText(found))
  if (header === null || typed.length > 0) return typed.some((found) => found?.marks.includes(''))
  const isHeader = header.map((cell, index) =>
    cell === ''
      ? `nullif(c${index}, '') IS NULL`
      : `trim(c${index}, chr(65279) || '"') = ${sqlString(cell.replace(/^"+|(?<!")"+$/g, ''))}`,
  )
  const sql = `SELECT 1 FROM ${source} WHERE ${isHeader.join(' AND ')} LIMIT 1`
  return (await strings(await duckdb.query(connection, sql))).length > 0
}
