/**
 * Settings that all nodes of the mesh have agreed on. A setting applies at each node whose own
 * flags and configuration file do not name the option.
 */

export interface MeshSetting {
  /** An option such as `cpuThreshold`, or one of several, such as `databases.orders`. */
  readonly key: string
  /** The value as a flag takes it. */
  readonly value: string
}

/** State of a setting at one node. */
export type SettingState =
  | { readonly kind: 'applied' }
  /** `by`: the flag, the variable or the line of the configuration file that wins there. */
  | { readonly kind: 'overridden'; readonly by: string }
  /** A database that is being opened or closed. */
  | { readonly kind: 'pending' }
  /** Applied in part; the rest waits for the next start of the node. */
  | { readonly kind: 'restart' }
  | { readonly kind: 'failed'; readonly reason: string; readonly nextStep: string }

export const APPLIED: SettingState = Object.freeze({ kind: 'applied' })
