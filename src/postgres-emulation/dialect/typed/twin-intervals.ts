/**
 * DuckDB's optimizer takes `1 month` and `30 days` for the same constant, and so computes only one
 * of `day + '1 month'` and `day + '30 days'`. It leaves an expression with chance in it alone.
 */
import { readInterval } from '../../encoding/input/interval-reader.ts'
import type { Context } from './context.ts'
import type { SqlType, Value } from './types.ts'

const DAY_US = 86_400_000_000n

/** Hides a constant operand from the optimizer, if an earlier one is as long in other units. */
export function apartFromTwins(
  value: Value,
  result: SqlType,
  context: Context,
  mayHide = context.isOfTable !== true,
): Value {
  const { sql, type, constant } = value
  if (type.name !== 'interval' || !constant) return value
  const { months, days, micros } = readInterval(constant.text.trim())
  const hasEvenDays =
    result.name === 'timestamp' ||
    (result.name === 'timestamptz' && context.timeZone === 'UTC' && !context.isStored)
  const length = `${result.name} ${BigInt(months * 30 + days) * DAY_US + micros}`
  const units = hasEvenDays ? `${months}` : `${months} ${days}`
  const twins = context.intervals.get(length) ?? new Set()
  context.intervals.set(length, twins.add(units))
  const at = [...twins].indexOf(units)
  if (at > 0 && !mayHide)
    context.differs('DuckDB takes 1 month for 30 days here', 'Write both in days, or in months.')
  // The value never varies, so quotes hide the call from `isVolatile`.
  return at === 0 ? value : { ...value, sql: `CASE WHEN "random"() <= ${at} THEN ${sql} END` }
}
