/** Summarises a table so that copies of it can be compared without their rows. */
import { createHash } from 'node:crypto'
import type { TableColumn } from '../../file-tables.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { TableRecord } from '../cache/table-record.ts'

/**
 * Rows that are not hashed while they are read, those of Parquet and DuckDB files, are hashed for
 * the mesh up to this size. It takes a second or two.
 */
export const HASHED_BYTES_MAX = 256 << 20

/**
 * Returns a digest that is equal for equal columns and rows, in any order; null when the rows have
 * not been hashed.
 */
export function tableDigest({
  columns,
  rows,
  hashSum,
}: Pick<TableRecord, 'columns' | 'rows' | 'hashSum'>): string | null {
  if (hashSum === null) return null
  const types = columns
    .map(({ name, type }) => [name, type])
    .toSorted(([a = ''], [b = '']) => (a < b ? -1 : 1))
  return createHash('sha256')
    .update(JSON.stringify([types, rows, hashSum]))
    .digest('base64url')
    .slice(0, 22)
}

/**
 * The query for the sum of the hashes of all rows from the given one on. The sum is the same in any
 * order of rows, and appended rows only add to it. Columns are taken by name, for files that order
 * them differently.
 */
export function sumOfHashes(table: string, columns: readonly TableColumn[], fromRow = 0): string {
  const names = columns.map(({ name }) => name).toSorted()
  const from = fromRow === 0 ? '' : ` WHERE rowid >= ${fromRow}`
  return `SELECT coalesce(sum(hash(${names.map(sqlIdentifier).join(', ')})), 0)::VARCHAR FROM ${table}${from}`
}
