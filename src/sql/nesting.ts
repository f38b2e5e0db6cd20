/**
 * Refuses a statement that is nested too deeply for DuckDB. DuckDB's parser takes memory for each
 * level before it checks `max_expression_depth`, and cannot be interrupted. So a short text could
 * end the process of all databases.
 */
import { MeshError } from '../base/errors.ts'
import { SqlLexer } from './lexer.ts'

export interface NestingLimits {
  /** Brackets of any kind, CASE, and each operator or NOT directly behind another. */
  readonly levels: number
  /** Needless parentheses around a query, as in `((SELECT`, count only against this limit. */
  readonly withQueries: number
}

/**
 * DuckDB takes 1,000 levels in an expression. In FROM it has no limit, but its memory grows with
 * the square of the depth, to 700 MB at 2,000. Parentheses around a query cost 4 to 10 kB each.
 */
export const NESTING_LIMITS: NestingLimits = { levels: 2_000, withQueries: 50_000 }

const QUERY_STARTS: ReadonlySet<string> = new Set(['SELECT', 'WITH', 'VALUES', 'FROM', 'TABLE'])

/** A query behind these, or at the start of the text, is no subquery. */
const BEFORE_QUERY = /^(?:;|UNION|INTERSECT|EXCEPT|ALL|DISTINCT|NAME)$/
/** These end the operand of a NOT. */
const AFTER_NOT = /^(?:[,;]|AND|OR|WHEN|SELECT)$/

interface Level {
  readonly isCase: boolean
  /** The depth of what stands inside. */
  readonly depth: number
}

/** @throws MeshError ERR_QUERY_TOO_LARGE */
export function checkNesting(sql: string): void {
  const limit = sql.length > NESTING_LIMITS.levels ? exceededLimit(sql, NESTING_LIMITS) : null
  if (limit === null) return
  throw new MeshError(
    'ERR_QUERY_TOO_LARGE',
    `the statement is nested too deeply: it has more than ${limit} levels`,
    { nextStep: 'Remove needless parentheses, or split the statement with a WITH clause.' },
  )
}

/** Returns the limit that the statement exceeds, or null. */
export function exceededLimit(sql: string, limits: NestingLimits): number | null {
  const lexer = new SqlLexer(sql, 'duckdb')
  const levels: Level[] = []
  /** The operators, and the opening parentheses behind them, directly before the current token. */
  let [operators, parentheses] = [0, 0]
  /** The NOTs that are still open, as in `NOT a = NOT b = NOT c`. */
  let nots = 0
  let before = ';'
  /** `t.case` and `AS end` are names. */
  let isName = false
  for (;;) {
    const kind = lexer.next()
    const token: string = kind === 'mark' ? lexer.text : isName ? '' : lexer.keyword
    isName = token === '.' || token === 'AS'
    if (token === '(') {
      if (levels.length + ++parentheses > limits.withQueries) return limits.withQueries
      continue
    }
    let depth = (levels.at(-1)?.depth ?? 0) + Math.max(0, operators - 1)
    if (parentheses > 0 && QUERY_STARTS.has(token) && !BEFORE_QUERY.test(before)) depth++
    if (token === 'NOT' && operators > 0) nots++
    else if (AFTER_NOT.test(token)) nots = 0
    before = token
    for (; parentheses > 0; parentheses--, operators = 0)
      levels.push({ isCase: false, depth: QUERY_STARTS.has(token) ? depth : ++depth })
    operators = kind === 'operator' || token === 'NOT' ? operators + 1 : 0
    if (token === '[' || token === '{' || token === 'CASE')
      levels.push({ isCase: token === 'CASE', depth: ++depth })
    else if (token === 'END' && levels.at(-1)?.isCase === true) levels.pop()
    else if (token === ')' || token === ']' || token === '}') {
      while (levels.at(-1)?.isCase === true) levels.pop()
      levels.pop()
    }
    if (Math.max(depth, nots) > limits.levels) return limits.levels
    if (kind === null) return null
  }
}
