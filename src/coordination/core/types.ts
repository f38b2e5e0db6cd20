/** Leases and values on which all nodes agree. */

/** The node that holds or wants a lease, and its purpose. */
export interface LeaseHolder {
  readonly peerId: string
  readonly name: string
  /** Short text for operators, such as a command. */
  readonly purpose: string
}

/** A place in the line for a lease. The first claim holds it. */
export interface Claim {
  /** 32 random hexadecimal digits, chosen by the claimant. */
  readonly id: string
  readonly lease: string
  readonly holder: LeaseHolder
  /** Time without a renewal after which the claim is removed. */
  readonly ttlMs: number
}

export type ClaimState =
  /** The claim holds the lease. `token` is higher than that of every earlier holder. */
  | { readonly kind: 'held'; readonly token: number }
  /** The claim waits behind `ahead` others. */
  | { readonly kind: 'waiting'; readonly ahead: number }
  /** The claim was released, or not renewed in time. */
  | { readonly kind: 'gone' }

export interface LeaseView {
  readonly name: string
  readonly token: number
  readonly holder: LeaseHolder
  readonly ttlMs: number
  readonly sinceWallMs: number
  /** The nodes that wait for the lease, next one first. */
  readonly waiting: readonly LeaseHolder[]
}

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
