/** Finds members that agree through another coordination group than this node, or through etcd. */
import type { Membership } from '../mesh/membership/core/membership.ts'
import type { MemberRecord } from '../mesh/membership/core/types.ts'
import { isActive } from '../mesh/membership/core/members/member-table.ts'

/** Returns the living rivals. For a node without a group, every member that has one is a rival. */
export function rivalsOf(members: Pick<Membership, 'self' | 'members'>): MemberRecord[] {
  const own = members.self.record.coordination
  return members
    .members()
    .filter(isActive)
    .map(({ signed }) => signed.record)
    .filter(({ coordination }) => coordination !== undefined && coordination !== own)
}
