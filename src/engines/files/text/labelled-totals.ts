/** Decides which of the rows with a word such as `Total` add up other rows, above or below them. */
import {
  DIGITS_ALONE_MIN,
  DIGITS_MIN,
  digitsOfSum,
  NO_NUMBERS,
  plus,
  type Readings,
  since,
  type Tally,
} from './amounts.ts'

/** One for each column. */
type Tallies = ReadonlyArray<Tally | undefined>

export interface LabelledRow {
  readonly line: number
  /** Its numbers other than zero, each with its column. */
  readonly numbers: ReadonlyArray<readonly [number, Readings]>
  /** Whether it has only the word and numbers. Other labels may name a product or a firm. */
  readonly isPlain: boolean
  /** Whether each of its numbers is smaller than one above it, unlike a sum of those rows. */
  readonly isSmall: boolean
  /** Whether it leaves no cell empty. */
  readonly isFull: boolean
  /** The rows without a label that stand above it. */
  readonly above: Tallies
}

/** Both lists have lines, in ascending order. */
export interface Totals {
  readonly sure: readonly number[]
  /** These rows have only the label of a total, or only its numbers. */
  readonly doubted: readonly number[]
}

/** A total of subtotals reaches over so many other labelled rows at most. */
const REACH_MAX = 32
/** Statistics list `Total` as one of a few categories. Queries then ask for these rows. */
const CATEGORY_ROWS_MIN = 10
const CATEGORY_SHARE_MIN = 0.2

/** @param all the rows without a label */
export function judgeLabelled(rows: readonly LabelledRow[], all: Tallies, count: number): Totals {
  const digitsOf = (row: LabelledRow, at: number, summandsMin: number): number => {
    const above = [...rows.slice(Math.max(0, at - REACH_MAX), at).reverse(), { above: [] }]
    const below = [...rows.slice(at + 1, at + 1 + REACH_MAX), { above: all }]
    const spans = [
      above.map((start) => equalDigits(row, start.above, row.above, summandsMin)),
      below.map((end) => equalDigits(row, row.above, end.above, summandsMin)),
    ]
    // Many spans are tried, so more digits must agree in those beyond the next label.
    const near = spans.flatMap((side) => side.filter((n, step) => step === 0 || n >= DIGITS_MIN))
    return Math.max(equalDigits(row, [], all, summandsMin), ...near)
  }
  const firm = rows.map((row, at) => (row.isPlain ? 0 : digitsOf(row, at, 2)))
  const isProven = firm.some((digits) => digits > 0)
  const digits = rows.map((row, at) => (row.isPlain || isProven ? digitsOf(row, at, 1) : 0))
  const worded = digits.filter((_, at) => rows[at]?.isPlain === false)
  const agreed = worded.reduce((sum, some) => sum + some, 0)
  const mostAddUp = worded.filter((some) => some > 0).length * 2 > worded.length
  // Among ten times as many names of products, one more digit agrees by chance.
  const exceeds = (at: number, digitsMin: number): boolean =>
    (firm[at] ?? 0) >= digitsMin + Math.floor(Math.log10(worded.length || 1))
  const addsUp = ({ isPlain }: LabelledRow, at: number): boolean =>
    ((isPlain || mostAddUp) && digits[at] !== 0) || exceeds(at, DIGITS_MIN)
  const data = [...all]
  for (const { numbers } of rows.filter((row, at) => !row.isPlain && !addsUp(row, at)))
    for (const [column, number] of numbers) data[column] = plus(data[column] ?? NO_NUMBERS, number)
  const isRoundSum = (row: LabelledRow): boolean =>
    equalDigits(row, [], all, 3) > 0 && row.numbers.every(([, both]) => both.some((n) => n >= 100))
  const sure = rows.filter((row, at) =>
    row.isPlain
      ? addsUp(row, at) || equalDigits(row, [], data, 1) > 0
      : addsUp(row, at) &&
        (mostAddUp ? agreed >= DIGITS_MIN || isRoundSum(row) : exceeds(at, DIGITS_ALONE_MIN)),
  )
  const isCategory =
    sure.length >= Math.max(CATEGORY_ROWS_MIN, count * CATEGORY_SHARE_MIN) &&
    sure.every(({ isFull }) => isFull)
  // A firm or a category named Total can equal the one row beside it.
  const isChance = (row: LabelledRow, at: number): boolean =>
    row.isFull && digits[at] !== 0 && digitsOf(row, at, 2) + equalDigits(row, [], all, 1) === 0
  const sureRows = new Set(sure)
  const areChance = rows.every((row, at) => !sureRows.has(row) || isChance(row, at))
  const lines = new Set(isCategory || areChance ? [] : sure.map(({ line }) => line))
  const mayBeTotal = (row: LabelledRow, at: number): boolean =>
    (row.isPlain && !(row.isFull && row.isSmall)) || addsUp(row, at) || nearsSum(row, all)
  const doubted = rows.filter((row, at) => !lines.has(row.line) && mayBeTotal(row, at))
  return { sure: [...lines], doubted: doubted.map(({ line }) => line) }
}

/** Whether a number is within a twentieth of its column's sum, as an outdated total is. */
function nearsSum({ numbers }: LabelledRow, all: Tallies): boolean {
  return numbers.some(([column, number]) => {
    const { sums, summands } = all[column] ?? NO_NUMBERS
    return summands > 2 && number.some((value, at) => Math.abs((sums[at] ?? 0) / value - 1) < 0.05)
  })
}

/** Counts the digits in which a row adds up the rows between two places; 0 if they are too few. */
function equalDigits({ numbers }: LabelledRow, from: Tallies, to: Tallies, min: number): number {
  const sums = numbers.flatMap(([column, number]) => {
    const tally = since(from[column] ?? NO_NUMBERS, to[column] ?? NO_NUMBERS)
    // The third of 1, 2, 3 is more likely the number of its row.
    const isCounter = min > 1 && tally.summands === 2 && number[0] === 3
    return (tally.summands >= min && !isCounter && digitsOfSum(number, tally)) || []
  })
  const digits = sums.reduce((all, some) => all + some, 0)
  const isHalf = 2 * sums.length >= numbers.length && digits >= 2
  return sums.length === numbers.length || isHalf || Math.max(...sums) >= DIGITS_MIN ? digits : 0
}
