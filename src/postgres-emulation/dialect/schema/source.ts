/** Cuts parts out of a statement that has been rewritten for DuckDB, and edits such parts. */
import { usesOf } from '../../../sql/schema/column-uses.ts'
import { StatementText } from '../syntax/statement-text.ts'
import { type Fields, locationOf } from '../syntax/syntax-tree.ts'

/** Returns the last token of the list item that contains `start`. */
export function itemEnd(text: StatementText, start: number): number {
  let at = start
  for (; at < text.tokens.length; at++) {
    if (text.tokens[at]?.kind !== 'mark') continue
    const mark = text.text(at)
    if (mark === '(' || mark === '[') at = text.matching(at)
    else if (mark === ',' || mark === ')' || mark === ';') break
  }
  return at - 1
}

export function startOf(text: StatementText, fields: Fields): number {
  return text.at(locationOf(fields))
}

/** Returns the first token from `start` on that is this keyword or mark; -1 if there is none. */
export function findToken(text: StatementText, start: number, wanted: string): number {
  return text.tokens.findIndex(
    (token, at) => at >= start && token.kind !== 'name' && token.text === wanted,
  )
}

/** Returns the text within the next parentheses. */
export function nextParentheses(text: StatementText, start: number): string {
  const open = findToken(text, start, '(')
  return text.changedFrom(open + 1, text.matching(open) - 1)
}

const HEAD_CHARACTERS = 4096

/** Returns the parts of the table's name in a change of rows; null for other statements. */
export function targetOf(sql: string): string[] | null {
  const text = new StatementText(sql.slice(0, HEAD_CHARACTERS))
  const at = { insert: 2, update: 1, delete: 2, merge: 2 }[text.text(0)]
  return at === undefined ? null : tableAt(text, at)
}

/** Returns the parts of the name that begins at a token, folded as PostgreSQL does. */
function tableAt(text: StatementText, at: number): string[] {
  const parts = text.text(at + 1) === '.' ? [at, at + 2] : [at]
  return parts.map((part) => decoded(text.text(part)))
}

/** The text of a token holds the bytes of its UTF-8. */
function decoded(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString()
}

/** The ways to ask for one row or none, with which programs read the types of a table's columns. */
const PROBE_END = /^(?:where (?:false|\d = \d) ?)?(?:limit [01])?$/

/** Returns the parts of the table's name in `SELECT * FROM t LIMIT 1`; otherwise null. */
export function probedTable(sql: string): string[] | null {
  if (sql.length > 300 || !/^\s*select\s+\*\s+from\s[^$]*\b(?:[01]|false)\s*$/i.test(sql))
    return null
  const text = new StatementText(sql)
  const name = tableAt(text, 3)
  const words = text.tokens.slice(2 + 2 * name.length).map((token) => token.text)
  return words.length > 0 && PROBE_END.test(words.join(' ')) ? name : null
}

/** Returns a name as it is spelled, without its quotes. */
export function nameAt(text: StatementText, at: number): string {
  return text
    .written(at)
    .replace(/^"(.*)"$/s, '$1')
    .replaceAll('""', '"')
}

/** Returns the tokens of a statement that name the column. */
export function usesIn(text: StatementText, column: string): number[] {
  const tokens = text.tokens.map((token) => ({ ...token, text: decoded(token.text) }))
  return usesOf(tokens, column)
}
