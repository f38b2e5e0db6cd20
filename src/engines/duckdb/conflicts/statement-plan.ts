/**
 * Asks DuckDB's binder which tables a statement reads and changes, through views, macros and
 * triggers. DuckDB gives no plan for some, such as a MERGE that deletes. Such a statement may have
 * changed in any way each table that it names, or that their triggers name.
 */
import { isMapping } from '../../../base/json-fields.ts'
import { isList, type QueryValue, TypedValue } from '../../../query-protocol/core/query-value.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import { nameValue, sqlIdentifier, sqlString, stringValue } from '../../../sql/quoting.ts'
import type { EngineRequest } from '../../engine.ts'
import { type Catalog, folded, type Query, tableName } from './catalog.ts'
import { BY_DELETE, Footprint, wayInPlace } from './footprint.ts'

export type Statement = Pick<EngineRequest, 'sql' | 'parameters'>

type Operator = Readonly<Record<string, unknown>>

interface TableInfo {
  readonly qualified_name: { readonly path: readonly string[] }
  readonly columns: { readonly columns: readonly ColumnInfo[] }
  readonly constraints?: ReadonlyArray<{ readonly type: string; readonly index?: number }>
}

interface ColumnInfo {
  readonly name: string
  readonly category: string
  readonly type: { readonly id: string }
}

/** A longer statement is planned with the first of its rows only. */
const WHOLE_CHARACTERS_MAX = 1 << 14
const PLANNED_CHARACTERS_MAX = 1 << 20
const STRING_CHARACTERS_MAX = 256
/** A sample value that the binder cannot fold to null, as it folds `nullif(0, 0)`. */
const UNKNOWN = 'system.main.random()'

/** Returns null if DuckDB gives no plan. @throws the engine's own error */
export async function planFootprint(query: Query, statement: Statement): Promise<Footprint | null> {
  const isLong = statement.sql.length > WHOLE_CHARACTERS_MAX
  const sql = withValues(isLong ? withFirstRow(statement.sql) : statement.sql, statement.parameters)
  if (sql.length > PLANNED_CHARACTERS_MAX || sql.includes('\0')) return null
  const [[json = '{}'] = []] = await query(
    `SELECT system.main.json_serialize_plan(${sqlString(sql)}, skip_empty := true, skip_null := true)`,
  )
  const { plans: operators } = JSON.parse(json) as { plans?: Operator[] }
  if (operators === undefined) return null
  const footprint = new Footprint()
  footprint.mayReadAny = isLong
  for (const operator of operators) {
    if (!addOperator(footprint, operator)) return null
    operators.push(...((operator['children'] ?? []) as Operator[]))
  }
  return footprint
}

/** Returns false for an operator that changes a table in an unknown way. */
function addOperator(footprint: Footprint, operator: Operator): boolean {
  const { type, function_data: scanned, table_info: target } = operator
  if (isMapping(scanned) && isMapping(scanned['qualified_name']))
    footprint.of(tableName(scanned['qualified_name']['path'] as string[])).isRead = true
  if (target === undefined) return true
  const { qualified_name: name, columns, constraints = [] } = target as TableInfo
  const stored = columns.columns.filter(({ category }) => category !== 'GENERATED')
  const notNull = constraints.flatMap((one) =>
    one.type === 'NOT_NULL' ? columns.columns[one.index ?? -1] : [],
  )
  const use = footprint.of(tableName(name.path))
  const addStep = (kind: unknown, step: Operator): boolean => {
    const verb = String(kind).replace(/^(?:LOGICAL|MERGE)_/, '')
    const isMoved = verb === 'UPDATE' && step['update_is_del_and_insert'] === true
    use.isAddedTo ||= verb === 'INSERT' || isMoved
    if (verb === 'DELETE' || isMoved) use.ways.add(BY_DELETE)
    else if (verb === 'UPDATE') {
      const updated = (step['columns'] as number[]).map((index) => stored[index] as ColumnInfo)
      use.ways.add(wayInPlace(updated.map((column) => folded(column.name))))
      use.mayWriteNull ||= updated.some((one) => !notNull.includes(one) || one.type.id === 'STRUCT')
    }
    return /^(?:INSERT|UPDATE|DELETE|DO_NOTHING|ERROR)$/.test(verb)
  }
  if (type !== 'LOGICAL_MERGE_INTO')
    return (operator['action_type'] ?? 'THROW') === 'THROW' && addStep(type, operator)
  const actions = operator['actions'] as ReadonlyArray<{ readonly value?: readonly Operator[] }>
  return actions.flatMap(({ value = [] }) => value).every((one) => addStep(one['action_type'], one))
}

/** Stands in for a plan. Neither a view nor a macro can change rows, but a trigger can. */
export function namedFootprint({ tables }: Catalog, sql: string): Footprint {
  const footprint = new Footprint()
  footprint.mayReadAny = true
  const byName = Map.groupBy(tables, ([, { name }]) => name)
  // The lexer does not decode the escapes of U&"…".
  const names = /u&["']/i.test(sql) ? new Set(byName.keys()) : namesIn(sql)
  for (const name of names)
    for (const [table, { types, triggers }] of byName.get(name) ?? []) {
      const use = footprint.of(table)
      use.isRead = true
      use.addAllWays(types.keys())
      for (const other of namesIn(triggers.join(' '))) names.add(other)
    }
  return footprint
}

export function namesIn(sql: string): Set<string> {
  const names = new Set<string>()
  const lexer = new SqlLexer(sql, 'duckdb')
  while (lexer.next() !== null) {
    const { kind, text } = lexer
    if (kind === 'word') names.add(folded(text))
    else if (kind === 'name') names.add(folded(nameValue(text)))
    else if (kind === 'string') names.add(folded(stringValue(text) ?? ''))
  }
  return names
}

/** Writes the parameters into the text, because DuckDB plans few statements without them. */
export function withValues(sql: string, parameters: readonly QueryValue[]): string {
  if (parameters.length === 0) return sql
  const lexer = new SqlLexer(sql, 'duckdb')
  const names = new Map<string, number>()
  let text = ''
  let from = 0
  let count = 0
  while (lexer.next() !== null) {
    const { kind, start, end } = lexer
    if (kind !== 'parameter' && kind !== 'operator' && !lexer.isMark('$')) continue
    const marks = /\?(\d*)|\$(\w+)/g
    // An operator may hold several question marks, and a name or number may follow its mark.
    for (const found of sql.slice(start, end + STRING_CHARACTERS_MAX).matchAll(marks)) {
      if (start + found.index >= end) break
      const name = (found[1] ?? found[2] ?? '').toLowerCase()
      const number = /^\d+$/.test(name) ? Number(name) : (names.get(name) ?? count + 1)
      if (name !== '') names.set(name, number)
      count = Math.max(count, number)
      text += `${sql.slice(from, start + found.index)} ${sampleOf(parameters[number - 1] ?? null)} `
      from = start + found.index + found[0].length
    }
  }
  return text + sql.slice(from)
}

/** Spells a value of the parameter's type. A null would let the binder drop its neighbours. */
function sampleOf(value: QueryValue): string {
  if (typeof value === 'string')
    return sqlString(value.slice(0, STRING_CHARACTERS_MAX).replaceAll('\0', ''))
  if (typeof value === 'number' && !Number.isSafeInteger(value)) return UNKNOWN
  if (value === null || typeof value !== 'object') return `(${String(value)})`
  if (value instanceof Date) return `system.main.to_timestamp(${UNKNOWN})`
  if (value instanceof Uint8Array) return `${UNKNOWN}::VARCHAR::BLOB`
  if (value instanceof TypedValue)
    return `CAST(${value.value === null ? 'NULL' : `${UNKNOWN}::VARCHAR`} AS ${value.type})`
  if (isList(value)) {
    const items = value.filter((item) => item !== null)
    // Each string may name a table.
    const samples = typeof items[0] === 'string' ? items : [items[0] ?? null]
    return `[${samples.map(sampleOf).join()}]`
  }
  const fields = Object.entries(value).map(
    ([name, of]) => `${sqlIdentifier(name)}: ${sampleOf(of)}`,
  )
  return `{${fields.join(', ')}}`
}

/** Drops all rows of each VALUES list but the first. */
function withFirstRow(sql: string): string {
  const lexer = new SqlLexer(sql, 'duckdb')
  let text = ''
  let from = 0
  const skipRow = (): number => {
    let depth = 1
    while (depth > 0 && lexer.next() !== null)
      depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    return lexer.end
  }
  const isNext = (mark: string): boolean => lexer.next() !== null && lexer.isMark(mark)
  while (lexer.next() !== null) {
    if (lexer.keyword !== 'VALUES' || !isNext('(')) continue
    const firstEnd = skipRow()
    text += sql.slice(from, firstEnd)
    for (from = firstEnd; isNext(',') && isNext('(');) from = skipRow()
  }
  return text + sql.slice(from)
}
