/** DuckDB computes a column at a time, before it sorts, and only if the column is used. */
import { SEQUENCE_FUNCTIONS } from '../../spellings.ts'
import { type Fields, findAll, lastName, listOf } from '../../syntax/syntax-tree.ts'
import type { Context } from '../context.ts'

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
  for (const query of findAll(statement, 'SelectStmt', 'UpdateStmt', 'larg', 'rarg')) {
    const calls = sequenceCallsIn(query['targetList'])
    const hasRows = 'fromClause' in query || 'relation' in query
    if (!hasRows || !calls.some((call) => nameOf(call) === 'nextval')) continue
    if ('sortClause' in query || new Set(calls.map(sequenceOf)).size < calls.length)
      differs('DuckDB calls nextval() for the rows in another order', hint)
  }
}
