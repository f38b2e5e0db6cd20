/**
 * Gathers the evidence of one column, cell by cell. This class alone decides what a cell means; the
 * SQL that it writes only counts the cells from which there is nothing more to learn.
 */
import { type CellFormat, fits, matchesInSql, padded, surelyFits } from './cell-format.ts'
import { isMissing, isOneOf } from './cell-formats.ts'
import { type ColumnEvidence, mayBeDecimal } from './column-evidence.ts'
import { isMissingMark, withoutPadding } from './missing-marks.ts'
import { GAPS, NOT_FINITE } from './number-formats.ts'

/** Matches all cells of the built-in formats of numbers and dates, and similar ones. */
const FIGURE = padded(
  `[-+$€£]{0,2}[.,]?[0-9][-+0-9.,:/eET${GAPS}]*(?:[%Z$€£]|UTC|[AaPp][Mm])?|[0-9]{1,2}[- ][A-Za-z]{3}[- ][-0-9.:T ]+(?:[AaPp][Mm])?|${NOT_FINITE}`,
)
const IS_FIGURE = new RegExp(`^(?:${FIGURE})$`)
const WORD_LENGTH_MAX = 80

/** The SQL that converts a cell. */
export const CellKind = { mark: 0, figure: 1, word: 2, news: 3 } as const

/** The totals of the cells that SQL has recognised. */
export interface CellTotals {
  readonly figures: number
  readonly words: number
  readonly word: string | null
  readonly whole: number
  readonly scale: number
}

export class ColumnSurvey {
  #formats: readonly CellFormat[]
  /** The formats that imply the others; null until a cell has a value. */
  #narrowest: readonly CellFormat[] | null = null
  #openCuts: readonly CellFormat[]
  #mayBeDecimal = false
  #mayBeWord = true
  readonly #cuts: string[] = []
  readonly #marks = new Set<string>()
  #whole = 0
  #scale = 0
  #figures = 0
  #words = 0
  #word: string | null = null

  constructor(formats: readonly CellFormat[]) {
    this.#formats = formats.filter(({ isCut }) => isCut !== true)
    this.#openCuts = formats.filter(({ isCut }) => isCut === true)
  }

  get evidence(): ColumnEvidence {
    if (this.#narrowest === null && this.#marks.size === 0) return null
    return {
      formats: this.#narrowest === null ? null : this.#formats.map(({ id }) => id),
      marks: [...this.#marks].sort(),
      cuts: this.#cuts.toSorted(),
      whole: this.#mayBeDecimal ? this.#whole : 0,
      scale: this.#mayBeDecimal ? this.#scale : 0,
      figures: this.#figures,
      words: this.#words,
      word: this.#word,
    }
  }

  /** Whether `kindSql` may find words. */
  get mayBeWord(): boolean {
    return this.#mayBeWord
  }

  /** The formats whose patterns all values match, and that only DuckDB can check further. */
  get unchecked(): readonly CellFormat[] {
    if (this.#narrowest === null) return []
    return this.#formats.filter(({ test, check }) => test === undefined && check !== undefined)
  }

  /** @param times how often the cell counts; 0 for a cell that is counted later */
  add(written: string, times = 1): void {
    const cell = withoutPadding(written)
    if (cell === '' || isMissingMark(cell)) {
      this.#marks.add(cell)
      return
    }
    if (this.#narrowest?.every((format) => fits(format, cell)) !== true)
      this.#keep(this.#formats.filter((format) => fits(format, cell)))
    for (const cut of this.#openCuts) {
      if (!fits(cut, cell)) continue
      this.#cuts.push(cut.id)
      this.#openCuts = this.#openCuts.filter((other) => other !== cut)
    }
    if (this.#mayBeDecimal) this.#measure(written)
    if (!this.#mayBeWord || IS_FIGURE.test(cell)) this.#figures += times
    else {
      this.#words += times
      this.#addWord(written)
    }
  }

  /** Prepares for a scan that counts all cells again. */
  forgetCounts(): void {
    this.#figures = 0
    this.#words = 0
  }

  addTotals({ figures, words, word, whole, scale }: CellTotals): void {
    this.#figures += figures
    this.#words += words
    if (word !== null) this.#addWord(word)
    this.#whole = Math.max(this.#whole, whole)
    this.#scale = Math.max(this.#scale, scale)
  }

  ruleOut(format: CellFormat): void {
    this.#keep(this.#formats.filter((other) => other !== format))
  }

  /** Returns SQL for the `CellKind` of a cell. A cell is news unless it surely changes nothing. */
  kindSql(cell: string): string {
    const { mark, figure, word, news } = CellKind
    const marks = [...this.#marks]
    const start = [
      `WHEN ${cell} IS NULL THEN NULL`,
      ...(marks.length === 0 ? [] : [`WHEN ${isOneOf(cell, marks)} THEN ${mark}`]),
      ...this.#openCuts.map(({ pattern }) => `WHEN ${matchesInSql(cell, pattern)} THEN ${news}`),
    ].join(' ')
    if (this.#narrowest === null) return `CASE ${start} ELSE ${news} END`
    const misfits = this.#narrowest.map(
      (format) => `WHEN NOT ${surelyFits(format, cell)} THEN ${news}`,
    )
    // Marks and figures begin with no letter but I and N, so most words need no closer look.
    const kinds = this.#mayBeWord
      ? `WHEN ascii(${cell}) BETWEEN 65 AND 122 AND ascii(${cell}) NOT IN (73, 78, 92, 105, 110) THEN ${word}
         WHEN ${isMissing(cell)} THEN ${news}
         WHEN ${matchesInSql(cell, FIGURE)} THEN ${figure} ELSE ${word}`
      : `ELSE ${figure}`
    return `CASE ${start} ${misfits.join(' ')} ${kinds} END`
  }

  /** Returns SQL for the digits of a number before and after its decimal sign, as in `#measure`. */
  digitsSql(cell: string): readonly [whole: string, scale: string] | null {
    if (!this.#mayBeDecimal) return null
    const minus = `CAST(ascii(${cell}) = 45 AS BIGINT)`
    const signs = this.#formats.filter(({ type }) => type === 'DECIMAL')
    if (signs.length > 1) return [`strlen(${cell}) - ${minus}`, '0']
    const at = `nullif(instr(${cell}, '${signs[0]?.decimal ?? '.'}'), 0)`
    return [`coalesce(${at} - 1, strlen(${cell})) - ${minus}`, `strlen(${cell}) - ${at}`]
  }

  #measure(cell: string): void {
    const at = Math.max(cell.indexOf('.'), cell.indexOf(','))
    const whole = (at === -1 ? cell.length : at) - (cell.startsWith('-') ? 1 : 0)
    if (whole > this.#whole) this.#whole = whole
    if (at !== -1) this.#scale = Math.max(this.#scale, cell.length - at - 1)
  }

  #addWord(word: string): void {
    if (this.#word === null || word < this.#word) this.#word = word.slice(0, WORD_LENGTH_MAX)
  }

  #keep(formats: readonly CellFormat[]): void {
    const implied = new Set(formats.flatMap(({ within }) => within))
    this.#formats = formats
    this.#narrowest = formats.filter(({ id }) => !implied.has(id))
    this.#mayBeDecimal = mayBeDecimal(formats.map(({ id }) => id))
    this.#mayBeWord = formats.every(({ mayBeWord }) => mayBeWord === true)
  }
}
