/** Views of `rdb settings:…`, for settings of the whole mesh. */

export interface SettingsStatusView {
  /** Version of the last change that this node has; 0 without settings. */
  readonly version: number
  /** Settings that this node cannot apply. */
  readonly problems: ReadonlyArray<{
    readonly key: string
    readonly reason: string
    readonly nextStep: string
  }>
}

export interface MeshSettingsView {
  /** Name of the answering node. */
  readonly node: string
  /** Version of the last change that this node has; 0 without settings. */
  readonly version: number
  /** False while the node only has the settings of its last run, because no quorum answered. */
  readonly isConfirmed: boolean
  /** Settings, sorted by key. Secrets in URLs are masked. */
  readonly settings: readonly MeshSettingView[]
  /** The other members; empty if the node did not ask them. */
  readonly members: readonly SettingsMemberView[]
}

export interface MeshSettingView {
  readonly key: string
  /** The value in the notation of its flag. */
  readonly value: string
  readonly version: number
  readonly changedWallMs: number
  /** The operator's account; empty if unknown. */
  readonly changedBy: string
  /** Name of the node where the setting was changed. */
  readonly changedAt: string
  /** Nodes where the setting does not apply as agreed. Members that gave no answer are missing. */
  readonly exceptions: readonly SettingExceptionView[]
}

export interface SettingExceptionView {
  readonly peerId: string
  /** Name of the node. */
  readonly node: string
  /**
   * Why the setting does not apply:
   * - `behind`: the node has not heard of the change yet, or is still applying it;
   * - `overridden`: the node's own flag, variable or configuration file wins;
   * - `restart`: part of the setting waits for the next start;
   * - `failed`: the node cannot apply it.
   */
  readonly kind: 'behind' | 'overridden' | 'restart' | 'failed'
  readonly reason: string
  /** The next step for the operator; null if none is needed. */
  readonly nextStep: string | null
}

export interface SettingsMemberView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  /** Version of the last change that the member has; null without an answer. */
  readonly version: number | null
  /** Why the member did not answer; null if it did. */
  readonly problem: string | null
}

/** A change in the history of a setting. */
export interface SettingChangeView {
  readonly key: string
  /** The value; null if the setting was removed. */
  readonly value: string | null
  readonly version: number
  readonly changedWallMs: number
  readonly changedBy: string
  readonly changedAt: string
}

/** A change that an operator requests. */
export interface SettingsChange {
  readonly key: string
  /** The new value; null removes the setting. */
  readonly value: string | null
  /**
   * Version that the operator saw, 0 for none. Null stands for the version that the answering node
   * knows.
   */
  readonly ifVersion: number | null
  /** The operator's account; may be empty. */
  readonly by: string
}
