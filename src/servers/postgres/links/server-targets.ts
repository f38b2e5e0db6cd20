/**
 * Connects a PostgreSQL client's session with the server that the placement chooses: a connection
 * from the pool of the local engine, or a tunnel to a peer.
 */
import type { Clock } from '../../../base/time/clock.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import type { Database } from '../../../databases/database.ts'
import type { Databases } from '../../../databases/databases.ts'
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { StatementClassifier } from '../../../engines/postgres/statements/classifier.ts'
import type { Placement } from '../../../queries/placement/placement.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import type { LinkRequest } from '../relay/link-source.ts'
import type { Tunnels } from './tunnels.ts'

export interface TakeRequest extends LinkRequest {
  readonly database: string
  readonly hints: Partial<RouteHints>
  /** Position of the session's own last write, if its consistency does not cover that. */
  readonly after?: string | undefined
}

export interface ServerTargetsDeps {
  readonly databases: Pick<Databases, 'get'>
  readonly placement: Pick<Placement, 'connect' | 'isSplit'>
  /** Classifies statements for databases without a local server. */
  readonly classifier: Pick<StatementClassifier, 'kindsOf'>
  readonly tunnels: Pick<Tunnels, 'take'>
  /** Called when a peer forbids sessions of this node. */
  readonly handleRefusal: (peerId: string, error: MeshError) => void
  readonly clock: Clock
}

/** Timeout for finding a server plus the wait for a connection there. */
const TAKE_TIMEOUT_MS = 30_000
const MORE_CONNECTIONS =
  'End transactions that are open for long, or raise ?connections= in the URL of the database.'

export class ServerTargets {
  readonly #deps: ServerTargetsDeps

  constructor(deps: ServerTargetsDeps) {
    this.#deps = deps
  }

  /** Whether PostgreSQL servers answer for the database: the local one, or those of peers. */
  serves(name: string): boolean {
    const database = this.#deps.databases.get(name)
    if (database.local !== null) return database.local.engine.kind === 'postgres'
    const kinds = database.remoteEngineKinds()
    return kinds.size === 1 && kinds.has('postgres')
  }

  /** The owner of a database, which knows what the reads of a session must see. */
  ownerOf(name: string): Database {
    return this.#deps.databases.get(name)
  }

  /** Whether reads and writes may need different servers. */
  isSplit(database: string, hints: Partial<RouteHints>): boolean {
    return this.#deps.placement.isSplit(database, hints)
  }

  /** @throws MeshError for the same reasons as the start of a transaction */
  async take(asked: TakeRequest): Promise<{
    readonly link: ServerLink
    readonly route: RouteReport
    readonly isDetour: boolean
  }> {
    const { clock, placement } = this.#deps
    const { database, access, hints, after, receiver } = asked
    const limit = new AbortController()
    const timer = clock.setTimer(TAKE_TIMEOUT_MS, () =>
      limit.abort(
        new MeshError(
          'ERR_OVERLOADED',
          `no connection to a server of ${database} became free for ${TAKE_TIMEOUT_MS} ms`,
          { nextStep: MORE_CONNECTIONS, details: { started: 'no' } },
        ),
      ),
    )
    const signal = AbortSignal.any([asked.signal, limit.signal])
    try {
      const { connection: link, ...placed } = await placement.connect({
        database,
        access,
        hints,
        after,
        signal,
        timeoutMs: TAKE_TIMEOUT_MS,
        connectHere: () => this.#engine(database).borrow(receiver, signal, access),
        connectAt: (peerId, attempt) => this.#takeAt(peerId, asked, attempt),
      })
      return { link, ...placed }
    } catch (error) {
      throw limit.signal.aborted ? limit.signal.reason : error
    } finally {
      timer.cancel()
    }
  }

  /** Classifies a text with the parser alone. @throws MeshError when it does not parse */
  kindsOf(sql: string): ReturnType<StatementClassifier['kindsOf']> {
    return this.#deps.classifier.kindsOf(sql)
  }

  #engine(database: string): PostgresEngine {
    const engine = this.#deps.databases.get(database).local?.engine
    if (engine?.kind === 'postgres') return engine as PostgresEngine
    throw notStarted('ERR_NOT_SERVING', `${database} has no PostgreSQL server here`)
  }

  async #takeAt(
    peerId: string,
    { database, access, receiver }: TakeRequest,
    signal: AbortSignal,
  ): Promise<ServerLink> {
    try {
      return await this.#deps.tunnels.take(peerId, { database, access }, receiver, signal)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_FORBIDDEN')
        this.#deps.handleRefusal(peerId, error)
      throw error
    }
  }
}
