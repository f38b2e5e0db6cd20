/** Tells the rows of a sheet's table from what stands around it, and counts their cells. */
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { columnNames } from '../columns/column-names.ts'
import { ColumnSums } from '../text/column-sums.ts'
import { LineNotices } from '../text/line-notices.ts'
import { NAME } from '../text/remarks.ts'
import { countsYears, resemblesHeader } from '../text/second-header.ts'
import { keepsTotals } from '../text/total-row.ts'
import { type CellRange, cellReference, type SheetRow } from './cells.ts'
import { cellTallies, type ColumnTally, countCell } from './column-tally.ts'
import { mayBeFootnote, mayBeHeader, mayBeTotal, type RowsAbove } from './sheet-end.ts'
import { findSheetStart, FIRST_ROWS, isTable } from './sheet-header.ts'

export interface SheetColumn {
  readonly name: string
  /** Its place in the sheet, from 0. */
  readonly column: number
  readonly tally: ColumnTally
}

export interface SurveyedSheet {
  readonly columns: readonly SheetColumn[]
  readonly notices: readonly TableNotice[]
  /** The rows that surely are totals, and that this pass has kept. */
  readonly totals: readonly number[]
}

const FOOTNOTES_MAX = 10
/** Only so many ranges of merged cells are compared with the table. */
const MERGED_MAX = 10_000
/** A possible header is compared with so many first rows. */
const COMPARED_ROWS = 10

export class SheetSurvey {
  readonly #file: string
  readonly #settings: TableSettings
  /** The first rows, until the header is known. */
  #first: SheetRow[] | null = []
  #header: SheetRow | null = null
  #last: SheetRow | null = null
  #count = 0
  #firstLine = Infinity
  readonly #merged: CellRange[] = []
  /** The last rows so far, which the setting `footer` leaves out. */
  #footer: SheetRow[] = []
  /** Remarks and totals. They are rows only if the table goes on. */
  #footnotes: SheetRow[] = []
  readonly #leftOut: ReadonlySet<number>
  readonly #firstRows: SheetRow[] = []
  readonly #tallies = new Map<number, ColumnTally>()
  readonly #sums = new ColumnSums()
  readonly #notices: TableNotice[] = []
  readonly #lines = new LineNotices()

  /**
   * @param file the name of the workbook and the sheet, for notices
   * @param leftOut the `totals` that an earlier pass over the sheet has found
   */
  constructor(file: string, settings: TableSettings, leftOut: readonly number[]) {
    this.#leftOut = new Set(leftOut)
    this.#file = file
    this.#settings = settings
  }

  /** Returns the rows that are known to belong to the table, which may be earlier ones. */
  push(rows: readonly SheetRow[], isLast: boolean): SheetRow[] {
    const wanted = this.#withoutFooter(rows).filter(({ line }) => line > (this.#settings.skip ?? 0))
    if (this.#first === null) return wanted.flatMap((row) => this.#place(row))
    const first = (this.#first = [...this.#first, ...wanted])
    if (first.length === 0 || (first.length < FIRST_ROWS && !isLast)) return []
    this.#first = null
    return this.#begin(first).flatMap((row) => this.#place(row))
  }

  addMerged(range: CellRange): void {
    if (this.#merged.length < MERGED_MAX) this.#merged.push(range)
  }

  #withoutFooter(rows: readonly SheetRow[]): readonly SheetRow[] {
    const { footer = 0 } = this.#settings
    if (footer === 0) return rows
    const all = [...this.#footer, ...rows]
    const lastLine = (all.at(-1)?.line ?? 0) - footer
    this.#footer = all.filter(({ line }) => line > lastLine)
    return all.filter(({ line }) => line <= lastLine)
  }

  get #above(): RowsAbove {
    return { header: this.#header, count: this.#count, tallies: this.#tallies }
  }

  /** Returns the rows below the header. */
  #begin(rows: readonly SheetRow[]): readonly SheetRow[] {
    const { header, skip } = this.#settings
    const sample = rows.slice(0, FIRST_ROWS)
    const { titles, hasHeader, isCertain } = findSheetStart(sample, header, skip !== undefined)
    const [first, next, third] = rows.slice(titles) as [SheetRow, ...SheetRow[]]
    for (const { line } of rows.slice(0, titles)) this.#lines.add('line-above-table', line)
    if (isTable(rows.slice(0, titles))) this.#lines.add('second-table', first.line)
    if (!isCertain) this.#lines.add('assumed-header', first.line)
    const isIndented = (next?.cells[0]?.column ?? 0) > (third?.cells[0]?.column ?? Infinity)
    if (header === undefined && isIndented && countsYears(textsOf(next), textsOf(third)))
      this.#lines.add('line-of-units', next?.line ?? 0)
    this.#header = hasHeader ? first : null
    return rows.slice(titles + Number(hasHeader))
  }

  #place(row: SheetRow): SheetRow[] {
    if (this.#repeatsHeader(row) || this.#leftOut.has(row.line)) return []
    const isSetOff = row.line - this.#footnotes.length > (this.#last?.line ?? Infinity) + 1
    const canWait =
      this.#last !== null &&
      this.#settings.footer === undefined &&
      this.#footnotes.length < FOOTNOTES_MAX
    if (canWait && mayBeFootnote(row, isSetOff, this.#above)) {
      this.#footnotes.push(row)
      return []
    }
    const rows = [...this.#footnotes.splice(0), row]
    if (isSetOff) this.#reportSecondHeader(rows)
    this.#count += rows.length
    for (const { line, cells } of rows) {
      const texts: string[] = []
      for (const cell of cells) {
        texts[cell.column] = cell.text
        const tally: ColumnTally = this.#tallies.get(cell.column) ?? new Map()
        this.#tallies.set(cell.column, tally)
        countCell(tally, cell, line)
      }
      this.#sums.add(texts, line)
    }
    this.#firstLine = Math.min(this.#firstLine, row.line)
    if (this.#firstRows.length < COMPARED_ROWS) this.#firstRows.push(row)
    this.#last = row
    return rows
  }

  #reportSecondHeader(rows: readonly SheetRow[]): void {
    const above = [...new Set([...this.#firstRows, this.#last])].map((row) => ({
      line: row?.line ?? 0,
      cells: textsOf(row),
    }))
    const header = rows.find(
      (row) =>
        mayBeHeader(row, this.#above) ||
        resemblesHeader(textsOf(row), textsOf(this.#header), above),
    )
    if (header !== undefined) this.#lines.add('second-table', header.line)
  }

  #repeatsHeader({ cells }: SheetRow): boolean {
    const names = this.#header?.cells ?? []
    return (
      names.length > 1 &&
      cells.length === names.length &&
      cells.every(({ column, text }, at) => column === names[at]?.column && text === names[at].text)
    )
  }

  /** Call it after the last rows. */
  finish(): SurveyedSheet {
    const left = this.#header?.cells[0]?.column ?? 0
    const mayBeRow = ({ cells: [cell, other] }: SheetRow): boolean =>
      !other && cell?.column === left && NAME.test(cell.text)
    const kind =
      this.#tallies.get(left)?.has('text') && this.#footnotes.every(mayBeRow)
        ? 'total-row'
        : 'remark'
    for (const { line } of this.#footnotes) this.#lines.add(kind, line)
    const isOpen = this.#tallies.size > 1 && !keepsTotals(this.#settings)
    const totals = isOpen ? this.#reportTotals() : []
    const columns = this.#columns()
    this.#reportMerged(columns)
    return {
      columns,
      notices: [...this.#lines.notices(this.#file, 'Row'), ...this.#notices],
      totals,
    }
  }

  /** Returns the sure totals. They are doubts too, until another pass has left them out. */
  #reportTotals(): readonly number[] {
    const isEndSet = this.#settings.footer !== undefined
    const { sure, doubted } = this.#sums.finish(isEndSet)
    const isOdd = this.#last !== null && !isEndSet && mayBeTotal(this.#last, this.#above)
    const lines = new Set([...sure, ...doubted, ...(isOdd ? [this.#last?.line ?? 0] : [])])
    for (const line of [...lines].sort((a, b) => a - b)) this.#lines.add('total-row', line)
    for (const line of this.#leftOut) this.#lines.add('total-left-out', line)
    return sure
  }

  /** Reports the merged ranges that leave cells of the table null: the first in each column. */
  #reportMerged(columns: readonly SheetColumn[]): void {
    const lastLine = this.#last?.line ?? 0
    const inTable = this.#merged.filter(({ top }) => top >= this.#firstLine && top <= lastLine)
    for (const { name, column } of columns) {
      const tall = inTable.find(({ top, bottom, left }) => left === column && bottom > top)
      const range = tall ?? inTable.find(({ left, right }) => left === column && right > left)
      if (range === undefined || this.#leftOut.has(range.top)) continue
      const { top, bottom, left, right } = range
      this.#notices.push({
        kind: 'merged-values',
        message: `Column ${name} has merged cells such as ${cellReference(top, left)}:${cellReference(bottom, right)}, of which only the first has the value.`,
        nextStep: 'If the value holds for all of them, unmerge the cells in Excel and fill each.',
        file: this.#file,
        line: top,
        column: name,
        // Cells that are merged along a row mostly give a long text more room.
        ...(tall === undefined && { isDoubt: false }),
      })
    }
  }

  /** The named columns, and those with cells that no empty column separates from them. */
  #columns(): SheetColumn[] {
    const names = new Map(
      this.#header?.cells.map(({ column, text, shown }) => [column, shown ?? text]),
    )
    const filled = [...new Set([...names.keys(), ...this.#tallies.keys()])].sort((a, b) => a - b)
    const named = names.size === 0 ? filled : [...names.keys()]
    let [left = 0] = named
    let right = named.at(-1) ?? -1
    while (this.#tallies.has(left - 1)) left--
    while (this.#tallies.has(right + 1)) right++
    const header = Array.from({ length: right + 1 }, (_, column) => names.get(column) ?? '')
    const allNames = columnNames(header, header.length)
    return filled.flatMap((column) => {
      const tally: ColumnTally = this.#tallies.get(column) ?? new Map()
      if (left <= column && column <= right) return { name: allNames[column] ?? '', column, tally }
      this.#reportRemarks(column, tally)
      return []
    })
  }

  #reportRemarks(column: number, tally: ColumnTally): void {
    const tallies = cellTallies(tally)
    const line = Math.min(...tallies.map(({ line }) => line))
    const others = tallies.reduce((sum, { count }) => sum + count, -1)
    const more = others === 0 ? '' : ` So are ${others} cells below it.`
    const message = `Cell ${cellReference(line, column)} stands beside the table and is left out.${more}`
    const nextStep = 'If it belongs to the table, give its column a name in the header.'
    const file = this.#file
    this.#notices.push({ kind: 'cell-beside-table', message, nextStep, file, line, column: null })
  }
}

function textsOf(row: SheetRow | null | undefined): string[] {
  return row?.cells.map(({ text }) => text) ?? []
}
