/**
 * Chooses the member to probe next.
 *
 * In SWIM every node picks its targets by itself, so a dead member goes unprobed for e/(e − 1) =
 * 1.58 periods on average (§3.1), and for more than four in one case of fifty. `ProbeSchedule`
 * leaves nothing to chance (extension): the members stand on a ring in the order of their hashes,
 * and in period t = ⌊wall clock / `probeIntervalMs`⌋ each node probes the one that stands 1 + t mod
 * (N − 1) positions after it. Nodes with the same members and about the same clock thus probe each
 * member exactly once in each period, and each by every other in turn. If members or clocks differ,
 * the order is merely as random as SWIM's.
 *
 * `ProbeRing` is SWIM's shuffled round robin (§4.3), for experiments without the schedule.
 */
import { randomInteger, shuffle, type Random } from '../../../../base/core/random.ts'
import { isActive, type MemberEntry, type MemberPool } from '../members/member-table.ts'
import type { Candidate } from './observers.ts'

export class ProbeSchedule {
  readonly #self: Candidate
  #order: readonly MemberEntry[] = []
  /** The number of members that stand before this node. */
  #position = 0
  #version = -1

  constructor(self: Candidate) {
    this.#self = self
  }

  /** The member to probe in this period, or null when there is none. O(N log N) after a change. */
  target(period: number, active: MemberPool): MemberEntry | null {
    if (active.size === 0) return null
    if (this.#version !== active.version) this.#sort(active)
    // The order leaves this node out, so the member right after it stands at this node's own
    // position.
    return this.#order[(this.#position + (period % active.size)) % active.size] ?? null
  }

  #sort(active: MemberPool): void {
    this.#version = active.version
    this.#order = [...active.items].sort((a, b) => (isBefore(a, b) ? -1 : 1))
    this.#position = this.#order.filter((entry) => isBefore(entry, this.#self)).length
  }
}

function isBefore(a: Candidate, b: Candidate): boolean {
  return a.hash < b.hash || (a.hash === b.hash && a.peerId < b.peerId)
}

/**
 * Each pass probes every member once, which bounds the time to first detection by two passes;
 * shuffling between passes keeps nodes from falling into step. Members that have gone are skipped
 * when their turn comes, and a newcomer is inserted by one swap, so nothing shifts an array.
 */
export class ProbeRing {
  #order: MemberEntry[] = []
  #cursor = 0
  #round = 0

  /** Puts a newcomer at a random position, possibly in the part already probed in this pass. */
  insert(random: Random, entry: MemberEntry): void {
    if (entry.ringRound === this.#round) return
    entry.ringRound = this.#round
    const order = this.#order
    const position = randomInteger(random, order.length + 1)
    if (position < this.#cursor) return // Its turn has passed, so it joins the next pass.
    order.push(entry)
    const last = order.length - 1
    order[last] = order[position] as MemberEntry
    order[position] = entry
  }

  /** The next active member for which `skip` is false, or null when a whole pass finds none. */
  next(
    random: Random,
    active: readonly MemberEntry[],
    skip: (entry: MemberEntry) => boolean,
  ): MemberEntry | null {
    for (let shuffles = 0; shuffles <= 1; shuffles++) {
      while (this.#cursor < this.#order.length) {
        const entry = this.#order[this.#cursor++] as MemberEntry
        if (isActive(entry) && !skip(entry)) return entry
      }
      if (shuffles === 0) this.#reshuffle(random, active)
    }
    return null
  }

  #reshuffle(random: Random, active: readonly MemberEntry[]): void {
    this.#round++
    this.#cursor = 0
    this.#order = shuffle(random, [...active])
    for (const entry of this.#order) entry.ringRound = this.#round
  }
}
