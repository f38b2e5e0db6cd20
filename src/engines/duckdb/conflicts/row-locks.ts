/**
 * Records the rows that a statement reads FOR UPDATE or FOR SHARE. A plain query gets the row ids
 * of its tables as further columns, which its client does not see. Any other statement locks all
 * rows of the tables that it reads.
 *
 * An update gives a row a new id, unless it works in place and so claims the whole table. So a
 * transaction has not changed a locked row as long as it sees the row's id.
 */
import { DuckDBVector } from '@duckdb/node-api'
import duckdb from '@duckdb/node-bindings'
import { isMapping } from '../../../base/json-fields.ts'
import { encodedName, type LockClause, type LockMode } from '../../../sql/isolation-marks.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { strings } from '../raw-database.ts'
import { emptyChunk } from '../results/open-result.ts'
import type { Query } from '../schema-version.ts'
import { estimateRows } from '../statements/estimate-rows.ts'
import { tablesRead } from '../statements/read-tables.ts'
import { ANY } from '../statements/table-uses.ts'
import { fold } from '../../../sql/names.ts'
import { conflictError, withTriggers } from './find-conflict.ts'
import type { TableUse } from './footprint.ts'
import type { Writer, WriterStatement } from './writer.ts'

type Node = Readonly<Record<string, unknown>>

/** A query that ends with one column of row ids for each of `tables`. */
export interface LockingQuery {
  readonly sql: string
  readonly mode: LockMode
  readonly tables: ReadonlyArray<{ readonly table: string; readonly inSql: string }>
}

/** Changes nothing, but keeps checkpoints away as any write does: they renumber the rows. */
const HOLD_ROW_IDS = 'CREATE SCHEMA IF NOT EXISTS main'
/** Higher ids belong to rows that the transaction has added, which no other can see. */
const COMMITTED_ID_MAX = 2n ** 54n
/** More locked rows of one table count as all of its rows. */
const LOCKED_ROWS_MAX = 10_000

/**
 * Returns the query to run instead of the statement, or locks whole tables and returns null.
 * @throws the engine's own error
 */
export async function prepareLocks(
  writer: Writer,
  statement: WriterStatement,
): Promise<LockingQuery | null> {
  if (!writer.footprint.has(ANY, 'lock rows')) await writer.query(HOLD_ROW_IDS)
  const [only, ...more] = statement.marks.locks
  const isPlain = more.length === 0 && only?.isNested === false && !writer.changesSchema
  const query = isPlain ? await lockingQuery(writer, statement, only) : null
  const tables = query?.tables.map(({ table }) => table) ??
    (await tablesRead(statement.outline, writer)) ?? [ANY]
  const whole = statement.marks.locksTables ? 'lock table' : 'lock all'
  await writer.claim(tables.map((table) => [table, query === null ? whole : 'lock rows']))
  return query
}

/** Locks the rows of a locking query's whole result. @throws MeshError ERR_TRANSACTION_CONFLICT */
export async function lockRows(
  writer: Writer,
  { mode, tables }: LockingQuery,
  result: duckdb.Result,
): Promise<void> {
  for (const [at, { table, inSql }] of tables.entries()) {
    const ids = rowIdsIn(result, duckdb.column_count(result) - tables.length + at)
    const locked = writer.locks.get(inSql) ?? { table, update: new Set(), share: new Set() }
    if (locked[mode].size + ids.length > LOCKED_ROWS_MAX) await writer.claim([[table, 'lock all']])
    else if (ids.length > 0) {
      for (const id of ids) locked[mode].add(id)
      writer.locks.set(inSql, locked)
      const isLocked = writer.others
        .flatMap(({ locks }) => [...locks.values()].filter((held) => held.table === table))
        .some(({ update, share }) =>
          ids.some((id) => update.has(id) || (mode === 'update' && share.has(id))),
        )
      if (isLocked || (await areChanged(writer, table, inSql, ids))) throw rowConflict(table)
    }
  }
}

/**
 * Call it before a statement. Returns the check, for after it, that it has changed no row that
 * another writer has locked; null if it cannot have.
 */
export async function guardLocks(
  writer: Writer,
  changes: readonly TableUse[],
): Promise<(() => Promise<void>) | null> {
  const all = writer.others.flatMap(({ locks }) => [...locks])
  if (all.length === 0 || changes.length === 0) return null
  const changed = await withTriggers(changes, writer)
  const checks: Array<() => Promise<void>> = []
  for (const [inSql, { table, update, share }] of all) {
    if (!changed.has(table, 'update', 'delete')) continue
    const ids = [...update, ...share]
    const before = await countRows(writer.query, inSql, ids)
    checks.push(async () => {
      if ((await countRows(writer.query, inSql, ids)) !== before) throw rowConflict(table)
    })
  }
  return async () => {
    for (const check of checks) await check()
  }
}

/** Whether an open writer or a later commit may have changed the rows. */
async function areChanged(
  writer: Writer,
  table: string,
  inSql: string,
  ids: readonly bigint[],
): Promise<boolean> {
  const lacksOne = async (uses: Iterable<TableUse>, query: Query): Promise<boolean> =>
    (await withTriggers(uses, writer)).has(table, 'update', 'delete') &&
    (await countRows(query, inSql, ids)) !== ids.length
  for (const { footprint, visit } of writer.others)
    if (await lacksOne(footprint, visit)) return true
  return await lacksOne(writer.unseen, (sql) =>
    writer.writers.outside(async (connection) => strings(await duckdb.query(connection, sql))),
  )
}

async function countRows(query: Query, inSql: string, ids: readonly bigint[]): Promise<number> {
  return (await query(`SELECT 1 FROM ${inSql} WHERE rowid IN (${ids.join()})`)).length
}

function rowConflict(table: string): Error {
  return conflictError(`has changed or locked the same row of ${table}`)
}

/** Returns the distinct ids of committed rows in a column, or too many to lock. */
function rowIdsIn(result: duckdb.Result, column: number): bigint[] {
  const ids = new Set<bigint>()
  for (let at = 0; at < duckdb.result_chunk_count(result) && ids.size <= LOCKED_ROWS_MAX; at++) {
    const chunk = duckdb.result_get_chunk(result, at)
    const vector = duckdb.data_chunk_get_vector(chunk, column)
    for (const id of DuckDBVector.create(vector, duckdb.data_chunk_get_size(chunk)).toArray())
      if (typeof id === 'bigint' && id < COMMITTED_ID_MAX) ids.add(id)
    emptyChunk(chunk)
  }
  return [...ids]
}

async function lockingQuery(
  writer: Writer,
  { sql, parameters }: WriterStatement,
  { mode, names }: LockClause,
): Promise<LockingQuery | null> {
  const parse = `SELECT system.main.json_serialize_sql(${sqlString(sql)}, skip_empty := true)`
  const [[json = '{}'] = []] = await writer.query(parse)
  const node = (JSON.parse(json) as { statements?: [{ node: Node }] }).statements?.[0].node
  const modifiers = (node?.['modifiers'] ?? []) as Node[]
  const isDistinct = modifiers.some(({ type }) => type === 'DISTINCT_MODIFIER')
  // A further column would change the groups of DISTINCT and of GROUP BY ALL.
  const isGrouped = isDistinct || node?.['aggregate_handling'] !== 'STANDARD_HANDLING'
  if (node?.['type'] !== 'SELECT_NODE' || isGrouped) return null
  const defined = ((node['cte_map'] as Node)['map'] ?? []) as ReadonlyArray<{ key: string }>
  const aliasOf = (table: Node): string => String(table['alias'] ?? table['table_name'])
  const locked = joinedTables(node['from_table']).filter(
    (table) => names.length === 0 || names.includes(encodedName(aliasOf(table))),
  )
  const at = fromPosition(sql)
  const withoutRowIds = await writer.schema.list('withoutRowIds', writer.query)
  const nameOf = (table: Node): string => fold(String(table['table_name']))
  // A column, new names of columns, or a query of WITH may hide the row id.
  const isPlain = (table: Node): boolean =>
    table['type'] === 'BASE_TABLE' &&
    table['column_name_alias'] === undefined &&
    !withoutRowIds.has(nameOf(table)) &&
    !defined.some(({ key }) => fold(key) === nameOf(table))
  if (at === null || locked.length === 0 || !locked.every(isPlain)) return null
  const ids = locked.map(
    (table, index) =>
      `, TRY_CAST(${sqlIdentifier(aliasOf(table))}.rowid AS BIGINT) AS "reedbase row ${index}" `,
  )
  const widened = sql.slice(0, at) + ids.join('') + sql.slice(at)
  // The binder refuses the row id of a view, and one beside an aggregate.
  const rows = await writer.writers.outside((on) => estimateRows(on, { sql: widened, parameters }))
  if (rows === null) return null
  const tables = locked.map((table) => {
    const { path } = table['qualified_name'] as { path: string[] }
    return { table: nameOf(table), inSql: path.map(sqlIdentifier).join('.') }
  })
  return { sql: widened, mode, tables }
}

function joinedTables(from: unknown): Node[] {
  if (!isMapping(from)) return []
  return from['type'] === 'JOIN' ? [from['left'], from['right']].flatMap(joinedTables) : [from]
}

/** Finds the end of the outermost list of results. */
function fromPosition(sql: string): number | null {
  const lexer = new SqlLexer(sql, 'duckdb')
  let depth = 0
  for (let before = ''; lexer.next() !== null; before = lexer.keyword || lexer.text) {
    depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    if (depth === 0 && lexer.keyword === 'FROM' && !['DISTINCT', 'AS', '.'].includes(before))
      return lexer.start
  }
  return null
}
