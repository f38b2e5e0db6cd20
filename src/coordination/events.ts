/** Publishes changes of the leader and of the group as events of this node. */
import type { Clock, Timer } from '../base/time/clock.ts'
import type { CoordinationEventView } from './views.ts'

/** Time without a leader before a warning: most elections are faster. */
const LEADERLESS_MS = 2_000

export interface CoordinationEventsDeps {
  readonly clock: Clock
  readonly nameOf: (peerId: string) => string
  readonly publish: (event: CoordinationEventView) => void
}

export class CoordinationEvents {
  readonly #deps: CoordinationEventsDeps
  #leader: string | null = null
  #isLeaderless = false
  #waiting: Timer | null = null

  constructor(deps: CoordinationEventsDeps) {
    this.#deps = deps
  }

  handleLeader(peerId: string | null): void {
    const { clock, nameOf } = this.#deps
    this.#waiting?.cancel()
    this.#waiting = null
    if (peerId === null) {
      this.#waiting = clock.setTimer(LEADERLESS_MS, () => {
        this.#isLeaderless = true
        this.#publish('leader-lost', 'the coordination group has no leader', this.#leader)
      })
      return
    }
    if (peerId === this.#leader && !this.#isLeaderless) return
    this.#leader = peerId
    this.#isLeaderless = false
    this.#publish('leader-elected', `${nameOf(peerId)} leads the coordination group`, peerId)
  }

  handleGroup(type: 'group-founded' | 'group-joined' | 'group-recovered', group: string): void {
    const what = {
      'group-founded': 'this node founded the coordination group',
      'group-joined': 'this node belongs to the coordination group',
      'group-recovered':
        'this node continued alone after the loss of most voters, in the new group',
    }[type]
    this.#publish(type, `${what} ${group.slice(0, 8)}`, null)
  }

  stop(): void {
    this.#waiting?.cancel()
  }

  #publish(type: CoordinationEventView['type'], reason: string, peerId: string | null): void {
    this.#deps.publish({ type, atWallMs: this.#deps.clock.wallMs(), reason, peerId, lease: null })
  }
}
