/** Leases, and the claims of the nodes that hold or want them. */

/** The node that holds or wants a lease, and its purpose. */
export interface LeaseHolder {
  readonly peerId: string
  readonly name: string
  /** Short text for operators, such as a command. */
  readonly purpose: string
}

/** An entry in the queue for a lease. The first claim holds the lease. */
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
