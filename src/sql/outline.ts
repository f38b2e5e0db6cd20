/**
 * The outline of a statement: its text without comments and values, with lists of values cut to
 * one. Statements that differ in their values share an outline, and DuckDB parses the outline of a
 * list of 100,000 values as quickly as that of one. The engine's own parser decides what a
 * statement does; the tokens serve for leading keywords and for the names of called functions.
 */

export interface SqlToken {
  readonly kind: 'word' | 'name' | 'value' | 'mark'
  /** A word in upper case, a quoted name as it is, a single mark; empty for a value. */
  readonly text: string
  /** UTF-16 position in the statement. */
  readonly start: number
}

export interface SqlOutline {
  readonly tokens: readonly SqlToken[]
  readonly text: string
}

interface Part extends SqlToken {
  readonly written: string
  readonly isApart: boolean
}

const SPACE = /[\s\u00a0\ufeff]+/uy
const WORD = /[\p{L}_\u{80}-\u{10ffff}][\p{L}\p{N}_$\u{80}-\u{10ffff}]*/uy
const NUMBER = /\d[\w.]*/y
const DOLLAR_QUOTE = /\$(?:[\p{L}_][\p{L}\p{N}_]*)?\$/uy
const VALUE_WORDS: ReadonlySet<string> = new Set(['NULL', 'TRUE', 'FALSE'])
/** After these a text may be the name of a table. */
const BEFORE_TABLE: ReadonlySet<string> = new Set(['FROM', 'JOIN', ','])

export function outlineSql(sql: string): SqlOutline {
  const parts = new OutlineParts()
  let at = 0
  while (at < sql.length) {
    const start = at
    const char = sql[at] as string
    const ahead = sql[at + 1]
    if ((at = endOf(SPACE, sql, start)) > start) parts.separate()
    else if (char === '-' && ahead === '-') {
      at = indexOrEnd(sql, '\n', at)
      parts.separate()
    } else if (char === '/' && ahead === '*') {
      at = endOfComment(sql, at)
      parts.separate()
    } else if (char === "'") {
      at = endOfQuoted(sql, start, "'", parts.endsWithEscapePrefix(start))
      parts.addText(sql, start, at)
    } else if (char === '"') {
      at = endOfQuoted(sql, start, '"', false)
      const text = sql.slice(start + 1, at - 1).replaceAll('""', '"')
      parts.add({ kind: 'name', text, start }, sql.slice(start, at))
    } else if ((at = endOf(WORD, sql, start)) > start) parts.addWord(sql.slice(start, at), start)
    else if ((at = endOf(NUMBER, sql, start)) > start) parts.addNumber(sql, start, at)
    else if (char === '$' && (at = endOf(DOLLAR_QUOTE, sql, start)) > start) {
      at = indexOrEnd(sql, sql.slice(start, at), at)
      parts.addText(sql, start, at)
    } else {
      at = start + 1
      parts.addMark(char, start)
    }
  }
  return parts.outline
}

class OutlineParts {
  readonly #parts: Part[] = []
  #isApart = false
  #namesTables = false

  get outline(): SqlOutline {
    const text = this.#parts.map(({ written, isApart }) => (isApart ? ` ${written}` : written))
    return { tokens: this.#parts, text: text.join('') }
  }

  separate(): void {
    this.#isApart = true
  }

  add(token: SqlToken, written: string): void {
    this.#parts.push({ ...token, written, isApart: this.#isApart })
    this.#isApart = false
  }

  /** `E'…'` has escapes with a backslash. */
  endsWithEscapePrefix(start: number): boolean {
    const last = this.#parts.at(-1)
    return last?.kind === 'word' && last.text === 'E' && last.start === start - 1
  }

  addWord(word: string, start: number): void {
    const text = word.toUpperCase()
    if (VALUE_WORDS.has(text) && this.#repeatsValue()) return
    if (text === 'QUERY_TABLE') this.#namesTables = true
    this.add({ kind: 'word', text, start }, word)
  }

  addText(sql: string, start: number, end: number): void {
    if (this.#repeatsValue()) return
    const isTable = this.#namesTables || BEFORE_TABLE.has(this.#parts.at(-1)?.text ?? '')
    this.add({ kind: 'value', text: '', start }, isTable ? sql.slice(start, end) : "''")
  }

  addNumber(sql: string, start: number, end: number): void {
    if (this.#repeatsValue()) return
    // The number of a parameter or a column.
    const isNamed = !this.#isApart && /[$?#]/.test(this.#parts.at(-1)?.text ?? '')
    this.add({ kind: 'value', text: '', start }, isNamed ? sql.slice(start, end) : '1')
  }

  addMark(mark: string, start: number): void {
    if (mark === ')' && this.#repeatsRow()) return
    this.add({ kind: 'mark', text: mark, start }, mark)
  }

  /** Drops `, ` before another value of a list in parentheses: `(1, 2` stays `(1`. */
  #repeatsValue(): boolean {
    const parts = this.#parts
    const comma = this.#skipSign(parts.length - 1)
    if (parts[comma]?.text !== ',' || !isValue(parts[comma - 1])) return false
    if (parts[this.#skipSign(comma - 2)]?.text !== '(') return false
    parts.length = comma
    this.#isApart = false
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
    this.#isApart = false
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

/** Names followed by an opening parenthesis, in lower case. */
export function calledNames(tokens: readonly SqlToken[]): Set<string> {
  const names = new Set<string>()
  tokens.forEach(({ kind, text }, index) => {
    if ((kind === 'word' || kind === 'name') && isMark(tokens[index + 1], '('))
      names.add(text.toLowerCase())
  })
  return names
}

/** How many statements the semicolons make, empty ones not counted. */
export function statementCount(tokens: readonly SqlToken[]): number {
  return tokens.filter((token, index) => {
    const before = tokens[index - 1]
    return !isMark(token, ';') && (before === undefined || isMark(before, ';'))
  }).length
}

function isMark(token: SqlToken | undefined, mark: string): boolean {
  return token?.kind === 'mark' && token.text === mark
}

function endOf(pattern: RegExp, sql: string, from: number): number {
  pattern.lastIndex = from
  return pattern.test(sql) ? pattern.lastIndex : from
}

function indexOrEnd(sql: string, mark: string, from: number): number {
  const at = sql.indexOf(mark, from)
  return at === -1 ? sql.length : at + mark.length
}

function endOfComment(sql: string, from: number): number {
  const edge = /\/\*|\*\//g
  edge.lastIndex = from
  let depth = 0
  for (let found = edge.exec(sql); found !== null; found = edge.exec(sql)) {
    depth += found[0] === '/*' ? 1 : -1
    if (depth === 0) return edge.lastIndex
  }
  return sql.length
}

function endOfQuoted(sql: string, from: number, quote: string, escapes: boolean): number {
  let at = from + 1
  for (;;) {
    const end = sql.indexOf(quote, at)
    if (end === -1) return sql.length
    const escape = escapes ? sql.indexOf('\\', at) : -1
    if (escape !== -1 && escape < end) at = escape + 2
    else if (sql[end + 1] === quote) at = end + 2
    else return end + 1
  }
}
