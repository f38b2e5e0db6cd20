/** SELECT, VALUES, and UNION and its relatives. */
import { lockMark } from '../../../../sql/isolation-marks.ts'
import { isSameName } from '../../../../sql/schema/table.ts'
import { columnName } from '../../syntax/column-names.ts'
import { type Fields, findAll, listOf, namesOf, unwrap } from '../../syntax/syntax-tree.ts'
import { convert, expectSortable, type KeyUse, unify } from '../casts.ts'
import { columnOf, hasExactly, named, starOf } from '../columns.ts'
import {
  type Context,
  expectOnly,
  innerScope,
  NotPostgres,
  type Query,
  type Scope,
  unsupportedSyntax,
  valueOf,
} from '../context.ts'
import { conditionOf } from '../expressions.ts'
import { padsDiffer } from '../lengths.ts'
import { hasOtherForms } from '../numerics.ts'
import { groupKey, keyOf, orderSql, windowSql } from '../ordering.ts'
import { isVolatile, listSql, nameSql, refusalSql } from '../sql-text.ts'
import { sqlOf, withColumns } from '../subqueries.ts'
import { type Field, INT8, type Value } from '../types.ts'
import { fromOf } from './from.ts'

const SHARED = 'op withClause sortClause limitOption limitCount limitOffset'

/** @param fields the fields of a `SelectStmt`, whose WITH is in `outer` already */
export function selectOf(fields: Fields, outer: Scope): Query {
  if ('valuesLists' in fields) return valuesOf(fields, outer)
  if (fields['op'] === 'SETOP_NONE') return plainSelectOf(fields, outer)
  const side = (name: string): Query => outer.context.query({ SelectStmt: fields[name] }, outer)
  return setOperationOf(fields, side('larg'), side('rarg'), outer)
}

/** Translates the list of SELECT or RETURNING. */
export function targetsOf(list: unknown, scope: Scope): Field[] {
  let expanded = 0
  return listOf(list).flatMap((target) => {
    const { name, val: node } = unwrap(target)[1]
    const [kind, fields] = unwrap(node)
    const star = starOf(node, scope)
    expanded += star?.length ?? 0
    scope.context.limits.checkWidth(expanded)
    if (star !== null) return star
    if (kind === 'ColumnRef' && name === undefined) return columnOf(fields, scope)
    return { ...valueOf(node, scope), name: typeof name === 'string' ? name : columnName(node) }
  })
}

export function targetsSql(columns: readonly Field[]): string {
  const written = columns.map(({ sql, name }) =>
    sql === nameSql(name) || sql.endsWith(`.${nameSql(name)}`) ? sql : `${sql} AS ${nameSql(name)}`,
  )
  return written.join(', ')
}

export function clauseSql(keyword: string, node: unknown, scope: Scope): string {
  return node === undefined ? '' : ` ${keyword} ${conditionOf(node, scope)}`
}

/** Leaves the table's name out of a query on one table, where it has no result of the same name. */
function withShortNames(scope: Scope, fields: Fields): Scope {
  if (scope.sources.length !== 1 || scope.sources[0]?.schema === undefined) return scope
  const results = listOf(fields['targetList']).flatMap((target) => {
    const { name, val: node } = unwrap(target)[1]
    if (typeof name === 'string') return name
    return unwrap(node)[0] === 'ColumnRef' ? [] : columnName(node)
  })
  return { ...scope, isClear: (column) => !results.some((name) => isSameName(name, column)) }
}

function plainSelectOf(fields: Fields, outer: Scope): Query {
  expectOnly(
    fields,
    `${SHARED} distinctClause targetList fromClause whereClause groupClause havingClause windowClause lockingClause`,
  )
  const [from, whole] = fromOf(fields['fromClause'], { ...innerScope(outer), select: fields })
  const scope = withShortNames(whole, fields)
  const columns = targetsOf(fields['targetList'], scope)
  if (columns.length === 0) {
    if (outer.outer === null) throw unsupportedSyntax('a result without columns')
    columns.push({ name: 'none', sql: '1', type: INT8 })
  }
  const keys = new Keys(columns, scope)
  const windows = listOf(fields['windowClause']).map((each) => {
    const [, window] = unwrap(each)
    return `${nameSql(String(window['name']))} AS ${windowSql(window, scope)}`
  })
  const groupedBefore = scope.context.grouped.size
  const groups = keys.groupsSql(fields['groupClause'])
  if (scope.context.grouped.size > groupedBefore) return plainSelectOf(fields, outer)
  const distinct = keys.distinctSql(fields['distinctClause'])
  const rest = [
    from && ` FROM ${from}`,
    clauseSql('WHERE', fields['whereClause'], scope),
    groups && ` GROUP BY ${groups}`,
    clauseSql('HAVING', fields['havingClause'], whole),
    windows.length === 0 ? '' : ` WINDOW ${windows.join(', ')}`,
    keys.splitGuardSql(fields),
    orderSql(fields['sortClause'], (node) => keys.sortSql(node)),
    limitSql(fields, outer),
    ...listOf(fields['lockingClause']).map((each) => lockSql(unwrap(each)[1])),
  ].join('')
  const isStar = (list: readonly Field[]): boolean =>
    scope.isClear !== undefined &&
    scope.sources[0]?.units === undefined &&
    !scope.context.isStored &&
    targetsSql(list) === targetsSql(scope.columns)
  const sqlWith = (list: readonly Field[]): string =>
    `SELECT ${distinct}${isStar(list) ? '*' : targetsSql(list)}${rest}`
  return { columns, isPlain: !keys.usesResults, sqlWith }
}

/** Writes the keys of GROUP BY, DISTINCT and ORDER BY, which may name results of the query. */
class Keys {
  readonly #columns: readonly Field[]
  readonly #scope: Scope
  readonly #groups: Value[] = []
  usesResults = false

  constructor(columns: readonly Field[], scope: Scope) {
    this.#columns = columns
    this.#scope = scope
  }

  sortSql(node: unknown, use: KeyUse = 'sorts'): string {
    this.#countSearch()
    const result = resultOf(node, this.#columns)
    const name = bareName(node)
    const isInput =
      result === undefined || (result.name !== name && hasExactly(this.#scope.columns, name))
    return isInput ? this.#expressionSql(node, use) : this.#positionSql(result, use)
  }

  distinctSql(clause: unknown): string {
    const keys = listOf(clause).filter((node) => unwrap(node)[0] !== '')
    if (keys.length > 0)
      return `DISTINCT ON (${keys.map((key) => this.sortSql(key, 'groups')).join(', ')}) `
    if (clause === undefined) return ''
    const values = this.#columns.map(groupKey)
    for (const value of values) expectSortable(value, this.#scope.context, 'groups')
    this.usesResults = true
    if (!this.#columns.some(isJsonb)) return 'DISTINCT '
    const written = values.map((value, at) => (value === this.#columns[at] ? at + 1 : value.sql))
    return `DISTINCT ON (${written.join(', ')}) `
  }

  groupsSql(nodes: unknown): string {
    return listOf(nodes)
      .map((node) => this.#groupSql(node))
      .join(', ')
  }

  /** DuckDB groups `jsonb` by its text. Returns the clause that fails if that has split a group. */
  splitGuardSql(select: Fields): string {
    if (!this.#groups.some(isJsonb)) return ''
    const hidesGroups = 'havingClause' in select && this.#groups.every(isJsonb)
    if (hidesGroups || findAll(select['groupClause'], 'GroupingSet').length > 0)
      for (const key of this.#groups) expectSortable(key, this.#scope.context, 'groups')
    const twins = `count(*) OVER (PARTITION BY ${listSql(this.#groups.map(groupKey))})`
    const refusal = refusalSql('grouping equal values of jsonb that are written differently')
    return ` QUALIFY CASE WHEN ${twins} > 1 THEN ${refusal} ELSE true END`
  }

  /** Unlike ORDER BY, GROUP BY prefers a column of a table to a result of the same name. */
  #groupSql(node: unknown): string {
    const [kind, fields] = unwrap(node)
    if (kind === 'RowExpr' && fields['row_format'] === 'COERCE_IMPLICIT_CAST')
      return `(${this.groupsSql(fields['args'])})`
    if (kind === 'GroupingSet') {
      const keyword = String(fields['kind']).replace('GROUPING_SET_', '')
      const written = { EMPTY: '', SETS: 'GROUPING SETS' }[keyword] ?? keyword
      return `${written} (${this.groupsSql(fields['content'])})`
    }
    this.#countSearch()
    const name = bareName(node)
    const [input] = named(this.#scope.columns, name, (each) => each.name)
    const isInput = input !== undefined && (input.name === name || !hasExactly(this.#columns, name))
    const key = (isInput ? undefined : resultOf(node, this.#columns)) ?? valueOf(node, this.#scope)
    this.#groups.push(key)
    if (isJsonb(key)) return key.sql
    if (isInput) return this.#expressionSql(node, 'groups')
    if (hasOtherForms(key)) this.#scope.context.grouped.add(key.sql)
    return this.sortSql(node, 'groups')
  }

  /** PostgreSQL computes a key only once if it is also a result. */
  #expressionSql(node: unknown, use: KeyUse): string {
    const { sql } = keyOf(node, this.#scope, use)
    const isShared = isVolatile(sql) || /\b(?:error|unnest)\(|lambda/.test(sql)
    const result = isShared ? this.#columns.find((each) => each.sql === sql) : undefined
    return result === undefined ? sql : this.#positionSql(result, use)
  }

  #countSearch(): void {
    this.#scope.context.limits.search(this.#columns.length + this.#scope.columns.length)
  }

  #positionSql(result: Field, use: KeyUse): string {
    if (use === 'groups' && isJsonb(result)) return groupKey(result).sql
    expectSortable(result, this.#scope.context, use)
    this.usesResults = true
    return String(this.#columns.indexOf(result) + 1)
  }
}

function isJsonb({ type }: Value): boolean {
  return type.name === 'jsonb'
}

/** Returns the name of a column that is written without its table; otherwise nothing. */
function bareName(node: unknown): string {
  const [name = '', ...more] = namesOf(unwrap(node)[1]['fields'])
  return more.length === 0 ? name : ''
}

/** Returns the result that a key names or counts. @throws NotPostgres */
function resultOf(node: unknown, columns: readonly Field[]): Field | undefined {
  const [kind, fields] = unwrap(node)
  if (kind !== 'A_Const') return named(columns, bareName(node), (each) => each.name)[0]
  const result = columns[Number((fields['ival'] as Fields | undefined)?.['ival']) - 1]
  if (result === undefined) throw new NotPostgres('a constant as a key')
  return result
}

function limitSql(fields: Fields, outer: Scope): string {
  if (fields['limitOption'] === 'LIMIT_OPTION_WITH_TIES') throw unsupportedSyntax('WITH TIES')
  const count = (keyword: string, node: unknown): string => {
    if (node === undefined) return ''
    const value = valueOf(node, innerScope(outer))
    return ` ${keyword} ${(value.type.name === 'int4' ? value : convert(value, INT8, outer.context)).sql}`
  }
  return count('LIMIT', fields['limitCount']) + count('OFFSET', fields['limitOffset'])
}

/** SKIP LOCKED skips nothing, and waits like any other lock. */
function lockSql(fields: Fields): string {
  expectOnly(fields, 'lockedRels strength waitPolicy')
  const names = findAll(fields, 'RangeVar').map(({ relname }) => String(relname))
  const mode = String(fields['strength']).endsWith('UPDATE') ? 'update' : 'share'
  return ` ${lockMark(mode, names, fields['waitPolicy'] !== 'LockWaitError')}`
}

/** Returns the nodes of each row of VALUES. */
export function rowsOf(fields: Fields): Array<readonly unknown[]> {
  const rows = listOf(fields['valuesLists']).map((row) => listOf(unwrap(row)[1]['items']))
  if (rows.some((row) => row.length !== rows[0]?.length)) throw new NotPostgres('uneven rows')
  return rows
}

function valuesOf(fields: Fields, outer: Scope): Query {
  expectOnly(fields, `${SHARED} valuesLists`)
  const [rows, scope] = [rowsOf(fields), innerScope(outer)]
  const lists = (rows[0] ?? []).map((_, at) =>
    unify(
      rows.map((row) => valueOf(row[at], scope)),
      outer.context,
    ),
  )
  const columns = lists.map(([first], at) => {
    const name = `column${at + 1}`
    return { name, sql: name, type: (first as Value).type }
  })
  const tuples = rows.map((_, at) => `(${listSql(lists.map((list) => list[at] as Value))})`)
  const keys = new Keys(columns, innerScope(outer, [{ alias: '*VALUES*', columns }]))
  const rest =
    orderSql(fields['sortClause'], (node) => keys.sortSql(node)) + limitSql(fields, outer)
  const from = `(VALUES ${tuples.join(', ')}) AS values_ (${listSql(columns)})`
  return {
    columns,
    isPlain: !keys.usesResults,
    sqlWith: (list) => `SELECT ${targetsSql(list)} FROM ${from}${rest}`,
  }
}

/** Converts the columns of a query to the types that they have in common with those of another. */
function alignedWith(query: Query, other: Query, context: Context): Query {
  return withColumns(
    query,
    (column, at) => unify([column, other.columns[at] as Field], context)[0] as Value,
  )
}

export function setOperationOf(fields: Fields, left: Query, right: Query, outer: Scope): Query {
  expectOnly(fields, `${SHARED} all larg rarg`)
  const { context } = outer
  if (left.columns.length !== right.columns.length) throw new NotPostgres('uneven queries')
  context.limits.spend(left.columns.length)
  const columns = left.columns.map((column, at) => {
    const [{ type }] = unify([column, right.columns[at] as Field], context) as [Value]
    return { name: column.name, sql: nameSql(column.name), type }
  })
  const operator = `${String(fields['op']).replace('SETOP_', '')}${fields['all'] === true ? ' ALL' : ''}`
  if (operator !== 'UNION ALL')
    for (const [at, column] of columns.entries()) {
      expectSortable(column, context, 'groups')
      if (padsDiffer(left.columns[at] as Field, right.columns[at] as Field))
        context.differs('DuckDB compares the padding of a char(n) here', 'Cast both sides to text.')
    }
  const keys = new Keys(columns, innerScope(outer))
  const sides = [alignedWith(left, right, context), alignedWith(right, left, context)].map(sqlOf)
  // Parentheses around a long chain of unions would nest too deep for DuckDB.
  const { op, ...first } = fields['larg'] as Fields
  const isChain =
    op === fields['op'] && !/sortClause|limit(?:Count|Offset)|with/.test(String(Object.keys(first)))
  const sql = [
    `${isChain ? sides[0] : `(${sides[0]})`} ${operator} (${sides[1]})`,
    orderSql(fields['sortClause'], (node) => keys.sortSql(node)),
    limitSql(fields, outer),
  ].join('')
  return { columns, isPlain: false, sqlWith: () => sql }
}
