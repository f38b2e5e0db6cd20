/** A change of options that a feature has checked but not yet applied to the running node. */
export interface PreparedReload {
  /** Keys of options whose files have new content, although the options are the same. */
  readonly changed?: readonly string[]
  /** Keys whose change needs a restart this time, although other changes of them do not. */
  readonly needsRestart?: readonly string[]
  /** Applies what was prepared. Must not fail. */
  apply(): void
  /** Applies what takes time, after `apply`. `rdb reload` waits for it. Must not fail. */
  finish?(): Promise<void>
}

/** The options of a running node, as far as one feature reads them. */
export interface Configured<Options> {
  /** Options at the start. The status and the views show later changes. */
  readonly options: Options
  /**
   * Registers options that a part of the program can change while the node runs. `prepare` gets the
   * new options at each reload, checks them and reads their files. If it throws, nothing changes.
   */
  onReload(
    keys: readonly string[],
    prepare: (options: Options) => Promise<PreparedReload> | PreparedReload,
  ): void
}
