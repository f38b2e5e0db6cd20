/** One attempt to become leader: the voters that were asked, and their answers. */
import { countVotes, type VoteResult } from './quorum.ts'
import type { ElectionCause, Voter } from './types.ts'

export interface CampaignReason {
  readonly cause: ElectionCause | null
  readonly endedRun: string | null
}

export class Campaign {
  /** A pre-vote only asks for support, and changes no term (thesis 9.6). */
  readonly kind: 'pre-vote' | 'vote'
  /** The term that the candidate wants to lead. */
  readonly term: number
  readonly reason: CampaignReason
  readonly #votes = new Map<string, boolean>()

  /**
   * @param missing the silent leader. It counts as refusing until it answers, so that a split vote
   * shows at once
   */
  constructor(
    kind: 'pre-vote' | 'vote',
    {
      term,
      reason,
      missing,
    }: {
      readonly term: number
      readonly reason: CampaignReason
      readonly missing: string | null
    },
  ) {
    this.kind = kind
    this.term = term
    this.reason = reason
    if (missing !== null) this.#votes.set(missing, false)
  }

  note(from: string, isGranted: boolean): void {
    this.#votes.set(from, isGranted)
  }

  result(voters: readonly Voter[]): VoteResult {
    return countVotes(voters, this.#votes)
  }
}
