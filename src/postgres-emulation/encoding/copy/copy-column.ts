/** Converts the fields of one column of COPY FROM STDIN to texts that DuckDB casts exactly. */
import type { PlainValue } from '../../../query-protocol/core/query-value.ts'
import type { ColumnField, Layout } from '../../../query-protocol/results/column-field.ts'
import type { DeclaredType } from '../../../sql/schema/table.ts'
import { engineText } from '../engine-text.ts'
import { flatValue, mapItems } from '../engine-values.ts'
import { arrayTexts } from '../input/array-reader.ts'
import { readBytesOf } from '../input/binary-reader.ts'
import { readTextOf } from '../input/text-reader.ts'
import { type NamedType, type TypeName, typeOfField } from '../types.ts'
import type { ZoneOffsets } from '../../../postgres-protocol/settings/zone-offsets.ts'
import { lossTest } from './changed-values.ts'
import { type ColumnRule, columnRule } from './column-rules.ts'
import { changesNestedValue, roundsNestedFloat } from './nested-values.ts'

const UNIT_DIGITS = { second: 0, millisecond: 3, microsecond: 6, nanosecond: 9 }
/** Every float keeps a number of up to six digits without an exponent. */
const LONG_NUMBER = /[\d._]{7}|[\d.]e/i

/** A value that was rounded or cut. */
export interface Loss {
  readonly kind: 'cut-times' | 'rounded-numbers'
  readonly text: string
  readonly line: number
}

export class CopyColumn {
  readonly name: string
  /** DuckDB would read the text of a JSON[] as one document, and print its items anew. */
  readonly cast: string
  /** An SQL condition for a `cell` that DuckDB would change; null if the node reads all values. */
  readonly misfitTest: string | null
  readonly #type: NamedType
  readonly #zone: ZoneOffsets
  readonly #rule: ColumnRule | null
  readonly #spelling: RegExp | null
  readonly #isFloat: boolean
  readonly #losesPart: ((text: string) => boolean) | null
  readonly #roundingTest: string | null
  /**
   * The values of the current batch that contain a number which DuckDB may round. Each maps to the
   * line of the COPY input where it first appears, so that the report of a loss can name that line.
   */
  readonly #suspects = new Map<string, number>()
  #firstLoss: Loss | null = null

  constructor(field: ColumnField, declared: DeclaredType | undefined, zone: ZoneOffsets) {
    const { name, isArray } = typeOfField(field)
    const item = isArray ? (field.children[0] as ColumnField) : field
    const { layout } = item
    const secondDigits = declared?.size ?? ('unit' in layout ? UNIT_DIGITS[layout.unit] : 6)
    // Structs, maps and nested lists may come in DuckDB's own syntax.
    const isNested = item.children.length > 0
    this.name = field.name
    this.#type = { name: isNested ? 'text' : name, isArray, secondDigits }
    this.cast = isArray && name === 'json' ? '::VARCHAR[]' : ''
    this.#zone = zone
    this.misfitTest = isNested ? changesNestedValue(field, 'cell') : null
    this.#roundingTest = isNested ? roundsNestedFloat(field, 'cell') : null
    this.#isFloat = layout.kind === 'float'
    // Only the usual spelling of a timestamp keeps nanoseconds.
    const read = { ...this.#type, secondDigits: Math.min(secondDigits, 6) }
    this.#losesPart = lossTest(read, item.sqlType)
    this.#rule = columnRule(item, declared)
    const spelling = isArray ? undefined : commonSpellings(layout, secondDigits)[name]
    this.#spelling = spelling === undefined ? null : new RegExp(`^(?:${spelling})$`)
  }

  get firstLoss(): Loss | null {
    return this.#firstLoss
  }

  /** @throws SessionError */
  fromText(text: string, line: number): string {
    if (this.#spelling?.test(text) === true) {
      if (this.#isFloat) this.#noteLoss(text, line)
      return text
    }
    const stored = this.#stored(readTextOf(this.#type, text, this.#zone), line)
    if (this.#losesPart !== null) this.#noteLoss(this.#type.isArray ? arrayTexts(text) : text, line)
    return stored
  }

  /** @throws SessionError */
  fromBytes(bytes: Buffer, line: number): string {
    const value = readBytesOf(this.#type, bytes)
    const { name, secondDigits = 6 } = this.#type
    if (name.startsWith('time') && secondDigits < 6 && this.#firstLoss === null)
      this.#noteLoss(readBytesOf({ ...this.#type, secondDigits: 6 }, bytes), line)
    if (typeof value === 'string' && this.#spelling?.test(value) === true) return value
    const stored = this.#stored(value, line)
    if (name === 'numeric') this.#noteLoss(value, line)
    return stored
  }

  /**
   * Looks for a rounded float in the nested values of a batch. Call it at the end of each batch.
   * @param search finds the first `cell` of the batch that meets an SQL condition
   */
  async findNestedLoss(search: (condition: string) => Promise<string | undefined>): Promise<void> {
    if (this.#roundingTest === null || this.#suspects.size === 0) return
    const text = (await search(this.#roundingTest)) ?? ''
    const line = this.#suspects.get(text)
    if (line !== undefined) this.#firstLoss = { kind: 'rounded-numbers', text, line }
    this.#suspects.clear()
  }

  #noteLoss(value: PlainValue, line: number): void {
    if (this.#firstLoss !== null) return
    if (Array.isArray(value)) for (const item of value as PlainValue[]) this.#noteLoss(item, line)
    else if (typeof value === 'string' && this.#losesPart?.(value) === true) {
      const isTime = value.includes(':') || this.#type.name === 'interval'
      this.#firstLoss = { kind: isTime ? 'cut-times' : 'rounded-numbers', text: value, line }
    }
  }

  #stored(read: PlainValue, line: number): string {
    const rule = this.#rule
    const value = rule === null ? read : mapItems(read, (item) => rule(item as string))
    const text = engineText(this.#type.name, flatValue(value) as NonNullable<PlainValue>)
    const isSuspect =
      this.#roundingTest !== null && this.#firstLoss === null && LONG_NUMBER.test(text)
    if (isSuspect && !this.#suspects.has(text)) this.#suspects.set(text, line)
    return text
  }
}

/** Matches the days that a month may lack. */
const DOUBTFUL_DAY = '02-29|02-3|(?:0[469]|11)-31'
const DAY = String.raw`(?!0000)\d{4}-(?!${DOUBTFUL_DAY})(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])`
const FLOAT = String.raw`-?\d{1,30}(?:\.\d{1,30})?`

/**
 * Returns patterns for the usual spellings of values, which mean the same to PostgreSQL and DuckDB
 * and need no rounding. They pass as they are, which saves parsing and writing them.
 */
function commonSpellings(layout: Layout, secondDigits: number): Partial<Record<TypeName, string>> {
  const fraction = (digits: number): string => (digits === 0 ? '' : `(?:\\.\\d{1,${digits}})?`)
  const clock = String.raw`(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d${fraction(secondDigits)}`
  const { precision, scale } = layout.kind === 'decimal' ? layout : { precision: 38, scale: 0 }
  return {
    bool: 't|f|true|false',
    int2: String.raw`-?\d{1,4}`,
    int4: String.raw`-?\d{1,9}`,
    int8: String.raw`-?\d{1,18}`,
    float4: FLOAT,
    float8: FLOAT,
    numeric: String.raw`-?(?=\d)0?\d{0,${precision - scale}}${fraction(scale)}`,
    uuid: String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`,
    date: DAY,
    time: clock,
    interval: String.raw`-?\d{1,9} days?|(?:\d{1,9} days? )?${clock}`,
    timestamp: `${DAY}[ T]${clock}`,
    timestamptz: String.raw`${DAY}[ T]${clock}(?:Z|[+-](?:0\d|1[0-5])(?::[0-5]\d)?)`,
  }
}
