/**
 * The evidence of a text column is what all its cells have in common. It is plain JSON, and the
 * evidence of two parts merges into the very evidence that reading both at once gives, apart from
 * its examples.
 */
import { type CellExamples, mergeExamples } from './cell-examples.ts'
import { type CellFormat, wholeCell } from './cell-format.ts'
import { VALUE_FORMATS } from './cell-formats.ts'
import { withPlainMinus } from './minus-signs.ts'

const VALUE_IDS = new Set(VALUE_FORMATS.map(({ id }) => id))

export interface ColumnFacts {
  /** Ids of the formats that all values fit; null while each cell is a mark for a missing value. */
  readonly formats: readonly string[] | null
  /** The marks for missing values among the cells, sorted. A blank cell is an empty mark. */
  readonly marks: readonly string[]
  /** Ids of the cuts that some cell would suffer, sorted. */
  readonly cuts: readonly string[]
  /** Most digits before and after the decimal sign. Both are 0 unless a DECIMAL format fits. */
  readonly whole: number
  readonly scale: number
  /** Most digits of a fraction that ends with a zero; 0 unless a DECIMAL format fits. */
  readonly paddedScale: number
  /** Whether a number has brackets or the Unicode minus; false unless a format fits. */
  readonly hasOtherMinus: boolean
  /** Number of values in brackets; 0 unless a format fits. */
  readonly bracketed: number
  readonly examples: CellExamples
  /** Number of values that look like a number, a date, a time, true or false. */
  readonly figures: number
  /** Number of the other values. */
  readonly words: number
  /** Whether one of the table's files has two readings when it is taken alone. */
  readonly hasOpenFile?: true
}

/** Null while no cell has a value. */
export type ColumnEvidence = ColumnFacts | null

export function mergeEvidence(a: ColumnEvidence, b: ColumnEvidence): ColumnEvidence {
  if (a === null || b === null) return a ?? b
  const formats = a.formats?.filter((id) => b.formats?.includes(id) ?? true) ?? b.formats
  const hasFormat = formats?.length !== 0
  const isText = formats?.some((id) => VALUE_IDS.has(id)) === false
  const hasDigits = mayBeDecimal(formats)
  return {
    formats,
    marks: union(a.marks, b.marks),
    cuts: union(a.cuts, b.cuts),
    whole: hasDigits ? Math.max(a.whole, b.whole) : 0,
    scale: hasDigits ? Math.max(a.scale, b.scale) : 0,
    paddedScale: hasDigits ? Math.max(a.paddedScale, b.paddedScale) : 0,
    hasOtherMinus: hasFormat && (a.hasOtherMinus || b.hasOtherMinus),
    bracketed: hasFormat ? a.bracketed + b.bracketed : 0,
    examples: mergeExamples(a.examples, b.examples, isText),
    figures: a.figures + b.figures,
    words: a.words + b.words,
    ...((a.hasOpenFile ?? b.hasOpenFile) ? { hasOpenFile: true } : {}),
  }
}

export function mayBeDecimal(formats: readonly string[] | null): boolean {
  return formats?.some((id) => id.startsWith('exact decimal')) ?? false
}

/** Whether the column has no value, or values that fit no format. */
export function isPlainText(evidence: ColumnEvidence): boolean {
  return (evidence?.formats?.length ?? 0) === 0
}

function union(a: readonly string[], b: readonly string[]): readonly string[] {
  return b.length === 0 ? a : [...new Set([...a, ...b])].sort()
}

/** The formats whose patterns all cells match. */
export function matching(
  formats: readonly CellFormat[],
  cells: readonly string[],
): readonly CellFormat[] {
  const plain = cells.map(withPlainMinus)
  return formats.filter((format) => {
    const whole = wholeCell(format)
    return plain.every((cell) => whole.test(cell))
  })
}
