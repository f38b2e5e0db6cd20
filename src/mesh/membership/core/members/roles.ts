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

export class Roles {
  readonly #hasDatabase: boolean
  readonly #voters: ReadonlySet<string>
  /**
   * The spare member that counts beside an even number of permanent ones. It lets one half of a
   * cut mesh keep the majority, and never raises the number that a majority needs.
   */
  readonly tieBreaker: string | null = null
  /** Whether most permanent members answer, so that no other part of the mesh has a majority. */
  readonly hasPermanentMajority: boolean

  /** `rows` are all members, this node included. `voters` are those of its coordination group. */
  constructor(rows: readonly RoleRow[], voters: ReadonlySet<string>) {
    this.#voters = voters
    this.#hasDatabase = rows.some(
      ({ removedBy, signed: { record } }) =>
        removedBy === null && (isDataNode(record) || record.listsServers === true),
    )
    const expected = rows.filter(({ state }) => state !== 'left')
    const { permanent = [], spare = [] } = Object.groupBy(expected, ({ signed }) =>
      this.standingOf(signed.record),
    )
    const answering = permanent.filter(({ state }) => state !== 'failed')
    this.hasPermanentMajority = answering.length > permanent.length / 2
    if (permanent.length > 0 && permanent.length % 2 === 0)
      this.tieBreaker = spare.map(({ signed }) => signed.record).sort(byAge)[0]?.peerId ?? null
  }

  standingOf(record: RoleRecord): Standing {
    if (isDataNode(record) || record.role === 'witness') return 'permanent'
    if (record.role === 'application') return 'passing'
    return this.#hasDatabase ? 'spare' : 'permanent'
  }

  /** Whether the mesh can do without the member. It needs a spare one for as long as that votes. */
  isApplication(record: RoleRecord): boolean {
    return this.standingOf(record) !== 'permanent' && !this.#voters.has(record.peerId)
  }

  countsForMajority(record: RoleRecord): boolean {
    return this.standingOf(record) === 'permanent' || record.peerId === this.tieBreaker
  }

  /** A half of the mesh that forgot the tie-breaker would choose its own, and both would win. */
  mayForget(record: RoleRecord): boolean {
    if (record.peerId === this.tieBreaker && !this.hasPermanentMajority) return false
    return this.isApplication(record)
  }
}

function isDataNode({ role, databases, allDatabasesOf }: RoleRecord): boolean {
  // Whatever its role, the node that writes a DuckDB file may have the only copy of the data.
  if (role === 'application')
    return databases.some((offer) => offer.engine === 'duckdb' && offer.role === 'primary')
  return role === 'data' || databases.length > 0 || allDatabasesOf !== undefined
}

export function byAge(one: MemberRecord, other: MemberRecord): number {
  return one.nameSinceMs - other.nameSinceMs || (one.peerId < other.peerId ? -1 : 1)
}
