/**
 * The share of this node's own pings that currently goes unanswered (extension): the baseline
 * against which a lossy member is measured. It counts the last three outcomes of each of the 32
 * members pinged last, so that a member that is pinged often because it is watched weighs no more
 * than others.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'

const MEMBERS_MAX = 32
const OUTCOMES_MAX = 3
/** A network is lossy when it loses more than this share of the pings, and at least LOST_MIN. */
export const LOSSY_RATIO = 0.2
const LOST_MIN = 2

interface Outcome {
  readonly atMs: number
  readonly lost: boolean
}

export class DirectLoss {
  readonly #windowMs: number
  /** The outcomes of each member, oldest first. */
  readonly #outcomes = new RecentMap<string, readonly Outcome[]>(MEMBERS_MAX)

  constructor({ windowMs }: { readonly windowMs: number }) {
    this.#windowMs = windowMs
  }

  note(nowMs: number, peerId: string, lost: boolean): void {
    const held = this.#outcomes.get(peerId) ?? []
    this.#outcomes.set(peerId, [...held.slice(1 - OUTCOMES_MAX), { atMs: nowMs, lost }])
  }

  /** The loss of pings to all other members, from 0 to 1; see `sample`. */
  ratio(nowMs: number, exceptPeerId: string): number {
    return this.sample(nowMs, exceptPeerId).ratio
  }

  /** Whether pings to other members are lost so often that a single loss means little. */
  isNetworkLossy(nowMs: number, exceptPeerId: string): boolean {
    const { lost, pings } = this.sample(nowMs, exceptPeerId)
    return lost >= LOST_MIN && lost > LOSSY_RATIO * pings
  }

  /**
   * The pings to all other members in the window, and their loss ratio by Laplace's rule,
   * (lost + 1) / (pings + 2), which keeps a few pings from meaning much.
   */
  sample(
    nowMs: number,
    exceptPeerId: string,
  ): { readonly ratio: number; readonly pings: number; readonly lost: number } {
    let lost = 0
    let pings = 0
    for (const [peerId, outcomes] of this.#outcomes) {
      if (peerId === exceptPeerId) continue
      for (const outcome of outcomes) {
        if (nowMs - outcome.atMs > this.#windowMs) continue
        pings++
        if (outcome.lost) lost++
      }
    }
    return { ratio: (lost + 1) / (pings + 2), pings, lost }
  }
}
