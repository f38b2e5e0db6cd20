/** The zones that may follow a time: abbreviations, and names of the time zone database. */
import { ZoneOffsets } from '../../../postgres-protocol/settings/zone-offsets.ts'

/** The common ones of PostgreSQL's default abbreviations, by their hours ahead of UTC. */
const ABBREVIATIONS: ReadonlyArray<readonly [number, string]> = [
  [-10, 'hst'],
  [-9, 'akst'],
  [-8, 'pst akdt'],
  [-7, 'mst pdt'],
  [-6, 'cst mdt'],
  [-5, 'est cdt'],
  [-4, 'ast edt'],
  [0, 'z zulu ut utc uct gmt wet'],
  [1, 'cet met bst'],
  [2, 'eet cest'],
  [3, 'eat eest'],
  [9, 'jst kst'],
  [10, 'aest'],
  [11, 'aedt'],
  [12, 'nzst'],
  [13, 'nzdt'],
]
const ABBREVIATED = new Map(
  ABBREVIATIONS.flatMap(([hours, names]) =>
    names.split(' ').map((name) => [name, new ZoneOffsets(`UTC${-hours}`)] as const),
  ),
)
/** ICU has further names of three letters, which mean another zone to PostgreSQL, or none. */
const NAME = /^(?:[a-z_]+\/.+|[a-z-]{4,}|gb|nz|prc|ro[ck]|[ecmp]st\d[ecmp]dt|(?:utc|gmt)[\d:+-]+)$/

/** Returns the seconds that an abbreviation in lower case is ahead of UTC; null for other names. */
export function abbreviatedOffset(name: string): number | null {
  return ABBREVIATED.get(name)?.at(0) ?? null
}

/** Returns null for a name that is not known here. `name` is in lower case. */
export function zoneNamed(name: string): ZoneOffsets | null {
  try {
    return ABBREVIATED.get(name) ?? (NAME.test(name) ? ZoneOffsets.of(name) : null)
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}
