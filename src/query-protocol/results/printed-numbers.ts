/**
 * Numbers as text output writes them. The library has HUGEINT as a string and FLOAT as the double
 * of equal value; JSON and CSV need a number with all digits, and `21.3` instead of
 * `21.299999237060547`.
 */
import type { ColumnField } from './column-field.ts'
import { type DecimalForm, ExactNumber, type ValueReader } from './types.ts'

/** Integers that no layout holds, so that they are sent as text. */
const hugeIntegers: ReadonlySet<string> = new Set(['HUGEINT', 'UHUGEINT', 'BIGNUM'])
/** PostgreSQL's numeric, which is sent as text because it may be NaN. */
const numericName = /^numeric\b(?!.*\])/
const number = /^-?\d+(?:\.\d+)?$/

/** Wraps the reader of a column. Nested columns have readers of their own. */
export function createPrintedReader(
  { layout, sqlType }: ColumnField,
  read: ValueReader,
  decimals: DecimalForm,
): ValueReader {
  if (layout.kind === 'float' && layout.bits === 32)
    return (row) => shortestFloat(read(row) as number)
  const isExact =
    (layout.kind === 'utf8' && hugeIntegers.has(sqlType)) ||
    (decimals === 'number' &&
      (layout.kind === 'decimal' || (layout.kind === 'utf8' && numericName.test(sqlType))))
  if (!isExact) return read
  return (row) => {
    const digits = read(row) as string
    return number.test(digits) ? new ExactNumber(digits) : digits
  }
}

const smallestNormal = 2 ** -126

/** The double with the fewest digits that rounds to the 32-bit float `value`. */
export function shortestFloat(value: number): number {
  // `toPrecision` drops the sign of -0.
  if (value === 0) return value
  // Start at six digits, which preserve every decimal of up to six digits, except near zero.
  for (let digits = Math.abs(value) < smallestNormal ? 1 : 6; digits < 9; digits++) {
    const candidate = Number(value.toPrecision(digits))
    if (Math.fround(candidate) === value) return candidate
  }
  return Number.isFinite(value) ? Number(value.toPrecision(9)) : value
}
