/**
 * Weighs whether a row names the columns below it, by the spelling of the cells. Text files and
 * workbooks need that where no column of numbers or dates decides.
 */
import { isMissingMark } from '../columns/missing-marks.ts'
import { isColumnName } from './column-words.ts'

type Cells = readonly string[]

export interface TextRow {
  readonly cells: Cells
  readonly line: number
  readonly lastLine?: number
}

/** `unsure`: the row may be either. `values`: it has figures like those below it, and no name. */
export type HeaderVerdict = 'names' | 'unsure' | 'values'

/** The evidence of one cell: a usual name, unlike or like those below it, or a figure like them. */
type Sign = 'name' | 'unlike' | 'none' | 'alike' | 'figure'

const WEIGHTS: Readonly<Record<Sign, number>> = {
  name: 2,
  unlike: 1,
  none: 0,
  alike: -1,
  figure: -2,
}
export const WEIGHED_COLUMNS_MAX = 64
const ROWS_MAX = 50
const CELL_LENGTH_MAX = 80
const TITLES_MAX = 8
/** The share of a column that makes a rule. */
const MOST = 0.8
/** Fewer values have one length, or repeat, by chance too often. */
const REGULAR_ROWS_MIN = 10
/** Matches a text with a letter before any digit, and the signs that name columns. */
const WORD_FIRST = /^\P{N}*\p{L}|^[#%№$€£]$/u
const YEAR = /^(?:19|20)\d\d$/
const FIGURE = /^(?=.*\d)\P{L}+$/u
/** Matches numbers, codes, addresses of mail and of the web, and paths. */
const CODE = /\d|.@.|:[/\\]|^\//

/** @param standingOut the cells that have another type than their columns */
export function judgeHeader(
  cells: Cells,
  below: readonly TextRow[],
  standingOut: Cells,
): HeaderVerdict {
  const signs = signsOf(cells, below)
  if (scoreOf(signs) > 0) return 'names'
  if (hasYearsAsNames(cells, signs)) return 'names'
  if (signs.includes('figure'))
    return standingOut.length === 0 && signs.every((sign) => WEIGHTS[sign] <= 0)
      ? 'values'
      : 'unsure'
  if (arePlaceholders(cells)) return 'names'
  if (signs.includes('alike')) return 'unsure'
  // The index of a data frame has no name.
  const hasIndex = cells.lastIndexOf('') === 0 && below.every((row) => row.cells[0] !== '')
  return hasIndex || standingOut.some((cell) => WORD_FIRST.test(cell)) ? 'names' : 'unsure'
}

/** Whether half of a row's cells, and at least two, stand out from other rows as names. */
export function namesColumns(cells: Cells, others: readonly TextRow[]): boolean {
  const signs = signsOf(cells, others)
  const names = signs.filter((sign) => WEIGHTS[sign] > 0).length
  const filled = cells.filter((cell) => cell.trim() !== '').length
  return names >= Math.max(2, filled / 2) && signs.every((sign) => WEIGHTS[sign] >= 0)
}

/** Counts the titles above a row that has more evidence of being the header than any of them. */
export function countTextTitles(rows: readonly TextRow[]): number {
  const top = rows.slice(0, Math.min(TITLES_MAX + 1, rows.length - 1))
  const filled = ({ cells }: TextRow): number => cells.filter((cell) => cell.trim() !== '').length
  let best = 0
  for (const [index, row] of top.entries()) {
    const below = rows.slice(index + 1, index + 1 + ROWS_MAX)
    const signs = signsOf(row.cells, below)
    const above = top.slice(0, index)
    const last = above.at(-1)
    const width = filled(row)
    const isFull = below.filter((other) => filled(other) > width).length < below.length / 2
    const isSetOff = last !== undefined && row.line > (last.lastLine ?? last.line) + 1
    const names = signs.filter((sign) => sign === 'name').length
    if (isFull && scoreOf(signs) > best) {
      const areLone = above.every((title) => filled(title) === 1 && title.cells[0] !== '')
      if (index === 0 && names > 0) return 0
      const isWide = width > 1 && below.some((other) => filled(other) > 1)
      if (index > 0 && areLone && isWide) return index
      if (names > 0 && (isSetOff || above.every((title) => filled(title) < width))) return index
      if (names > 1 && names === width) return index
    }
    // A lone cell above a wider table is a title, whatever it says.
    if (isFull || width > 1) best = Math.max(best, scoreOf(signs))
  }
  return 0
}

/** Whether years rise or fall along the row, mostly above other values. */
function hasYearsAsNames(cells: Cells, signs: readonly Sign[]): boolean {
  const years = cells.filter((cell) => YEAR.test(cell)).map(Number)
  const steps = new Set(years.slice(1).map((year, at) => Math.sign(year - (years[at] ?? 0))))
  const alike = signs.filter((sign) => WEIGHTS[sign] < 0)
  return steps.size === 1 && !steps.has(0) && alike.length < years.length / 2
}

function scoreOf(signs: readonly Sign[]): number {
  return signs.reduce((sum, sign) => sum + WEIGHTS[sign], 0)
}

function signsOf(written: Cells, below: readonly TextRow[]): Sign[] {
  const shorten = (row: Cells): Cells =>
    row.slice(0, WEIGHED_COLUMNS_MAX).map((cell) => cell.trim().slice(0, CELL_LENGTH_MAX))
  const hasValue = (cell: string): boolean => cell !== '' && !isMissingMark(cell)
  const cells = shorten(written)
  const rows = below
    .slice(0, ROWS_MAX)
    .map((row) => shorten(row.cells))
    .filter((row) => row.some((cell, at) => cell !== cells[at]))
  const hasOneCase = new Set(cells.filter(hasValue).map(caseOf)).size === 1
  return cells.map((cell, at) =>
    hasValue(cell)
      ? signOf(cell, rows.map((row) => row[at] ?? '').filter(hasValue), hasOneCase)
      : 'none',
  )
}

/** @param hasOneCase whether all cells of the row use capitals alike, as names do */
function signOf(cell: string, values: Cells, hasOneCase: boolean): Sign {
  const share = (test: (value: string) => boolean): number =>
    values.filter(test).length / Math.max(1, values.length)
  const shape = shapeOf(cell)
  if (CODE.test(cell) && share((value) => shapeOf(value) === shape) >= 0.5)
    return FIGURE.test(cell) ? 'figure' : 'alike'
  if (values.includes(cell)) return 'alike'
  if (isColumnName(cell) && share(isColumnName) <= 0.5) return 'name'
  if (!WORD_FIRST.test(cell)) return 'none'
  if (share((value) => FIGURE.test(value)) >= MOST) return 'unlike'
  if (CODE.test(cell)) return 'none'
  if (share((value) => CODE.test(value)) >= MOST) return 'unlike'
  if (/^\p{L}+(?:_\p{L}+)+$/u.test(cell) && share((value) => value.includes('_')) === 0)
    return 'unlike'
  const style = caseOf(cell)
  const isOtherCase = share((value) => caseOf(value) === style) <= 1 - MOST
  if (hasOneCase && isOtherCase && (style === 'lower' || values.length > 1)) return 'unlike'
  return breaksPattern(cell, values) ? 'unlike' : 'none'
}

/** Whether the values are a few categories or codes of one length, and the cell is none of them. */
function breaksPattern(cell: string, values: Cells): boolean {
  if (values.length < REGULAR_ROWS_MIN) return false
  const lengths = new Set(values.map(({ length }) => length))
  const groups = [...Map.groupBy(values, (value) => value).values()]
  // In a sorted column, the first row may be a category of its own.
  const runs = values.filter((value, at) => value !== values[at - 1]).length
  if (runs > groups.length && groups.every(({ length }) => length > 2)) return true
  return groups.length > 2 && lengths.size === 1 && !lengths.has(cell.length)
}

function caseOf(text: string): 'lower' | 'upper' | 'capital' | 'none' {
  if (/^\P{L}*\p{Ll}/u.test(text)) return 'lower'
  if (!/\p{Lu}/u.test(text)) return 'none'
  return /\p{Ll}/u.test(text) ? 'capital' : 'upper'
}

/** Returns `a-0` for `AB-17`. Years have a shape of their own, because they often name columns. */
function shapeOf(text: string): string {
  if (YEAR.test(text)) return 'year'
  return (
    /@|:\/\//.exec(text)?.[0] ??
    text.replaceAll(/\p{L}[\p{L} ]*/gu, 'a').replaceAll(/\d[\d.,]*/g, '0')
  )
}

/** Whether the cells are names such as `x,y`, `A,B,C` or `q1,q2`. */
function arePlaceholders(written: Cells): boolean {
  const cells = written.map((cell) => cell.trim()).filter((cell) => cell !== '')
  if (cells.every((cell) => /^[a-z]$/.test(cell))) return new Set(cells).size === cells.length
  if (cells.length < 2) return false
  if (cells.every((cell, at) => cell === String.fromCharCode(65 + at))) return true
  const [, stem, first] = /^(\p{L}{1,20}[_ ]?)([01])$/u.exec(cells[0] ?? '') ?? []
  return stem !== undefined && cells.every((cell, at) => cell === `${stem}${Number(first) + at}`)
}
