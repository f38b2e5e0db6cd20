/**
 * Divides a server's connections. The pools of this process that lead to one address have a common
 * share: three quarters of what other programs leave. Sessions pin connections from it, and a pool
 * without a fixed size grows into the rest.
 */
import type { ClientPool } from '../connections/client-pool.ts'
import type { ServerFacts } from './server-facts.ts'

const SHARE_RATIO = 0.75

export interface ServerShareDeps {
  readonly pool: Pick<ClientPool, 'size' | 'serverConnectionsMax'>
  readonly connectionsMax: number
  readonly hasRoles: boolean
  readonly address: string | undefined
  /** Counts the connections that sessions have outside the pool. */
  readonly outside: () => number
}

/** The open pools of this process, by address. */
const everywhere = new Map<string | undefined, Set<ServerShare>>()

export class ServerShare {
  readonly #deps: ServerShareDeps
  /** The shares at the same address, with this one. */
  readonly #all: Set<ServerShare>
  #facts: ServerFacts | null = null
  /** Connections of other programs, at the latest reading. */
  #foreign = 0

  constructor(deps: ServerShareDeps) {
    this.#deps = deps
    this.#all = (everywhere.get(deps.address) ?? new Set<ServerShare>()).add(this)
    if (deps.address !== undefined) everywhere.set(deps.address, this.#all)
  }

  handleFacts(facts: ServerFacts): void {
    this.#facts = facts
    // Each database has a watch beside its pool.
    const own = this.#sum(({ pool, outside }) => pool.size + outside() + 1)
    this.#foreign = Math.max(0, facts.connections - own)
  }

  get mayPin(): boolean {
    return this.#outside < Math.floor(SHARE_RATIO * this.#spare(0))
  }

  /** Whether the server has room for a connection in place of one that leaves the pool. */
  get hasRoom(): boolean {
    return this.#outside < this.#spare(this.#foreign)
  }

  /** The connections that a growing pool may have for sessions. */
  get sessionsMax(): number {
    const common = Math.floor(SHARE_RATIO * this.#spare(this.#foreign)) - this.#outside
    const ofOthers = this.#sum(({ pool }) => (pool === this.#deps.pool ? 0 : pool.size))
    return Math.max(common - ofOthers, Math.floor(common / this.#all.size))
  }

  close(): void {
    this.#all.delete(this)
    if (this.#all.size === 0) everywhere.delete(this.#deps.address)
  }

  get #outside(): number {
    return this.#sum(({ outside }) => outside())
  }

  /** Connections that the server allows beside the node's queries and the watch; at least two. */
  #spare(foreign: number): number {
    const { pool, connectionsMax, hasRoles } = this.#deps
    const facts = this.#facts
    // The limit of the node's own role does not bind other roles.
    const own =
      hasRoles && facts !== null ? facts.databaseConnectionsMax : pool.serverConnectionsMax
    const allowed = Math.min(own, (facts?.connectionsMax ?? Infinity) - foreign)
    return Math.max(2, allowed - connectionsMax - 1)
  }

  #sum(count: (deps: ServerShareDeps) => number): number {
    let sum = 0
    for (const share of this.#all) sum += count(share.#deps)
    return sum
  }
}
