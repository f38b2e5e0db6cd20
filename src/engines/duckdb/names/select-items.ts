/** Finds the items of SELECT lists that have no `AS`. */
import { SqlLexer } from '../../../sql/lexer.ts'

export interface SelectItem {
  /** UTF-16 positions in the statement. */
  readonly start: number
  readonly end: number
  /** Parameters `?` in front of the item. DuckDB numbers them through the whole statement. */
  readonly parametersBefore: number
}

interface Token {
  /** A keyword in upper case, a mark or an operator; empty for values and names. */
  readonly text: string
  readonly start: number
  readonly end: number
  /** Brackets around the token. A bracket itself is outside. */
  readonly depth: number
  readonly parametersBefore: number
}

const LIST_ENDS: ReadonlySet<string> = new Set(
  `; FROM INTO WHERE GROUP HAVING WINDOW QUALIFY USING ORDER LIMIT OFFSET FETCH FOR UNION EXCEPT
  INTERSECT ON RETURNING WITH`.split(/\s+/),
)
/** Pairs of words in an expression, one of which could end the list. */
const INNER_PAIRS: ReadonlySet<string> = new Set(['DISTINCT FROM', 'WITHIN GROUP', 'WITH TIME'])
/** A SELECT after these words is a later branch of a set operation, and names no column. */
const BEFORE_BRANCH: ReadonlySet<string> = new Set('UNION EXCEPT INTERSECT ALL'.split(' '))
const MACRO_WORDS: ReadonlySet<string> = new Set(['MACRO', 'FUNCTION'])

/** Leaves out subqueries inside of items, and macros, whose arguments change the names. */
export function unnamedItems(sql: string): SelectItem[] {
  const tokens = tokensOf(sql)
  const isMacro = tokens.slice(1, 4).some(({ text }) => MACRO_WORDS.has(text))
  if (tokens[0]?.text === 'CREATE' && isMacro) return []
  const items: SelectItem[] = []
  for (let at = 0; at < tokens.length;) {
    const { text, depth } = tokens[at] as Token
    const isBranch = BEFORE_BRANCH.has(tokens[at - 1]?.text ?? '')
    const isList = text === 'SELECT' && !isBranch
    at = isList ? readList(tokens, afterQuantifier(tokens, at + 1), depth, items) : at + 1
  }
  return items
}

/** Adds the items of one list, and returns the index of the token after it. */
function readList(
  tokens: readonly Token[],
  from: number,
  depth: number,
  items: SelectItem[],
): number {
  let first = from
  let isNamed = false
  for (let at = from; ; at++) {
    const token = tokens[at]
    if (token !== undefined && token.depth > depth) continue
    const isEnd = token === undefined || token.depth < depth || endsList(tokens, at)
    isNamed ||= token?.text === 'AS'
    if (!isEnd && token.text !== ',') continue
    if (at > first && !isNamed) {
      const { start, parametersBefore } = tokens[first] as Token
      items.push({ start, end: (tokens[at - 1] as Token).end, parametersBefore })
    }
    if (isEnd) return at
    first = at + 1
    isNamed = false
  }
}

function endsList(tokens: readonly Token[], at: number): boolean {
  const { text } = tokens[at] as Token
  return (
    LIST_ENDS.has(text) &&
    !INNER_PAIRS.has(`${tokens[at - 1]?.text ?? ''} ${text}`) &&
    !INNER_PAIRS.has(`${text} ${tokens[at + 1]?.text ?? ''}`)
  )
}

/** Skips `ALL`, `DISTINCT` and `DISTINCT ON (…)`. */
function afterQuantifier(tokens: readonly Token[], at: number): number {
  const first = tokens[at]
  if (first?.text !== 'ALL' && first?.text !== 'DISTINCT') return at
  if (tokens[at + 1]?.text !== 'ON') return at + 1
  let closing = at + 3
  while ((tokens[closing]?.depth ?? -Infinity) > first.depth) closing++
  return closing + 1
}

function tokensOf(sql: string): Token[] {
  const lexer = new SqlLexer(sql, 'duckdb')
  const tokens: Token[] = []
  let depth = 0
  let parametersBefore = 0
  while (lexer.next() !== null) {
    const { kind, start, end } = lexer
    const before = tokens.at(-1)?.text
    const isName =
      before === '.' || before === '::' || (before === 'AS' && lexer.keyword !== 'SELECT')
    const text = kind === 'mark' || kind === 'operator' ? lexer.text : isName ? '' : lexer.keyword
    if (text === ')' || text === ']' || text === '}') depth--
    tokens.push({ text, start, end, depth, parametersBefore })
    if (text === '(' || text === '[' || text === '{') depth++
    if (kind === 'operator') parametersBefore += text.split('?').length - 1
  }
  return tokens
}
