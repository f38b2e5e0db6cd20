/** Tells the seeds which members to look for, and which addresses need no visit. */
import { writeHostPort } from '../../../base/options/values.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { isActive } from '../core/members/member-table.ts'
import type { Membership } from '../core/membership.ts'
import type { Member } from '../core/types.ts'
import type { MemberMemory } from '../snapshot/member-memory.ts'

/** A member that has just left is still closing its connections. */
const LEAVING_MS = 3_000
/** Limit for the departed application nodes that are looked for, since many come and go. */
const APPLICATIONS_MAX = 4

export interface AbsentMember {
  readonly peerId: string
  /** Multiaddrs that end with the PeerId, so that the handshake refuses any other node. */
  readonly addresses: readonly string[]
  readonly absentMs: number
}

export interface KnownMembers {
  /** Alive members other than this node. */
  readonly aliveCount: () => number
  /** The members that have failed or left, here or in an earlier run, the latest first. O(N). */
  readonly absent: () => readonly AbsentMember[]
  /** Returns the present member at a multiaddr or at `IP:port`, which may be this node. O(N). */
  readonly memberAt: (address: string) => string | undefined
  /** Changes when a member restarts or moves. Null unless it is present. */
  readonly runOf: (peerId: string) => string | null
}

export interface KnownMembersDeps {
  readonly members: Pick<Membership, 'aliveCount' | 'member' | 'self'>
  /** The members, with the addresses at which this node reaches them. */
  readonly reached: () => readonly Member[]
  readonly memory: Pick<MemberMemory, 'known' | 'formerApplications'>
  readonly isAllowed: (peerId: string) => boolean
  readonly clock: Pick<Clock, 'nowMs'>
}

export function knownMembers(deps: KnownMembersDeps): KnownMembers {
  const { members, reached } = deps
  const { peerId: selfId } = members.self.record
  return {
    aliveCount: () => members.aliveCount,
    absent: () => absentMembers(deps),
    memberAt: (address) =>
      [members.self, ...reached().flatMap((one) => (isPresent(one) ? one.signed : []))].find(
        ({ record: { tcpMultiaddrs, udpHost: host, udpPort: port } }) =>
          tcpMultiaddrs.some((own) => withoutPeerId(own) === withoutPeerId(address)) ||
          writeHostPort({ host, port }) === address,
      )?.record.peerId,
    runOf: (peerId) => {
      const member = members.member(peerId)
      const signed = peerId === selfId ? members.self : member && isPresent(member) && member.signed
      return signed ? `${signed.record.datagramEpoch} ${signed.record.udpHost}` : null
    },
  }
}

function absentMembers(deps: KnownMembersDeps): AbsentMember[] {
  const { members, memory, isAllowed, clock } = deps
  const listed = deps.reached().flatMap((member) => {
    const { state, stateSinceMs, removedBy, signed, isDispensable = false } = member
    const absentMs = clock.nowMs() - stateSinceMs
    const isLeaving = state === 'left' && absentMs < LEAVING_MS
    if (isPresent(member) || removedBy !== null || isLeaving) return []
    return { ...signed.record, absentMs, isApplication: isDispensable }
  })
  const unlisted = [
    ...memory.known().map((member) => ({ ...member, isApplication: false })),
    ...memory.formerApplications().map((member) => ({ ...member, isApplication: true })),
  ].filter(({ peerId }) => members.member(peerId) === undefined)
  let applications = 0
  return [...listed, ...unlisted]
    .filter(({ peerId }) => peerId !== members.self.record.peerId && isAllowed(peerId))
    .sort((one, other) => one.absentMs - other.absentMs)
    .filter(({ isApplication }) => !isApplication || ++applications <= APPLICATIONS_MAX)
    .map(({ peerId, tcpMultiaddrs, absentMs }) => ({
      peerId,
      // The next node at a freed address may belong to another mesh, even if it has the same key.
      addresses: tcpMultiaddrs.map((address) => `${withoutPeerId(address)}/p2p/${peerId}`),
      absentMs,
    }))
}

/** Whether a member is up or on probation, so that nobody needs to look for it. */
export function isPresent(member: Member): boolean {
  return isActive(member) || member.probationUntilMs !== null
}

function withoutPeerId(multiaddr: string): string {
  return multiaddr.split('/p2p/', 1)[0] as string
}
