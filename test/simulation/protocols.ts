/** The published protocols, as configurations of the membership machine. */
import type { MembershipFeatures } from '../../src/mesh/membership/core/features.ts'

/** The protocol of the SWIM paper. */
export const PLAIN_SWIM: MembershipFeatures = {
  localHealth: false,
  confirmations: false,
  buddy: false,
  nacks: false,
  stallGuard: false,
  evidence: false,
  observers: false,
  hangs: false,
  schedule: false,
  streamProbes: false,
  probation: false,
}

/** SWIM with Lifeguard and a fallback ping over TCP, as memberlist runs it. */
export const MEMBERLIST: MembershipFeatures = {
  ...PLAIN_SWIM,
  localHealth: true,
  confirmations: true,
  buddy: true,
  nacks: true,
  streamProbes: true,
}
