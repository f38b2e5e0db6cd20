/** INSERT, UPDATE, DELETE and MERGE. */
import { sqlString } from '../../../../sql/quoting.ts'
import { fold } from '../../../../sql/names.ts'
import { checkIdentities } from '../../schema/identities.ts'
import { REPEATS_KEY } from '../../schema/upserts.ts'
import { type Fields, listOf, unwrap } from '../../syntax/syntax-tree.ts'
import { assign } from '../casts.ts'
import { checkSpelling, getColumn } from '../columns.ts'
import {
  expectOnly,
  innerScope,
  NotPostgres,
  type Query,
  type Scope,
  type Source,
  unsupportedSyntax,
  valueOf,
} from '../context.ts'
import { conditionOf } from '../expressions.ts'
import { isVolatile, nameSql, refusalSql } from '../sql-text.ts'
import { fieldsOf, sqlOf, withColumns } from '../subqueries.ts'
import { type Field, spellingOf } from '../types.ts'
import {
  type From,
  fromOf,
  itemOf,
  relationName,
  tableOf,
  withFrom,
  withRowNumbers,
} from './from.ts'
import { clauseSql, rowsOf, targetsOf, targetsSql } from './select.ts'
import { checkSharedDefaults } from './sequence-calls.ts'
import { type GivenRows, givenValues, inGivenOrder, tellingColumns } from './upsert-order.ts'

const SHARED = 'relation withClause returningClause'
const CAST_ROWS_MAX = 100
const MERGES_TWICE = 'MERGE command cannot affect row a second time'

/** Writes a statement up to its RETURNING. Also returns the scope of that clause. */
type Change = (fields: Fields, table: From, scope: Scope, showsOrder: boolean) => Written
type Written = readonly [sql: string, returning: Scope, given?: GivenRows | undefined]

const CHANGES: Readonly<Record<string, readonly [known: string, Change]>> = {
  InsertStmt: ['cols selectStmt onConflictClause override', insertOf],
  UpdateStmt: ['targetList fromClause whereClause', updateOf],
  DeleteStmt: ['usingClause whereClause', deleteOf],
  MergeStmt: ['sourceRelation joinCondition mergeWhenClauses', mergeOf],
}

export const CHANGE_KINDS: readonly string[] = Object.keys(CHANGES)

/** @param fields the fields of a statement whose WITH is in `outer` already */
export function changeOf(kind: string, fields: Fields, outer: Scope, isNested: boolean): Query {
  const [known, change] = CHANGES[kind] ?? []
  if (change === undefined) throw unsupportedSyntax(kind)
  expectOnly(fields, `${SHARED} ${known}`)
  const table = tableOf(fields['relation'] as Fields, { ...outer, queries: new Map() })
  const { context } = outer
  const stored = context.relation(relationName(fields['relation'] as Fields, context))
  checkIdentities(fields, stored, (query) => context.query(query, innerScope(outer)).columns.length)
  if (kind === 'InsertStmt') checkSharedDefaults(fields, stored, context)
  const target =
    kind === 'InsertStmt' ? table : withRowNumbers(table, fields['relation'] as Fields, outer)
  const [sql, scope, given] = change(
    fields,
    target,
    innerScope(outer),
    !isNested && 'returningClause' in fields,
  )
  const returning = (fields['returningClause'] ?? {}) as Fields
  expectOnly(returning, 'exprs')
  const returningSql = (list: readonly Field[]): string =>
    `${sql} RETURNING ${context.parameters.inlined(targetsSql(list))}`
  const sqlWith = (list: readonly Field[]): string => {
    if (list.length === 0) return sql
    if (given === undefined) return returningSql(list)
    return inGivenOrder(given, list, stored.numbered?.[0]?.column, returningSql)
  }
  return { columns: targetsOf(returning['exprs'], scope), isPlain: true, sqlWith }
}

/** Returns the column that a `ResTarget` sets. */
function targetOf(node: unknown, table: From): Field {
  const [, fields] = unwrap(node)
  const column = getColumn(table.columns, String(fields['name']))
  checkSpelling(String(fields['name']), column)
  if ('indirection' in fields) throw unsupportedSyntax('setting a part of a column')
  return column
}

function assignedSql(node: unknown, column: Field, scope: Scope): string {
  if (unwrap(node)[0] === 'SetToDefault') return 'DEFAULT'
  return assign(valueOf(node, scope), column.type, scope.context).sql
}

/** Returns the columns that get `count` values. Without a list, those are the first ones. */
function filledColumns(list: unknown, count: number, table: From): readonly Field[] {
  const named = listOf(list).map((node) => targetOf(node, table))
  const columns = named.length > 0 ? named : table.columns.slice(0, count)
  if (columns.length !== count) throw new NotPostgres('other values than columns')
  return columns
}

function namesSql(columns: readonly Field[]): string {
  return `(${columns.map(({ name }) => nameSql(name)).join(', ')})`
}

/** Leaves the cast of a constant to DuckDB, whose parser is slow for thousands of casts. */
function bareSql(node: unknown, column: Field, scope: Scope): string {
  if (unwrap(node)[0] !== 'A_Const') return assignedSql(node, column, scope)
  const value = valueOf(node, scope)
  const { sql } = assign(value, column.type, scope.context)
  const constant = spellingOf(value)
  if (constant === null) return 'NULL'
  if (/^(?:int\d|numeric|float)/.test(column.type.name) && /^-?[\d.]+$/.test(constant ?? ''))
    return `'${constant}'`
  const literal = value.type.name === 'unknown' ? /^CAST\(('[^']*') AS [\w ]+\)$/.exec(sql) : null
  return literal?.[1] ?? sql
}

function rowsSql(
  list: unknown,
  rows: ReadonlyArray<readonly unknown[]>,
  table: From,
  scope: Scope,
): string {
  const columns = filledColumns(list, rows[0]?.length ?? 0, table)
  // DuckDB takes not even DEFAULT for a generated column.
  const given = columns.flatMap((column, at) =>
    rows.every((row) => unwrap(row[at])[0] === 'SetToDefault') ? [] : { ...column, at },
  )
  if (given.length === 0 && rows.length <= 1) return 'DEFAULT VALUES'
  if (given.length === 0) given.push({ ...(columns[0] as Field), at: 0 })
  const write = rows.length > CAST_ROWS_MAX ? bareSql : assignedSql
  const tuples = rows.map((row) => given.map((column) => write(row[column.at], column, scope)))
  return `${namesSql(given)} VALUES ${tuples.map((tuple) => `(${tuple.join(', ')})`).join(', ')}`
}

/** Writes the rows of an INSERT. With `keepsOrder`, it also says how to find their positions. */
function sourceSql(
  { cols, selectStmt, onConflictClause }: Fields,
  table: From,
  scope: Scope,
  keepsOrder: boolean,
): readonly [string, GivenRows?] {
  const [, select] = unwrap(selectStmt)
  const conflict = (onConflictClause ?? {}) as Fields
  const key = keyOf(conflict['infer'], table)
  if (Object.keys(select).every((name) => /^(?:valuesLists|op|limitOption)$/.test(name))) {
    const rows = rowsOf(select)
    const sql = rowsSql(cols, rows, table, scope)
    if (!keepsOrder || rows.length < 2) return [sql]
    const columns = filledColumns(cols, rows[0]?.length ?? 0, table)
    const valuesOf = (column: Field): string[] =>
      rows.map((row) => assignedSql(row[columns.indexOf(column)], column, scope))
    return [sql, givenValues(columns, valuesOf, key, conflict)]
  }
  const query = scope.context.query(selectStmt, scope)
  const columns = filledColumns(cols, query.columns.length, table)
  const assigned = sqlOf(
    withColumns(query, (value, at) => assign(value, (columns[at] as Field).type, scope.context)),
  )
  const names = namesSql(columns)
  const mayRepeatKey =
    conflict['action'] === 'ONCONFLICT_UPDATE' &&
    key.length > 0 &&
    key.every((column) => columns.includes(column))
  if (!mayRepeatKey && !keepsOrder) return [`${names} (${assigned})`]
  // DuckDB would keep the first row for each key, and drop the others.
  const repeats = `EXISTS (SELECT 1 FROM rows_ GROUP BY ${namesSql(key)} HAVING count(*) > 1)`
  const guard = ` WHERE CASE WHEN ${repeats} THEN ${refusalSql(REPEATS_KEY)} ELSE true END`
  const read = `SELECT * FROM rows_${mayRepeatKey ? guard : ''}`
  const rows = `rows_ ${names} AS MATERIALIZED (${assigned})`
  if (!keepsOrder) return [`${names} (WITH ${rows} ${read})`]
  return [`${names} (${read})`, { rows, ...tellingColumns(columns, columns, key, conflict) }]
}

/** Returns the columns that ON CONFLICT names. */
function keyOf(infer: unknown, table: From): Field[] {
  const target = (infer ?? {}) as Fields
  expectOnly(target, 'indexElems')
  return listOf(target['indexElems']).map((node) => {
    expectOnly(unwrap(node)[1], 'name ordering nulls_ordering')
    return targetOf(node, table)
  })
}

function insertOf(fields: Fields, table: From, empty: Scope, showsOrder: boolean): Written {
  if (fields['override'] === 'OVERRIDING_USER_VALUE')
    throw unsupportedSyntax('OVERRIDING USER VALUE')
  const scope = withFrom(empty, table)
  const conflict = fields['onConflictClause'] as Fields | undefined
  const [source, given] = sourceSql(fields, table, empty, showsOrder && conflict !== undefined)
  const ending = conflict ? conflictSql(conflict, table, scope) : ''
  return [`INSERT INTO ${table.sql} ${source}${ending}`, scope, given]
}

function conflictSql(clause: Fields, table: From, outer: Scope): string {
  expectOnly(clause, 'action infer targetList whereClause')
  const key = keyOf(clause['infer'], table)
  const start = ` ON CONFLICT ${key.length === 0 ? '' : `${namesSql(key)} `}DO`
  if (clause['action'] === 'ONCONFLICT_NOTHING') return `${start} NOTHING`
  const columns = table.columns.map((each) => ({ ...each, sql: `excluded.${nameSql(each.name)}` }))
  const scope = withFrom(outer, { sources: [{ alias: 'excluded', columns }], columns: [] })
  const set = setSql(assignmentsOf(clause['targetList'], table, scope))
  return `${start} UPDATE ${set}${clauseSql('WHERE', clause['whereClause'], scope)}`
}

/** An item of SET, in DuckDB's SQL. */
type Assignment = readonly [column: string, value: string]

function setSql(assignments: readonly Assignment[]): string {
  return `SET ${assignments.map((pair) => pair.join(' = ')).join(', ')}`
}

function assignmentsOf(list: unknown, table: From, scope: Scope): Assignment[] {
  return listOf(list).map((target) => {
    const column = targetOf(target, table)
    const { val: node } = unwrap(target)[1]
    const [kind, several] = unwrap(node)
    const sql =
      kind === 'MultiAssignRef'
        ? oneOfSeveral(several, column, scope)
        : assignedSql(node, column, scope)
    return [nameSql(column.name), sql]
  })
}

/** Returns the value for one column of `SET (a, b) = …`. */
function oneOfSeveral({ source, colno, ncolumns }: Fields, column: Field, scope: Scope): string {
  const [[kind, fields], at, { context }] = [unwrap(source), Number(colno) - 1, scope]
  if (kind === 'RowExpr' && listOf(fields['args']).length === ncolumns)
    return assignedSql(listOf(fields['args'])[at], column, scope)
  if (kind !== 'SubLink') throw unsupportedSyntax('this row in SET')
  const query = withColumns(context.query(fields['subselect'], scope), (value, position) =>
    position === at ? assign(value, column.type, context) : value,
  )
  if (query.columns.length !== ncolumns) throw new NotPostgres('other values than columns')
  if (isVolatile(sqlOf(query))) context.differs('DuckDB runs the query of SET once for each column')
  context.limits.spend(query.columns.length)
  return (fieldsOf(query)[at] as Field).sql
}

function updateOf(fields: Fields, table: From, empty: Scope): readonly [string, Scope] {
  const [from, scope] = fromOf(fields['fromClause'], withFrom(empty, table))
  const where = clauseSql('WHERE', fields['whereClause'], scope)
  const set = assignmentsOf(fields['targetList'], table, scope)
  if (from === '') return [`UPDATE ${table.sql} ${setSql(set)}${where}`, scope]
  // DuckDB would update, count and return a row once for each match. PostgreSQL uses only one.
  const rowId = rowIdOf(fields['relation'] as Fields, table, scope)
  // Without row ids, all columns tell the rows apart: equal rows have equal matches.
  const [identity, equals] =
    rowId === null ? [table.columns.map(({ sql }) => sql), 'IS NOT DISTINCT FROM'] : [[rowId], '=']
  const items = [
    ...identity.map((sql, at) => `${sql} AS row_${at}`),
    ...set.flatMap(([, sql], at) => (sql === 'DEFAULT' ? [] : `${sql} AS value_${at}`)),
  ]
  const matches = `SELECT DISTINCT ON (${identity.join(', ')}) ${items.join(', ')} FROM ${table.sql}, ${from}${where}`
  const chosen = set.map(([column, sql], at): Assignment => [
    column,
    sql === 'DEFAULT' ? sql : `match_.value_${at}`,
  ])
  const isSameRow = identity.map((sql, at) => `(${sql} ${equals} match_.row_${at})`)
  return [
    `UPDATE ${table.sql} ${setSql(chosen)} FROM (${matches}) AS match_ WHERE ${isSameRow.join(' AND ')}`,
    scope,
  ]
}

/** Returns the id of a row of the changed table; null if a column named `rowid` hides it. */
function rowIdOf(relation: Fields, { columns, sources }: From, { context }: Scope): string | null {
  if (columns.some(({ name }) => fold(name) === 'rowid')) return null
  const { alias } = sources[0] as Source
  return `${'alias' in relation ? nameSql(alias) : relationName(relation, context)}.rowid`
}

function deleteOf(fields: Fields, table: From, empty: Scope): readonly [string, Scope] {
  const [from, scope] = fromOf(fields['usingClause'], withFrom(empty, table))
  const where = clauseSql('WHERE', fields['whereClause'], scope)
  return [`DELETE FROM ${table.sql}${from && ` USING ${from}`}${where}`, scope]
}

interface MergeClause {
  readonly when: string
  readonly condition: string | null
  readonly action: string
}

function mergeOf(fields: Fields, table: From, empty: Scope): readonly [string, Scope] {
  const source = itemOf(fields['sourceRelation'], empty)
  const both = withFrom(withFrom(empty, table), source)
  const clauses = listOf(fields['mergeWhenClauses']).map((node): MergeClause => {
    const [, clause] = unwrap(node)
    expectOnly(clause, 'matchKind commandType override condition targetList values')
    if (clause['override'] === 'OVERRIDING_USER_VALUE')
      throw unsupportedSyntax('OVERRIDING USER VALUE')
    const when = String(clause['matchKind']).replace('MERGE_', '').replaceAll('_', ' ')
    const scope =
      when === 'WHEN MATCHED' ? both : withFrom(empty, when.endsWith('TARGET') ? source : table)
    const condition = 'condition' in clause ? conditionOf(clause['condition'], scope) : null
    return { when, condition, action: actionSql(clause, table, scope) }
  })
  const on = conditionOf(fields['joinCondition'], both)
  const written = [...secondChangeGuard(clauses, source, on), ...clauses].map(
    ({ when, condition, action }) =>
      `${when}${condition === null ? '' : ` AND ${condition}`} THEN ${action}`,
  )
  return [`MERGE INTO ${table.sql} USING ${source.sql} ON ${on} ${written.join(' ')}`, both]
}

/** Returns a clause that fails, as PostgreSQL does, if several matches would change one row. */
function secondChangeGuard(
  clauses: readonly MergeClause[],
  source: From,
  on: string,
): MergeClause[] {
  const when = 'WHEN MATCHED'
  const matched = clauses.filter((clause) => clause.when === when)
  if (matched.every(({ action }) => action === 'DO NOTHING')) return []
  const changes = matched.map(
    ({ condition, action }) => `WHEN ${condition ?? 'true'} THEN ${action !== 'DO NOTHING'}`,
  )
  const count = `SELECT count(*) FROM ${source.sql} WHERE (${on}) AND CASE ${changes.join(' ')} END`
  const condition = `CASE WHEN (${count}) > 1 THEN error(${sqlString(MERGES_TWICE)}) END`
  return [{ when, condition, action: 'DO NOTHING' }]
}

function actionSql({ commandType, targetList, values }: Fields, table: From, scope: Scope): string {
  if (commandType === 'CMD_UPDATE')
    return `UPDATE ${setSql(assignmentsOf(targetList, table, scope))}`
  if (commandType === 'CMD_INSERT')
    return `INSERT ${rowsSql(targetList, [listOf(values)], table, scope)}`
  return commandType === 'CMD_DELETE' ? 'DELETE' : 'DO NOTHING'
}
