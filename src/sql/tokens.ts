/** Splits PostgreSQL's SQL into tokens, with names as the server would compare them. */
import { SqlLexer, type TokenKind } from './lexer.ts'
import { fold } from './names.ts'
import { nameValue } from './quoting.ts'

export interface Token {
  readonly kind: Exclude<TokenKind, 'comment'>
  /** A word in lower case, a quoted name without its quotes; everything else as written. */
  readonly text: string
  readonly start: number
  readonly end: number
}

/** Characters beyond ASCII are letters, as they are for PostgreSQL's scanner. */
export function tokenize(sql: string): Token[] {
  const lexer = new SqlLexer(sql, 'postgres')
  const tokens: Token[] = []
  for (let kind = lexer.next(); kind !== null; kind = lexer.next()) {
    const { text: written, start, end } = lexer
    const text = kind === 'word' ? fold(written) : kind === 'name' ? nameValue(written) : written
    tokens.push({ kind, text, start, end })
  }
  return tokens
}
