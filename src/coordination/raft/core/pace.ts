/** Time between heartbeats, and time until a silent leader is replaced. */
export interface Pace {
  readonly heartbeatMs: number
  /** Silence after which a voter may campaign, and a leader without a quorum steps down. */
  readonly electionMinMs: number
  /**
   * Upper limit: each voter waits for a random time between both, so that few campaign together.
   */
  readonly electionMaxMs: number
}

export const DEFAULT_PACE: Pace = { heartbeatMs: 250, electionMinMs: 1_000, electionMaxMs: 2_000 }

/** The pace for voters in one datacenter, whose processes never stall for 100 ms. */
export const FAST_PACE: Pace = { heartbeatMs: 50, electionMinMs: 150, electionMaxMs: 300 }
