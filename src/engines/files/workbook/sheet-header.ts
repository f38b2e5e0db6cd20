/** Finds the header of a sheet below its titles. */
import type { Cell, CellKind, SheetRow } from './cells.ts'
import { isMark } from './column-tally.ts'
import {
  countTextTitles,
  judgeHeader,
  type TextRow,
  WEIGHED_COLUMNS_MAX,
} from '../header/header-evidence.ts'

/** The number of rows from which the header is found. */
export const FIRST_ROWS = 200
const TITLES_MAX = 30
/** More rows of texts that are as wide as the table below them are a table themselves. */
const WIDE_TITLES_MAX = 3

export interface SheetStart {
  /** The number of rows above the table. */
  readonly titles: number
  readonly hasHeader: boolean
  /** False when the other reading of the first row fits as well. */
  readonly isCertain: boolean
}

/**
 * @param rows the first rows; at least one
 * @param hasHeader the setting `header`
 * @param isSkipSet the setting `skip` has said where the table begins
 */
export function findSheetStart(
  rows: readonly SheetRow[],
  hasHeader: boolean | undefined,
  isSkipSet: boolean,
): SheetStart {
  if (hasHeader !== undefined) return { titles: 0, hasHeader, isCertain: true }
  const titles = isSkipSet ? 0 : countTitles(rows) || countTitlesOfTexts(rows)
  const [first, ...below] = rows.slice(titles) as [SheetRow, ...SheetRow[]]
  const verdict = judgeRow(first, below)
  if (verdict === 'data' || verdict === 'unsure')
    return { titles, hasHeader: verdict === 'unsure', isCertain: false }
  // Years and dates as names have been judged by their kinds.
  if (first.cells.some(({ kind }) => kind !== 'text'))
    return { titles, hasHeader: true, isCertain: true }
  const [{ cells }, ...texts] = asTexts([first, ...below]) as [TextRow, ...TextRow[]]
  const spelling = judgeHeader(cells, texts, verdict === 'header' ? cells : [])
  return { titles, hasHeader: spelling !== 'values', isCertain: spelling === 'names' }
}

/** Whether titles are a table themselves: names above at least two rows that end with numbers. */
export function isTable(titles: readonly SheetRow[]): boolean {
  const [names, ...rows] = titles.map(({ cells }) => cells).filter((cells) => cells.length > 1)
  const haveNumbers = rows.every((cells) => familyOf(cells.at(-1) as Cell) === 'number')
  return rows.length > 1 && haveNumbers && names?.every(({ kind }) => kind === 'text') === true
}

function countTitlesOfTexts(rows: readonly SheetRow[]): number {
  const titles = countTextTitles(asTexts(rows))
  return rows[titles]?.cells.every(({ kind }) => kind === 'text') === true ? titles : 0
}

/** The texts of the first columns that have cells. */
function asTexts(rows: readonly SheetRow[]): TextRow[] {
  const left = Math.min(...rows.map(({ cells }) => cells[0]?.column ?? 0))
  return rows.map(({ line, cells }) => {
    const texts: Array<string | undefined> = []
    for (const { column, text } of cells)
      if (column - left < WEIGHED_COLUMNS_MAX) texts[column - left] = text
    return { line, cells: Array.from(texts, (text) => text ?? '') }
  })
}

/**
 * Titles are the rows above a wider one that names the columns of a table as wide, or a few texts
 * that an empty row separates from a certain header.
 */
function countTitles(rows: readonly SheetRow[]): number {
  let widest = 0
  for (const [index, row] of rows.slice(0, TITLES_MAX).entries()) {
    const below = rows.slice(index + 1)
    const above = rows[index - 1]
    const width = widthOf(row)
    if (above !== undefined && width > widest && !couldName(above, row, below)) {
      const isWideBelow = below.filter((other) => widthOf(other) > widest).length > below.length / 2
      if (isWideBelow && judgeRow(row, below) !== 'data') return index
    }
    widest = Math.max(widest, width)
  }
  const next = rows.findIndex((row, index) => row.line > (rows[index - 1]?.line ?? Infinity) + 1)
  if (next === -1 || next > WIDE_TITLES_MAX) return 0
  const top = rows.slice(0, next + 1)
  const header = top[next] as SheetRow
  const areTexts = top.every(({ cells }) => cells.every(({ kind }) => kind === 'text'))
  const isFull = top.every((row) => widthOf(row) <= widthOf(header))
  return areTexts && isFull && judgeRow(header, rows.slice(next + 1)) === 'header' ? next : 0
}

/** The greatest number of cells that stand side by side, or with one empty cell between them. */
function widthOf({ cells }: SheetRow): number {
  let widest = 0
  let width = 0
  cells.forEach(({ column }, index) => {
    width = column - (cells[index - 1]?.column ?? column) > 2 ? 1 : width + 1
    widest = Math.max(widest, width)
  })
  return widest
}

/** Whether `above` is a header that lacks some names, as that of an index, and `row` is data. */
function couldName(above: SheetRow, row: SheetRow, below: readonly SheetRow[]): boolean {
  const isLoneTitle = above.cells.length === 1 && above.cells[0]?.column === row.cells[0]?.column
  return above.line + 1 === row.line && !isLoneTitle && judgeRow(row, below) !== 'header'
}

/**
 * - `header`: a cell differs in kind from those below it.
 * - `texts`: only texts above only texts.
 * - `unsure`: ascending years above numbers that could be years, too; or texts, with only marks
 *   such as `n/a` above other kinds.
 */
function judgeRow(
  { cells }: SheetRow,
  below: readonly SheetRow[],
): 'header' | 'texts' | 'unsure' | 'data' {
  const columns = new Map<number, Cell[]>(cells.map(({ column }) => [column, []]))
  for (const cell of below.flatMap((row) => row.cells))
    if (familyOf(cell) !== null) columns.get(cell.column)?.push(cell)
  const isUnlike = (cell: Cell, isAlike: (other: Cell) => boolean): boolean => {
    const others = columns.get(cell.column) ?? []
    return others.length > 0 && others.filter(isAlike).length < others.length / 2
  }
  const values = cells.filter(({ kind }) => kind !== 'text')
  const standsOut = cells.filter(
    (cell) =>
      familyOf(cell) !== null && isUnlike(cell, (other) => familyOf(other) === familyOf(cell)),
  )
  if (values.length === 0) {
    if (standsOut.length > 0) return 'header'
    return cells.some((cell) => isUnlike(cell, ({ kind }) => kind === 'text')) ? 'unsure' : 'texts'
  }
  if (isNumberedByPandas(cells, below)) return 'header'
  const areYears =
    values.every(isYear) && new Set(values.map(({ text }) => text)).size === values.length
  if (areYears && (standsOut.length > 0 || values.every((cell) => isUnlike(cell, isYear))))
    return 'header'
  const unlike = new Set(standsOut)
  if (values.every((cell) => unlike.has(cell)) || standsOut.length >= cells.length / 2)
    return 'header'
  return areYears && values.length > 1 && isAscending(values) ? 'unsure' : 'data'
}

/** Columns without names are numbered from 0 by pandas, after the nameless one of its index. */
function isNumberedByPandas(cells: readonly Cell[], below: readonly SheetRow[]): boolean {
  return (
    cells.length > 1 &&
    cells.every(({ column, text }, at) => column === at + 1 && text === String(at)) &&
    below.every((row) => row.cells[0]?.column === 0)
  )
}

const FAMILIES: Partial<Record<CellKind, CellKind | null>> = {
  integer: 'number',
  long: 'number',
  digits: 'number',
  timestamp: 'date',
  duration: 'time',
  error: null,
  formula: null,
}

/** Null for a cell that could stand for any kind. */
function familyOf(cell: Cell): CellKind | null {
  if (isMark(cell)) return null
  const family = FAMILIES[cell.kind]
  return family === undefined ? cell.kind : family
}

function isYear({ kind, text }: Cell): boolean {
  return kind === 'integer' && /^(?:19|20)\d\d$/.test(text)
}

function isAscending(years: readonly Cell[]): boolean {
  return years.every(({ text }, index) => text > (years[index - 1]?.text ?? ''))
}
