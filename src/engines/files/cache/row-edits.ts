/** Changes the rows of a cached table after some of its files have changed. */
import duckdb from '@duckdb/node-bindings'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { gapsOf, joinRanges } from '../row-ranges.ts'
import { sumOfHashes } from '../tables/table-digest.ts'
import type { ReadContext, ReadTable, UpdatedTable } from '../types.ts'
import type { TableRecord } from './table-record.ts'

/**
 * Lets a reader insert rows, then keeps the ranges that it names, and finds the new sum of hashes.
 * Returns null when the table must be read in full.
 */
export async function editRows(
  { connection, target }: ReadContext,
  before: TableRecord,
  insert: () => Promise<UpdatedTable | null>,
): Promise<{ readonly read: ReadTable; readonly hashSum: string } | null> {
  // A column of this name would hide the ids of the rows.
  if (before.hashSum === null || before.columns.some(({ name }) => /^rowid$/i.test(name)))
    return null
  const numberOf = async (sql: string): Promise<bigint> =>
    BigInt((await strings(await duckdb.query(connection, sql)))[0]?.[0] ?? 0)
  const hashes = (where: string): Promise<bigint> =>
    numberOf(sumOfHashes(`${target} WHERE ${where}`, before.columns))
  const lastId = await numberOf(`SELECT coalesce(max(rowid), -1) FROM ${target}`)
  const updated = await insert()
  if (updated === null) return null
  const { read } = updated
  const ranges = joinRanges(updated.ranges)
  if (ranges.some(({ start }, index) => start < (ranges[index - 1]?.start ?? 0))) {
    const parts = ranges.map(({ start, rows }) => `(FROM ${target} LIMIT ${rows} OFFSET ${start})`)
    const sql = `CREATE OR REPLACE TABLE ${target} AS ${parts.join(' UNION ALL ')}`
    await runStatement(connection, sql)
    return { read, hashSum: String(await hashes('true')) }
  }
  let hashSum = BigInt(before.hashSum) + (await hashes(`rowid > ${lastId}`))
  for (const { start, rows } of gapsOf(ranges, before.rows).toReversed()) {
    const [[first, last] = []] = await strings(
      await duckdb.query(
        connection,
        `SELECT min(id), max(id) FROM (SELECT rowid AS id FROM ${target} LIMIT ${rows} OFFSET ${start})`,
      ),
    )
    const isGone = `rowid BETWEEN ${first} AND ${last}`
    hashSum -= await hashes(isGone)
    await runStatement(connection, `DELETE FROM ${target} WHERE ${isGone}`)
  }
  return { read, hashSum: String(hashSum) }
}
