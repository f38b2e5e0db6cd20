/** Converts members of the mesh for the choice of voters. */
import type { Member, MemberRecord } from '../../mesh/membership/core/types.ts'
import type { ManagedMember } from './voter-manager.ts'
import { holdsCopy } from '../../mesh/membership/core/members/member-table.ts'
import type { Membership } from '../../mesh/membership/core/membership.ts'

type NameOf = (peerId: string) => string

/** Returns all members, this node first. */
export function managedMembers(
  table: Pick<Membership, 'self' | 'members' | 'roles'>,
  nameOf: NameOf,
  nowMs: number,
): ManagedMember[] {
  const { self, roles } = table
  return [
    { ...localMember(self.record, nameOf), standing: roles.standingOf(self.record) },
    ...table.members().map((member) => ({
      ...managedMember(member, nameOf, nowMs),
      standing: roles.standingOf(member.signed.record),
    })),
  ]
}

export function localMember(record: MemberRecord, nameOf: NameOf): ManagedMember {
  return {
    ...candidateOf(record, nameOf),
    isSteady: true,
    isFlapping: false,
    isGone: false,
    wasRemoved: false,
    awayMs: 0,
  }
}

export function managedMember(
  { signed, state, stateSinceMs, probationUntilMs, flapping, removedBy }: Member,
  nameOf: NameOf,
  nowMs: number,
): ManagedMember {
  // A member on probation after a failure answers, although it takes no queries yet.
  const isAway = (state === 'failed' && probationUntilMs === null) || state === 'left'
  return {
    ...candidateOf(signed.record, nameOf),
    isSteady: state === 'alive' && probationUntilMs === null && !flapping,
    isFlapping: flapping,
    isGone: state === 'left',
    wasRemoved: removedBy !== null,
    awayMs: isAway ? Math.max(1, nowMs - stateSinceMs) : 0,
  }
}

function candidateOf(record: MemberRecord, nameOf: NameOf) {
  const { peerId, datacenter, rack, capacity, coordination = null } = record
  return {
    peerId,
    name: nameOf(peerId),
    datacenter,
    rack,
    capacity,
    coordination,
    holdsCopy: holdsCopy(record),
  }
}
