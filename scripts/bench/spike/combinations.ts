/** The sizes that the bench varies. Tune a node on `usual` only, so that the others test it. */

export interface Combination {
  /** The share of a core that each host has. */
  readonly cores: number
  /** The number of busy processes that appear on the entry host. */
  readonly busy: number
  /** The rows that a read sums on PostgreSQL. */
  readonly rows: number
}

/** A surge takes 1.6 hosts, and the twin one more. Two cores carry that for hosts up to 0.6. */
export const COMBINATIONS = {
  usual: { cores: 0.45, busy: 4, rows: 15_000 },
  small: { cores: 0.3, busy: 2, rows: 10_000 },
  crowded: { cores: 0.45, busy: 8, rows: 20_000 },
  brief: { cores: 0.5, busy: 3, rows: 5_000 },
  long: { cores: 0.6, busy: 6, rows: 36_000 },
} as const satisfies Record<string, Combination>

export type CombinationName = keyof typeof COMBINATIONS

export function describeCombination({ cores, busy, rows }: Combination): string {
  return `${cores} of a core, ${busy} busy processes, ${rows.toLocaleString('en')} rows`
}
