/** The prices in a member record. src/queries/routing/core/prices.ts applies them. */

/** Amounts in the one currency of the mesh; null where the member states none. */
export interface Prices {
  /** A GB that the member sends to another datacenter. */
  readonly perGb: number | null
  /** Replaces `perGb` for single destinations. */
  readonly perGbTo: ReadonlyArray<{ readonly datacenter: string; readonly perGb: number }>
  /** A second of query time at the member. */
  readonly perSecond: number | null
}

export const PRICE_MAX = 1_000_000
export const PRICED_DATACENTERS_MAX = 32

export function isPrice(amount: number): boolean {
  return amount >= 0 && amount <= PRICE_MAX
}
