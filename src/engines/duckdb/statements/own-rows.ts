/**
 * Keeps an INSERT from reading its own rows. DuckDB inserts the rows of one part of a UNION ALL
 * before it begins to read the next part, even from a materialized CTE. A sort must have all its
 * rows before it returns one, and a sort by their numbers keeps their order.
 */
import { SqlLexer } from '../../../sql/lexer.ts'
import type { SchemaView } from './read-tables.ts'
import { queryStart } from './table-uses.ts'

/** A keyword or mark, and the number of parentheses around it. Other tokens have no text. */
interface Token {
  readonly text: string
  readonly depth: number
  readonly start: number
  readonly end: number
}

/** The start and end of an INSERT's query, as patterns for three tokens joined by spaces. */
const QUERY_START = /^(?:\( )?(?:(?:SELECT|FROM|WITH|TABLE) |VALUES \()|^\( \(/
const QUERY_END = /^(?:;|RETURNING |ON CONFLICT (?:\(|DO|ON)$)/

/**
 * Whether the statement has a UNION ALL and reads one of its targets, also behind views and macros.
 * @throws the engine's own error
 */
export async function mayReadOwnRows(
  outline: string,
  targets: readonly string[],
  { schema, query, classifier }: SchemaView,
): Promise<boolean> {
  if (targets.length === 0) return false
  const texts = new Set([outline])
  let [hasUnion, readsTarget] = [false, false]
  // The loop also visits the texts that it adds.
  for (const text of texts) {
    const { tables, functions, hasUnionAll } = (await classifier.uses.read(text)).sources
    hasUnion ||= hasUnionAll
    for (const name of tables) {
      readsTarget ||= targets.includes(name)
      for (const [, view = ''] of (await schema.list('views', query)).get(name) ?? [])
        texts.add(view.slice(queryStart(view)))
    }
    // Listing the macros is slow, so only the call of an unknown table function does it.
    for (const name of functions.filter((called) => !classifier.ownFunctions.known.has(called)))
      for (const [, , body = ''] of (await schema.list('macros', query)).get(name) ?? [])
        texts.add(body)
  }
  return hasUnion && readsTarget
}

/** Makes each INSERT of the statement read all the rows of its query first. */
export function withRowsReadFirst(sql: string): string {
  const tokens = tokensOf(sql)
  const ahead = (at: number): string => [0, 1, 2].map((step) => tokens[at + step]?.text).join(' ')
  const additions: Array<readonly [position: number, text: string]> = []
  for (const [insert, { depth }] of tokens.entries()) {
    if (!/^INSERT (?:INTO|OR REPLACE|OR IGNORE)\b/.test(ahead(insert))) continue
    const rest = tokens.slice(insert)
    const matches = (pattern: RegExp, at: number): boolean =>
      rest[at]?.depth === depth && pattern.test(ahead(insert + at))
    const end = rest.findIndex((token, at) => token.depth < depth || matches(QUERY_END, at))
    const own = end === -1 ? rest : rest.slice(0, end)
    const first = own.find((_, at) => matches(QUERY_START, at))
    const last = own.at(-1)
    // A plain list of values may hold DEFAULT, which no subquery allows.
    const isPlain = first?.text === 'VALUES' && !own.some((_, at) => matches(/^UNION /, at))
    if (first === undefined || last === undefined || isPlain) continue
    additions.push([first.start, ' SELECT * FROM ('], [last.end, ') ORDER BY row_number() OVER ()'])
  }
  return additions
    .sort(([one], [other]) => other - one)
    .reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), sql)
}

function tokensOf(sql: string): Token[] {
  const lexer = new SqlLexer(sql, 'duckdb')
  const tokens: Token[] = []
  for (let depth = 0; lexer.next() !== null;) {
    const { kind, start, end } = lexer
    const isKeyword = kind === 'word' && !/^(?:\.|AS|INTO)$/.test(tokens.at(-1)?.text ?? '')
    const text = isKeyword ? lexer.keyword : /^[().;]$/.test(lexer.text) ? lexer.text : ''
    if (text === ')') depth--
    tokens.push({ text, depth, start, end })
    if (text === '(') depth++
  }
  return tokens
}
