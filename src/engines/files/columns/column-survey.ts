/**
 * Gathers the evidence of one column, cell by cell. This class alone decides what a cell means; the
 * SQL that it writes only counts the cells from which there is nothing more to learn.
 */
import { GAPS } from '../words/tokens.ts'
import { FIRST_CELLS_MAX, FRACTIONS_MAX } from './cell-examples.ts'
import {
  type CellFormat,
  fits,
  matchesInSql,
  padded,
  paddedCell,
  surelyFits,
} from './cell-format.ts'
import { isMissing, isOneOf } from './cell-formats.ts'
import { type ColumnEvidence, mayBeDecimal } from './column-evidence.ts'
import { OTHER_MINUS, withPlainMinus } from './minus-signs.ts'
import { isMissingMark, withoutPadding } from './missing-marks.ts'
import { NOT_FINITE } from './number-formats.ts'

/** Matches all cells of the built-in formats of numbers and dates, and similar ones. */
const FIGURE = `[-+$€£]{0,2}[.,]?[0-9][-+0-9.,:/eET${GAPS}]*(?:[%Z$€£]|UTC|[AaPp][Mm])?|[0-9]{1,2}[- ][A-Za-z]{3}[- ][-0-9.:T ]+(?:[AaPp][Mm])?|${NOT_FINITE}|${OTHER_MINUS}|[Tt]rue|TRUE|[Ff]alse|FALSE`
const IS_FIGURE = paddedCell(FIGURE)
const WORD_LENGTH_MAX = 80

/** The SQL that converts a cell. */
export const CellKind = { mark: 0, figure: 1, word: 2, news: 3 } as const

/** The totals of the cells that SQL has recognised. */
export interface CellTotals {
  readonly figures: number
  readonly words: number
  readonly whole: number
  readonly scale: number
  readonly paddedScale: number
  /** Fewest digits of a fraction; Infinity if no number has one. */
  readonly leastScale: number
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
  #paddedScale = 0
  #leastScale = Infinity
  #hasOtherMinus = false
  #bracketed = 0
  readonly #first: string[] = []
  #misfit: string | null = null
  readonly #fractions = new Set<string>()
  #twins: readonly string[] | null = null
  #figures = 0
  #words = 0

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
      paddedScale: this.#mayBeDecimal ? this.#paddedScale : 0,
      hasOtherMinus: this.#formats.length > 0 && this.#hasOtherMinus,
      bracketed: this.#formats.length > 0 ? this.#bracketed : 0,
      examples: {
        first: [...this.#first],
        misfit: this.#misfit,
        fractions: [...this.#fractions],
        twins: this.#twins,
      },
      figures: this.#figures,
      words: this.#words,
    }
  }

  /** Whether two numbers may differ only in zeros at the end of their fractions. */
  get mayHaveTwins(): boolean {
    return this.#mayBeDecimal && this.#paddedScale > this.#leastScale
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
    const bare = withoutPadding(written)
    if (bare === '' || isMissingMark(bare)) {
      this.#marks.add(bare)
      return
    }
    if (this.#first.length < FIRST_CELLS_MAX) this.#first.push(bare.slice(0, WORD_LENGTH_MAX))
    const cell = withPlainMinus(bare)
    if (cell !== bare) {
      this.#hasOtherMinus = true
      if (bare.startsWith('(')) this.#bracketed += times
    }
    if (this.#narrowest?.every((format) => fits(format, cell)) !== true) {
      this.#keep(this.#formats.filter((format) => fits(format, cell)))
      if (this.#formats.every(({ type }) => type === 'VARCHAR'))
        this.#misfit ??= bare.slice(0, WORD_LENGTH_MAX)
    }
    for (const cut of this.#openCuts) {
      if (!fits(cut, cell)) continue
      this.#cuts.push(cut.id)
      this.#openCuts = this.#openCuts.filter((other) => other !== cut)
    }
    if (this.#mayBeDecimal) this.#measure(cell)
    if (!this.#mayBeWord || IS_FIGURE.test(cell)) this.#figures += times
    else this.#words += times
  }

  /** Prepares for a scan that counts all cells again. */
  forgetCounts(): void {
    this.#figures = 0
    this.#words = 0
    this.#bracketed = 0
  }

  addTotals({ figures, words, whole, scale, paddedScale, leastScale }: CellTotals): void {
    this.#figures += figures
    this.#words += words
    this.#whole = Math.max(this.#whole, whole)
    this.#scale = Math.max(this.#scale, scale)
    this.#paddedScale = Math.max(this.#paddedScale, paddedScale)
    this.#leastScale = Math.min(this.#leastScale, leastScale)
  }

  addTwins(twins: readonly string[]): void {
    this.#twins = twins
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
    const mayBeTruth = `(strlen(${cell}) <= 5 OR ends_with(${cell}, ' ')) AND (ascii(${cell}) | 32) IN (102, 116)`
    // Marks and figures begin with no letter but F, I, N and T, so most words need no closer look.
    const kinds = this.#mayBeWord
      ? `WHEN ascii(${cell}) BETWEEN 65 AND 122 AND ascii(${cell}) NOT IN (73, 78, 92, 105, 110) AND NOT (${mayBeTruth}) THEN ${word}
         WHEN ${isMissing(cell)} THEN ${news}
         WHEN ${matchesInSql(cell, padded(FIGURE))} THEN ${figure} ELSE ${word}`
      : `ELSE ${figure}`
    return `CASE ${start} ${misfits.join(' ')} ${kinds} END`
  }

  /** Returns SQL for the digits of a number, as in `#measure`. The scales are null for integers. */
  digitsSql(cell: string): readonly [whole: string, scale: string, paddedScale: string] | null {
    if (!this.#mayBeDecimal) return null
    const minus = `CAST(ascii(${cell}) = 45 AS BIGINT)`
    const signs = this.#formats.filter(({ type }) => type === 'DECIMAL')
    if (signs.length > 1) return [`strlen(${cell}) - ${minus}`, 'NULL::BIGINT', 'NULL::BIGINT']
    const at = `nullif(instr(${cell}, '${signs[0]?.decimal ?? '.'}'), 0)`
    const scale = `strlen(${cell}) - ${at}`
    return [
      `coalesce(${at} - 1, strlen(${cell})) - ${minus}`,
      scale,
      `CASE WHEN ends_with(${cell}, '0') THEN ${scale} END`,
    ]
  }

  #measure(cell: string): void {
    const at = Math.max(cell.indexOf('.'), cell.indexOf(','))
    const whole = (at === -1 ? cell.length : at) - (cell.startsWith('-') ? 1 : 0)
    if (whole > this.#whole) this.#whole = whole
    if (at === -1) return
    const scale = cell.length - at - 1
    this.#scale = Math.max(this.#scale, scale)
    this.#leastScale = Math.min(this.#leastScale, scale)
    if (cell.endsWith('0')) this.#paddedScale = Math.max(this.#paddedScale, scale)
    if (this.#fractions.size < FRACTIONS_MAX && cell.length <= WORD_LENGTH_MAX)
      this.#fractions.add(cell)
  }

  #keep(formats: readonly CellFormat[]): void {
    const implied = new Set(formats.flatMap(({ within }) => within))
    this.#formats = formats
    this.#narrowest = formats.filter(({ id }) => !implied.has(id))
    this.#mayBeDecimal = mayBeDecimal(formats.map(({ id }) => id))
    this.#mayBeWord = formats.every(({ mayBeWord }) => mayBeWord === true)
  }
}
