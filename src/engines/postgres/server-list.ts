/**
 * The servers of a URL with `servers=all`. Each has an engine of its own, and routing chooses among
 * them. The list is registered and closed like one engine, but runs no statement itself.
 */
import { notStarted, type MeshError } from '../../base/errors.ts'
import type { Access, DatabaseRole, QueryEngine } from '../engine.ts'
import { parseConnectionTarget } from './connections/connection-target.ts'
import type { PostgresEngine } from './engine-options.ts'
import { ServerSet, type ServerSetDeps } from './list/server-set.ts'

export class ServerList implements QueryEngine {
  readonly kind = 'postgres'
  readonly database: string
  readonly servers: ServerSet<PostgresEngine>
  readonly #listeners = new Set<() => void>()

  /** Call `change` before any other use. */
  constructor(database: string, deps: ServerSetDeps<PostgresEngine>) {
    const onChange = (): void => {
      for (const listener of this.#listeners) listener()
    }
    this.database = database
    this.servers = new ServerSet({
      ...deps,
      onChange,
      open: async (target) => {
        const engine = await deps.open(target)
        engine.onChange(onChange)
        return engine
      },
    })
  }

  /** The engines by `host:port`, in the order of the URL. Never empty. */
  get engines(): ReadonlyMap<string, PostgresEngine> {
    return this.servers.members
  }

  /** Takes the hosts of the URL. Servers that stay keep their engines. */
  change(url: string): Promise<void> {
    return this.servers.change(parseConnectionTarget(this.database, url))
  }

  /** The engine to ask about the catalog: the primary's, or else one whose server answers. */
  get foremost(): PostgresEngine {
    const all = [...this.engines.values()]
    const ready = all.filter((engine) => engine.isReady())
    return ready.find(({ role }) => role === 'primary') ?? ready[0] ?? (all[0] as PostgresEngine)
  }

  get role(): DatabaseRole {
    return this.foremost.role
  }

  isReady(): boolean {
    return this.foremost.isReady()
  }

  get refusesLogin(): boolean {
    return !this.isReady() && [...this.engines.values()].some((one) => one.refusesLogin)
  }

  refusal(): MeshError | null {
    return this.foremost.refusal?.() ?? null
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  classify(sql: string): Promise<Access> {
    return this.foremost.classify(sql)
  }

  execute(): Promise<never> {
    return Promise.reject(
      notStarted('ERR_NOT_SERVING', `${this.database} has no copy at this node`),
    )
  }

  async close(): Promise<void> {
    await this.servers.close()
  }
}

/** Returns the engine of a local copy; undefined for a list of servers, which is none. */
export function unlessList(engine: QueryEngine | undefined): QueryEngine | undefined {
  return engine instanceof ServerList ? undefined : engine
}
