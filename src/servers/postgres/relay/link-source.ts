/** Source of the connections of a session on PostgreSQL servers. */
import type { LinkReceiver, ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { Access } from '../../../engines/engine.ts'
import { StatementAccess } from './statement-access.ts'

export interface LinkRequest {
  /** `write` means that the transaction may write, and so needs the primary. */
  readonly access: Access
  readonly receiver: LinkReceiver
  readonly signal: AbortSignal
}

export interface LinkSource {
  /** Whether reads and writes need different servers. If not, statements are not classified. */
  isSplit(): boolean
  /** @throws MeshError */
  take(request: LinkRequest): Promise<ServerLink>
  /** Classifies statements. All sessions of the database share it. */
  readonly statements: StatementAccess
}

const sources = new WeakMap<PostgresEngine, LinkSource>()

/** Returns the source of connections to the local node's server. */
export function localLinks(engine: PostgresEngine): LinkSource {
  const known = sources.get(engine)
  if (known !== undefined) return known
  const source: LinkSource = {
    isSplit: () => engine.role !== 'primary',
    take: ({ access, receiver, signal }) => engine.borrow(receiver, signal, access),
    statements: new StatementAccess((sql) => engine.classify(sql)),
  }
  sources.set(engine, source)
  return source
}
