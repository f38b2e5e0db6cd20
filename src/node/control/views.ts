/** The result of `rdb reload`. */

/** Effects of a reload, by option key. */
export interface ReloadReport {
  /** Options that changed, or whose files did; they apply to the running node. */
  readonly changed: readonly string[]
  /** Options that changed, and that only the next start reads. */
  readonly needsRestart: readonly string[]
  /** Values of the file that lose to a flag or variable, each with its name. Absent without any. */
  readonly overridden?: readonly string[]
}
