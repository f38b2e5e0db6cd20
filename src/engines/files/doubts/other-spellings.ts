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
const CASTABLE =
  /^(?:[-+]?[\d.]+(?:e[-+]?\d+)?|\d{4}[-/]\d\d?[-/]\d\d?(?:[ T][\d:.].*)?|\d\d?:\d\d[\d:.]*)$/i

export function exampleOfType(type: string): string[] {
  return (
    WRITTEN.find(([pattern]) => pattern.test(type))
      ?.slice(1, 2)
      .map(String) ?? []
  )
}

export function otherSpelling(
  how: TextUse['how'],
  { change, edits }: Origin,
  { values, hasDates, mixed }: Cells,
  { whole, pieces }: Others,
): Pair | null {
  const [first] = values
  if (mixed !== null || first === undefined) return mixed
  const isKnown = change === undefined || edits !== undefined
  const texts = values.map((value) => (edits ?? []).reduce((text, edit) => edit(text), value))
  if (how === 'cast') {
    const unread = isKnown
      ? values.find((_, at) => !CASTABLE.test(texts[at]?.trim() ?? ''))
      : undefined
    return unread === undefined ? null : [unread, hasDates ? '2019-09-28' : '1200.5']
  }
  if (!isKnown && change === 'other') return null
  const around = isKnown ? '#' : change === 'start' ? '#%' : '%#%'
  const isExact = how !== 'pattern' && change === undefined
  const patterns = [
    ...(isExact ? [] : whole.map((text) => [text, around.split('#').join(text)] as const)),
    ...pieces.map((text) => [text, `%${text}%`] as const),
  ]
  const [misfit] = patterns.find(([, pattern]) => !fitsPattern(texts, pattern, hasDates)) ?? []
  if (misfit !== undefined) return [first, misfit]
  return isExact ? foreignSpelling(values, whole, hasDates) : null
}
