/**
 * DuckDB expands a PIVOT that takes its columns from the data to several statements, and gives no
 * syntax tree for it. `PIVOT t USING a, sum(b)` has a tree, with the same tables and calls as
 * `PIVOT t ON a USING sum(b)`.
 */
import { SqlLexer } from '../../../sql/lexer.ts'

/** The clause of a PIVOT that the lexer is in. A `join` has yet to get its ON or USING. */
type Clause = 'none' | 'source' | 'join' | 'columns'

const JOINS_WITHOUT_CONDITION: ReadonlySet<string> = new Set(['CROSS', 'NATURAL', 'POSITIONAL'])

/** Moves the ON list of each PIVOT into its USING list. The result is only parsed, never run. */
export function withoutPivotColumns(sql: string): string {
  const lexer = new SqlLexer(sql, 'duckdb')
  const outer: Clause[] = []
  let clause: Clause = 'none'
  let before = ''
  let text = ''
  let from = 0
  const replace = (replacement: string): void => {
    text += sql.slice(from, lexer.start) + replacement
    from = lexer.end
  }
  while (lexer.next() !== null) {
    const { keyword } = lexer
    if (lexer.isMark('(')) {
      outer.push(clause)
      clause = 'none'
    } else if (lexer.isMark(')')) clause = outer.pop() ?? 'none'
    else if (keyword === 'PIVOT' || keyword === 'PIVOT_WIDER') clause = 'source'
    else if (clause === 'source' && keyword === 'JOIN' && !JOINS_WITHOUT_CONDITION.has(before))
      clause = 'join'
    else if (clause === 'join' && (keyword === 'ON' || keyword === 'USING')) clause = 'source'
    else if (clause === 'source' && keyword === 'ON') {
      replace('USING')
      clause = 'columns'
    } else if (clause === 'columns' && keyword === 'USING') {
      replace(',')
      clause = 'none'
    }
    before = keyword
  }
  return text + sql.slice(from)
}
