/**
 * Looks up the prices that members announce in their records, all in one currency. A null price
 * always means "not stated", never "free".
 */
import type { MemberRecord } from '../../../mesh/membership/core/types.ts'

export type { Prices } from '../../../mesh/membership/core/prices.ts'

/** Bytes per gigabyte for prices: cloud providers bill by the binary gigabyte. */
export const GB_BYTES = 2 ** 30

/** The fields of a node that determine its prices. */
export type PricedNode = Pick<MemberRecord, 'datacenter' | 'prices'>

/** The price of a GB that a node sends to a datacenter. Traffic within a datacenter is free. */
export function pricePerGb({ datacenter, prices }: PricedNode, to: string): number | null {
  if (datacenter === to) return 0
  return prices?.perGbTo.find((item) => item.datacenter === to)?.perGb ?? prices?.perGb ?? null
}

/** The price of a second of query time at a node. */
export function pricePerSecond({ prices }: Pick<PricedNode, 'prices'>): number | null {
  return prices?.perSecond ?? null
}

type Priced = Partial<Record<'prices', MemberRecord['prices']>>

export function hasPrices(local: Priced, peers: readonly Priced[]): boolean {
  return peers.length > 0 && (local.prices ?? peers.find(({ prices }) => prices)) !== undefined
}
