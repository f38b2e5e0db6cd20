/** Finds the columns that one place of a query compares with another spelling. */
import { fitsPattern, foreignSpelling, type Pair } from '../order/spellings.ts'
import type { Cells } from './column-cells.ts'
import type { Origin } from './query-scope.ts'
import type { TextUse } from './text-uses.ts'

/** The texts with which a query compares the judged column. */
export interface Others {
  readonly whole: readonly string[]
  /** Texts that the query joins into a value. */
  readonly pieces: readonly string[]
}

/** How a cast to text writes the values of a type. */
const WRITTEN: ReadonlyArray<readonly [type: RegExp, example: string]> = [
  [/^DATE/, '2019-09-28'],
  [/^TIMESTAMP/, '2019-09-28 13:05:07'],
  [/^TIME/, '13:05:07'],
  [/^(?:\w*INT|DOUBLE|FLOAT|DECIMAL)/, '12'],
]
const CASTABLE = /^(?:[-+]?[\d.]+(?:e[-+]?\d+)?|\d{4}-\d\d?-\d\d?(?:[ T][\d:.]+.*)?)$/i

export function exampleOfType(type: string): string[] {
  return (
    WRITTEN.find(([pattern]) => pattern.test(type))
      ?.slice(1, 2)
      .map(String) ?? []
  )
}

export function otherSpelling(
  how: TextUse['how'],
  { change }: Origin,
  { values, hasDates, mixed }: Cells,
  { whole, pieces }: Others,
): Pair | null {
  const [first] = values
  if (mixed !== null || first === undefined || change === 'other') return mixed
  if (how === 'cast')
    return change === undefined && !CASTABLE.test(first)
      ? [first, hasDates ? '2019-09-28' : '1200.5']
      : null
  const around = { start: '#%', part: '%#%', none: '#' }[change ?? 'none']
  const isExact = how !== 'pattern' && change === undefined
  const patterns = [
    ...(isExact ? [] : whole.map((text) => [text, around.split('#').join(text)] as const)),
    ...pieces.map((text) => [text, `%${text}%`] as const),
  ]
  const [misfit] = patterns.find(([, pattern]) => !fitsPattern(values, pattern, hasDates)) ?? []
  if (misfit !== undefined) return [first, misfit]
  return isExact ? foreignSpelling(values, whole, hasDates) : null
}
