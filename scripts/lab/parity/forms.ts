/** The sizes of the full and the short form. */

export interface Form {
  readonly seeds: number
  readonly dayMs: number
  readonly pagesPerClient: number
  readonly settings: readonly string[]
  /** The replicas' max_standby_streaming_delay. */
  readonly conflictMs: number
  readonly lagMs: number
  readonly vanishMs: number
  /** A short read must take less than this much longer than directly. */
  readonly addedLimitMs: number
  /** The share of the short reads that must move in each window. */
  readonly windowPercentMin: number
}

export const FULL: Form = {
  seeds: 5,
  dayMs: 60_000,
  pagesPerClient: 850,
  settings: [],
  conflictMs: 30_000,
  lagMs: 4000,
  vanishMs: 12_000,
  addedLimitMs: 2000,
  windowPercentMin: 50,
}

export const SHORT: Form = {
  seeds: 1,
  dayMs: 26_000,
  // More would starve two slow cores, on which the replicas then lag without a fault.
  pagesPerClient: 80,
  settings: ['max_standby_streaming_delay = 1s'],
  conflictMs: 1000,
  lagMs: 1500,
  vanishMs: 6000,
  // Leaves room for a busy machine, and still catches a read that waits for a whole stall.
  addedLimitMs: 3500,
  // Three faults begin in the first window, and each costs a busy machine a second of reads.
  windowPercentMin: 25,
}
