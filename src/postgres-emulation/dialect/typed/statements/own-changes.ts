/** Finds the values that a change stores only because it runs as DuckDB's SQL. */
import type { QueryValue } from '../../../../query-protocol/core/query-value.ts'
import { SessionError } from '../../../../postgres-protocol/session-error.ts'
import { checkIdentities, insertedRows, positionOf } from '../../schema/identities.ts'
import { textOf } from '../../schema/sequence-draws.ts'
import { isSameName } from '../../../../sql/schema/table.ts'
import { type Fields, findAll, listOf, unwrap } from '../../syntax/syntax-tree.ts'
import { inOwnSql } from '../../two-meanings.ts'
import { FRACTION } from '../constants.ts'
import type { Context, Difference, Relation } from '../context.ts'
import { isInteger } from '../types.ts'
import { relationName } from './from.ts'

export function storingChanges(statement: unknown): Fields[] {
  return findAll(statement, 'InsertStmt', 'UpdateStmt', 'MergeStmt')
}

export function ownChangeDifferences(
  statement: unknown,
  context: Context,
  values: readonly QueryValue[],
): Difference[] {
  const hasFraction = (node: unknown): boolean =>
    /^(?:A_Const|ParamRef)$/.test(unwrap(node)[0]) && FRACTION.test(textOf(node, values) ?? '')
  return storingChanges(statement).flatMap((change) => {
    const table = context.relation(relationName(change['relation'] as Fields, context))
    const rounds = table.columns.some(
      ({ name, type }) => isInteger(type) && valuesFor(name, change, table).some(hasFraction),
    )
    return [
      ...(rounds ? ['an integer column rounds a text with a fraction'] : []),
      ...(setsIdentity(change, table) ? ['a change ignores GENERATED ALWAYS'] : []),
    ].map(inOwnSql)
  })
}

/** Returns the nodes that VALUES and SET give to a column. */
function valuesFor(column: string, change: Fields, table: Relation): unknown[] {
  const at = positionOf(column, change['cols'], table)
  const { targetList } = (change['onConflictClause'] ?? change) as Fields
  const set = listOf(targetList).map((target) => unwrap(target)[1])
  return [
    ...(insertedRows(change) ?? []).map((row) => row[at]),
    ...set.filter(({ name }) => isSameName(String(name), column)).map(({ val }) => val),
  ]
}

function setsIdentity(change: Fields, table: Relation): boolean {
  try {
    // In DuckDB's SQL, a query fills every column of the INSERT.
    checkIdentities(change, table, () => Infinity)
    return false
  } catch (error) {
    if (error instanceof SessionError) return true
    throw error
  }
}
