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
  /** Positions of the cells that are spelled as empty texts; see `EmptyCells`. */
  readonly emptyTexts: readonly number[]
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
/** The characters whose records make one batch. */
const BATCH_LENGTH = 2 ** 18
const LINE_LENGTH_MAX = 2 ** 27
/** The rest of a line with more cells stays undivided, as one further cell. */
export const CELLS_MAX = 100_000
/**
 * A record may have so many more cells of several lines than the table has columns. Without a
 * bound, lines that close a quote and open another would each be read to the end of the text.
 */
const LONG_CELLS_MAX = { extra: 8, ofUnknownWidth: 128 }
/** So many lines of a quoted cell are compared with rows. */
export const COMPARED_LINES_MAX = 10_000
const NO_CELLS: readonly number[] = []
const COPY_ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
}

/** Spreadsheets separate cells by semicolons or tabs if the comma is the decimal sign. */
export function allowsDecimalCommas({ delimiter }: Dialect): boolean {
  return delimiter === ';' || delimiter === '\t'
}

export function isBlank({ cells }: TextRecord): boolean {
  return cells.every((cell) => cell.trim() === '')
}

export class LongLineError extends RangeError {
  constructor(line: number) {
    const millions = Math.floor(LINE_LENGTH_MAX / 1e6)
    super(`line ${line} has no end within ${millions} million characters.`)
  }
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
    return [...this.batches(chunk, last)].flat()
  }

  /**
   * Yields those records some at a time, because an open quote can hold back millions.
   * @throws LongLineError
   */
  *batches(chunk: string, last: boolean): Generator<TextRecord[]> {
    const text = this.#text + chunk
    let records: TextRecord[] = []
    if (!last && text.length < this.#retryLength) {
      this.#text = text
      return
    }
    let start = 0
    let batchStart = 0
    let newline = text.indexOf('\n')
    let carriageReturn = text.indexOf('\r')
    while (start < text.length) {
      if (newline !== -1 && newline < start) newline = text.indexOf('\n', start)
      if (carriageReturn !== -1 && carriageReturn < start)
        carriageReturn = text.indexOf('\r', start)
      const end = earliest(newline, carriageReturn, text.length)
      if (end - start > LINE_LENGTH_MAX) throw new LongLineError(this.#line)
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
      const { cells, quotes, emptyTexts = NO_CELLS } = record
      const isUnended = record.end >= text.length
      records.push({ cells, emptyTexts, line, lastLine, quotes, endsWithReturn, isUnended })
      this.#line = lastLine + 1
      start = record.end + (isPair ? 2 : 1)
      if (start - batchStart < BATCH_LENGTH) continue
      yield records
      records = []
      batchStart = start
    }
    this.#text = text.slice(start)
    const { length } = this.#text
    const bound = length < QUOTED_MAX ? QUOTED_MAX : LINE_LENGTH_MAX
    this.#retryLength = length > RETRIED_MAX ? Math.min(2 * length, bound) : 0
    yield records
  }

  /** Returns null when the record continues in the next chunk. */
  #record(text: string, start: number, end: number, last: boolean): Reading | null {
    const line = text.slice(start, end)
    const { delimiter, quote, escape } = this.#dialect
    if (quote === '' || !line.includes(quote)) {
      const cells = line.split(delimiter, CELLS_MAX + 1)
      if (cells.length > CELLS_MAX)
        cells[CELLS_MAX] = line.slice(cells.with(CELLS_MAX, '').join(delimiter).length)
      if (quote !== '' || escape === '') return { cells, end, quotes: 'none' }
      const emptyTexts = cells.includes('')
        ? [...cells.keys()].filter((at) => cells[at] === '')
        : NO_CELLS
      const values = line.includes(escape) ? cells.map(copyValue) : cells
      return { cells: values, emptyTexts, end, quotes: 'none' }
    }
    const { extra, ofUnknownWidth } = LONG_CELLS_MAX
    const longCellsMax = this.#width === 0 ? ofUnknownWidth : this.#width + extra
    const regular = splitCells(text, { start, end, longCellsMax }, this.#dialect, 'refuse')
    const complete =
      typeof regular === 'object' ? regular.end < text.length - 1 : regular !== 'open'
    if (!complete && !last && text.length - start < QUOTED_MAX) return null
    this.#hasOpenQuote ||= regular === 'open'
    if (typeof regular === 'object' && !this.#swallowsRows(regular, text.slice(start, regular.end)))
      return {
        cells: regular.cells,
        emptyTexts: regular.emptyTexts,
        end: regular.end,
        quotes: 'regular',
      }
    const readings = [
      splitCells(text, { start, end, longCellsMax }, this.#dialect, 'literal'),
      splitCells(text, { start, end, longCellsMax }, this.#dialect, 'inside'),
    ].filter((reading) => typeof reading === 'object')
    const fitting = readings.find(({ cells }) => cells.length === this.#width)
    return { ...(fitting ?? (readings[0] as Cells)), quotes: 'stray' }
  }

  /** Whether a record of several lines is no row, whereas one of its lines would be. */
  #swallowsRows({ cells }: Cells, text: string): boolean {
    if (cells.length === this.#width || this.#width === 0) return false
    const lines = text.split(LINE_END, COMPARED_LINES_MAX)
    const { delimiter } = this.#dialect
    return (
      lines.length > 1 &&
      lines.some((line) => line.split(delimiter, this.#width + 1).length === this.#width)
    )
  }
}

/** Undoes the escapes of COPY's text format. A null becomes an empty cell. */
function copyValue(cell: string): string {
  if (cell === '\\N') return ''
  return cell.replaceAll(/\\(.)/g, (written, letter: string) => COPY_ESCAPES[letter] ?? written)
}

type Reading = Cells & Pick<TextRecord, 'quotes'>

interface Cells {
  readonly cells: readonly string[]
  readonly emptyTexts?: readonly number[] | undefined
  /** Offset of the line end after the cells. */
  readonly end: number
}

/**
 * The treatment of a quote that neither ends its cell nor is escaped: `refuse` fails, `literal`
 * reads the whole cell as unquoted, and `inside` takes it as a character of the quoted cell.
 */
type StrayQuotes = 'refuse' | 'literal' | 'inside'

/** The first line of a record, and how many cells may go on in further lines. */
interface FirstLine {
  readonly start: number
  readonly end: number
  readonly longCellsMax: number
}

function splitCells(
  text: string,
  { start, end, longCellsMax }: FirstLine,
  dialect: Dialect,
  stray: StrayQuotes,
): Cells | 'open' | 'stray' {
  const { delimiter, quote } = dialect
  const cells: string[] = []
  const limit = stray === 'refuse' ? text.length : end
  let emptyTexts: number[] | undefined
  let longCells = 0
  let mayClose = true
  for (let at = start; ; at++) {
    if (cells.length === CELLS_MAX)
      return at > end ? 'stray' : { cells: [...cells, text.slice(at, end)], end }
    let first = at
    while (text[first] === ' ' && first < limit) first++
    const quoted: ReturnType<typeof quotedCell> | null =
      mayClose && text[first] === quote && first < limit
        ? quotedCell(text, first + 1, limit, dialect, stray === 'inside')
        : null
    if (typeof quoted === 'string' && stray === 'refuse') return quoted
    mayClose &&= quoted !== 'open'
    if (quoted !== null && typeof quoted === 'object') {
      if (quoted.end > end && LINE_END.test(quoted.value) && ++longCells > longCellsMax)
        return 'stray'
      if (quoted.value === '') (emptyTexts ??= []).push(cells.length)
      cells.push(quoted.value)
      at = quoted.end
    } else {
      const from = at
      while (at < limit && text[at] !== delimiter && text[at] !== '\n' && text[at] !== '\r') at++
      cells.push(withoutOuterQuotes(text.slice(from, at), quote))
    }
    if (at >= limit || text[at] !== delimiter) return { cells, emptyTexts, end: at }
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
  let count = 0
  for (let at = start; at < end; at++)
    if (text[at] === '\n' || (text[at] === '\r' && text[at + 1] !== '\n')) count++
  return count
}
