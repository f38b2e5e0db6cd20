/** A change of options that a feature has checked but not yet applied to the running node. */
export interface PreparedReload {
  /** Keys of options whose files have new content, although the options are the same. */
  readonly changed?: readonly string[]
  /** Keys that the feature can change only in some cases, and this is none of them. */
  readonly needsRestart?: readonly string[]
  /** Applies what was prepared. Must not fail. */
  apply(): void
}
