/** Splits the lines of the shell into statements, and recognizes those that the shell handles. */
import type { IsolationLevel } from '../../client/types.ts'
import { SqlLexer } from '../../sql/lexer.ts'
import { firstWord, withoutComments } from '../../sql/statements.ts'

export interface Statement {
  /** The text before the `;`. */
  readonly sql: string
  /** Line of the first word in the input, from 1. */
  readonly line: number
  /** Line on which `sql` begins. Comments may come before the first word. */
  readonly sqlLine: number
}

/** Bounds the memory for a statement whose end is missing. */
export const INPUT_CHARACTERS_MAX = 16 << 20

export class StatementReader {
  /** Text of the unfinished statement, and the line on which it begins. */
  #text = ''
  #textLine = 1
  #line = 1
  /** Line of the unfinished statement's first word, or null until there is one. */
  #startLine: number | null = null
  /** Text that reopens the token that the last line left unfinished: see `SqlLexer.reopening`. */
  #reopening = ''
  #isQuoted = false

  /** Whether a statement has begun and not ended. */
  get isOpen(): boolean {
    return this.#startLine !== null || this.#isQuoted
  }

  /** Whether the next character is inside a text, a quoted name or a comment. */
  get isQuoted(): boolean {
    return this.#isQuoted
  }

  get isTooLong(): boolean {
    return this.#text.length > INPUT_CHARACTERS_MAX
  }

  /** Line of the next character. */
  get line(): number {
    return this.#line
  }

  /** Takes whole lines, so that no token is split. Returns the statements that end in them. */
  push(lines: string): Statement[] {
    const statements: Statement[] = []
    const text = this.#reopening + lines
    let from = this.#reopening.length
    let reopening = ''
    let isQuoted = false
    const lexer = new SqlLexer(text, 'unknown')
    while (lexer.nextWithComments() !== null) {
      // A line comment may stand between a string and its continuation.
      if (!text.startsWith('--', lexer.start)) reopening = lexer.reopening
      isQuoted = !lexer.isClosed
      if (lexer.isMark(';')) {
        this.#append(text.slice(from, lexer.start))
        from = lexer.end
        const statement = this.end()
        if (statement !== null) statements.push(statement)
      } else if (lexer.kind !== 'comment' && this.#startLine === null) {
        this.#append(text.slice(from, lexer.start))
        from = lexer.start
        this.#startLine = this.#line
      }
    }
    this.#append(text.slice(from))
    this.#reopening = reopening
    this.#isQuoted = isQuoted
    return statements
  }

  /** Ends the statement without a `;`. Returns null if there are only spaces and comments. */
  end(): Statement | null {
    const blank = /^(?:[^\S\n]*\n)+/.exec(this.#text)?.[0] ?? ''
    // Comments before the first word may be routing hints, so they stay.
    const sql = this.#text.slice(blank.length).trim()
    const statement =
      this.#startLine === null
        ? null
        : { sql, line: this.#startLine, sqlLine: this.#textLine + blank.split('\n').length - 1 }
    this.discard()
    return statement
  }

  discard(): void {
    this.#text = ''
    this.#textLine = this.#line
    this.#startLine = null
    this.#reopening = ''
    this.#isQuoted = false
  }

  #append(text: string): void {
    this.#text += text
    this.#line += text.split('\n').length - 1
  }
}

const readWords: ReadonlySet<string> = new Set([
  'SELECT',
  'FROM',
  'VALUES',
  'TABLE',
  'SHOW',
  'DESCRIBE',
  'SUMMARIZE',
  'PIVOT',
  'UNPIVOT',
  'PRAGMA',
  'WITH',
])

/** Whether the statement surely has no effects, so that its result need not be read to the end. */
export function isSurelyRead(sql: string): boolean {
  return (
    readWords.has(firstWord(sql, 'duckdb')) &&
    !/\b(?:INSERT|UPDATE|DELETE|MERGE|INTO|CREATE|DROP|ALTER)\b/i.test(sql)
  )
}

export type TransactionWord =
  | {
      readonly kind: 'begin'
      readonly isReadOnly: boolean
      readonly isolation: IsolationLevel | null
    }
  | { readonly kind: 'commit' }
  | { readonly kind: 'rollback' }

/** Recognizes statements that control a transaction. Savepoints are ordinary statements. */
export function transactionWord(sql: string): TransactionWord | null {
  const text = withoutComments(sql, 'duckdb').trim().replace(/\s+/g, ' ').toUpperCase()
  const begin =
    /^(?:BEGIN(?: TRANSACTION| WORK)?|START TRANSACTION)(?: ISOLATION LEVEL (READ COMMITTED|REPEATABLE READ|SERIALIZABLE),?)?( READ ONLY| READ WRITE)?$/.exec(
      text,
    )
  if (begin !== null)
    return {
      kind: 'begin',
      isReadOnly: begin[2] === ' READ ONLY',
      isolation: (begin[1]?.toLowerCase() as IsolationLevel | undefined) ?? null,
    }
  if (/^(?:COMMIT|END)(?: TRANSACTION| WORK)?$/.test(text)) return { kind: 'commit' }
  return /^(?:ROLLBACK|ABORT)(?: TRANSACTION| WORK)?$/.test(text) ? { kind: 'rollback' } : null
}
