/**
 * Adds up the columns of a table, to find its totals. A row without a label is never a sure one,
 * and is tried only at the start and at the end.
 */
import {
  DIGITS_ALONE_MIN,
  DIGITS_MIN,
  digitsOfSum,
  dwarfsItsNumbers,
  NO_NUMBERS,
  OUTWEIGHED_MIN,
  plus,
  type Readings,
  readingsOf,
  type Tally,
} from './amounts.ts'
import { judgeLabelled, type LabelledRow, type Totals } from './labelled-totals.ts'
import { hasTotalWord, isOnlyTotal, isSummary } from './total-row.ts'

type Cells = ReadonlyArray<string | null | undefined>

interface Column {
  all: Tally
  unlabelled: Tally
  /** The largest magnitude in each reading. */
  readonly largest: [number, number]
  filled: number
  texts: number
}

interface Row {
  readonly cells: Cells
  readonly line: number
}

interface Summed {
  readonly column: Column
  readonly readings: Readings
}

/** Without a word for it, fewer numbers equal their sum by chance too often. */
const SUMMANDS_MIN = 3
/** A column with so many more texts than numbers is no longer added up. */
const TEXTS_MAX = 16
/** Each level of subtotals counts the rows once more. */
const MULTIPLES = [2, 3, 4]
const MULTIPLE_MAX = Math.max(...MULTIPLES)
/** Later rows with a label count as data, unless they have only the word and numbers. */
const LABELLED_CELLS_MAX = 500_000

export class ColumnSums {
  readonly #columns: Column[] = []
  readonly #labelled: LabelledRow[] = []
  /** The first such row beyond the limit. */
  #unjudged: number | undefined
  /** For each row such as `Average`, the line of the labelled row that it follows. */
  readonly #summaries = new Map<number, number>()
  #rowsAbove = 0
  #first: Row | null = null
  /** It is not yet part of the sums. */
  #last: Row | null = null

  add(cells: Cells, line: number): void {
    if (this.#last !== null) this.#addAbove(this.#last)
    const above = this.#last?.line ?? 0
    const total = this.#labelled.at(-1)?.line === above ? above : this.#summaries.get(above)
    if (total !== undefined && cells.some(isSummary)) this.#summaries.set(line, total)
    this.#last = { cells, line }
    this.#first ??= this.#last
  }

  /**
   * Call it once, after the last row. `needsAllRows`: a row may be a total if further rows stand
   * above those that were added.
   * @param isEndSet whether the settings say that the last row is one
   */
  finish(isEndSet: boolean): Totals & { readonly needsAllRows: boolean } {
    const [first, last] = [this.#first, this.#last]
    if (first === null || last === null) return { sure: [], doubted: [], needsAllRows: false }
    const [endsWithTotal, mayEndWithTotal] = [this.#addsUp(last), this.#mayAddUp(last)]
    this.#addAbove(last)
    const unlabelled = this.#columns.map((column) => column.unlabelled)
    const { sure: sums, doubted } = judgeLabelled(this.#labelled, unlabelled, this.#rowsAbove)
    const summaries = [...this.#summaries].filter(([, total]) => sums.includes(total))
    const sure = [...sums, ...summaries.map(([line]) => line)].sort((a, b) => a - b)
    const others = [
      ...(this.#startsWithTotal(first) ? [first.line] : []),
      ...(endsWithTotal && !isEndSet ? [last.line] : []),
      ...(this.#unjudged === undefined ? [] : [this.#unjudged]),
    ].filter((line) => !sure.includes(line))
    return {
      sure,
      doubted: [...new Set([...doubted, ...others])].sort((a, b) => a - b),
      needsAllRows: (mayEndWithTotal && !isEndSet) || this.#labelled.some(({ isPlain }) => isPlain),
    }
  }

  #startsWithTotal(first: Row): boolean {
    return this.#numbersOf(first).some(({ column, readings }) => {
      const below = plus(column.all, readings, -1)
      return below.summands >= SUMMANDS_MIN && digitsOfSum(readings, below) >= DIGITS_ALONE_MIN
    })
  }

  #addsUp(last: Row): boolean {
    const numbers = this.#numbersOf(last)
    const count = numbers.length
    const holds = (digitsOf: (number: Summed) => number, digitsMin: number): boolean => {
      const sums = numbers.map(digitsOf).filter((digits) => digits > 0)
      const digits = sums.reduce((all, some) => all + some, 0)
      if (Math.max(...sums) >= DIGITS_ALONE_MIN) return true
      if (sums.length === 0 || 2 * sums.length < count) return false
      const isWhole = sums.length === count || digits >= 2
      return digits >= digitsMin || (digitsMin === DIGITS_MIN && isWhole && this.#hasGap(last))
    }
    return holds(digitsOfAll, DIGITS_MIN) || holds(digitsBesideSubtotals, DIGITS_ALONE_MIN)
  }

  #mayAddUp(last: Row): boolean {
    const numbers = this.#numbersOf(last)
    const outweighs = ({ column, readings }: Summed): boolean =>
      readings.some((value, at) => {
        const multiple = exceedsEach(value, at, column) ? MULTIPLE_MAX : 1
        return multiple * Math.abs(value) >= Math.abs(column.all.sums[at] ?? 0)
      })
    const known = numbers.filter(({ column }) => dwarfsItsNumbers(column.all))
    const large = known.filter(outweighs).length
    if (large > 0 && 2 * large >= known.length) return true
    const isMarked =
      last.cells.some(isLabel) || (this.#rowsAbove >= OUTWEIGHED_MIN && this.#hasGap(last))
    return isMarked && (large > 0 || known.length < numbers.length)
  }

  #addAbove(row: Row): void {
    const { cells } = row
    this.#rowsAbove++
    const isLabelled = cells.some(isLabel) && this.#addLabelled(row)
    for (let at = 0; at < cells.length; at++) {
      const cell = cells[at]
      if (cell === null || cell === undefined || cell === '') continue
      const column = (this.#columns[at] ??= emptyColumn())
      column.filled++
      if (isText(column)) continue
      const readings = readingsOf(cell)
      if (readings === null) column.texts++
      else if (!readings.includes(0)) addNumber(column, readings, isLabelled)
    }
  }

  /** Returns false for a row that counts as data. */
  #addLabelled({ cells, line }: Row): boolean {
    const filled = cells.flatMap((cell, at) => (cell?.trim() ? { at, cell } : []))
    const numbers = filled.flatMap(({ at, cell }) => {
      const readings = readingsOf(cell)
      return readings === null || readings.includes(0) ? [] : [[at, readings] as const]
    })
    if (numbers.length === 0) return false
    const [word, other] = filled.filter(({ cell }) => readingsOf(cell) === null)
    const isPlain = other === undefined && isOnlyTotal(word?.cell ?? '')
    if (this.#labelled.length * cells.length > LABELLED_CELLS_MAX) {
      if (isPlain) this.#unjudged ??= line
      return false
    }
    const isFull = filled.length >= this.#columns.filter(Boolean).length
    const above = this.#columns.map(({ unlabelled }) => unlabelled)
    const isSmall = numbers.every(([at, readings]) =>
      readings.some((n, sign) => Math.abs(n) < (this.#columns[at]?.largest[sign] ?? 0)),
    )
    this.#labelled.push({ line, numbers, isPlain, isSmall, isFull, above })
    return true
  }

  /** Returns a row's numbers other than zero, with their columns. */
  #numbersOf({ cells }: Row): Summed[] {
    return cells.flatMap((cell, at) => {
      const [column, readings] = [this.#columns[at] ?? emptyColumn(), readingsOf(cell ?? '')]
      return readings === null || readings.includes(0) || isText(column) ? [] : { column, readings }
    })
  }

  /** Whether the last row is the first to leave a column empty. */
  #hasGap({ cells }: Row): boolean {
    return this.#columns.some(({ filled }, at) => filled === this.#rowsAbove && !cells[at])
  }
}

function emptyColumn(): Column {
  return { all: NO_NUMBERS, unlabelled: NO_NUMBERS, largest: [0, 0], filled: 0, texts: 0 }
}

function isLabel(cell: Cells[number]): boolean {
  return typeof cell === 'string' && hasTotalWord(cell)
}

function digitsOfAll({ column: { all }, readings }: Summed): number {
  return all.summands < SUMMANDS_MIN ? 0 : digitsOfSum(readings, all)
}

/** Returns in how many digits a number adds up rows that subtotals without a label repeat. */
function digitsBesideSubtotals({ column, readings }: Summed): number {
  const { sums, summands, negatives } = column.all
  // Equal numbers add up to a multiple of each, and 1, 2, 3, 4 to twice the next.
  const hasBothSigns = negatives > 0 && negatives < summands
  if (!hasBothSigns && !readings.some((value, at) => exceedsEach(value, at, column))) return 0
  const digits = MULTIPLES.filter((multiple) => summands > 2 * multiple).map((multiple) =>
    digitsOfSum(readings, { ...column.all, sums: [sums[0] / multiple, sums[1] / multiple] }),
  )
  return Math.max(0, ...digits)
}

function exceedsEach(value: number, reading: number, { largest }: Column): boolean {
  return Math.abs(value) > (largest[reading] ?? 0)
}

function isText({ texts, all }: Column): boolean {
  return texts > all.summands + TEXTS_MAX
}

function addNumber(column: Column, readings: Readings, isLabelled: boolean): void {
  const { all, unlabelled, largest } = column
  column.all = plus(all, readings)
  if (!isLabelled) column.unlabelled = unlabelled === all ? column.all : plus(unlabelled, readings)
  largest[0] = Math.max(largest[0], Math.abs(readings[0]))
  largest[1] = Math.max(largest[1], Math.abs(readings[1]))
}
