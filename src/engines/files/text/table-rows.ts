/**
 * Picks the rows of a table from the records of a text. Each record below the header becomes a row,
 * is empty, or is named in a notice. A record with as many cells as the header is a row. Any other
 * is a row if its cells have the formats of their columns.
 */
import type { TableSettings } from '../../file-tables.ts'
import { columnNames } from '../columns/column-names.ts'
import { ColumnSums } from './column-sums.ts'
import type { EmptyCells } from './empty-cells.ts'
import type { TextLayout } from './layout.ts'
import type { LineKind, LineNotices, LineRange } from './line-notices.ts'
import { isComment, mayBeRemark, NAME } from './remarks.ts'
import { isMisfit } from './row-formats.ts'
import { resemblesHeader } from './second-header.ts'
import { hasNamesOf, withoutByteOrderMark } from './table-start.ts'
import { COMPARED_LINES_MAX, isBlank, LINE_END, type TextRecord } from './text-records.ts'
import { keepsTotals, looksLikeTotal } from './total-row.ts'

/** The cells of a row, in the order of the columns. Missing cells are null, too. */
export type Row = ReadonlyArray<string | null>

/** Maximum number of columns that lines without a header of their own may add. */
const GAINED_MAX = 64
const NULL_ROW: Row = []
const DATE_START = /^\d{4}-\d\d-\d\d|^\d\d[./]\d\d[./]\d{4}/
/** An empty cell is a surprise only below so many filled ones. */
const FILLED_MIN = 2
/** More remarks in a row are rows themselves. */
const REMARKS_MAX = 100
/** A possible header is compared with so many first rows, and with the row above it. */
const COMPARED_ROWS = 20
const SENTENCE = /^ *(?:[^ ]+ +){3}/

interface Placed {
  readonly record: TextRecord
  /** Whether a line without values stands above it. */
  readonly isAfterGap: boolean
}

export class TableRows {
  /** The lines of the rows that surely are totals. They are known after the last record. */
  totals: readonly number[] = []
  /** For the last lines of a text: whether only all of its rows can tell a total from a row. */
  needsAllRows = false
  readonly #layout: TextLayout
  readonly #settings: TableSettings
  readonly #lines: LineNotices
  /** Names of all columns so far, as written. */
  readonly #names: string[]
  /** Whether each column of the header has had an empty cell beside a value. */
  readonly #hasNulls: boolean[]
  readonly #emptyCells = { texts: new Set<number>(), nulls: new Set<number>() }
  /** The column of each cell, below a header that differs from the first. */
  #places: number[] | null = null
  /** The last records, which the setting `footer` leaves out. */
  #footer: TextRecord[] = []
  #valueless: LineRange | null = null
  #isAfterGap = false
  #last: Placed | null = null
  readonly #firstRows: TextRecord[] = []
  /** They are remarks unless a row follows. */
  #remarks: Placed[] = []
  readonly #leftOut: ReadonlySet<number>
  readonly #sums = new ColumnSums()
  #rows: Row[] = []
  #count = 0
  /** Counts the rows that have a value only in their first column. */
  #sparseRows = 0
  #isCut = false
  /** Whether further lines could turn a total or a remark into a row, or a row into one. */
  #isEndOpen = false

  /** @param leftOut the `totals` that an earlier pass over the text has found */
  constructor(
    layout: TextLayout,
    settings: TableSettings,
    lines: LineNotices,
    leftOut: readonly number[] = [],
  ) {
    this.#leftOut = new Set(leftOut)
    this.#layout = layout
    this.#settings = settings
    this.#lines = lines
    this.#names = Array.from({ length: layout.width }, (_, at) => layout.header?.[at] ?? '')
    this.#hasNulls = this.#names.map(() => false)
  }

  /** The names of the columns, with those that later lines have added. */
  get names(): readonly string[] {
    const { names } = this.#layout
    return this.#names.length > names.length ? columnNames(this.#names, this.#names.length) : names
  }

  get emptyCells(): EmptyCells {
    return { texts: [...this.#emptyCells.texts], nulls: [...this.#emptyCells.nulls] }
  }

  /** Whether the lines so far would be read in the same way if others followed, and those too. */
  get canResume(): boolean {
    return (
      this.#layout.skipLines !== null &&
      !this.#isAfterGap &&
      !this.#isCut &&
      this.#names.length === this.#layout.width &&
      this.#places === null &&
      (this.#settings.footer ?? 0) === 0 &&
      !this.#isEndOpen
    )
  }

  /** Returns the rows that the next records below the header complete. */
  take(records: readonly TextRecord[], isLast: boolean): Row[] {
    if (this.#layout.skipLines === null) return []
    for (const record of this.#withoutFooter(records)) this.#take(record)
    if (isLast) this.#end()
    const rows = this.#rows
    this.#rows = []
    return rows
  }

  #withoutFooter(records: readonly TextRecord[]): readonly TextRecord[] {
    const { footer = 0 } = this.#settings
    if (footer === 0) return records
    const all = [...this.#footer, ...records]
    this.#footer = all.slice(-footer)
    return all.slice(0, -footer)
  }

  #take(record: TextRecord): void {
    const { cells, line, quotes } = record
    const { width, dialect } = this.#layout
    if (record.endsWithReturn && this.#layout.hasLineFeeds) this.#note('lone-return', record)
    if (this.#leftOut.has(line)) return this.#note('total-left-out', record)
    // COPY writes a null of the only column as \N, which the splitter has made empty.
    const isNull = dialect.quote === '' && dialect.escape !== ''
    const isEmpty = cells.length >= width && !isNull && isBlank(record)
    if (isEmpty && width > 1 && this.#settings.footer !== 0) this.#note('bare-delimiters', record)
    else if (isEmpty && quotes === 'none' && cells.join('') === '') {
      this.#valueless ??= { first: line, last: line, count: 0 }
      this.#valueless.last = line
      this.#valueless.count++
    } else if (cells.length === width || cells.some((cell) => /[^ \t]/.test(cell))) {
      this.#takeOrHold({ record, isAfterGap: this.#isAfterGap })
      this.#isAfterGap = false
      return
    }
    this.#isAfterGap = true
  }

  #takeOrHold(placed: Placed): void {
    const { record, isAfterGap } = placed
    const { width, formats } = this.#layout
    const canHold =
      this.#last !== null &&
      width > 1 &&
      this.#settings.footer === undefined &&
      this.#remarks.length < REMARKS_MAX
    const isSetOff = this.#remarks.length > 0 || (isAfterGap && this.#last?.isAfterGap === false)
    if (canHold && mayBeRemark(record, formats, isSetOff)) {
      this.#remarks.push(placed)
      return
    }
    // Between rows, a text below an empty line may be the title of another table.
    for (const held of this.#remarks.splice(0))
      if (held.isAfterGap && !isComment(held.record)) this.#note('second-table', held.record)
      else this.#takeFilled(held)
    this.#takeFilled(placed)
  }

  #takeFilled(placed: Placed): void {
    const { record, isAfterGap } = placed
    const { cells } = record
    const { width, trailing, header, isUndivided } = this.#layout
    if (cells.some((cell) => cell.includes('\0'))) return this.#takeWithZeros(placed)
    if (cells.length === 1 && width > 1 && isComment(record)) return this.#note('remark', record)
    if (header !== null && hasNamesOf(header, cells)) {
      if (this.#takeHeader(record, header)) return
    } else if (
      isAfterGap &&
      this.#last !== null &&
      (this.#count < COMPARED_ROWS || !this.#last.isAfterGap)
    )
      if (
        resemblesHeader(cells, header ?? [], [...new Set([...this.#firstRows, this.#last.record])])
      )
        this.#note('second-table', record)
    const expected = this.#places?.length ?? width
    const isComplete =
      cells.length === expected ||
      (cells.length === expected + trailing && cells.slice(expected).join('') === '') ||
      (cells.length < expected &&
        header?.slice(cells.length).join('') === '' &&
        this.#isUnnamedEnd(cells))
    if (!isComplete) {
      const isShort = cells.length < expected
      if (!this.#canPlace(placed, expected))
        return this.#note(isShort ? 'line-left-out' : 'long-line-left-out', record)
      const short = this.#lacksOnlyTexts(record) ? 'missing-texts' : 'line-too-short'
      this.#note(isShort ? short : 'line-too-long', record)
    }
    if (record.quotes === 'stray' && !hasOnlyQuotedWords(record)) this.#note('stray-quote', record)
    else if (record.lastLine > record.line && this.#holdsRows(record))
      this.#note('rows-in-cell', record)
    else if (isUndivided && record.quotes === 'none' && cells[0]?.includes(',') === true)
      this.#note('undivided-line', record)
    this.#isCut = isComplete && this.#looksCut(record)
    if (this.#isCut) this.#note('cut-line', record)
    this.#count++
    // Lines without values below the last row may be an editor's, so they are no evidence.
    if (this.#valueless !== null) for (let at = 0; at < width; at++) this.#emptyCells.nulls.add(at)
    this.#releaseValueless()
    const row = this.#placed(record)
    this.#rows.push(row)
    if (!row.some((cell, at) => at > 0 && cell !== null)) this.#sparseRows++
    this.#sums.add(row, record.line)
    if (this.#count <= COMPARED_ROWS) this.#firstRows.push(record)
    this.#last = placed
  }

  /** Whether a short line ends like a whole one, and its numbers and dates are in place. */
  #lacksOnlyTexts({ cells, isUnended }: TextRecord): boolean {
    const last = this.#layout.formats.findLastIndex((formats) => formats !== null)
    return !isUnended && this.#places === null && last > 0 && Boolean(cells[last])
  }

  /** RFC 4180 allows a last line without a line end, so its last cell must be odd as well. */
  #looksCut({ cells, emptyTexts, isUnended, quotes }: TextRecord): boolean {
    if (!isUnended) return false
    const at = cells.length - 1
    if (this.#layout.dialect.quote !== '' && emptyTexts.includes(at)) return false
    const [cell = '', above = ''] = [cells[at], this.#last?.record.cells[at]]
    if (cell === '')
      return above !== '' && this.#count >= FILLED_MIN && this.#hasNulls[at] === false
    const shape = (text: string): string => text.replaceAll(/\d/g, '0')
    const isShorter = cell.length < above.length && shape(above).startsWith(shape(cell))
    // Many writers leave out a fraction of a second that is zero.
    return quotes !== 'stray' && isShorter && DATE_START.test(above) && !/:\d\d:\d\d/.test(cell)
  }

  /** A crash leaves runs of zero bytes in a file, and some databases allow them in texts. */
  #takeWithZeros({ record, isAfterGap }: Placed): void {
    const cells = record.cells.map((cell) => cell.replaceAll('\0', '\ufffd'))
    const mended = { record: { ...record, cells }, isAfterGap }
    const { width } = this.#layout
    const hasText = record.cells.some((cell) => cell.replaceAll('\0', '') !== '')
    const isRow = hasText && cells.length === width && this.#canPlace(mended, width)
    this.#note(isRow ? 'zero-byte' : 'zero-line-left-out', record)
    if (isRow) this.#takeFilled(mended)
  }

  /** Whether a line only lacks the delimiter at the end of the header. */
  #isUnnamedEnd(cells: readonly string[]): boolean {
    return this.#places === null && cells.length === this.#layout.width - 1
  }

  /** Returns false when a record with the names of the header is a row nevertheless. */
  #takeHeader(record: TextRecord, header: readonly string[]): boolean {
    const cells = withoutByteOrderMark(record.cells)
    const { formats } = this.#layout
    const isSameWidth = cells.length === header.length
    const isRepeated = isSameWidth && cells.every((cell, at) => cell === header[at])
    const { header: isSet = false, accept = [] } = this.#settings
    const isSure = isRepeated && header.length > 1 && !isSet && !accept.includes('row-like-header')
    if (!isSure && !cells.some((cell, at) => isMisfit(cell, formats[at]))) {
      // Among rows of text, only the same or more names in the same order show a header.
      if (isSameWidth || header.some((name, at) => name !== cells[at])) {
        if (!isSet) this.#note('row-like-header', record)
        return false
      }
    }
    this.#note(isRepeated ? 'repeated-header' : 'new-header', record)
    const free = new Map<string, number[]>()
    this.#names.forEach((name, at) => free.set(name, [...(free.get(name) ?? []), at]))
    this.#places = isRepeated
      ? null
      : cells.map((name) => free.get(name)?.shift() ?? this.#names.push(name) - 1)
    return true
  }

  /** Whether the values of a record with too few or too many cells belong in the columns. */
  #canPlace({ record, isAfterGap }: Placed, expected: number): boolean {
    const { cells } = record
    if (cells.length > expected + GAINED_MAX || isComment(record)) return false
    if (cells.length === 1 && isAfterGap) return false
    const { formats } = this.#layout
    return !cells.some((cell, at) => isMisfit(cell, formats[this.#places?.[at] ?? at]))
  }

  /** Whether two stray quotes may have joined rows: each line of the record looks like one. */
  #holdsRows({ cells }: TextRecord): boolean {
    const { dialect, width, formats } = this.#layout
    if (width === 1 || this.#settings.quote !== undefined) return false
    const lines = cells.join(dialect.delimiter).split(LINE_END, COMPARED_LINES_MAX)
    if (lines.length === 2 && formats.every((found) => found === null)) return false
    return lines.every((line) => {
      const parts = line.split(dialect.delimiter)
      return parts.length === width && !parts.some((part, at) => isMisfit(part, formats[at]))
    })
  }

  #placed({ cells, emptyTexts }: TextRecord): Row {
    const { formats, isSpaced, width } = this.#layout
    const row: Array<string | null> = []
    let passed = 0
    cells.forEach((written, at) => {
      const isEmptyText = !isSpaced && passed < emptyTexts.length && emptyTexts[passed] === at
      if (isEmptyText) passed++
      const cell = isSpaced && at > 0 ? written.replace(/^ +/, '') : written
      const places = this.#places
      if (at >= (places?.length ?? width) && cell.trim() === '') return
      const place = places === null ? at : (places[at] ?? this.#unnamedPlace(at - places.length))
      while (this.#names.length <= place) this.#names.push('')
      // Spaces are a value only among text.
      const isEmpty = ((formats[place] ?? null) === null ? cell : cell.trim()) === ''
      row[place] = isEmpty && !isEmptyText ? null : cell
      if (cell === '') this.#emptyCells[isEmptyText ? 'texts' : 'nulls'].add(place)
      if (cell === '' && place < width) this.#hasNulls[place] = true
    })
    return row
  }

  /** The column for a cell beyond those that a later header names. */
  #unnamedPlace(surplus: number): number {
    return this.#names.findLastIndex((name) => name !== '') + 1 + surplus
  }

  #releaseValueless(): void {
    const count = this.#valueless?.count ?? 0
    for (let row = 0; row < count; row++) this.#rows.push(NULL_ROW)
    if (count > 0) this.#hasNulls.fill(true)
    this.#valueless = null
  }

  /**
   * Editors leave empty lines below a table of one column, while other programs write a null so.
   * The lines are rows if the column has nulls elsewhere, or if no other row is.
   */
  #end(): void {
    const { formats } = this.#layout
    const mayBeRow = ({ record: { cells } }: Placed): boolean =>
      cells.length === formats.length && formats[0] === null && NAME.test(cells[0] ?? '')
    const kind = this.#remarks.every(mayBeRow) ? 'total-row' : 'remark'
    for (const { record } of this.#remarks) this.#note(kind, record)
    this.#isEndOpen = this.#remarks.length + this.#leftOut.size > 0
    if (this.#layout.width > 1 && !keepsTotals(this.#settings)) this.#noteTotals()
    const valueless = this.#valueless
    if (valueless === null) return
    if (this.#settings.footer !== undefined || this.#last === null || this.#hasNulls[0] === true)
      this.#releaseValueless()
    else this.#lines.add('line-below-table', valueless.first, valueless.last)
  }

  /** A sure total is a doubt too, until another pass has left it out. */
  #noteTotals(): void {
    const isEndSet = this.#settings.footer !== undefined
    const { sure, doubted, needsAllRows } = this.#sums.finish(isEndSet)
    const last = this.#last !== null && !isEndSet && this.#isOdd(this.#last) ? this.#last : null
    const lines = new Set([...sure, ...doubted, ...(last === null ? [] : [last.record.line])])
    for (const line of [...lines].sort((a, b) => a - b)) this.#lines.add('total-row', line)
    this.totals = sure
    this.needsAllRows = needsAllRows
    this.#isEndOpen ||= lines.size > 0
  }

  /** Whether the last row looks like a total or a remark, whatever its numbers are. */
  #isOdd({ record, isAfterGap }: Placed): boolean {
    const { formats } = this.#layout
    const [first = '', ...others] = record.cells.filter((cell) => cell.trim() !== '')
    const hasMisfit = record.cells.some((cell, at) => isMisfit(cell, formats[at]))
    if (looksLikeTotal(record)) return hasMisfit || isAfterGap || others.length === 0
    const isApart = isAfterGap
      ? this.#hasNulls[0] === false
      : SENTENCE.test(first) && this.#sparseRows === 1
    return others.length === 0 && (hasMisfit || isApart)
  }

  #note(kind: LineKind, { line, lastLine }: TextRecord): void {
    this.#lines.add(kind, line, lastLine)
  }
}

/**
 * Whether all quotes are those of cells such as `"Big" Joe`, which are kept as they are written.
 */
function hasOnlyQuotedWords({ cells }: TextRecord): boolean {
  const quoted = cells.filter((cell) => cell.includes('"'))
  return quoted.length > 0 && quoted.every((cell) => /^"[^"]+" [^"]+$/.test(cell))
}
