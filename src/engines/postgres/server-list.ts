/**
 * The servers of a URL with `servers=all`. Each has an engine of its own, and routing chooses among
 * them. The list is registered and closed like one engine, but runs no statement itself.
 */
import { notStarted, type MeshError } from '../../base/errors.ts'
import type { Access, DatabaseRole, QueryEngine } from '../engine.ts'
import type { PostgresEngine } from './engine-options.ts'

export class ServerList implements QueryEngine {
  readonly kind = 'postgres'
  readonly database: string
  /** The engines by `host:port`, in the order of the URL. Never empty. */
  readonly engines: ReadonlyMap<string, PostgresEngine>

  constructor(database: string, engines: ReadonlyMap<string, PostgresEngine>) {
    this.database = database
    this.engines = engines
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

  refusal(): MeshError | null {
    return this.foremost.refusal?.() ?? null
  }

  onChange(listener: () => void): () => void {
    const subscriptions = [...this.engines.values()].map((engine) => engine.onChange(listener))
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe()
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
    await Promise.all([...this.engines.values()].map((engine) => engine.close()))
  }
}

/** Returns the engine of a local copy; undefined for a list of servers, which is none. */
export function unlessList(engine: QueryEngine | undefined): QueryEngine | undefined {
  return engine instanceof ServerList ? undefined : engine
}
