/** A seed that failed. */
export interface Finding {
  /** A few words that are the same for failures of one kind. */
  readonly kind: string
  /** The smallest program that was found to fail, and what went wrong. */
  readonly report: string
}
