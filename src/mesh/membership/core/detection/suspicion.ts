/**
 * A suspicion is a claim with a time limit: unless the suspect refutes it with a higher
 * incarnation, it is declared failed when the limit expires (SWIM §4.2). The claim must reach the
 * suspect and the answer come back by gossip, which takes O(log N) periods each; hence the
 * logarithm.
 *
 * Lifeguard (§IV-B) starts with a long limit and shortens it with each member that comes to the
 * same finding independently. An accuser that is itself slow stays alone with its claim, so the
 * accused has the whole time to answer. A suspicion that C others confirm lasts
 *
 *   min  = suspicionMultiplier · max(1, log10 N) · probeIntervalMs   (memberlist; N with this node)
 *   max  = min · suspicionMaxMultiplier
 *   span = max(min, max − (max − min) · ln(C + 1) / ln(k + 1))
 *
 * where k confirmations bring it to the minimum; with the `lan` preset min is 4 s up to N = 10 and
 * 9.2 s at N = 200.
 */
import type { MembershipOptions } from '../options.ts'
import type { Evidence } from '../types.ts'

/** Most accusers recorded for one suspicion. */
export const ACCUSERS_MAX = 8

/**
 * The shortest suspicion (`min` in the file header) for a mesh of `members`, this node included.
 */
export function suspicionMinMs(
  options: Pick<MembershipOptions, 'suspicionMultiplier' | 'probeIntervalMs'>,
  members: number,
): number {
  return (
    options.suspicionMultiplier *
    Math.max(1, Math.log10(Math.max(1, members))) *
    options.probeIntervalMs
  )
}

/**
 * Least number of confirmations that shorten a suspicion to its minimum. The members that observe
 * the suspect bring two within a second.
 */
export const CONFIRMATIONS_MIN = 2

/**
 * The confirmations that bring a suspicion to its minimum (k): memberlist's suspicionMultiplier −
 * 2, at least `least`; 0 when the mesh has too few other members.
 */
export function confirmationsWanted(
  options: Pick<MembershipOptions, 'suspicionMultiplier'>,
  members: number,
  least = 0,
): number {
  const wanted = Math.max(least, Math.floor(options.suspicionMultiplier - 2))
  return members - 2 < wanted ? 0 : wanted
}

export interface Suspicion {
  readonly startedMs: number
  readonly minMs: number
  readonly maxMs: number
  /** Confirmations that bring the suspicion to its minimum. */
  readonly wanted: number
  /** Start of this node's own probe of the suspect; null while only others accuse it. */
  probeStartedMs: number | null
  /** The strongest evidence known here. */
  evidence: Evidence
  /** This node found the suspect dead itself, as one of its observers. */
  isFoundDead: boolean
  /** The first accuser first; the others confirm it. */
  readonly accusers: string[]
  /** When this node last repeated the suspicion over gossipsub; absent if it has not. */
  repeatedMs?: number
}

/**
 * The duration of a suspicion (`span` in the file header); the minimum when no confirmations are
 * wanted.
 */
export function suspicionTimeoutMs({
  minMs,
  maxMs,
  wanted,
  accusers,
}: Pick<Suspicion, 'minMs' | 'maxMs' | 'wanted' | 'accusers'>): number {
  if (wanted < 1) return minMs
  return Math.max(
    minMs,
    maxMs - ((maxMs - minMs) * Math.log(accusers.length)) / Math.log(wanted + 1),
  )
}

/** True when this accuser is new and there was room for it. */
export function addAccuser({ accusers }: Suspicion, accuser: string): boolean {
  if (accusers.length >= ACCUSERS_MAX || accusers.includes(accuser)) return false
  accusers.push(accuser)
  return true
}
