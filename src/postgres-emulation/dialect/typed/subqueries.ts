/** Queries within expressions, and changing the columns of a query. */
import { severalDimensions } from '../../encoding/input/input-errors.ts'
import { type Fields, lastName, unwrap } from '../syntax/syntax-tree.ts'
import { settle } from './casts.ts'
import { comparable, condition, isRow, operate } from './comparisons.ts'

import { expectOnly, innerScope, NotPostgres, type Query, type Scope, valueOf } from './context.ts'
import { listSql, nameSql } from './sql-text.ts'
import { arrayOf, type Field, isArray, type Value } from './types.ts'

/** Returns the query with texts for the columns that have no type yet. */
export function settled(query: Query, { context }: Scope): Query {
  return { ...query, columns: query.columns.map((column) => settle(column, context)) }
}

export function sqlOf({ sqlWith, columns }: Query): string {
  return sqlWith(columns)
}

/** Writes a query as an item of FROM, whose columns have names of their own. */
function asTable(query: Query): { readonly from: string; readonly columns: Field[] } {
  const names = query.columns.map((_, at) => ({ sql: `column_${at + 1}` }))
  return {
    from: `(${sqlOf(query)}) AS query_ (${listSql(names)})`,
    columns: query.columns.map(({ name, type }, at) => ({
      name,
      type,
      sql: `query_.${names[at]?.sql}`,
    })),
  }
}

/** Converts the columns of a query after it has sorted and grouped its rows. */
export function withColumns(query: Query, change: (column: Field, at: number) => Value): Query {
  const changed = (column: Field, at: number): Field => ({
    ...change(column, at),
    name: column.name,
  })
  const isFree = ({ type }: Field): boolean => query.isPlain || type.name === 'unknown'
  const inner = {
    ...query,
    columns: query.columns.map((each, at) => (isFree(each) ? changed(each, at) : each)),
  }
  if (query.columns.every(isFree)) return inner
  const table = asTable(inner)
  const columns = table.columns.map(changed)
  if (columns.every(({ sql }, at) => sql === table.columns[at]?.sql)) return inner
  const sqlWith = (list: readonly Field[]): string =>
    `SELECT ${list.map(({ sql, name }) => `${sql} AS ${nameSql(name)}`).join(', ')} FROM ${table.from}`
  return { columns, isPlain: true, sqlWith }
}

/** Returns each column of a query with one row as a value. */
export function fieldsOf(query: Query): Field[] {
  const { from, columns } = asTable(query)
  return columns.map((column) => ({ ...column, sql: `(SELECT ${column.sql} FROM ${from})` }))
}

function scalarOf(query: Query): Value {
  const [{ type, exactTo }] = query.columns as [Field]
  const value = { sql: `(${sqlOf(query)})`, type }
  if (exactTo === undefined || !query.isPlain) return value
  return { ...value, exactTo: (scale) => scalarOf(withColumns(query, () => exactTo(scale))) }
}

/** @param fields the fields of a `SubLink` */
export function subqueryOf(fields: Fields, scope: Scope): Value {
  expectOnly(fields, 'subLinkType testexpr operName subselect')
  const query = settled(scope.context.query(fields['subselect'], scope), scope)
  const [{ type }] = query.columns as [Field]
  switch (fields['subLinkType']) {
    case 'EXISTS_SUBLINK':
      return condition(`EXISTS (${sqlOf(query)})`)
    case 'ARRAY_SUBLINK':
      if (isArray(type)) throw severalDimensions()
      return { sql: `ARRAY(${sqlOf(query)})`, type: arrayOf(type) }
    case 'EXPR_SUBLINK': {
      if (query.columns.length === 1) return scalarOf(query)
      // Each field repeats the whole query.
      scope.context.limits.search(query.columns.length * sqlOf(query).length)
      const items = fieldsOf(query)
      return { sql: `(${sqlOf(query)})`, type: { name: 'record', declared: 'row' }, items }
    }
    default:
      return quantified(fields, query, scope)
  }
}

/** Writes IN, ANY or ALL. */
function quantified(fields: Fields, query: Query, scope: Scope): Value {
  const { context } = scope
  const operator = lastName(fields['operName']) || '='
  const isAny = fields['subLinkType'] === 'ANY_SUBLINK'
  // A row is compared within a subquery.
  const isInside = unwrap(fields['testexpr'])[0] === 'RowExpr'
  const value = valueOf(fields['testexpr'], isInside ? innerScope(scope) : scope)
  if (query.columns.length !== (isRow(value) ? value.items.length : 1))
    throw new NotPostgres('a subquery with other columns')
  if (!isRow(value) && !isArray(value.type) && /^[<=>]+$/.test(operator)) {
    let left = value
    const compared = withColumns(query, (column) => {
      const pair = comparable(operator, [value, { sql: column.sql, type: column.type }], context)
      left = pair[0] as Value
      return pair[1] as Value
    })
    return condition(`${left.sql} ${operator} ${isAny ? 'ANY' : 'ALL'} (${sqlOf(compared)})`)
  }
  const { from, columns } = asTable(query)
  const right = isRow(value) ? { ...value, items: columns } : (columns[0] as Value)
  const { sql } = operate(operator, value, right, context)
  const exists = (test: string): string => `EXISTS (SELECT 1 FROM ${from} WHERE ${test})`
  const decides = exists(isAny ? sql : `NOT ${sql}`)
  // The comparison of rows without NULLs is never NULL, and DuckDB then has a faster join.
  const hasNull = (values: readonly Value[]): string =>
    values.map((each) => `${each.sql} IS NULL`).join(' OR ')
  const doubts = [isRow(value) ? value.items : [value], columns].map((side) =>
    exists(`(${hasNull(side)}) AND ${sql} IS NULL`),
  )
  return condition(
    `CASE WHEN ${decides} THEN ${isAny} WHEN ${doubts.join(' OR ')} THEN NULL ELSE ${!isAny} END`,
  )
}
