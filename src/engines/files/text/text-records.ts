/**
 * Splits delimited text into records of cells. Tolerates what hand-made files contain: quotes as
 * ordinary characters, unclosed quotes, spaces around quotes, and all kinds of line ends.
 */
export interface Dialect {
  readonly delimiter: string
  readonly quote: string
  /** The character before a quote that belongs to a cell: the quote itself, or a backslash. */
  readonly escape: string
}

export interface TextRecord {
  readonly cells: readonly string[]
  /** Line of its first character, from 1. */
  readonly line: number
}

/** A quote that is still open after so many characters is an ordinary character. */
const QUOTED_MAX = 2 ** 23

/** Splits one text that arrives in chunks. */
export class RecordSplitter {
  readonly #dialect: Dialect
  /** The expected number of cells, which decides between two interpretations of stray quotes. */
  readonly #width: number
  #text = ''
  #line: number
  #hasOpenQuote = false

  constructor(dialect: Dialect, width: number, firstLine = 1) {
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
    let start = 0
    let carriageReturn = text.indexOf('\r')
    while (start < text.length) {
      const newline = text.indexOf('\n', start)
      if (carriageReturn !== -1 && carriageReturn < start)
        carriageReturn = text.indexOf('\r', start)
      const end = earliest(newline, carriageReturn, text.length)
      // The second half of a Windows line end may be in the next chunk.
      if (!last && end >= text.length - 1) break
      const record = this.#record(text, start, end, last)
      if (record === null) break
      records.push({ cells: record.cells, line: this.#line })
      this.#line += 1 + (record.end === end ? 0 : countLineEnds(text, start, record.end))
      start = record.end + (text.startsWith('\r\n', record.end) ? 2 : 1)
    }
    this.#text = text.slice(start)
    return records
  }

  /** Returns null when the record continues in the next chunk. */
  #record(text: string, start: number, end: number, last: boolean): Cells | null {
    const line = text.slice(start, end)
    const { delimiter, quote } = this.#dialect
    if (!line.includes(quote)) return { cells: line.split(delimiter), end }
    const regular = splitCells(text, start, text.length, this.#dialect, 'refuse')
    const complete =
      typeof regular === 'object' ? regular.end < text.length - 1 : regular !== 'open'
    if (!complete && !last && text.length - start < QUOTED_MAX) return null
    this.#hasOpenQuote ||= regular === 'open'
    if (
      typeof regular === 'object' &&
      (regular.end === end || regular.cells.length === this.#width)
    )
      return regular
    const readings = [
      splitCells(text, start, end, this.#dialect, 'literal'),
      splitCells(text, start, end, this.#dialect, 'inside'),
    ].filter((reading) => typeof reading === 'object')
    const fitting = readings.find(({ cells }) => cells.length === this.#width)
    return fitting ?? (typeof regular === 'object' ? regular : (readings[0] as Cells))
  }
}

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
  const unescaped = (value: string): string => value.replaceAll(escape + quote, quote)
  for (let from = start; ;) {
    const close = text.indexOf(quote, from)
    if (close === -1 || close >= limit) return 'open'
    from = close + 1
    if (escape !== quote && text[close - 1] === escape) continue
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
