/** The copies of a database at peers, from their records and load reports. */
import type { DatabaseRole } from '../../engines/engine.ts'
import type { PeerLoads } from '../../mesh/load/core/peer-loads.ts'
import type { Membership } from '../../mesh/membership/core/membership.ts'
import type {
  Member,
  DatabaseOffer,
  MemberState,
  MemberRecord,
} from '../../mesh/membership/core/types.ts'

export interface RemoteCopiesDeps {
  readonly members: Pick<Membership, 'members' | 'member' | 'selfState'>
  /** False for a member that the peer lists of this node deny. */
  readonly isAllowed: (peerId: string) => boolean
  readonly loads: Pick<PeerLoads, 'get'>
}

/** The copy at a peer, at one moment. */
export interface RemoteCopy {
  readonly peerId: string
  readonly member: Member
  /** The copy as the peer's record announces it. */
  readonly offer: DatabaseOffer
  /** A member on probation counts as suspect: it answers again, and may be the only primary. */
  readonly state: MemberState
  /** A refused primary counts as a replica: its node may not know of the failover yet. */
  readonly role: DatabaseRole
  readonly ready: boolean
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** The copy no longer follows the primary, so that it misses what was written since. */
  readonly isOrphaned: boolean
  /** Whether the copy knows which writes it has. */
  readonly hasPositions: boolean
}

/** Lists the copies of a database. Routing leaves out members that have left or are denied. */
export function findRemoteCopies(
  name: string,
  { members, isAllowed, loads }: RemoteCopiesDeps,
  writer: { isRefused(peerId: string): boolean },
  isForRouting: boolean,
): RemoteCopy[] {
  const copies: RemoteCopy[] = []
  for (const member of members.members()) {
    const { record } = member.signed
    const { peerId } = record
    const offer = member.removedBy === null ? offerIn(record, name) : null
    if (offer === null || (isForRouting && (member.state === 'left' || !isAllowed(peerId))))
      continue
    const load = loads.get(peerId)
    const isReplaced = offer.server !== undefined && writer.isRefused(peerId)
    copies.push({
      peerId,
      member,
      offer,
      state: member.probationUntilMs === null ? member.state : 'suspect',
      role: isReplaced ? 'replica' : offer.role,
      ready: load?.readyDatabases?.includes(name) ?? !isServerDown(offer),
      lagMs: load?.lagsMs[name] ?? null,
      isOrphaned: isReplaced || offer.server?.isOrphaned === true,
      hasPositions: offer.server !== undefined,
    })
  }
  return copies
}

/** A PostgreSQL server whose timeline is known reports it whenever it answers. */
function isServerDown({ engine, server }: DatabaseOffer): boolean {
  return engine === 'postgres' && server?.report === null && server.inUse !== null
}

export function offerIn({ databases }: MemberRecord, database: string): DatabaseOffer | null {
  return databases.find(({ name }) => name === database) ?? null
}
