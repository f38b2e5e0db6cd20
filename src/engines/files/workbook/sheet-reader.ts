/** Turns the XML of a sheet into rows of typed cells. */
import {
  type Cell,
  type CellRange,
  type CellValue,
  ERROR,
  isoValue,
  numberValue,
  type SheetRow,
} from './cells.ts'
import type { NumberMeaning } from './number-formats.ts'
import type { Padding } from './padded-numbers.ts'
import { type Attributes, RichText, unescapeText, type XmlReader } from './xml-parts.ts'

export interface CellStyle {
  readonly meaning: NumberMeaning
  readonly padding: Padding | null
}

/** The parts that all sheets of a workbook share. */
export interface SharedParts {
  readonly strings: readonly string[]
  /** By the index of a cell's style. */
  readonly styles: readonly CellStyle[]
  readonly is1904: boolean
  /** Its writer could not compute formulas. Some of those save 0 as every result. */
  readonly needsCalculation: boolean
}

const COLUMNS_MAX = 16_384
const WITHOUT_RESULT: CellValue = { kind: 'formula', text: '' }

export class SheetReader implements XmlReader {
  readonly #shared: SharedParts
  readonly #onMerged: (range: CellRange) => void
  readonly #inline = new RichText()
  #rows: SheetRow[] = []
  #line = 0
  #cells: Cell[] = []
  #column = -1
  #attributes: Attributes = {}
  #stored = ''
  #isInValue = false
  #hasValue = false
  #hasFormula = false

  constructor(shared: SharedParts, onMerged: (range: CellRange) => void) {
    this.#onMerged = onMerged
    this.#shared = shared
  }

  /** Returns the rows that have ended since the last call. */
  take(): SheetRow[] {
    const rows = this.#rows
    this.#rows = []
    return rows
  }

  open(name: string, attributes: Attributes): void {
    if (name === 'c') {
      this.#column = attributes.r === undefined ? this.#column + 1 : columnOf(attributes.r)
      if (this.#column >= COLUMNS_MAX) throw new Error(`row ${this.#line} has too many columns`)
      this.#attributes = attributes
      this.#stored = ''
      this.#hasValue = this.#hasFormula = false
    } else if (name === 'v') this.#isInValue = this.#hasValue = true
    else if (name === 'f') this.#hasFormula = true
    else if (name === 'row') {
      this.#line = Number(attributes.r) || this.#line + 1
      this.#column = -1
    } else this.#inline.open(name)
  }

  openLater(name: string, { ref = '' }: Attributes): void {
    const found = name === 'mergeCell' ? /^([A-Z]{1,3})(\d+):([A-Z]{1,3})(\d+)$/.exec(ref) : null
    if (found === null) return
    const [, left = '', top, right = '', bottom] = found
    this.#onMerged({
      top: Number(top),
      bottom: Number(bottom),
      left: columnOf(left),
      right: columnOf(right),
    })
  }

  text(text: string): void {
    if (this.#isInValue) this.#stored += text
    else this.#inline.text(text)
  }

  close(name: string): void {
    if (name === 'v') this.#isInValue = false
    else if (name === 'c') {
      const value = this.#value()
      if (value !== null) this.#cells.push({ column: this.#column, ...value })
    } else if (name === 'row' && this.#cells.length > 0) {
      this.#rows.push({ line: this.#line, cells: this.#cells.sort((a, b) => a.column - b.column) })
      this.#cells = []
    } else this.#inline.close(name)
  }

  #value(): CellValue | null {
    const { t: type = 'n', s: style = '0' } = this.#attributes
    const { strings, styles, is1904, needsCalculation } = this.#shared
    const inline = this.#inline.take()
    if (type === 'inlineStr' || (type === 'str' && this.#hasValue))
      return textValue(inline || unescapeText(this.#stored))
    const stored = this.#stored.trim()
    if (this.#hasFormula && (stored === '' || (stored === '0' && needsCalculation)))
      return WITHOUT_RESULT
    if (stored === '') return null
    switch (type) {
      case 's': {
        const text = strings[Number(stored)]
        if (text === undefined) throw new Error(`row ${this.#line} refers to a missing text`)
        return textValue(text)
      }
      case 'b':
        return { kind: 'boolean', text: String(stored === '1' || stored === 'true') }
      case 'd':
        return isoValue(stored)
      case 'n': {
        const { meaning = 'number', padding } = styles[Number(style)] ?? {}
        const value = numberValue(stored, meaning, is1904)
        const shown = padding?.(value.text) ?? null
        return shown === null ? value : { ...value, shown }
      }
      default:
        return ERROR
    }
  }
}

function textValue(text: string): CellValue | null {
  return text === '' ? null : { kind: 'text', text }
}

/** Returns 1 for B7. */
function columnOf(reference: string): number {
  const [letters = ''] = /^[A-Z]+/.exec(reference) ?? []
  if (letters === '') throw new Error(`a cell has the address ${reference.slice(0, 20)}`)
  let column = 0
  for (const letter of letters) column = column * 26 + letter.charCodeAt(0) - 64
  return column - 1
}
