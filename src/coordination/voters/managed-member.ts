/** Converts members of the mesh for the choice of voters. */
import type { Member, MemberRecord } from '../../mesh/membership/core/types.ts'
import type { ManagedMember } from './voter-manager.ts'

type NameOf = (peerId: string) => string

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
  return { peerId, name: nameOf(peerId), datacenter, rack, capacity, coordination }
}
