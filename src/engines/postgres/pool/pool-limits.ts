/** The groups in which the callers of one pool wait, and the limits that bind each. */
import type pg from 'pg'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { Group, Limit } from './core/connection-queue.ts'
import { type LimitName, SERVER, type ServerBudget } from './server-budget.ts'

/** Share of a fixed pool that sessions leave to the queries of the mesh. */
const QUERIES_RATIO = 0.25
/** Share of the server's spare connections that sessions may pin. */
const PINNED_RATIO = 0.75
/** The server's functions that refuse a role or a database at its CONNECTION LIMIT. */
const ROLE_ROUTINE = 'InitializeSessionUserId'
const DATABASE_ROUTINE = 'CheckMyDatabase'
const PRUNE_FROM = 100

/** `login`: a client that the server has yet to accept. */
export type CallerKind = 'query' | 'session' | 'login'

export class PoolLimits {
  readonly #target: ConnectionTarget
  readonly #budget: ServerBudget
  readonly #groups = new Map<string, { user: string; kind: CallerKind; group: Group }>()
  readonly #all = new Limit(() => (this.#grows ? Infinity : this.#target.connectionsMax))
  readonly #sessions = new Limit(() => (this.#grows ? Infinity : this.sessionsMin))
  readonly queries = new Limit(() => this.#target.connectionsMax)
  /** The role and the database of the URL, or as a login has found them in a service file. */
  names: { readonly user: string; readonly database: string }
  /** Whether the latest connection has found no pooler in front of the server. */
  isDirect = true

  constructor(target: ConnectionTarget, budget: ServerBudget) {
    this.#target = target
    this.#budget = budget
    const { user = '', dbname: database = '' } = target.parameters
    this.names = { user, database }
  }

  get #hasRoles(): boolean {
    return this.#target.roles === 'server'
  }

  /** Whether only the budget limits the sessions. For those of roles that is always so. */
  get #grows(): boolean {
    return this.#hasRoles || (this.#target.grows === true && this.isDirect)
  }

  /** The sessions' part of the pool's size. */
  get sessionsMin(): number {
    const { connectionsMax } = this.#target
    return Math.max(1, connectionsMax - Math.ceil(QUERIES_RATIO * connectionsMax))
  }

  get groups(): ReadonlyArray<Readonly<{ user: string; kind: CallerKind; group: Group }>> {
    return [...this.#groups.values()]
  }

  groupOf(kind: CallerKind, user: string): Group {
    // Behind a pooler, the connections of a fixed pool take nothing from the server.
    const isCounted = this.isDirect || this.#grows
    const key = `${kind} ${isCounted} ${user}`
    const known = this.#groups.get(key)
    if (known !== undefined) return known.group
    if (this.#groups.size >= PRUNE_FROM) this.#prune()
    const names = isCounted ? ([...this.#namesOf(user), SERVER] as const) : []
    const ofServer = names.map((name) => this.#budget.limit(name))
    const isQuery = kind === 'query'
    const group = new Group(
      [isQuery ? this.queries : this.#sessions, this.#all, ...ofServer],
      isQuery,
    )
    this.#groups.set(key, { user, kind, group })
    return group
  }

  #prune(): void {
    for (const [key, { group }] of this.#groups)
      if (group.waiters.size + group.own.slots.size === 0) this.#groups.delete(key)
    this.#budget.prune()
  }

  #namesOf(user: string): readonly [role: LimitName, database: LimitName] {
    return [`role ${user}`, `database ${this.names.database}`]
  }

  /** Returns the limit that the server has refused a connection for. */
  refusedBy({ routine }: pg.DatabaseError, user: string, group: Group): Limit {
    const [role, database] = this.#namesOf(user)
    const name = routine === ROLE_ROUTINE ? role : routine === DATABASE_ROUTINE ? database : SERVER
    const limit = this.#budget.limit(name)
    return group.limits.includes(limit) ? limit : this.#all
  }

  get mayPin(): boolean {
    return this.#budget.detached.inUse < Math.floor(PINNED_RATIO * this.#spare(0))
  }

  /** Whether the server has room for a connection in place of one that leaves the pool. */
  get mayDetach(): boolean {
    const { inUse } = this.#budget.detached
    const { foreign = 0 } = this.#budget.roomOf(SERVER) ?? {}
    return inUse < this.#spare(Math.max(0, foreign - inUse - 1))
  }

  /** Connections that the server allows beside the node's queries and the watch; at least two. */
  #spare(foreign: number): number {
    const maxOf = (name: LimitName): number => this.#budget.roomOf(name)?.max ?? Infinity
    const [role, database] = this.#namesOf(this.names.user)
    // The limit of the node's own role does not bind other roles.
    const own = this.#hasRoles ? Infinity : maxOf(role)
    const allowed = Math.min(own, maxOf(database), maxOf(SERVER) - foreign)
    return Math.max(2, allowed - this.#target.connectionsMax - 1)
  }
}
