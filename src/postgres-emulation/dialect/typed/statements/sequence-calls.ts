/** DuckDB computes a column at a time, before it sorts, and only if the column is used. */
import { insertedRows, isDefault, positionOf } from '../../schema/identities.ts'
import { SEQUENCE_FUNCTIONS } from '../../spellings.ts'
import { columnName } from '../../syntax/column-names.ts'
import { type Fields, findAll, lastName, listOf, unwrap } from '../../syntax/syntax-tree.ts'
import type { Context, Relation } from '../context.ts'

export function sequenceCallsIn(tree: unknown): Fields[] {
  return findAll(tree, 'FuncCall').filter((call) => SEQUENCE_FUNCTIONS.has(nameOf(call)))
}

function nameOf(call: Fields): string {
  return lastName(call['funcname'])
}

function sequenceOf(call: Fields): string {
  return JSON.stringify(findAll(listOf(call['args'])[0], 'sval')[0])
}

/** Records a difference where the order of the calls, or their number, could show. */
export function checkSequenceCalls(statement: unknown, { differs }: Context): void {
  const hint = 'Call the sequence once, in the outermost query, over a sorted subquery.'
  const inner = findAll(statement, 'RangeSubselect', 'CommonTableExpr')
  if (sequenceCallsIn(inner).some((call) => nameOf(call) === 'setval'))
    differs('DuckDB may skip a setval() in a subquery', hint)
  const [, top] = unwrap(statement)
  const [, outermost] = unwrap(top['selectStmt'] ?? top['query'] ?? statement)
  const used = [outermost['targetList'], outermost['mergeWhenClauses']]
  const shown = findAll(used, 'ColumnRef').map(({ fields }) => lastName(fields))
  const mayBeSkipped = ({ name, val }: Fields): boolean =>
    sequenceCallsIn(val).some((call) => nameOf(call) === 'nextval') &&
    !shown.some((each) => each === '*' || each === (name ?? columnName(val)))
  if (findAll(inner, 'ResTarget').some(mayBeSkipped))
    differs('DuckDB skips a nextval() in a subquery if its value is not used', hint)
  for (const query of findAll(statement, 'SelectStmt', 'UpdateStmt', 'larg', 'rarg')) {
    const calls = sequenceCallsIn(query['targetList'])
    const hasRows = 'fromClause' in query || 'relation' in query
    if (!hasRows || !calls.some((call) => nameOf(call) === 'nextval')) continue
    if ('sortClause' in query || new Set(calls.map(sequenceOf)).size < calls.length)
      differs('DuckDB calls nextval() for the rows in another order', hint)
  }
}

/** Records a difference if an INSERT of several rows fills two columns from one sequence. */
export function checkSharedDefaults(insert: Fields, table: Relation, { differs }: Context): void {
  if ((table.numbered?.length ?? 0) < 2) return
  const rows = insertedRows(insert)
  const drawn = (table.numbered ?? []).filter(({ column }) => {
    const at = positionOf(column, insert['cols'], table)
    return at < 0 || (rows?.some((row) => isDefault(row[at])) ?? !('cols' in insert))
  })
  if (rows?.length !== 1 && new Set(drawn.map(({ sequence }) => sequence)).size < drawn.length)
    differs(
      'DuckDB fills defaults that share a sequence column by column',
      'Give each column its own sequence.',
    )
}
