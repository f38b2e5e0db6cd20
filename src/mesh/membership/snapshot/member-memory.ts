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
import type { Clock } from '../../../base/time/clock.ts'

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
  readonly remembered: readonly SnapshotMember[]
  /** Members of this run and of earlier ones, by PeerId. */
  #known: Map<string, SnapshotMember>
  /** Monotonic time up to which `#known` counts the absence of members. */
  #countedMs: number

  constructor(deps: MemberMemoryDeps) {
    this.#deps = deps
    const { loaded, selfName, clock } = deps
    this.remembered = loaded?.members ?? []
    this.#known = byPeerId(this.remembered)
    this.#countedMs = Math.round(clock.nowMs())
    const nowWallMs = Math.round(clock.wallMs())
    // Capped, because the clock may have been set back since.
    this.nameSinceWallMs =
      loaded?.name === selfName ? Math.min(loaded.nameSinceWallMs, nowWallMs) : nowWallMs
  }

  /** Remembered members that did not leave and were seen within `ageMs`. */
  expected(ageMs: number): SnapshotMember[] {
    const sinceMs = this.#deps.clock.wallMs() - ageMs
    return this.remembered.filter(
      ({ peerId, hasLeft, lastSeenWallMs, absentMs = 0 }) =>
        this.#known.has(peerId) && !hasLeft && lastSeenWallMs >= sinceMs && absentMs <= ageMs,
    )
  }

  /** Returns the last known name and addresses of a member that the member table has forgotten. */
  lastKnown(peerId: string): SnapshotMember | undefined {
    return this.#known.get(peerId)
  }

  forget(peerId: string): void {
    this.#known.delete(peerId)
  }

  collect(members: readonly Member[]): MemberSnapshot {
    const { clock, selfName: name } = this.#deps
    const nowWallMs = Math.round(clock.wallMs())
    const passedMs = Math.round(clock.nowMs()) - this.#countedMs
    this.#countedMs += passedMs
    const known = byPeerId(
      [...this.#known.values()]
        .map((member) => ({ ...member, absentMs: (member.absentMs ?? 0) + passedMs }))
        .filter(({ absentMs }) => absentMs <= SNAPSHOT_AGE_MS_MAX),
    )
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
