/**
 * Finds out what quotes and backslashes mean in a text with tabs. Plain TSV gives them no meaning,
 * spreadsheets and Python quote as in CSV, and PostgreSQL's COPY escapes with backslashes. A single
 * cell can decide, so the survey sees all lines.
 */
import type { TableSettings } from '../../file-tables.ts'
import type { LineFinding } from './line-notices.ts'
import { type Dialect, RecordSplitter, type TextRecord } from './text-records.ts'

export interface Quoting extends Pick<Dialect, 'quote' | 'escape'> {
  readonly doubts: readonly LineFinding[]
}

type Sign =
  /** Quotes around the first cell of the text. */
  | 'first'
  /** Quotes as only a writer of CSV sets them: in the first line, or around doubled quotes. */
  | 'written'
  /** Quotes that do not enclose their cell, such as `5" pipe`. */
  | 'bare'
  /** Quotes around a cell that needs none. */
  | 'needless'
  /** Quotes around a cell with a comma, as Excel sets them. */
  | 'comma'
  | 'null'
  | 'escape'
  /** A backslash or a line end that COPY does not write. */
  | 'foreign'

const PLAIN: Dialect = { delimiter: '\t', quote: '', escape: '' }
const QUOTED: Dialect = { delimiter: '\t', quote: '"', escape: '"' }

export class TabSurvey {
  readonly #settings: TableSettings
  readonly #plain: RecordSplitter
  readonly #quoted: RecordSplitter
  /** The first line with each sign. */
  readonly #signs = new Map<Sign, number>()
  readonly #plainWidths = new Set<number>()
  readonly #quotedWidths = new Set<number>()
  #hasStrayQuote = false
  /** Whether a quoted cell has several lines. */
  #hasQuotedLines = false

  constructor(settings: TableSettings) {
    this.#settings = settings
    this.#plain = new RecordSplitter(PLAIN, 0, 1, settings.skip)
    this.#quoted = new RecordSplitter(QUOTED, 0, 1, settings.skip)
  }

  push(chunk: string, isLast: boolean): void {
    if (chunk.includes('\r')) this.#note('foreign', 0)
    for (const { cells, line } of withoutEmpty(this.#plain.batches(chunk, isLast))) {
      if (this.#plainWidths.size === 0 && /^"[^"]*"$/.test(cells[0] ?? ''))
        this.#note('first', line)
      for (const cell of cells) {
        if (cell.includes('"')) this.#noteQuotes(cell, line)
        if (cell.includes('\\')) this.#noteBackslashes(cell, line)
      }
      this.#plainWidths.add(cells.length)
    }
    for (const { cells, quotes, line, lastLine } of withoutEmpty(
      this.#quoted.batches(chunk, isLast),
    )) {
      this.#quotedWidths.add(cells.length)
      this.#hasStrayQuote ||= quotes === 'stray'
      this.#hasQuotedLines ||= lastLine > line
    }
  }

  get quoting(): Quoting {
    const signs = this.#signs
    const { quote, escape } = this.#settings
    const doubt = (kind: LineFinding['kind'], line: number | undefined): LineFinding[] =>
      line === undefined || (kind === 'backslashes-kept' ? escape : quote) !== undefined
        ? []
        : [{ kind, line }]
    const isQuotedValid = !this.#hasStrayQuote && this.#quotedWidths.size === 1
    const isWritten =
      signs.has('first') || (signs.has('written') && (isQuotedValid || !signs.has('bare')))
    if (escape === 'backslash' && !isWritten) return { quote: '', escape: '\\', doubts: [] }
    if (this.#plainWidths.size > 1) return { quote: '"', escape: '"', doubts: [] }
    const mayBeCopy = !signs.has('foreign') && escape === undefined && (quote ?? 'none') === 'none'
    if (isWritten) {
      // No writer of CSV leaves a quote bare, but COPY does.
      const isOpen = mayBeCopy && signs.has('bare') && (signs.has('null') || signs.has('escape'))
      const doubts = doubt('quotes-removed', isOpen ? signs.get('written') : undefined)
      return { quote: '"', escape: '"', doubts }
    }
    if (mayBeCopy && signs.has('null')) return { quote: '', escape: '\\', doubts: [] }
    const escapes = doubt('backslashes-kept', mayBeCopy ? signs.get('escape') : undefined)
    // In one column, the lines of a quoted cell always look like rows with bare quotes.
    const bare = isQuotedValid && this.#plainWidths.has(1) ? undefined : signs.get('bare')
    const kept = bare ?? signs.get('needless')
    if (kept === undefined) {
      const removed = doubt('quotes-removed', signs.get('comma'))
      return { quote: '"', escape: '"', doubts: [...removed, ...escapes] }
    }
    const isOpen = bare === undefined || (isQuotedValid && this.#hasQuotedLines)
    return {
      quote: '',
      escape: '',
      doubts: [...doubt('quotes-kept', isOpen ? kept : undefined), ...escapes],
    }
  }

  #noteQuotes(cell: string, line: number): void {
    const isOpened = cell.startsWith('"')
    const inner = cell.slice(1, -1)
    if (
      isOpened &&
      cell.length > 1 &&
      cell.endsWith('"') &&
      !inner.replaceAll('""', '').includes('"')
    ) {
      if (inner.includes('"') || this.#plainWidths.size === 0) this.#note('written', line)
      else if (inner !== '') this.#note(inner.includes(',') ? 'comma' : 'needless', line)
    }
    // A quote that only opens a cell may as well be damage, which the rows then report.
    else if (!isOpened || (cell.includes('"', 1) && !cell.includes('""'))) this.#note('bare', line)
  }

  #noteBackslashes(cell: string, line: number): void {
    if (cell === '\\N') this.#note('null', line)
    else
      this.#note(cell.replaceAll(/\\[\\bfnrtv]/g, '').includes('\\') ? 'foreign' : 'escape', line)
  }

  #note(sign: Sign, line: number): void {
    if (!this.#signs.has(sign)) this.#signs.set(sign, line)
  }
}

function* withoutEmpty(batches: Iterable<readonly TextRecord[]>): Generator<TextRecord> {
  for (const records of batches)
    yield* records.filter(({ cells }) => cells.length > 1 || cells[0] !== '')
}
