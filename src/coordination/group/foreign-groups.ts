/**
 * Decides what a notice of another coordination group means: a node without a group joins it, and
 * so does one whose group an operator has replaced or given up. Otherwise the two groups never
 * merge.
 */
import type { KnownGroup } from './group-file.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Notice } from './announcements.ts'
import type { Belonging } from './belonging.ts'
import type { ManagedMember } from '../voters/voter-manager.ts'

/** Time until a notice is considered again: the records of the voters may change after it. */
export const RECONSIDER_MS = 10_000

export interface ForeignGroupsDeps {
  readonly clock: Clock
  readonly log: Log
  readonly belonging: Pick<Belonging, 'group' | 'take'>
  readonly members: () => ReadonlyArray<Pick<ManagedMember, 'peerId' | 'coordination'>>
  /** Called with the notice after this node has joined its group. */
  readonly onJoined: (notice: Notice) => void
}

export class ForeignGroups {
  readonly #deps: ForeignGroupsDeps
  /** Foreign groups that were already logged. */
  readonly #logged = new Set<string>()
  #timer: Timer | null = null

  constructor(deps: ForeignGroupsDeps) {
    this.#deps = deps
  }

  stop(): void {
    this.#timer?.cancel()
  }

  consider(id: string, notice: Notice): void {
    const { clock, log, belonging, onJoined } = this.#deps
    this.#timer?.cancel()
    const own = belonging.group
    const givenUp = own !== null && this.#isGivenUp(own) ? own.id : null
    if (own !== null && givenUp === null && !notice.replacedGroups.includes(own.id)) {
      this.#warn(own.id, id, notice)
      if (own.voterId === null)
        this.#timer = clock.setTimer(RECONSIDER_MS, () => this.consider(id, notice))
      return
    }
    belonging
      .take({ id, voters: notice.voterPeerIds, replaced: notice.replacedGroups }, givenUp)
      .then((isTaken) => {
        if (isTaken) onJoined(notice)
      })
      .catch((error: unknown) => log.warn({ err: error }, 'no coordination group could be joined'))
  }

  /** Returns whether every voter of the group says that it belongs to another one by now. */
  #isGivenUp({ id, voters, voterId }: KnownGroup): boolean {
    const groups = new Map(
      this.#deps.members().map(({ peerId, coordination }) => [peerId, coordination]),
    )
    return (
      voterId === null &&
      voters.every((peerId) => (groups.get(peerId) ?? markOf(id)) !== markOf(id))
    )
  }

  #warn(own: string, other: string, { leaderPeerId }: Notice): void {
    if (this.#logged.has(other)) return
    this.#logged.add(other)
    this.#deps.log.warn(
      { group: own, other, leader: leaderPeerId },
      'this mesh has two coordination groups, which never merge by themselves',
    )
  }
}

/** Returns the short group id that members publish in the `coordination` field of their records. */
export function markOf(groupId: string): string {
  return groupId.slice(0, 8)
}
