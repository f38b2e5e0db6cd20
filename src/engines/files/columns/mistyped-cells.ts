/**
 * Finds a mistyped cell among booleans, dates or times. Such a column misleads without being
 * sorted: `= 'true'` misses `TRUE`, and `= '2024-03-01'` misses `01.03.2024`.
 */
import { fits } from './cell-format.ts'
import { VALUE_FORMATS } from './cell-formats.ts'
import type { ColumnFacts } from './column-evidence.ts'
import { DATE_FORMATS, TEXTS_LIKE_DATES } from './date-formats.ts'

const BOOLEANS = VALUE_FORMATS.filter(({ type }) => type === 'BOOLEAN')
/** Words such as `TBD`, MySQL's zero date, bare years and months, and durations are no mistakes. */
const DELIBERATE = /^(?:\D*|0000.*|\d{4}(?:-\d\d)?|\d+(?::[0-5]\d)+(?:\.\d+)?)$/

export function mistypedCell({ figures, words, examples }: ColumnFacts): string | null {
  const { first, misfit } = examples
  if (misfit === null || words * 2 > figures) return null
  for (const format of [...BOOLEANS, ...DATE_FORMATS]) {
    const others = first.filter((cell) => !fits(format, cell))
    if (others.length * 2 > first.length) continue
    const strays = fits(format, misfit) ? others : [...others, misfit]
    const found = format.type === 'BOOLEAN' ? strays[0] : strays.find(isMistypedDate)
    if (found !== undefined) return found
  }
  return null
}

function isMistypedDate(cell: string): boolean {
  const formats = [...DATE_FORMATS, ...TEXTS_LIKE_DATES]
  return !DELIBERATE.test(cell) && !formats.some((format) => fits(format, cell))
}
