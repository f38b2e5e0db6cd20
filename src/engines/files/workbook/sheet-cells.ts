/** Writes the cells of a workbook as CSV, and collects the problems to report to the user. */
import type { CellValue } from 'hucre/xlsx'

const DAY_MS = 86_400_000
/** Times without a date have the day before the first of either date system. */
const FIRST_DAY = Date.UTC(1899, 11, 31)
const FIRST_DAY_1904 = Date.UTC(1904, 0, 1)
/** Excel keeps 15 digits of a number and replaces the others with zeros. */
const EXACT_MAX = 10 ** 15
const ERROR = /^#(?:N\/A|(?:DIV\/0|[A-Z]+)!|NAME\?|GETTING_DATA)$/
const NAMED_ERRORS_MAX = 10

export class SheetCells {
  /** References, such as B7, of the first cells that have an error instead of a value. */
  readonly errors: string[] = []
  errorCount = 0
  /** Reference of the first cell whose number may have lost digits. */
  cutNumber: string | null = null
  readonly #days = new Set<number>()
  readonly #times = new Set<number>()
  /** Columns in which each date gets a time of day. */
  readonly #timed: ReadonlySet<number>

  constructor(timed: ReadonlySet<number>) {
    this.#timed = timed
  }

  /** Columns with dates, some of which have a time of day. */
  get mixedDates(): ReadonlySet<number> {
    return new Set([...this.#days].filter((column) => this.#times.has(column)))
  }

  /** @param row from 0 */
  line(row: number, values: readonly CellValue[]): string {
    return values.map((value, column) => this.#text(row, column, value)).join(',')
  }

  #text(row: number, column: number, value: CellValue): string {
    if (value === null) return ''
    if (value instanceof Date) return this.#date(column, value)
    if (typeof value === 'string' && ERROR.test(value)) {
      if (this.errorCount++ < NAMED_ERRORS_MAX) this.errors.push(cellReference(row, column))
      return ''
    }
    if (typeof value === 'string') return `"${value.replaceAll('"', '""')}"`
    if (typeof value === 'number' && Number.isInteger(value) && Math.abs(value) >= EXACT_MAX)
      this.cutNumber ??= cellReference(row, column)
    return String(value)
  }

  #date(column: number, value: Date): string {
    const [day = '', time = ''] = value
      .toISOString()
      .replace(/(?:[.]000)?Z$/, '')
      .split('T')
    const timeMs = value.getTime() % DAY_MS
    const firstMs = value.getTime() - timeMs
    if (value.getTime() < FIRST_DAY + DAY_MS || (firstMs === FIRST_DAY_1904 && timeMs > 0))
      return time
    const kind = timeMs === 0 ? this.#days : this.#times
    kind.add(column)
    return timeMs === 0 && !this.#timed.has(column) ? day : `${day} ${time}`
  }
}

/** Returns the reference that Excel shows, such as B7. */
function cellReference(row: number, column: number): string {
  let letters = ''
  for (let rest = column + 1; rest > 0; rest = Math.floor((rest - 1) / 26))
    letters = String.fromCharCode(65 + ((rest - 1) % 26)) + letters
  return `${letters}${row + 1}`
}
