/**
 * Decides whether this node sees a majority of the mesh (extension). Of two sides of a cut at most
 * one has a majority, so a node that stops writing without one keeps the copies from diverging;
 * whether it does is its own policy (`--minority-policy`).
 *
 * The count is against every member that is expected: this node, the members here, and those that
 * failed after this node had seen them alive or remembered them from an earlier run. Identities
 * known only from other members' tombstones cost nothing to make up, so they don't count. Members
 * that left or were removed by an operator are not expected, nor are failed ones whose name a
 * living member has: a node that lost its data folder returns with a new identity.
 *
 * The census lists application nodes (members/roles.ts) as left. Such a node does not count itself
 * either: it has a quorum while it sees most of the others.
 *
 * Two rules keep a minority from calling itself the whole: a failed member that membership forgets,
 * and one remembered from an earlier run that the table does not list, stay expected until there is
 * a quorum even with them.
 *
 * Quorum is lost at once and regained after a dwell. Half is not a majority: of two nodes, or of
 * four cut in the middle, both sides lose it. `quorumMin` replaces the majority by a fixed number
 * of members.
 */
import type { MemberState } from '../../core/types.ts'

export type MinorityPolicy = 'serve' | 'read-only' | 'refuse'

export interface QuorumOptions {
  /**
   * Members that must be reachable, this node included; null for more than half of the expected.
   */
  readonly quorumMin: number | null
  /** Time for which enough members must be reachable before a lost quorum is regained. */
  readonly dwellMs: number
}

/** A row of the census: a member other than this node. */
export interface Expected {
  readonly peerId: string
  readonly name: string
  readonly state: MemberState
  /** True if the member has been alive here, possibly between two censuses. */
  readonly wasMet?: boolean
}

interface Census {
  readonly selfName: string
  /** Default: true. */
  readonly isSelfCounted?: boolean
  readonly members: Iterable<Expected>
}

export interface QuorumCount {
  /** This node, and the members that are alive or suspect. */
  readonly reachable: number
  /** All expected members, this node included. */
  readonly known: number
  readonly needed: number
}

export type QuorumEffect = { readonly kind: 'quorum-lost' | 'quorum-regained' } & QuorumCount

export class QuorumWatch {
  readonly #options: QuorumOptions
  /** Expected members that the table does not list, by PeerId, with their names. */
  #unlisted = new Map<string, string>()
  /** Listed members that were alive here before, or are remembered. */
  #met = new Set<string>()
  /** Failed members among `#met`, by PeerId, with their names. */
  #failed = new Map<string, string>()
  #count: QuorumCount
  #hasQuorum = true
  #isJudging = false
  #regainAtMs: number | null = null

  constructor(options: QuorumOptions) {
    this.#options = options
    this.#count = { reachable: 1, known: 1, needed: options.quorumMin ?? 1 }
  }

  get hasQuorum(): boolean {
    return this.#hasQuorum
  }

  get count(): QuorumCount {
    return this.#count
  }

  /** Adds members known from an earlier run. */
  remember(
    _nowMs: number,
    members: ReadonlyArray<Pick<Expected, 'peerId' | 'name'>>,
  ): QuorumEffect[] {
    for (const { peerId, name } of members) this.#unlisted.set(peerId, name)
    return []
  }

  /** Starts to judge, once the node has tried to join. Call `handleCensus` right after. */
  start(_nowMs: number): QuorumEffect[] {
    this.#isJudging = true
    return []
  }

  /** Takes all members other than this node, the failed and the left included. O(N). */
  handleCensus(nowMs: number, { selfName, isSelfCounted = true, members }: Census): QuorumEffect[] {
    const unlisted = new Map([...this.#unlisted, ...this.#failed])
    const failed = new Map<string, string>()
    const met = new Set<string>()
    const livingNames = new Set([selfName])
    let reachable = Number(isSelfCounted)
    for (const { peerId, name, state, wasMet = false } of members) {
      const isLiving = state !== 'failed' && state !== 'left'
      if (unlisted.delete(peerId) || isLiving || wasMet || this.#met.has(peerId)) met.add(peerId)
      if (isLiving) {
        reachable++
        livingNames.add(name)
      } else if (state === 'failed' && met.has(peerId)) failed.set(peerId, name)
    }
    for (const absent of [unlisted, failed])
      for (const [peerId, name] of absent) if (livingNames.has(name)) absent.delete(peerId)
    this.#unlisted = unlisted
    this.#failed = failed
    this.#met = met
    this.#recount(reachable)
    if (!this.#isJudging) return []
    if (this.#suffices() && unlisted.size > 0) {
      unlisted.clear()
      this.#recount(reachable)
    }
    return this.#judge(nowMs)
  }

  nextDeadlineMs(): number | null {
    return this.#regainAtMs
  }

  handleTimeout(nowMs: number): QuorumEffect[] {
    return this.#judge(nowMs)
  }

  #recount(reachable: number): void {
    const known = reachable + this.#failed.size + this.#unlisted.size
    const majority = known === 0 ? 0 : Math.floor(known / 2) + 1
    this.#count = { reachable, known, needed: this.#options.quorumMin ?? majority }
  }

  #suffices(): boolean {
    return this.#count.reachable >= this.#count.needed
  }

  #judge(nowMs: number): QuorumEffect[] {
    if (!this.#suffices()) {
      this.#regainAtMs = null
      if (!this.#hasQuorum) return []
      this.#hasQuorum = false
      return [{ kind: 'quorum-lost', ...this.#count }]
    }
    if (this.#hasQuorum) return []
    this.#regainAtMs ??= nowMs + this.#options.dwellMs
    if (nowMs < this.#regainAtMs) return []
    this.#regainAtMs = null
    this.#hasQuorum = true
    return [{ kind: 'quorum-regained', ...this.#count }]
  }
}
