/** The sizes that the bench varies. Tune a node on `TUNING` only, so that the others test it. */
import type { Random } from '../../../src/base/core/random.ts'

export interface Combination {
  /** The share of a core that each host has; null for a whole core without a quota. */
  readonly quota: number | null
  /** The number of busy processes that appear on the entry host. */
  readonly busy: number
  /** The rows that a read sums on PostgreSQL. */
  readonly rows: number
  /** The rows of the long reads in a mix. */
  readonly longRows?: number
}

/** A read of one row is a look-up by key. */
export const LOOKUP = 1
/** The share of the reads of a mix that are long. */
const LONG_SHARE = 0.2

/**
 * A surge takes 1.6 hosts, and the nodes and the load generator need CPU for each read. Two cores
 * carry that for hosts up to 0.6. Shorter reads get smaller hosts, which keeps their rate down.
 */
export const COMBINATIONS = {
  usual: { quota: 0.45, busy: 4, rows: 15_000 },
  short: { quota: 0.45, busy: 4, rows: 1_200 },
  small: { quota: 0.3, busy: 2, rows: 10_000 },
  crowded: { quota: 0.45, busy: 8, rows: 20_000 },
  brief: { quota: 0.5, busy: 3, rows: 5_000 },
  long: { quota: 0.6, busy: 6, rows: 36_000 },
  tiny: { quota: 0.3, busy: 3, rows: 600 },
  medium: { quota: 0.4, busy: 5, rows: 2_600 },
  lookup: { quota: 0.15, busy: 2, rows: LOOKUP },
  mixed: { quota: 0.4, busy: 4, rows: 1_200, longRows: 18_000 },
  core: { quota: null, busy: 4, rows: 15_000 },
  'core-short': { quota: null, busy: 4, rows: 2_600 },
} as const satisfies Record<string, Combination>

export type CombinationName = keyof typeof COMBINATIONS

export const TUNING: readonly CombinationName[] = ['usual', 'short']

export function isLookup({ rows }: Combination): boolean {
  return rows === LOOKUP
}

export function rowsOf({ rows, longRows }: Combination): number[] {
  return longRows === undefined ? [rows] : [rows, longRows]
}

export function drawRowCount({ rows, longRows }: Combination, random: Random): number {
  return longRows !== undefined && random() < LONG_SHARE ? longRows : rows
}

export function describeCombination(combination: Combination): string {
  const { quota, busy, rows, longRows } = combination
  const host = quota === null ? 'a whole core without a quota' : `${quota} of a core`
  const reads = isLookup(combination) ? 'look-ups by key' : `${rows.toLocaleString('en')} rows`
  const long =
    longRows === undefined
      ? ''
      : `, but ${longRows.toLocaleString('en')} in ${100 * LONG_SHARE} % of the reads`
  return `${host}, ${busy} busy processes, ${reads}${long}`
}
