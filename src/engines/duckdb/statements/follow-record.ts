/**
 * Updates the record of a table (sql/table-record.ts) after DuckDB's own SQL has renamed or dropped
 * one of its columns, or dropped an index. The PostgreSQL port reads checks from the table itself.
 */
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { fold } from '../../../sql/names.ts'
import { parseTableRecord } from '../../../sql/table-record.ts'
import type { Query } from '../schema-version.ts'

interface Recorded {
  columns: Array<{ name: string }>
  constraints: Array<{ kind: string; columns: string[] }>
  indexes: Array<{ name: string; keys: Array<{ sql: string }>; predicate: string | null }>
}

/** These match a statement with one space after each token, and quoted names as `"position`. */
const PATH = String.raw`(?:IF EXISTS )?(?:ONLY )?(?:(?<schema>\S+) \. )*`
const END = '(?:CASCADE |RESTRICT )?(?:; )*$'
const STATEMENTS = [
  String.raw`^ALTER TABLE ${PATH}(?<table>\S+) RENAME (?:COLUMN )?(?<column>\S+) TO (?<to>\S+) ${END}`,
  String.raw`^ALTER TABLE ${PATH}(?<table>\S+) DROP (?:COLUMN )?(?:IF EXISTS )?(?<column>\S+) ${END}`,
  String.raw`^DROP INDEX ${PATH}(?<index>\S+) ${END}`,
].map((pattern) => new RegExp(pattern, 'i'))

/** @param sql a statement that has just succeeded in the transaction of `query` */
export async function followRecord(sql: string, query: Query): Promise<void> {
  const { schema = 'main', table, column, to, index } = namesIn(sql)
  if ((table ?? index) === undefined) return
  const rows = await query(`SELECT schema_name, table_name, comment, database_name
    FROM system.main.duckdb_tables() WHERE database_name = system.main.current_database()`)
  for (const [home = '', name = '', comment = null, database = ''] of rows) {
    const isInSchema = isSame(home, schema) || (home === 'main' && isSame(schema, database))
    const record = isInSchema && isSame(name, table ?? name) && parseTableRecord<Recorded>(comment)
    if (!record) continue
    if (column === undefined)
      record.indexes = record.indexes.filter((each) => !isSame(each.name, index))
    else if (to === undefined) dropColumn(record, column)
    else renameColumn(record, column, to)
    const changed = JSON.stringify({ postgres: record })
    const target = [database, home, name].map(sqlIdentifier).join('.')
    if (changed !== comment) await query(`COMMENT ON TABLE ${target} IS ${sqlString(changed)}`)
  }
}

function namesIn(sql: string): Partial<Record<string, string>> {
  const { tokens } = outlineSql(sql)
  const text = tokens
    .map(({ kind, start, end }, at) => `${kind === 'name' ? `"${at}` : sql.slice(start, end)} `)
    .join('')
  const found: Partial<Record<string, string>> =
    STATEMENTS.map((each) => each.exec(text)).find(Boolean)?.groups ?? {}
  for (const [role, name] of Object.entries(found))
    if (name?.startsWith('"') === true) found[role] = tokens[Number(name.slice(1))]?.text
  return found
}

function isSame(one: string, other = ''): boolean {
  return fold(one) === fold(other)
}

function usesOf(sql: string, column: string): SqlToken[] {
  return outlineSql(sql).tokens.filter(
    ({ text }, at, all) => isSame(text, column) && all[at + 1]?.text !== '(',
  )
}

function dropColumn(record: Recorded, column: string): void {
  record.columns = record.columns.filter(({ name }) => !isSame(name, column))
  record.constraints = record.constraints.filter(
    ({ columns }) => !columns.some((name) => isSame(name, column)),
  )
  record.indexes = record.indexes.filter(({ keys, predicate }) =>
    [...keys, { sql: predicate ?? '' }].every(({ sql }) => usesOf(sql, column).length === 0),
  )
}

function renameColumn({ columns, constraints, indexes }: Recorded, from: string, to: string): void {
  const renamed = (name: string): string => (isSame(name, from) ? to : name)
  const inSql = (sql: string): string =>
    usesOf(sql, from).reduceRight(
      (text, { start, end }) => text.slice(0, start) + sqlIdentifier(to) + text.slice(end),
      sql,
    )
  for (const column of columns) column.name = renamed(column.name)
  for (const key of constraints) if (key.kind !== 'c') key.columns = key.columns.map(renamed)
  for (const index of indexes) {
    for (const key of index.keys) key.sql = inSql(key.sql)
    index.predicate &&= inSql(index.predicate)
  }
}
