/** Looks at a table for which DuckDB's reader has found no columns, and made one named `json`. */
import duckdb from '@duckdb/node-bindings'
import type { TableNotice } from '../../file-tables.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { FILE_COLUMN } from '../columns/partition-types.ts'
import { columnShapes } from './json-types.ts'

export async function isOneColumn(connection: duckdb.Connection, target: string): Promise<boolean> {
  const [first, ...others] = await columnShapes(connection, target)
  return first?.name === 'json' && others.every(({ name }) => name === FILE_COLUMN)
}

/**
 * Returns a free name for the empty key, with which DuckDB reads records as dictionaries; null if
 * there is no such key.
 */
export async function emptyKeyName(
  connection: duckdb.Connection,
  target: string,
): Promise<string | null> {
  if (!(await isOneColumn(connection, target))) return null
  const sql = `SELECT DISTINCT key FROM (SELECT unnest(json_keys(to_json(json))) AS key FROM ${target})
    WHERE regexp_full_match(key, '(C0_*)?')`
  const keys = (await strings(await duckdb.query(connection, sql))).flat()
  let name = 'C0'
  while (keys.includes(name)) name += '_'
  return keys.includes('') ? name : null
}

/** Reports the first value that is no object, when it keeps objects from becoming rows. */
export async function nonRecordNotices(
  connection: duckdb.Connection,
  target: string,
): Promise<TableNotice[]> {
  if (!(await isOneColumn(connection, target))) return []
  const [[objects, first] = []] = await strings(
    await duckdb.query(
      connection,
      `SELECT count(*) FILTER (kind = 'OBJECT'), coalesce(min(place) FILTER (kind <> 'OBJECT'), 0)
       FROM (SELECT json_type(to_json(json)) AS kind, row_number() OVER () AS place FROM ${target})`,
    ),
  )
  if (objects === '0' || first === '0') return []
  return [
    {
      kind: 'not-a-record',
      message: `Record ${first} is not an object, so the table has each record whole in the column json.`,
      nextStep: 'Correct or remove the records that are not objects.',
      file: null,
      line: null,
      column: 'json',
    },
  ]
}
