/**
 * Splits delimited text into records of cells. Tolerates what hand-made files contain: quotes as
 * ordinary characters, unclosed quotes, spaces around quotes, and all kinds of line ends.
 */
export interface Dialect {
  readonly delimiter: string
  /** Empty when quotes are ordinary characters. */
  readonly quote: string
  /**
   * The character before a quote that belongs to a cell: the quote itself, or a backslash. A
   * backslash without a quote is the text format of PostgreSQL's COPY.
   */
  readonly escape: string
}

export interface TextRecord {
  readonly cells: readonly string[]
  /** Line of its first character, from 1. */
  readonly line: number
  readonly lastLine: number
  /** `stray`: a cell begins with a quote but does not end with it, so the cells are a guess. */
  readonly quotes: 'none' | 'regular' | 'stray'
  /** Whether a carriage return without a line feed ends the record. */
  readonly endsWithReturn: boolean
  /** Whether the text ends with this record, and without a line end. */
  readonly isUnended: boolean
}

export const LINE_END = /\r\n|\n|\r/
/** A quote that is still open after so many characters is a stray one. */
const QUOTED_MAX = 2 ** 26
/** A longer incomplete record is split again only when its text has doubled. */
const RETRIED_MAX = 2 ** 16
const COPY_ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
}

export function isBlank({ cells }: TextRecord): boolean {
  return cells.every((cell) => cell.trim() === '')
}

/** Splits one text that arrives in chunks. */
export class RecordSplitter {
  readonly #dialect: Dialect
  /** The expected number of cells, which decides between readings of quotes; 0 if unknown. */
  readonly #width: number
  readonly #skipLines: number
  #text = ''
  #retryLength = 0
  #line: number
  #hasOpenQuote = false

  /** @param skipLines the last line that is passed over, whatever quotes it has */
  constructor(dialect: Dialect, width: number, firstLine = 1, skipLines = 0) {
    this.#skipLines = skipLines
    this.#dialect = dialect
    this.#width = width
    this.#line = firstLine
  }

  /** Whether a quote was open at the end, so that more text could change the records. */
  get hasOpenQuote(): boolean {
    return this.#hasOpenQuote
  }

  /** Returns the records that the next chunk completes. */
  push(chunk: string, last: boolean): TextRecord[] {
    const text = this.#text + chunk
    const records: TextRecord[] = []
    if (!last && text.length < this.#retryLength) {
      this.#text = text
      return records
    }
    let start = 0
    let newline = text.indexOf('\n')
    let carriageReturn = text.indexOf('\r')
    while (start < text.length) {
      if (newline !== -1 && newline < start) newline = text.indexOf('\n', start)
      if (carriageReturn !== -1 && carriageReturn < start)
        carriageReturn = text.indexOf('\r', start)
      const end = earliest(newline, carriageReturn, text.length)
      // The second half of a Windows line end may be in the next chunk.
      if (!last && end >= text.length - 1) break
      if (this.#line <= this.#skipLines) {
        this.#line++
        start = end + (text.startsWith('\r\n', end) ? 2 : 1)
        continue
      }
      const record = this.#record(text, start, end, last)
      if (record === null) break
      const line = this.#line
      const lastLine = line + (record.end === end ? 0 : countLineEnds(text, start, record.end))
      const isPair = text.startsWith('\r\n', record.end)
      const endsWithReturn = !isPair && text[record.end] === '\r'
      const { cells, quotes } = record
      const isUnended = record.end >= text.length
      records.push({ cells, line, lastLine, quotes, endsWithReturn, isUnended })
      this.#line = lastLine + 1
      start = record.end + (isPair ? 2 : 1)
    }
    this.#text = text.slice(start)
    this.#retryLength = this.#text.length > RETRIED_MAX ? 2 * this.#text.length : 0
    return records
  }

  /** Returns null when the record continues in the next chunk. */
  #record(text: string, start: number, end: number, last: boolean): Reading | null {
    const line = text.slice(start, end)
    const { delimiter, quote, escape } = this.#dialect
    if (quote === '' || !line.includes(quote)) {
      const cells = line.split(delimiter)
      const isEscaped = quote === '' && escape !== '' && line.includes(escape)
      return { cells: isEscaped ? cells.map(copyValue) : cells, end, quotes: 'none' }
    }
    const regular = splitCells(text, start, text.length, this.#dialect, 'refuse')
    const complete =
      typeof regular === 'object' ? regular.end < text.length - 1 : regular !== 'open'
    if (!complete && !last && text.length - start < QUOTED_MAX) return null
    this.#hasOpenQuote ||= regular === 'open'
    if (typeof regular === 'object' && !this.#swallowsRows(regular, text.slice(start, regular.end)))
      return { cells: regular.cells, end: regular.end, quotes: 'regular' }
    const readings = [
      splitCells(text, start, end, this.#dialect, 'literal'),
      splitCells(text, start, end, this.#dialect, 'inside'),
    ].filter((reading) => typeof reading === 'object')
    const fitting = readings.find(({ cells }) => cells.length === this.#width)
    return { ...(fitting ?? (readings[0] as Cells)), quotes: 'stray' }
  }

  /** Whether a record of several lines is no row, whereas one of its lines would be. */
  #swallowsRows({ cells }: Cells, text: string): boolean {
    if (cells.length === this.#width || this.#width === 0) return false
    const lines = text.split(LINE_END)
    const { delimiter } = this.#dialect
    return lines.length > 1 && lines.some((line) => line.split(delimiter).length === this.#width)
  }
}

/** Undoes the escapes of COPY's text format. An empty cell is null. */
function copyValue(cell: string): string {
  if (cell === '\\N') return ''
  return cell.replaceAll(/\\(.)/g, (written, letter: string) => COPY_ESCAPES[letter] ?? written)
}

type Reading = Cells & Pick<TextRecord, 'quotes'>

interface Cells {
  readonly cells: readonly string[]
  /** Offset of the line end after the cells. */
  readonly end: number
}

/**
 * The treatment of a quote that neither ends its cell nor is escaped: `refuse` fails, `literal`
 * reads the whole cell as unquoted, and `inside` takes it as a character of the quoted cell.
 */
type StrayQuotes = 'refuse' | 'literal' | 'inside'

function splitCells(
  text: string,
  start: number,
  limit: number,
  dialect: Dialect,
  stray: StrayQuotes,
): Cells | 'open' | 'stray' {
  const { delimiter, quote } = dialect
  const cells: string[] = []
  for (let at = start; ; at++) {
    let first = at
    while (text[first] === ' ' && first < limit) first++
    const quoted =
      text[first] === quote && first < limit
        ? quotedCell(text, first + 1, limit, dialect, stray === 'inside')
        : null
    if (typeof quoted === 'string' && stray === 'refuse') return quoted
    if (quoted !== null && typeof quoted === 'object') {
      cells.push(quoted.value)
      at = quoted.end
    } else {
      const from = at
      while (at < limit && text[at] !== delimiter && text[at] !== '\n' && text[at] !== '\r') at++
      cells.push(withoutOuterQuotes(text.slice(from, at), quote))
    }
    if (at >= limit || text[at] !== delimiter) return { cells, end: at }
  }
}

function quotedCell(
  text: string,
  start: number,
  limit: number,
  { delimiter, quote, escape }: Dialect,
  strayInside: boolean,
): { readonly value: string; readonly end: number } | 'open' | 'stray' {
  const unescaped = (value: string): string =>
    escape === quote
      ? value.replaceAll(quote + quote, quote)
      : value.replaceAll(/\\(["'\\])/g, '$1')
  for (let from = start; ;) {
    const close = text.indexOf(quote, from)
    if (close === -1 || close >= limit) return 'open'
    from = close + 1
    if (escape !== quote && isEscaped(text, close)) continue
    if (escape === quote && text[from] === quote && from < limit) {
      from++
      continue
    }
    let end = from
    while (text[end] === ' ' && end < limit) end++
    const next = end < limit ? text[end] : undefined
    if (next === undefined || next === delimiter || next === '\n' || next === '\r')
      return { value: unescaped(text.slice(start, close)), end }
    if (!strayInside) return 'stray'
  }
}

/** Whether an odd number of backslashes stands before a character. */
function isEscaped(text: string, offset: number): boolean {
  let first = offset
  while (text[first - 1] === '\\') first--
  return (offset - first) % 2 === 1
}

function withoutOuterQuotes(cell: string, quote: string): string {
  return cell.length > 1 && cell.startsWith(quote) && cell.endsWith(quote)
    ? cell.slice(1, -1).replaceAll(quote + quote, quote)
    : cell
}

function earliest(newline: number, carriageReturn: number, end: number): number {
  if (newline === -1) return carriageReturn === -1 ? end : carriageReturn
  return carriageReturn === -1 ? newline : Math.min(newline, carriageReturn)
}

function countLineEnds(text: string, start: number, end: number): number {
  return text.slice(start, end).match(/\r\n|\n|\r/g)?.length ?? 0
}
