/**
 * Notices that the group has removed the voter of this node, possibly while the node was away.
 * Otherwise the node would wait forever for a leader that never writes to it.
 *
 * The leader sends the list of voters to every node. A voter that is missing there may still be
 * joining the group, but then it hears from the leader.
 */
import type { Clock, Timer } from '../../base/time/clock.ts'

/** Time for which a voter must be missing. It is longer than an election or a change of voters. */
export const DISMISSAL_MS = 5_000

export interface DismissalDeps {
  readonly clock: Clock
  readonly selfPeerId: string
  /** Returns whether this node's voter hears from the leader; null without a voter. */
  readonly hearsLeader: () => boolean | null
  readonly onDismissed: () => void
}

export class Dismissal {
  readonly #deps: DismissalDeps
  #timer: Timer | null = null

  constructor(deps: DismissalDeps) {
    this.#deps = deps
  }

  /** Handles the list of voters from the leader. */
  handleVoters(peerIds: readonly string[]): void {
    if (peerIds.includes(this.#deps.selfPeerId)) this.stop()
    else if (this.#deps.hearsLeader() !== null) this.#wait()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #wait(): void {
    this.#timer ??= this.#deps.clock.setTimer(DISMISSAL_MS, () => {
      this.#timer = null
      const hearsLeader = this.#deps.hearsLeader()
      if (hearsLeader === true) this.#wait()
      else if (hearsLeader === false) this.#deps.onDismissed()
    })
  }
}
