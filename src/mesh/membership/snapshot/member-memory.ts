/**
 * Remembers the members of the mesh over restarts. Only the time that this node runs counts towards
 * forgetting a member, never the date: one start with a wrong clock would forget all of them.
 */
import {
  type MemberSnapshot,
  newestMembers,
  SNAPSHOT_AGE_MS_MAX,
  type SnapshotMember,
} from './member-snapshot.ts'
import type { Member } from '../core/types.ts'
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { Clock } from '../../../base/time/clock.ts'

const APPLICATIONS = { max: 8, keptMs: 3_600_000 } as const

/** A member with the time for which this node has run without it. */
type Known = SnapshotMember & { readonly absentMs: number }

export interface MemberMemoryDeps {
  /** Null when the data folder has no snapshot. */
  readonly loaded: MemberSnapshot | null
  readonly selfName: string
  readonly clock: Clock
}

export class MemberMemory {
  readonly #deps: MemberMemoryDeps
  /** Unix time since when this node has had its name, over all its runs. */
  readonly nameSinceWallMs: number
  /** Members known to earlier runs, the latest seen first. */
  readonly #remembered: readonly SnapshotMember[]
  /** Members of this run and of earlier ones, by PeerId. */
  #known: Map<string, SnapshotMember>
  /** Monotonic time up to which `#known` counts the absence of members. */
  #countedMs: number
  /** The application nodes that were forgotten last, and when. They are not stored. */
  readonly #applications = new RecentMap<string, [SnapshotMember, number]>(APPLICATIONS.max)

  constructor(deps: MemberMemoryDeps) {
    this.#deps = deps
    const { loaded, selfName, clock } = deps
    this.#remembered = loaded?.members ?? []
    this.#known = byPeerId(this.#remembered)
    this.#countedMs = Math.round(clock.nowMs())
    const nowWallMs = Math.round(clock.wallMs())
    // Capped, because the clock may have been set back since.
    this.nameSinceWallMs =
      loaded?.name === selfName ? Math.min(loaded.nameSinceWallMs, nowWallMs) : nowWallMs
  }

  /** Remembered members that did not leave and were seen within `ageMs`. */
  expected(ageMs: number): SnapshotMember[] {
    const sinceMs = this.#deps.clock.wallMs() - ageMs
    return this.#remembered.filter(
      ({ peerId, hasLeft, lastSeenWallMs, absentMs = 0 }) =>
        this.#known.has(peerId) && !hasLeft && lastSeenWallMs >= sinceMs && absentMs <= ageMs,
    )
  }

  /** Returns the last known name and addresses of a member that the member table has forgotten. */
  lastKnown(peerId: string): SnapshotMember | undefined {
    return this.#known.get(peerId)
  }

  /** The members of this run and of earlier ones, as of the last snapshot. */
  known(): Known[] {
    const passedMs = Math.round(this.#deps.clock.nowMs()) - this.#countedMs
    return [...this.#known.values()].map((one) => ({
      ...one,
      absentMs: (one.absentMs ?? 0) + passedMs,
    }))
  }

  formerApplications(): Known[] {
    const nowMs = this.#deps.clock.nowMs()
    return [...this.#applications.values()]
      .map(([member, atMs]) => ({ ...member, absentMs: (member.absentMs ?? 0) + nowMs - atMs }))
      .filter(({ peerId, absentMs }) => absentMs <= APPLICATIONS.keptMs && !this.#known.has(peerId))
  }

  /** Forgets an application node. */
  forget(peerId: string): void {
    const member = this.#known.get(peerId)
    if (member !== undefined) this.#applications.set(peerId, [member, this.#countedMs])
    this.#known.delete(peerId)
  }

  collect(members: readonly Member[]): MemberSnapshot {
    const { clock, selfName: name } = this.#deps
    const nowWallMs = Math.round(clock.wallMs())
    const known = byPeerId(this.known().filter(({ absentMs }) => absentMs <= SNAPSHOT_AGE_MS_MAX))
    this.#countedMs = Math.round(clock.nowMs())
    for (const { signed, state, stateSinceMs, removedBy } of members) {
      const { peerId, name: memberName, tcpMultiaddrs } = signed.record
      const isAway = state === 'failed' || state === 'left'
      const awayMs = isAway ? Math.round(clock.nowMs() - stateSinceMs) : 0
      // Do not look for a member that an operator removed.
      if (removedBy !== null) known.delete(peerId)
      else if (tcpMultiaddrs.length > 0)
        known.set(peerId, {
          peerId,
          name: memberName,
          tcpMultiaddrs,
          lastSeenWallMs: Math.max(0, nowWallMs - awayMs),
          absentMs: Math.max(0, awayMs),
          hasLeft: state === 'left',
        })
    }
    const newest = newestMembers([...known.values()])
    this.#known = byPeerId(newest)
    return { name, nameSinceWallMs: this.nameSinceWallMs, members: newest }
  }
}

function byPeerId(members: readonly SnapshotMember[]): Map<string, SnapshotMember> {
  return new Map(members.map((member) => [member.peerId, member]))
}
