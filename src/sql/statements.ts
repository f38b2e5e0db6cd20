/** Splits SQL into statements, and finds their first words. */
import { type Dialect, SqlLexer } from './lexer.ts'

const READ_WORDS: ReadonlySet<string> = new Set(
  'SELECT FROM WITH VALUES TABLE SHOW DESCRIBE DESC SUMMARIZE EXPLAIN PIVOT UNPIVOT'.split(' '),
)
const WRITE_WORDS: ReadonlySet<string> = new Set(
  'INSERT UPDATE DELETE MERGE INTO CREATE COPY TRUNCATE DROP ALTER EXECUTE'.split(' '),
)

/** Like `split(';')`, but not within quotes and comments. Parts may be empty. */
export function splitAtSemicolons(sql: string, dialect: Dialect): string[] {
  const last = lastIndex(sql, ';')
  if (last < 0) return [sql]
  const parts: string[] = []
  const lexer = new SqlLexer(sql, dialect)
  let from = 0
  while (lexer.end <= last && lexer.next() !== null) {
    if (!lexer.isMark(';')) continue
    parts.push(sql.slice(from, lexer.start))
    from = lexer.end
  }
  parts.push(sql.slice(from))
  return parts
}

/** The text from its first token on; empty if it has only white space and comments. */
export function fromFirstToken(sql: string, dialect: Dialect): string {
  if (/^\w/.test(sql)) return sql
  const lexer = new SqlLexer(sql, dialect)
  lexer.next()
  return sql.slice(lexer.start)
}

/** The first word after comments, semicolons and parentheses, in upper case; otherwise empty. */
export function firstWord(sql: string, dialect: Dialect): string {
  const plain = /^[a-z]+(?= )/i.exec(sql)
  if (plain !== null) return plain[0].toUpperCase()
  const lexer = new SqlLexer(sql, dialect)
  do lexer.next()
  while (lexer.isMark('(') || lexer.isMark(';'))
  return lexer.keyword
}

/** Whether a statement reads, going by its keywords. A function that it calls may still write. */
export function looksLikeRead(sql: string): boolean {
  if (!READ_WORDS.has(firstWord(sql, 'unknown'))) return false
  const lexer = new SqlLexer(sql, 'unknown')
  while (lexer.next() !== null) if (WRITE_WORDS.has(lexer.keyword)) return false
  return true
}

/** Replaces each comment by a space, for patterns that expect only white space between words. */
export function withoutComments(sql: string, dialect: Dialect): string {
  const last = Math.max(lastIndex(sql, '--'), lastIndex(sql, '/*'))
  if (last < 0) return sql
  const lexer = new SqlLexer(sql, dialect)
  let text = ''
  let from = 0
  while (lexer.end <= last && lexer.nextWithComments() !== null) {
    if (lexer.kind !== 'comment' || !lexer.isClosed) continue
    text += `${sql.slice(from, lexer.start)} `
    from = lexer.end
  }
  return text + sql.slice(from)
}

/** `lastIndexOf` is much slower than `includes` at finding nothing. */
function lastIndex(sql: string, text: string): number {
  return sql.includes(text) ? sql.lastIndexOf(text) : -1
}
