/** Lists the members that may reach a primary, and those that count for the majority. */
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import type { Member } from '../../../mesh/membership/core/types.ts'
import { offerIn } from '../remote-copies.ts'
import type { Census } from './outage.ts'

export function censusOf(
  { members, partitions, access }: Pick<MembershipPlane, 'members' | 'partitions' | 'access'>,
  database: string,
): Census {
  const others = members.members().filter(({ state }) => state !== 'left')
  const quorum = partitions.quorumStatus()
  // Where every node only lists servers, none counts for the quorum. Here all of them do.
  const countsAll = quorum.known === 0
  const isCounted = ({ signed: { record } }: Member): boolean =>
    countsAll || partitions.counts(record)
  const rank = (member: Member): number => {
    const { record } = member.signed
    const use = offerIn(record, database) !== null ? 0 : record.listsServers === true ? 1 : 2
    return member.state === 'failed' ? 3 + use : use
  }
  const witnesses = others
    .filter(({ signed }) => access.isAllowed(signed.record.peerId))
    .sort((one, other) => rank(one) - rank(other))
    .map((member) => ({
      peerId: member.signed.record.peerId,
      isCounted: isCounted(member),
      isFailed: member.state === 'failed',
    }))
  const known = countsAll ? others.length + 1 : quorum.known
  return {
    witnesses,
    isSelfCounted: countsAll || partitions.counts(members.self.record),
    known,
    needed: countsAll ? Math.floor(known / 2) + 1 : quorum.needed,
  }
}
