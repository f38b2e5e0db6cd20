/**
 * DuckDB runs a correlated subquery once for all outer rows with equal values, and `1 month` equals
 * `30 days`. So a subquery that reads an outer interval also reads a column that tells them apart.
 */
import { isSameName } from '../../../sql/schema/table.ts'
import { type Fields, findAll, lastName, listOf } from '../syntax/syntax-tree.ts'
import type { Scope } from './context.ts'
import { type Field, itemOf } from './types.ts'

/** References are compared so much faster than names. */
const REFERENCES_IN_COMPARISON = 16

export function holdsIntervals({ type }: Field): boolean {
  return itemOf(type).name === 'interval'
}

/** Returns a column as the query of `from` must read it. */
export function withOwnUnits(column: Field, from: Scope): Field {
  if (!holdsIntervals(column) || from.onlyCompares === true) return column
  const has = ({ columns }: Pick<Scope, 'columns'>): boolean => {
    from.context.limits.search(columns.length / REFERENCES_IN_COMPARISON)
    return columns.includes(column)
  }
  let scope: Scope | null = from
  while (scope !== null && !has(scope) && !scope.sources.some(has)) scope = scope.outer
  if (scope === null || scope === from) return column
  const [source, { sql, name }] = [scope.sources.find(has), column]
  if (source !== undefined && !mayGroupBy(scope.select, name)) {
    from.context.correlated.add(source.alias)
    if (source.units !== undefined)
      return { ...column, sql: `CASE WHEN ${source.units} IS NULL THEN ${sql} ELSE ${sql} END` }
  }
  from.context.differs(
    "in a subquery, DuckDB can take an outer row's interval of 1 month for another's 30 days",
    'Compute with the interval outside the subquery, or use a join.',
  )
  return column
}

/** Whether a column may be a key of GROUP BY, after which no other column of its row is left. */
function mayGroupBy(select: Fields | undefined, column: string): boolean {
  if (select?.['groupClause'] === undefined) return false
  const results = listOf(select['targetList']).filter(
    (each) => findAll(each, 'SubLink').length === 0,
  )
  return findAll([select['groupClause'], results], 'ColumnRef').some(({ fields }) =>
    [column, '*'].some((name) => isSameName(name, lastName(fields))),
  )
}
