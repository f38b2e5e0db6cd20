/** Reads COPY statements, in today's syntax and in the one before PostgreSQL 9.0. */
import { SqlLexer } from '../../../sql/lexer.ts'
import { nameOf, type SqlToken } from '../../../sql/outline.ts'
import { sqlIdentifier, stringValue } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type CopyFormat, copyFormat, type OptionValue } from './copy-format.ts'
import { TokenReader } from '../../engine-session/statements/token-reader.ts'

export interface CopyStatement {
  readonly direction: 'in' | 'out'
  /** The query whose rows are sent, or a table. `name` is its `path` as it stands in SQL. */
  readonly source:
    | { readonly kind: 'query'; readonly sql: string; readonly offset: number }
    | {
        readonly kind: 'table'
        readonly name: string
        readonly path: readonly string[]
        readonly columns: readonly string[]
      }
  readonly format: CopyFormat
}

/**
 * Reads the tokens of one statement that begins with COPY.
 * @throws SessionError
 */
export function readCopyStatement(sql: string, tokens: readonly SqlToken[]): CopyStatement {
  return new CopyReader(sql, tokens).read()
}

class CopyReader extends TokenReader {
  read(): CopyStatement {
    const options = new Map<string, OptionValue>()
    if (this.take('BINARY')) options.set('format', 'binary')
    const source = this.text === '(' ? this.#query() : this.#table()
    const direction = this.take('TO') ? 'out' : 'in'
    if (direction === 'in' && !this.take('FROM')) throw this.syntaxError()
    if (!this.take('STDOUT', 'STDIN')) {
      const isFileOrProgram = this.text === 'PROGRAM' || this.tokens[this.at]?.kind === 'value'
      if (!isFileOrProgram) throw this.syntaxError()
      throw new SessionError('42501', 'COPY to or from a file of the server is not possible here', {
        hint: "Use COPY TO STDOUT or COPY FROM STDIN. psql's \\copy command also works for anyone.",
      })
    }
    const isWith = this.take('WITH')
    if (this.take('(')) this.#options(options)
    else this.#oldOptions(options, isWith)
    if (this.text === 'WHERE')
      throw new SessionError('0A000', 'COPY with WHERE is not supported', {
        hint: 'Copy all rows to a table, and insert from there.',
      })
    if (this.at < this.tokens.length || (direction === 'in' && source.kind === 'query'))
      throw this.syntaxError()
    return { direction, source, format: copyFormat(options, direction) }
  }

  #query(): CopyStatement['source'] {
    const offset = this.tokens[this.at + 1]?.start ?? this.sql.length
    return { kind: 'query', sql: this.parenthesized(), offset }
  }

  #table(): CopyStatement['source'] {
    const parts = [this.#name()]
    while (this.take('.')) parts.push(this.#name())
    const columns = this.take('(') ? this.#names() : []
    return { kind: 'table', name: parts.map(sqlIdentifier).join('.'), path: parts, columns }
  }

  /** Reads `(FORMAT csv, HEADER, FORCE_QUOTE (a, b))`, after its opening parenthesis. */
  #options(options: Map<string, OptionValue>): void {
    do {
      const name = this.#name()
      if (options.has(name)) throw new SessionError('42601', 'conflicting or redundant options')
      const isBare = this.text === ',' || this.text === ')'
      options.set(name, isBare ? undefined : this.take('(') ? this.#names() : this.#value())
    } while (this.take(','))
    if (!this.take(')')) throw this.syntaxError()
  }

  /** Reads options in the old syntax: `CSV HEADER DELIMITER AS ';' FORCE QUOTE a, b`. */
  #oldOptions(options: Map<string, OptionValue>, isWith: boolean): void {
    const first = this.at
    for (;;) {
      if (this.take('CSV')) options.set('format', 'csv')
      else if (this.take('BINARY')) options.set('format', 'binary')
      else if (this.take('HEADER')) options.set('header', undefined)
      else if (this.take('FORCE')) {
        const name = this.take('QUOTE') ? 'force_quote' : this.#forcedNull()
        options.set(name, this.take('*') ? '*' : this.#nameList())
      } else if (['DELIMITER', 'NULL', 'QUOTE', 'ESCAPE', 'ENCODING'].includes(this.text)) {
        const name = this.#name()
        this.take('AS')
        options.set(name, this.#value())
      } else break
    }
    if (isWith && this.at === first) throw this.syntaxError()
  }

  #forcedNull(): string {
    const isNot = this.take('NOT')
    if (!this.take('NULL')) throw this.syntaxError()
    return isNot ? 'force_not_null' : 'force_null'
  }

  /** Reads a string, a number, a word or `*`. */
  #value(): string {
    if (this.tokens[this.at]?.kind !== 'value') return this.take('*') ? '*' : this.#name()
    const lexer = new SqlLexer(this.rest, 'duckdb')
    const value = lexer.next() === 'number' ? lexer.text : stringValue(lexer.text)
    if (value === null || !lexer.isClosed) throw this.syntaxError()
    this.at++
    return value
  }

  #names(): string[] {
    const names = this.#nameList()
    if (!this.take(')')) throw this.syntaxError()
    return names
  }

  #nameList(): string[] {
    const names = [this.#name()]
    while (this.take(',')) names.push(this.#name())
    return names
  }

  /** Reads a name, and converts it to lower case unless it is quoted. */
  #name(): string {
    const name = nameOf(this.tokens[this.at])
    if (name === null) throw this.syntaxError()
    this.at++
    return name
  }

  syntaxError(): SessionError {
    const near = /^\w+|^\S/.exec(this.rest)?.[0]
    return new SessionError(
      '42601',
      near === undefined ? 'syntax error at end of input' : `syntax error at or near "${near}"`,
      { position: this.start },
    )
  }
}
