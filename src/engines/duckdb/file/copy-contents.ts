/** Copies the objects and rows of the current DuckDB database, without its temporary tables. */
import { TEMPORARY_PATTERN } from '../../../sql/hidden-schemas.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'

export type Query = (sql: string) => Promise<string[][]>

export const HERE = 'database_name = current_database()'
const IS_TEMPORARY = `regexp_full_match(schema_name, '${TEMPORARY_PATTERN}')`
export const KEPT = `${HERE} AND NOT ${IS_TEMPORARY}`
/** Each round copies one level of a table whose rows refer to each other. */
const LEVELS_MAX = 10_000

export interface Table {
  readonly oid: string
  /** With its schema, quoted. */
  readonly name: string
  /** The stored columns, quoted. */
  readonly columns: string
}

/** A table is older than those that refer to it, and so comes before them. */
export async function tablesOf(query: Query): Promise<Table[]> {
  const rows = await query(
    `SELECT table_oid, schema_name, table_name, to_json(list(column_name ORDER BY column_index))
     FROM duckdb_columns() WHERE ${KEPT} AND NOT is_generated
       AND table_oid IN (SELECT table_oid FROM duckdb_tables()) GROUP BY ALL ORDER BY table_oid`,
  )
  return rows.map(([oid = '', schema = '', table = '', columns = '']) => ({
    oid,
    name: `${sqlIdentifier(schema)}.${sqlIdentifier(table)}`,
    columns: namesIn(columns).join(', '),
  }))
}

/** Leaves triggers out, so that none fires. */
export async function copyContents(query: Query, to: string): Promise<void> {
  const [[name = '', version = '', blockBytes] = []] = await query(
    `SELECT database_name, regexp_extract(tags['storage_version'], 'v[0-9.]+'), block_size
     FROM duckdb_databases() JOIN pragma_database_size() USING (database_name) WHERE ${HERE}`,
  )
  const [source, target] = [sqlIdentifier(name), sqlIdentifier(`${name}_compact`)]
  const format = `TYPE duckdb, STORAGE_VERSION ${sqlString(version)}, BLOCK_SIZE ${blockBytes}`
  await query(`ATTACH ${sqlString(to)} AS ${target} (${format})`)
  await query(`COPY FROM DATABASE ${source} TO ${target} (SCHEMA)`)
  const temporary = `SELECT schema_name FROM duckdb_schemas() WHERE ${HERE} AND ${IS_TEMPORARY}`
  for (const [schema] of await query(temporary))
    await query(`DROP SCHEMA ${target}.${schema} CASCADE`)
  for (const table of await tablesOf(query))
    await copyRows(query, table, `${source}.${table.name}`, `${target}.${table.name}`)
  await query(`CHECKPOINT ${target}`)
}

/** DuckDB takes a row only if the row that it refers to came with an earlier statement. */
async function copyRows(query: Query, table: Table, from: string, to: string): Promise<void> {
  const insert = `INSERT INTO ${to} (${table.columns}) SELECT ${table.columns} FROM ${from}`
  const ownKeys = await query(
    `SELECT to_json(constraint_column_names), to_json(referenced_column_names)
     FROM duckdb_constraints() WHERE table_oid = ${table.oid} AND ${HERE}
       AND constraint_type = 'FOREIGN KEY' AND lower(referenced_table) = lower(table_name)`,
  )
  if (ownKeys.length === 0) {
    await query(insert)
    return
  }
  const hasParents = ownKeys.map(([own = '', referenced = '']) => {
    const [columns, keys] = [namesIn(own), namesIn(referenced)]
    const isNull = columns.map((column) => `child.${column} IS NULL`).join(' OR ')
    const matches = columns.map((column, at) => `child.${column} = parent.${keys[at]}`)
    return `(${isNull} OR EXISTS (FROM ${to} AS parent WHERE ${matches.join(' AND ')}))`
  })
  await query(`CREATE OR REPLACE TEMP TABLE reedbase_left AS SELECT rowid AS id FROM ${from}`)
  for (let level = 0; level < LEVELS_MAX; level++) {
    await query(`CREATE OR REPLACE TEMP TABLE reedbase_ready AS SELECT rowid AS id FROM ${from}
      AS child WHERE rowid IN (FROM reedbase_left) AND ${hasParents.join(' AND ')}`)
    const [[inserted] = []] = await query(`${insert} WHERE rowid IN (FROM reedbase_ready)`)
    if (inserted === '0') return
    await query('DELETE FROM reedbase_left WHERE id IN (FROM reedbase_ready)')
  }
}

function namesIn(json: string): string[] {
  return (JSON.parse(json) as string[]).map(sqlIdentifier)
}
