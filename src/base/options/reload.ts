export interface PreparedReload {
  /** Keys of options whose files have new content, although the options are the same. */
  readonly changed?: readonly string[]
  /** Keys that this part can change only in some cases, and this is none of them. */
  readonly needsRestart?: readonly string[]
  /** Applies what was prepared. Must not fail. */
  apply(): void
}
