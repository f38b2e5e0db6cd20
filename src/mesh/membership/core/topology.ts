/**
 * Says which members stay connected. An application node that serves no database is a **leaf**, and
 * every other member is a **hub**. Hubs connect to everybody. Two leaves exchange datagrams, and
 * connect only on demand, so a join costs a handshake for each hub instead of each member.
 *
 * The two oldest living hubs are **forwarders**: they pass on to all leaves what those would miss.
 * Where fewer than two hubs live, the oldest application nodes stand in. All of this follows from
 * the member table, so members agree without a message.
 */
import { isActive } from './members/member-table.ts'
import { byAge, type RoleRow, Roles } from './members/roles.ts'
import type { MemberRecord } from './types.ts'

/**
 * - `hubs`: between two hubs, open within the bound `connectionsMax`;
 * - `spoke`: between a leaf and a hub, always open;
 * - `forwarding`: a spoke that carries every relayed gossip message;
 * - `on-demand`: open only while it is used.
 */
export type Link = 'hubs' | 'spoke' | 'forwarding' | 'on-demand'

const FORWARDERS = 2

export class Topology {
  /** The leaves that are alive or suspected, without this node. */
  readonly leaves: ReadonlySet<string>
  readonly aliveHubs: number
  readonly isSelfLeaf: boolean
  readonly isSelfForwarder: boolean
  readonly #roles: Roles
  readonly #forwarders: readonly string[]

  constructor(self: MemberRecord, others: readonly RoleRow[]) {
    const rows: RoleRow[] = [
      { signed: { record: self }, state: 'alive', removedBy: null },
      ...others,
    ]
    // Voters need no exception: their streams keep the connections between them in use.
    this.#roles = new Roles(rows)
    const active = rows.filter(isActive).map(({ signed }) => signed.record)
    const hubs = active.filter((record) => !this.#mayBeLeaf(record)).sort(byAge)
    const standIns =
      hubs.length < FORWARDERS ? active.filter((record) => this.#mayBeLeaf(record)).sort(byAge) : []
    this.#forwarders = [...hubs, ...standIns].slice(0, FORWARDERS).map(({ peerId }) => peerId)
    this.leaves = new Set(
      active.filter((record) => record !== self && this.isLeaf(record)).map(({ peerId }) => peerId),
    )
    this.aliveHubs = rows.filter(
      ({ state, signed }) => state === 'alive' && !this.isLeaf(signed.record),
    ).length
    this.isSelfLeaf = this.isLeaf(self)
    this.isSelfForwarder = this.#forwarders.includes(self.peerId)
  }

  isLeaf(record: MemberRecord): boolean {
    return this.#mayBeLeaf(record) && !this.#forwarders.includes(record.peerId)
  }

  /** Whether this node and the living member are both leaves. */
  isFellowLeaf(peerId: string): boolean {
    return this.isSelfLeaf && this.leaves.has(peerId)
  }

  linkTo(record: MemberRecord): Link {
    if (this.isLeaf(record)) {
      // A failed leaf rarely returns, and then it dials the hubs itself.
      if (this.isSelfLeaf || !this.leaves.has(record.peerId)) return 'on-demand'
      return this.isSelfForwarder ? 'forwarding' : 'spoke'
    }
    if (!this.isSelfLeaf) return 'hubs'
    return this.#forwarders.includes(record.peerId) ? 'forwarding' : 'spoke'
  }

  /** Queries are routed by the load reports of a node that serves a database, whatever its role. */
  #mayBeLeaf(record: MemberRecord): boolean {
    return record.databases.length === 0 && this.#roles.standingOf(record) !== 'permanent'
  }
}
