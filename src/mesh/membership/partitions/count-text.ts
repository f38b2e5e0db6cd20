/** A quorum returns only once enough members have stayed for a moment. Texts must say so. */
import type { QuorumCount } from './core/quorum.ts'

/** Says why a lost quorum is lost. */
export function lostQuorumText({ reachable, known, needed }: QuorumCount): string {
  return reachable >= needed
    ? 'enough members have just come back, so the quorum returns in a moment'
    : `${reachable} of ${known} members ${reachable === 1 ? 'is' : 'are'} reachable, ${needed} are needed`
}
