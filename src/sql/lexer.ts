/**
 * The one lexer of SQL. It finds the tokens that PostgreSQL and DuckDB find, in linear time, and
 * allocates nothing for a token: `next()` moves a cursor. It never throws. What an engine would
 * refuse still becomes tokens, and the engine reports the mistake.
 *
 * Both engines nest block comments, end a line comment at LF or CR, and continue a string after a
 * line break. A backslash escapes only in E'…'; callers whose server may have
 * `standard_conforming_strings` off ask `dependsOnStringSetting`. The engines stop at NUL. The
 * lexer reads on, so that it never sees less than they do.
 */
import { blankUnicodeSpaces } from './unicode-spaces.ts'
import { asKeyword } from './names.ts'

/**
 * DuckDB takes most Unicode spaces for white space, PostgreSQL for letters. Only PostgreSQL has
 * numbers such as 0x1F. Only DuckDB has names in backticks, and ends the continuation of an E'…' at
 * a quote behind a backslash. Callers that do not know the engine use `unknown`: it has DuckDB's
 * spaces and numbers and PostgreSQL's quotes, so that a pasted no-break space or a byte order mark
 * hides no keyword from them.
 */
export type Dialect = 'duckdb' | 'postgres' | 'unknown'

export type TokenKind =
  /** A keyword, or a name without quotes. */
  | 'word'
  /** A name in double quotes, or in DuckDB's backticks. */
  | 'name'
  /** A string with its prefix and its continuations, or a dollar quote. */
  | 'string'
  | 'number'
  /** `$1`. DuckDB's `$name` is a mark and a word, and its `?` is an operator. */
  | 'parameter'
  | 'operator'
  /** Any other single character, such as a bracket, a comma or a semicolon. */
  | 'mark'
  | 'comment'

const LINE_REST = /[^\n\r]*/y
const COMMENT_EDGE = /\/\*|\*\//g
const QUOTE_OR_ESCAPE = /['\\]/g
const DOLLAR_TAG = /\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$/y
const RADIX_NUMBER = /0(?:x_?[\da-f]|o_?[0-7]|b_?[01])\w*/iy
const EXPONENT = /e[+-]?(?=\d)/iy
const STRING_PREFIX = /(?:[ebxn]|u&)(?=')|u&(?=")/iy
/** Words, quoted names and the commonest marks. It ends before a string's prefix. */
const NAMES = /(?:"[^"]*"|[ \n,()=]|\.(?=["a-z])|[A-Za-z_]\w*(?![\w$'&\u0080-\uffff])){1,1000}/y
/** An operator with one of these characters may end in a sign. `=-` is two operators. */
const KEEPS_SIGN = /[~!@#%^&|`?]/

const SPACE = 1
const LETTER = 2
const DIGIT = 4
const DOLLAR = 8
const OPERATOR = 16
const SIGN = 32

const ASCII_CLASSES = Uint8Array.from({ length: 128 }, (_, code) => {
  const character = String.fromCharCode(code)
  if (/\s/.test(character)) return SPACE
  if (/[a-z_]/i.test(character)) return LETTER
  if (/\d/.test(character)) return DIGIT
  if (character === '$') return DOLLAR
  if (/[+-]/.test(character)) return OPERATOR | SIGN
  return /[*/<>=~!@#%^&|`?]/.test(character) ? OPERATOR : 0
})

export class SqlLexer {
  /** The kind of the current token; null before the first token and after the last. */
  kind: TokenKind | null = null
  /** UTF-16 positions of the token. */
  start = 0
  end = 0
  /** False for a quote or a block comment that the text does not close. */
  isClosed = true
  /**
   * For text that arrives in whole lines: what to put before the next lines, so that they are read
   * as the rest of this token. Empty if the token cannot go on.
   */
  reopening = ''
  readonly #sql: string
  readonly #dialect: Dialect
  /** End of the signs that were cut off an operator. Each is a token, and is scanned only once. */
  #signsEnd = 0

  constructor(sql: string, dialect: Dialect) {
    this.#sql = dialect === 'postgres' ? sql : blankUnicodeSpaces(sql)
    this.#dialect = dialect
  }

  /** The token as it is written. */
  get text(): string {
    return this.#sql.slice(this.start, this.end)
  }

  /** The token in upper case if it is a word; otherwise empty. */
  get keyword(): string {
    return this.kind === 'word' ? asKeyword(this.text) : ''
  }

  isMark(mark: string): boolean {
    return this.kind === 'mark' && this.#sql[this.start] === mark
  }

  /** Moves to the next token that is no comment. Returns its kind, or null at the end. */
  next(): Exclude<TokenKind, 'comment'> | null {
    for (;;) {
      const kind = this.nextWithComments()
      if (kind !== 'comment') return kind
    }
  }

  /** Passes quickly over names and marks, but over no literal, comment or semicolon. */
  nextAfterNames(): TokenKind | null {
    this.end = this.#match(NAMES, this.end)
    return this.nextWithComments()
  }

  nextWithComments(): TokenKind | null {
    this.start = this.end = this.#skip(SPACE, this.end)
    this.isClosed = true
    this.reopening = ''
    this.kind = this.start < this.#sql.length ? this.#scan(this.start) : null
    return this.kind
  }

  #scan(at: number): TokenKind {
    if (this.#isBacktickName(at)) return this.#scanName(at)
    const characterClass = this.#classAt(at)
    if (characterClass === LETTER) return this.#scanWord(at)
    if (characterClass === DIGIT) return this.#scanNumber(at)
    if (characterClass === DOLLAR) return this.#scanDollar(at)
    if ((characterClass & OPERATOR) !== 0)
      return this.#isComment(at) ? this.#scanComment(at) : this.#scanOperator(at)
    const first = this.#sql[at]
    const second = this.#sql[at + 1]
    if (first === "'") return this.#scanString('', at)
    if (first === '"') return this.#scanName(at)
    if (first === '.' && this.#classAt(at + 1) === DIGIT) return this.#scanNumber(at)
    const isPair =
      first === ':' ? second === ':' || second === '=' : first === '.' && second === '.'
    return isPair ? this.#token('operator', at + 2) : this.#token('mark', at + 1)
  }

  #scanWord(at: number): TokenKind {
    const end = this.#skip(LETTER | DIGIT | DOLLAR, at + 1)
    const quote = end === at + 1 ? this.#match(STRING_PREFIX, at) : at
    if (quote === at) return this.#token('word', end)
    return this.#sql[quote] === '"'
      ? this.#scanName(quote)
      : this.#scanString(this.#sql.slice(at, quote).toUpperCase(), quote)
  }

  /** Letters after a number begin the next token. PostgreSQL refuses them since version 15. */
  #scanNumber(at: number): TokenKind {
    const sql = this.#sql
    if (this.#dialect === 'postgres' && sql[at] === '0') {
      const end = this.#match(RADIX_NUMBER, at)
      if (end > at) return this.#token('number', end)
    }
    let end = this.#skipDigits(at)
    if (sql[end] === '.' && sql[end + 1] !== '.') end = this.#skipDigits(end + 1)
    if (this.#classAt(end) === LETTER) end = this.#skipDigits(this.#match(EXPONENT, end))
    return this.#token('number', end)
  }

  /** Digits, with single underscores between them. */
  #skipDigits(from: number): number {
    let at = this.#skip(DIGIT, from)
    while (at > from && this.#sql[at] === '_' && this.#classAt(at + 1) === DIGIT)
      at = this.#skip(DIGIT, at + 1)
    return at
  }

  #scanDollar(at: number): TokenKind {
    if (this.#classAt(at + 1) === DIGIT) return this.#token('parameter', this.#skip(DIGIT, at + 1))
    const body = this.#match(DOLLAR_TAG, at)
    if (body === at) return this.#token('mark', at + 1)
    const tag = this.#sql.slice(at, body)
    const close = this.#sql.indexOf(tag, body)
    return close < 0 ? this.#unclosed('string', tag) : this.#token('string', close + tag.length)
  }

  #scanOperator(at: number): TokenKind {
    if (at < this.#signsEnd) return this.#token('operator', at + 1)
    let end = at + 1
    while (
      (this.#classAt(end) & OPERATOR) !== 0 &&
      !this.#isComment(end) &&
      !this.#isBacktickName(end)
    )
      end++
    if (end > at + 1 && !KEEPS_SIGN.test(this.#sql.slice(at, end))) {
      this.#signsEnd = end
      while (end > at + 1 && (this.#classAt(end - 1) & SIGN) !== 0) end--
    }
    return this.#token('operator', end)
  }

  #isBacktickName(at: number): boolean {
    return this.#sql[at] === '`' && this.#dialect === 'duckdb'
  }

  #isComment(at: number): boolean {
    const first = this.#sql[at]
    return first === '-' ? this.#sql[at + 1] === '-' : first === '/' && this.#sql[at + 1] === '*'
  }

  #scanComment(at: number): TokenKind {
    const sql = this.#sql
    if (sql[at] === '-') return this.#token('comment', this.#match(LINE_REST, at))
    let depth = 1
    COMMENT_EDGE.lastIndex = at + 2
    while (COMMENT_EDGE.test(sql)) {
      depth += sql[COMMENT_EDGE.lastIndex - 1] === '*' ? 1 : -1
      if (depth === 0) return this.#token('comment', COMMENT_EDGE.lastIndex)
    }
    return this.#unclosed('comment', '/* '.repeat(depth))
  }

  #scanName(quote: number): TokenKind {
    const mark = this.#sql.charAt(quote)
    let close = this.#sql.indexOf(mark, quote + 1)
    while (close >= 0 && this.#sql[close + 1] === mark) close = this.#sql.indexOf(mark, close + 2)
    return close < 0 ? this.#unclosed('name', mark) : this.#token('name', close + 1)
  }

  #scanString(prefix: string, quote: number): TokenKind {
    const sql = this.#sql
    for (;;) {
      const close = prefix === 'E' ? this.#unescapedQuote(quote + 1) : sql.indexOf("'", quote + 1)
      if (close < 0) return this.#unclosed('string', `${prefix}'`)
      // Bit strings have no doubled quotes.
      const isDoubled = sql[close + 1] === "'" && prefix !== 'B' && prefix !== 'X'
      quote = isDoubled ? close + 1 : this.#afterLineBreak(close + 1)
      if (quote === sql.length) this.reopening = `${prefix}''\n`
      if (quote < 0 || sql[quote] !== "'") return this.#token('string', close + 1)
      // In DuckDB a backslash does not escape the quote of a continuation.
      if (!isDoubled && this.#dialect === 'duckdb') prefix = ''
    }
  }

  #unescapedQuote(from: number): number {
    QUOTE_OR_ESCAPE.lastIndex = from
    while (QUOTE_OR_ESCAPE.test(this.#sql)) {
      const at = QUOTE_OR_ESCAPE.lastIndex - 1
      if (this.#sql[at] === "'") return at
      QUOTE_OR_ESCAPE.lastIndex++
    }
    return -1
  }

  /** Position after white space and line comments; -1 unless they hold a line break. */
  #afterLineBreak(from: number): number {
    const sql = this.#sql
    let hasBreak = false
    for (let at = from; ;) {
      if (this.#classAt(at) === SPACE) {
        hasBreak ||= sql[at] === '\n' || sql[at] === '\r'
        at++
      } else if (sql[at] === '-' && sql[at + 1] === '-') at = this.#match(LINE_REST, at)
      else return hasBreak ? at : -1
    }
  }

  #token(kind: TokenKind, end: number): TokenKind {
    this.end = end
    return kind
  }

  #unclosed(kind: TokenKind, reopening: string): TokenKind {
    this.isClosed = false
    this.reopening = reopening
    return this.#token(kind, this.#sql.length)
  }

  /** Every character beyond ASCII is a letter. */
  #classAt(at: number): number {
    return at < this.#sql.length ? (ASCII_CLASSES[this.#sql.charCodeAt(at)] ?? LETTER) : 0
  }

  #skip(classes: number, from: number): number {
    let at = from
    while ((this.#classAt(at) & classes) !== 0) at++
    return at
  }

  /** End of the match, or `at` without one. */
  #match(pattern: RegExp, at: number): number {
    pattern.lastIndex = at
    return pattern.test(this.#sql) ? pattern.lastIndex : at
  }
}

/**
 * Whether PostgreSQL may find other tokens than the lexer. With `standard_conforming_strings` off,
 * every string goes on after a quote behind a backslash.
 */
export function dependsOnStringSetting(sql: string): boolean {
  return sql.includes("\\'")
}
