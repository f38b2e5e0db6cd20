/**
 * The outline of a statement: its text without comments and values, with lists of values cut to
 * one. Statements that differ in their values share an outline, and DuckDB parses the outline of a
 * list of 100,000 values as quickly as that of one. The engine's own parser decides what a
 * statement does; the tokens serve for leading keywords and for the names of called functions.
 */
import { SqlLexer } from './lexer.ts'
import { nameValue } from './quoting.ts'
import { hasUnicodeSpace } from './unicode-spaces.ts'
import { asKeyword, fold } from './names.ts'

export interface SqlToken {
  readonly kind: 'word' | 'name' | 'value' | 'mark'
  /**
   * A word in upper case, a name without its quotes, a mark, operator or `$1`; empty for a value.
   */
  readonly text: string
  /** UTF-16 positions in the statement. */
  readonly start: number
  readonly end: number
}

export interface SqlOutline {
  readonly tokens: readonly SqlToken[]
  readonly text: string
  /** The number of the statement's values, apart from those in the rows of an INSERT. */
  readonly values: number
}

interface Part extends SqlToken {
  /** The token's text in the outline. */
  readonly written: string
}

const VALUE_WORDS: ReadonlySet<string> = new Set(['NULL', 'TRUE', 'FALSE'])
/** Tokens after which a string may be the name of a table. */
const BEFORE_TABLE: ReadonlySet<string> = new Set(
  'FROM JOIN , . TABLE UPDATE INTO TRUNCATE SUMMARIZE DESCRIBE DESC PIVOT UNPIVOT PIVOT_WIDER PIVOT_LONGER'.split(
    ' ',
  ),
)
/** Functions whose strings may be names of tables. */
const TABLE_FUNCTIONS: ReadonlySet<string> = new Set([
  'QUERY_TABLE',
  'HISTOGRAM',
  'HISTOGRAM_VALUES',
])

/** Reads the statement by DuckDB's rules. */
export function outlineSql(sql: string): SqlOutline {
  const lexer = new SqlLexer(sql, 'duckdb')
  const parts = new OutlineBuilder(lexer)
  while (lexer.next() !== null) parts.addToken()
  // Without the comments and values, DuckDB might replace a space that it keeps in the statement.
  const text = parts.hasSpaceInName ? sql : parts.text
  return { tokens: parts.tokens, text, values: parts.values }
}

class OutlineBuilder {
  /** True if a word or the tag of a dollar quote holds a Unicode space. */
  hasSpaceInName = false
  values = 0
  readonly #lexer: SqlLexer
  readonly #parts: Part[] = []
  #namesTables = false
  #isInsert = false
  #isInRows = false
  /** End of the previous token, even if it was dropped. */
  #lastEnd = 0

  constructor(lexer: SqlLexer) {
    this.#lexer = lexer
  }

  get tokens(): readonly SqlToken[] {
    return this.#parts
  }

  get text(): string {
    return this.#parts.map(({ written }) => written).join('')
  }

  /** Adds the lexer's current token. */
  addToken(): void {
    const { kind, text } = this.#lexer
    // DuckDB passes over empty statements, so they must not hide the first keyword.
    if (text === ';' && this.#parts.length === 0) return
    if (!this.#isInRows && (kind === 'string' || kind === 'number')) this.values++
    if (kind === 'word') this.#addWord(text)
    else if (kind === 'string') this.#addString(text)
    else if (kind === 'number') this.#addNumber(text)
    else if (kind === 'name') this.#add('name', nameValue(text), text)
    else if (text !== ')' || !this.#repeatsRow()) this.#add('mark', text, text)
    this.#lastEnd = this.#lexer.end
  }

  #add(kind: SqlToken['kind'], text: string, written: string): void {
    const { start, end } = this.#lexer
    if (text === '(')
      this.#namesTables ||= TABLE_FUNCTIONS.has(this.#parts.at(-1)?.text.toUpperCase() ?? '')
    // A word must not become part of the number in front of it: `1.0e1e1`.
    const isApart =
      start > this.#lastEnd || (kind === 'word' && this.#parts.at(-1)?.kind === 'value')
    this.#parts.push({ kind, text, start, end, written: isApart ? ` ${written}` : written })
  }

  #addWord(word: string): void {
    const text = asKeyword(word)
    if (VALUE_WORDS.has(text) && this.#repeatsValue()) return
    this.hasSpaceInName ||= hasUnicodeSpace(word)
    this.#isInsert ||= text === 'INSERT'
    if (text === 'VALUES' || text === 'WHERE') this.#isInRows = this.#isInsert && text === 'VALUES'
    this.#add('word', text, word)
  }

  #addString(written: string): void {
    if (!this.#namesTables && this.#repeatsValue()) return
    const isTable = this.#namesTables || BEFORE_TABLE.has(this.#parts.at(-1)?.text ?? '')
    const isDollarQuote = written.startsWith('$')
    if (isDollarQuote)
      this.hasSpaceInName ||= hasUnicodeSpace(written.slice(0, written.indexOf('$', 1)))
    const empty = isDollarQuote ? '$$$$' : `${written.slice(0, written.indexOf("'"))}''`
    this.#add('value', '', isTable ? written : empty)
  }

  #addNumber(written: string): void {
    if (this.#repeatsValue()) return
    // Keep the number of a parameter or a column, as in `?1` or `#2`.
    const last = this.#parts.at(-1)
    const isNamed = last?.end === this.#lexer.start && /[?#]$/.test(last.text)
    this.#add('value', '', isNamed ? written : written.startsWith('.') ? '.1' : '1')
  }

  /** Drops `, ` before another value of a list in parentheses: `(1, 2` stays `(1`. */
  #repeatsValue(): boolean {
    const parts = this.#parts
    const comma = this.#skipSign(parts.length - 1)
    if (parts[comma]?.text !== ',' || !isValue(parts[comma - 1])) return false
    if (parts[this.#skipSign(comma - 2)]?.text !== '(') return false
    parts.length = comma
    return true
  }

  /** Drops `, (1` before the end of another row of values: `(1), (2)` stays `(1)`. */
  #repeatsRow(): boolean {
    const parts = this.#parts
    if (!isValue(parts.at(-1))) return false
    const opening = this.#skipSign(parts.length - 2)
    if (parts[opening]?.text !== '(' || parts[opening - 1]?.text !== ',') return false
    if (parts[opening - 2]?.text !== ')' || !isValue(parts[opening - 3])) return false
    parts.length = opening - 1
    return true
  }

  #skipSign(at: number): number {
    const text = this.#parts[at]?.text
    return text === '-' || text === '+' ? at - 1 : at
  }
}

function isValue(part: Part | undefined): boolean {
  return (
    part !== undefined &&
    (part.kind === 'value' || (part.kind === 'word' && VALUE_WORDS.has(part.text)))
  )
}

/** Returns the name that PostgreSQL reads in a word or a quoted name; null for other tokens. */
export function nameOf(token: SqlToken | undefined): string | null {
  return token?.kind === 'word' ? fold(token.text) : token?.kind === 'name' ? token.text : null
}

/** Returns the names that may be calls of functions, in lower case. */
export function calledNames(tokens: readonly SqlToken[]): Set<string> {
  return new Set(possibleCalls(tokens).map(({ text }) => fold(text)))
}

/** Returns each name before a parenthesis, unless it is certainly that of a table. */
export function possibleCalls(tokens: readonly SqlToken[]): SqlToken[] {
  return tokens.filter(
    (token, at) =>
      isName(token) && isMark(tokens[at + 1], '(') && !followsTableName(tokens, at + 1),
  )
}

/** Matches the words before the name of a table that has a list of columns. */
const BEFORE_COLUMN_LIST =
  /(?:^| )(?:INSERT(?: OR \w+)? INTO|REFERENCES|^CREATE(?: OR REPLACE)? (?:TABLE|VIEW)(?: IF NOT EXISTS)?|^CREATE(?: UNIQUE)? INDEX(?: IF NOT EXISTS)? \S+ ON|^WITH(?: RECURSIVE)?)$/

/** Whether the parenthesis at `index` certainly opens a table's columns: `INSERT INTO s.t (`. */
export function followsTableName(tokens: readonly SqlToken[], index: number): boolean {
  let first = index - 1
  while (isName(tokens[first]) && isMark(tokens[first - 1], '.')) first -= 2
  if (!isName(tokens[first]) || tokens[index - 1]?.text === 'AS') return false
  const words = tokens.slice(Math.max(0, first - 9), first)
  return BEFORE_COLUMN_LIST.test(
    words.map(({ kind, text }) => (kind === 'word' ? text : '?')).join(' '),
  )
}

/** Counts the statements between semicolons, except empty ones. */
export function statementCount(tokens: readonly SqlToken[]): number {
  return tokens.filter((token, index) => {
    const before = tokens[index - 1]
    return !isMark(token, ';') && (before === undefined || isMark(before, ';'))
  }).length
}

function isName(token: SqlToken | undefined): boolean {
  return token?.kind === 'word' || token?.kind === 'name'
}

function isMark(token: SqlToken | undefined, mark: string): boolean {
  return token?.kind === 'mark' && token.text === mark
}
