/** Values on which all nodes agree. */

export interface AgreedValue {
  readonly key: string
  readonly value: string
  /** Version of the value, which rises with each change of any value. */
  readonly version: number
}

export interface ValueChange {
  readonly key: string
  /** Null removes the value. */
  readonly value: string | null
  /** Version that the value must have for the change; 0 if there must be none, null for any. */
  readonly ifVersion: number | null
}
