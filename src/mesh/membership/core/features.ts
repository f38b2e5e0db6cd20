/**
 * The features of the machine that go beyond plain SWIM. A node runs all of them; experiments
 * switch some off, so that the published protocols run as configurations of the same machine.
 */
export const ALL_FEATURES = Object.freeze({
  /** Lifeguard's local health multiplier. */
  localHealth: true,
  /** Lifeguard's suspicion timeout, which confirmations shorten; SWIM uses the shortest one. */
  confirmations: true,
  /** Lifeguard's buddy system: every packet to a suspect says that it is suspected. */
  buddy: true,
  /** Lifeguard's nacks from helpers that got no answer either. */
  nacks: true,
  /** Extension: a node whose own timers ran late blames nobody for missed answers. */
  stallGuard: true,
  /**
   * Extension: a closed connection or a refused dial starts a probe at once, and a probe may end
   * before the period does.
   */
  evidence: true,
  /**
   * Extension: K observers watch a suspect and end the suspicion early, either way (watches.ts).
   */
  observers: true,
  /** Extension: the observers also end the suspicion of a process that hangs (watch.ts). */
  hangs: true,
  /**
   * Extension: a shared schedule of who probes whom (probe-order.ts), not a shuffled round robin.
   */
  schedule: true,
  /** memberlist's fallback: a member silent over UDP is pinged over its stream before suspicion. */
  streamProbes: true,
  /**
   * Extension: a failed member that returns without a restart is watched before it is readmitted.
   */
  probation: true,
})

export type MembershipFeatures = Readonly<Record<keyof typeof ALL_FEATURES, boolean>>
