/**
 * Says which members the mesh relies on. Application nodes come and go with their hosts, so they
 * count for no majority, raise no alert and are soon forgotten.
 *
 * A node may state its role. Otherwise it is permanent if it holds a copy of a database, or if the
 * mesh has no database. Nodes of all versions are judged by their records, so all find the same.
 */
import type { MemberRecord, MemberState } from '../types.ts'

/**
 * - `permanent`: counts for the majority, may vote, and is expected back;
 * - `spare`: an application node that votes where fewer than three members are permanent;
 * - `passing`: an application node by its own word, which never votes.
 */
export type Standing = 'permanent' | 'spare' | 'passing'

type RoleRecord = Pick<MemberRecord, 'peerId' | 'role' | 'databases' | 'allDatabasesOf'>

export interface RoleRow {
  readonly signed: { readonly record: MemberRecord }
  readonly state: MemberState
  readonly removedBy: string | null
}

export interface RoleFacts {
  /** Those of this node's coordination group. */
  readonly voters?: ReadonlySet<string>
  /** The stand-ins so far. They keep their places, so that both sides of a cut count the same. */
  readonly incumbents?: readonly string[]
  /** Whether this node refuses queries without a majority. */
  readonly needsMajority?: boolean
}

/** The fewest members whose majority survives a failure. */
const COUNTED_MIN = 3

export class Roles {
  readonly #hasDatabase: boolean
  readonly #voters: RoleFacts['voters']
  /**
   * The spare members that count for the majority, the oldest by preference. One breaks the tie of
   * an even number, which never raises what a majority needs. Nodes that list servers also fill the
   * count up to three, if a minority policy guards those servers.
   */
  readonly standIns: readonly string[]
  /** Whether most of the counted members answer. */
  readonly hasMajority: boolean

  /** `rows` are all members, this node included. */
  constructor(
    rows: readonly RoleRow[],
    { voters, incumbents = [], needsMajority }: RoleFacts = {},
  ) {
    this.#voters = voters
    this.#hasDatabase = rows.some(
      ({ removedBy, signed: { record } }) =>
        removedBy === null && (isDataNode(record) || record.listsServers === true),
    )
    const expected = rows.filter(({ state }) => state !== 'left')
    const permanent = expected.filter(
      ({ signed }) => this.standingOf(signed.record) === 'permanent',
    )
    const spare = expected.filter(({ signed }) => this.standingOf(signed.record) === 'spare')
    const rank = ({ peerId }: MemberRecord): number => Number(!incumbents.includes(peerId))
    const candidates = spare
      .map(({ signed }) => signed.record)
      .sort((one, other) => rank(one) - rank(other) || byAge(one, other))
    const listing = needsMajority === true ? candidates.filter((one) => one.listsServers) : []
    const chosen = listing.slice(0, Math.max(0, COUNTED_MIN - permanent.length))
    const count = permanent.length + chosen.length
    const tieBreaker = candidates.find((record) => !chosen.includes(record))
    if (count > 0 && count % 2 === 0 && tieBreaker !== undefined) chosen.push(tieBreaker)
    this.standIns = chosen.map(({ peerId }) => peerId)
    const counted = expected.filter(({ signed }) => this.countsForMajority(signed.record))
    this.hasMajority = counted.filter(({ state }) => state !== 'failed').length > counted.length / 2
  }

  standingOf(record: RoleRecord): Standing {
    if (isDataNode(record) || record.role === 'witness') return 'permanent'
    if (record.role === 'application') return 'passing'
    return this.#hasDatabase ? 'spare' : 'permanent'
  }

  /** Whether the mesh can do without the member. It needs a spare one for as long as that votes. */
  isApplication(record: RoleRecord): boolean {
    return this.standingOf(record) !== 'permanent' && this.#voters?.has(record.peerId) !== true
  }

  countsForMajority(record: RoleRecord): boolean {
    return this.standingOf(record) === 'permanent' || this.standIns.includes(record.peerId)
  }

  /** A minority that forgot a stand-in would choose its own, and both sides would win. */
  mayForget(record: RoleRecord): boolean {
    if (this.standIns.includes(record.peerId) && !this.hasMajority) return false
    return this.isApplication(record)
  }
}

function isDataNode({ role, databases, allDatabasesOf }: RoleRecord): boolean {
  // Whatever its role, a primary or follower of a DuckDB file may have the only copy of a write.
  if (role === 'application')
    return databases.some(
      (offer) =>
        offer.engine === 'duckdb' && (offer.role === 'primary' || offer.server !== undefined),
    )
  return role === 'data' || databases.length > 0 || allDatabasesOf !== undefined
}

export function byAge(one: MemberRecord, other: MemberRecord): number {
  return one.nameSinceMs - other.nameSinceMs || (one.peerId < other.peerId ? -1 : 1)
}
