/** The part of a route report that says why each peer was chosen or passed over. */

/** Why a candidate was not chosen. `spare`: it could run the query but is not needed. */
export type PassedOver =
  | 'does-not-serve'
  | 'not-ready'
  | 'not-primary'
  | 'not-alive'
  | 'unhealthy'
  | 'overloaded'
  | 'stale-load'
  | 'too-many-in-flight'
  | 'spare'
  | 'degraded'
  | 'slow'
  | 'ejected'
  | 'orphaned'
  | 'too-stale'
  | 'other-zone'
  | 'other-labels'
  | 'forbidden'
  | 'pinned-elsewhere'

export interface CandidateExplanation {
  readonly peerId: string
  readonly name: string
  readonly latencyMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number
  /** The strategy's score, where lower is better; null if the candidate was not scored. */
  readonly score: number | null
  readonly verdict: 'chosen' | 'fallback' | PassedOver
  /** Absent for a write, and if no node states a price. */
  readonly price?: CandidatePrice
}

/** Amounts in the currency of the mesh. A price is null if the node does not state it. */
export interface CandidatePrice {
  /** A GB from the candidate to the deciding node; 0 within a datacenter. */
  readonly perGb: number | null
  readonly perSecond: number | null
  /** Cost of this query there. A price that is not stated counts as the highest that is. */
  readonly expectedCost: number
}

/** The expectations behind a decision by price, in the currency of the mesh. */
export interface RoutePrice {
  /** Cost of the query at the chosen copy: its time there, and its result's way to this node. */
  readonly expectedCost: number
  /** Cost at the copy that would have been chosen without prices, minus `expectedCost`. */
  readonly expectedSaving: number
}
