/**
 * Records the rows that a statement reads FOR UPDATE or FOR SHARE. A plain query gets the row ids
 * of its tables as further columns, which its client does not see. Any other statement locks all
 * rows of the tables that it reads.
 */
import { DuckDBVector } from '@duckdb/node-api'
import duckdb from '@duckdb/node-bindings'
import { isMapping } from '../../../base/json-fields.ts'
import { encodedName, type LockClause, type LockMode } from '../../../sql/isolation-marks.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { emptyChunk } from '../results/open-result.ts'
import { folded, tableName } from './catalog.ts'
import type { Footprint } from './footprint.ts'
import { planFootprint, type Statement } from './statement-plan.ts'
import type { Writer } from './writer.ts'

type Node = Readonly<Record<string, unknown>>

/** A query that ends with one column of row ids for each of `tables`. */
export interface LockingQuery {
  readonly sql: string
  readonly mode: LockMode
  readonly tables: readonly string[]
}

/** Changes nothing, but keeps checkpoints away as any write does: they renumber the rows. */
const HOLD_ROW_IDS = 'CREATE SCHEMA IF NOT EXISTS main'
/** Higher ids belong to rows that the transaction has added, which no other can see. */
const COMMITTED_ID_MAX = 2n ** 54n

/**
 * Returns the query to run instead of the statement, or locks whole tables and returns null.
 * @throws the engine's own error
 */
export async function prepareLocks(
  writer: Writer,
  statement: Statement,
  locks: readonly LockClause[],
): Promise<LockingQuery | null> {
  if (!writer.footprint.hasLocks) await writer.query(HOLD_ROW_IDS)
  const [only] = locks
  const isPlain = locks.length === 1 && only?.isNested === false
  const query = isPlain ? await lockingQuery(writer, statement, only) : null
  if (query !== null) return query
  const mode = locks.some((lock) => lock.mode === 'update') ? 'update' : 'share'
  const read = await planFootprint(writer.query, statement)
  const tables =
    read?.mayReadAny !== false ? (await writer.view()).catalog.tables.keys() : tablesReadBy(read)
  for (const table of tables) writer.footprint.of(table).lock(mode, 'all')
  return null
}

/** Locks the rows of the whole result of a locking query. */
export function lockRows(
  writer: Writer,
  { mode, tables }: LockingQuery,
  result: duckdb.Result,
): void {
  const firstColumn = duckdb.column_count(result) - tables.length
  for (let index = 0; index < duckdb.result_chunk_count(result); index++) {
    const chunk = duckdb.result_get_chunk(result, index)
    tables.forEach((table, at) => {
      const vector = duckdb.data_chunk_get_vector(chunk, firstColumn + at)
      const ids = DuckDBVector.create(vector, duckdb.data_chunk_get_size(chunk)).toArray()
      const isCommitted = (id: unknown): id is bigint =>
        typeof id === 'bigint' && id < COMMITTED_ID_MAX
      writer.footprint.of(table).lock(mode, ids.filter(isCommitted))
    })
    emptyChunk(chunk)
  }
}

async function lockingQuery(
  writer: Writer,
  { sql, parameters }: Statement,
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
  // New names of columns, or a query of WITH, may hide the row id.
  const isPlain = (table: Node): boolean =>
    table['type'] === 'BASE_TABLE' &&
    table['column_name_alias'] === undefined &&
    !defined.some(({ key }) => folded(key) === folded(String(table['table_name'])))
  if (at === null || !locked.every(isPlain)) return null
  const ids = locked.map(
    (table, index) =>
      `, TRY_CAST(${sqlIdentifier(aliasOf(table))}.rowid AS BIGINT) AS "reedbase row ${index}" `,
  )
  const widened = sql.slice(0, at) + ids.join('') + sql.slice(at)
  // The binder refuses the row id of a view, and one beside an aggregate.
  const read = await planFootprint(writer.query, { sql: widened, parameters })
  if (read === null) return null
  const tables = locked.map((table) => {
    const { path } = table['qualified_name'] as { path: string[] }
    const ending = `.${tableName(path.length > 1 ? path : ['main', ...path])}`
    const found = tablesReadBy(read).filter((name) => `.${name}`.endsWith(ending))
    return found.length === 1 ? found[0] : undefined
  })
  if (tables.length === 0 || !tables.every((name) => name !== undefined)) return null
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

function tablesReadBy({ tables }: Footprint): string[] {
  return [...tables].filter(([, { isRead }]) => isRead).map(([table]) => table)
}
