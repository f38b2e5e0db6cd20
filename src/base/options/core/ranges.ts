/**
 * Numeric options with a default and a range, checked once when a machine is built. A value out of
 * range is refused, never clamped.
 */
import { MeshError } from '../../errors.ts'
import { followGiven, type Order } from './following-defaults.ts'

export interface OptionRange {
  readonly unit: 'ms' | 'percent' | 'count' | 'bytes' | 'ratio' | 'per-second'
  readonly min: number
  readonly max: number
  readonly default: number
  /** Says what the option is, then when to change it. docs/OPTIONS.md shows it. */
  readonly description: string
}

type Range = (
  standard: number,
  bounds: readonly [min: number, max: number],
  description: string,
) => OptionRange

function inUnit(unit: OptionRange['unit']): Range {
  return (standard, [min, max], description) => ({ unit, min, max, default: standard, description })
}

export const HOUR_MS = 3_600_000
/** Declares a duration in milliseconds. */
export const duration = inUnit('ms')
/** Declares a whole number. */
export const count = inUnit('count')
export const bytes = inUnit('bytes')
export const percentage = inUnit('percent')
export const decimal = inUnit('ratio')
export const rate = inUnit('per-second')

/**
 * Checks `input`, adds the defaults and freezes the result. `component` names the options in
 * errors. Defaults give way to keep the `orders`, which the caller checks for given values.
 *
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function completeOptions<Name extends string>(
  component: string,
  ranges: Readonly<Record<Name, OptionRange>>,
  input: Readonly<Partial<Record<Name, number>>>,
  orders: ReadonlyArray<Order<NoInfer<Name>>> = [],
): Readonly<Record<Name, number>> {
  const unknown = Object.keys(input).find((name) => !Object.hasOwn(ranges, name))
  if (unknown !== undefined)
    throw new MeshError('ERR_OPTION_UNKNOWN', `${component}.${unknown} is not an option`)
  const complete = {} as Record<Name, number>
  for (const name of Object.keys(ranges) as Name[]) {
    const { unit, min, max, default: standard } = ranges[name]
    const value = input[name] ?? standard
    const isWhole = unit === 'count' || unit === 'bytes'
    const hasForm = isWhole ? Number.isInteger(value) : Number.isFinite(value)
    if (!hasForm || value < min || value > max) {
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${component}.${name} is ${String(value)}; it must be ${isWhole ? 'an integer' : 'a number'} from ${min} to ${max}`,
      )
    }
    complete[name] = value
  }
  return followGiven(complete, (name) => input[name] !== undefined, orders)
}
