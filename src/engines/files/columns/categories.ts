/** Tells a column of categories, such as `10-19` or `15 min`, from numbers with a stray cell. */
import { DISTINCT_MAX } from './cell-examples.ts'

/** Most different numbers in a column of categories. Numbers below 100 may be more. */
const STEPS_MAX = 10
export const CURRENCY = 'USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|(?:kr|Rs|Fr)[.]?'
/** A whole number with a unit other than money, such as `64 GB`. */
const SIZE = new RegExp(`^[0-9]+ ?(?!${CURRENCY})\\p{L}{1,3}$`, 'u')
const WHOLE = '\\p{Sc}?[0-9]+(?:,[0-9]{3})*[kKM%]?'
const TIME_UNIT = '(?:s|secs?|mins?|h|hrs?|d|days?|wks?|mos?|yrs?|[ap]m)'
/** The name of a class of numbers: a bound, a range or a length of time. */
const CATEGORY = new RegExp(
  `^(?:${[
    `(?:[<>]=?|[≤≥]|over|under|above|below|up to|(?:more|less) than) ?${WHOLE}`,
    `${WHOLE} ?(?:[+]|(?:or|and) \\p{L}+)`,
    `${WHOLE} ?(?:[-\u2013]|to) ?${WHOLE}`,
    `[0-9]+ ${TIME_UNIT}`,
  ].join('|')})(?: \\p{L}+)?$`,
  'iu',
)

/**
 * @param distinct the column's different values, or at least `DISTINCT_MAX` of them
 * @param count the number of its cells with a value
 */
export function areCategories(distinct: readonly string[], count: number): boolean {
  const others = distinct.filter((cell) => !CATEGORY.test(cell))
  if (others.length * 2 <= distinct.length) return true
  // Among many different numbers, `>10000` is a measurement that was off the scale.
  if (distinct.length >= DISTINCT_MAX) return false
  if (distinct.every((cell) => SIZE.test(cell)))
    return distinct.length <= Math.min(STEPS_MAX, count / 2)
  const step = others.length <= STEPS_MAX ? /^[0-9]+$/ : /^[0-9]{1,2}$/
  return others.length < distinct.length && others.every((cell) => step.test(cell))
}
