/** The records that a day leaves for the judge. Times count from the start of the day. */

export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

export interface Answer extends Period {
  readonly sql: string
  /** The server's messages, with a digest in place of many rows. */
  readonly text: string
  /** The SQLSTATE and message, or how the connection ended. */
  readonly error: string | null
  readonly isErrorExpected: boolean
  readonly isShortRead: boolean
  /** True if a replica sent the rows; null if the answer does not name its server. */
  readonly hasMoved: boolean | null
}

/** One piece of a client's work, such as a page or a report. */
export interface Visit {
  readonly client: string
  readonly kind: string
  readonly answers: readonly Answer[]
}

/** The visits of one run, by keys that are the same in both runs. */
export type Transcript = ReadonlyMap<string, Visit>

/** A fault lasts until its replica has caught up again. */
export interface FaultPeriod extends Period {
  readonly kind: string
  readonly replica: number
}

export const REPLICAS: readonly number[] = [0, 1]
