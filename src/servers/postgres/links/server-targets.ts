/**
 * Finds the PostgreSQL server for a session that speaks the protocol itself: the local one, or that
 * of a peer. A transaction of a session is placed like any other transaction.
 */
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { LinkReceiver, ServerLink } from '../../../engines/postgres/links/server-link.ts'
import { findObstacle } from '../../../queries/routing/core/local-obstacle.ts'
import type { LocalView, PeerView } from '../../../queries/routing/core/types.ts'
import { type RouteHints, NO_HINTS } from '../../../sql/hints.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Databases } from '../../../databases/databases.ts'
import type { Access } from '../../../engines/engine.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../../query-protocol/wire/types.ts'
import type { Placement } from '../../../queries/placement/placement.ts'
import { type Sessions, withPlace } from '../../../queries/placement/sessions.ts'
import type { Tunnels } from './tunnels.ts'

export interface TakeRequest {
  readonly database: string
  /** `write`: the transaction may write. */
  readonly access: Access
  readonly hints: Partial<RouteHints>
  readonly receiver: LinkReceiver
  readonly signal: AbortSignal
}

export interface PlacedLink {
  readonly link: ServerLink
  readonly route: RouteReport
}

export interface ServerPlacesParts {
  readonly databases: Pick<Databases, 'get'>
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  readonly placement: Pick<Placement, 'place'>
  readonly accessOf: (database: string, sql: string) => Promise<QueryRequest['access']>
  readonly sessions: Pick<Sessions, 'placeOf'>
  readonly tunnels: Pick<Tunnels, 'take'>
  /** The peer forbids sessions of this node. */
  readonly handleRefusal: (peerId: string, error: MeshError) => void
  readonly clock: Clock
}

/** For finding a server and waiting for a connection there. */
const TAKE_TIMEOUT_MS = 30_000
const MORE_CONNECTIONS =
  'End transactions that are open for long, or raise ?connections= in the URL of the database.'
const NONE: ReadonlySet<string> = new Set()
/** The connection itself is not part of the answer. */
const CONNECTED: Omit<QueryResponse, 'route'> = {
  format: 'raw',
  header: new Uint8Array(0),
  batches: (async function* () {
    // A connection has no rows.
  })(),
  trailer: () => null,
}

export class ServerPlaces {
  readonly #parts: ServerPlacesParts

  constructor(parts: ServerPlacesParts) {
    this.#parts = parts
  }

  /** Whether PostgreSQL servers answer for the database: the local one, or those of peers. */
  serves(database: string): boolean {
    const owner = this.#parts.databases.get(database)
    if (owner.local !== null) return owner.local.engine.kind === 'postgres'
    const kinds = owner.remoteEngineKinds()
    return kinds.size === 1 && kinds.has('postgres')
  }

  /**
   * Whether reads and writes may need different servers. Otherwise the local one takes everything,
   * and nobody needs to know what a statement does.
   */
  isSplit(database: string, hints: Partial<RouteHints>): boolean {
    const local = this.#parts.localView(database)
    const request = {
      database,
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: { ...NO_HINTS, ...hints },
    } as const
    if (local.role !== 'primary') return true
    const obstacle = findObstacle(request, local)
    if (obstacle === null) return false
    const isLoad = obstacle.kind === 'overload' || obstacle.kind === 'slow'
    return !isLoad || this.#parts.peerViews(database).some(isRelief)
  }

  /** @throws MeshError as the begin of a transaction */
  async take(asked: TakeRequest): Promise<PlacedLink> {
    const { clock, placement, sessions } = this.#parts
    const { database, access } = asked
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
    const hints = { ...NO_HINTS, ...asked.hints }
    const { session } = hints
    let link: ServerLink | null = null
    try {
      const { route } = await placement.place({
        request: beginOf(asked),
        lacking: NONE,
        hints: withPlace(hints, sessions.placeOf(database, session, [])),
        session,
        signal,
        deadlineMs: clock.nowMs() + TAKE_TIMEOUT_MS,
        ask: async ({ peerId }, _request, { controller }) => {
          link = await this.#takeAt(peerId, asked, AbortSignal.any([signal, controller.signal]))
          return { ...CONNECTED, route: null }
        },
        runHere: async (route) => {
          link = await this.#engine(database).lend(asked.receiver, signal, access)
          return { ...CONNECTED, route }
        },
      })
      if (link === null || route === null) throw new Error('a placed session has no connection')
      return { link, route }
    } catch (error) {
      throw limit.signal.aborted ? limit.signal.reason : error
    } finally {
      timer.cancel()
    }
  }

  /** @throws MeshError on what cannot be told */
  async classify(database: string, sql: string): Promise<Access> {
    return (await this.#parts.accessOf(database, sql)) === 'read' ? 'read' : 'write'
  }

  #engine(database: string): PostgresEngine {
    const engine = this.#parts.databases.get(database).local?.engine
    if (engine?.kind === 'postgres') return engine as PostgresEngine
    throw notStarted('ERR_NOT_SERVING', `${database} has no PostgreSQL server here`)
  }

  async #takeAt(
    peerId: string,
    { database, access, receiver }: TakeRequest,
    signal: AbortSignal,
  ): Promise<ServerLink> {
    try {
      return await this.#parts.tunnels.take(peerId, { database, access }, receiver, signal)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_FORBIDDEN')
        this.#parts.handleRefusal(peerId, error)
      throw error
    }
  }
}

/** Whether a peer could take reads from an overloaded node. */
function isRelief({ role, ready, status, overloaded }: PeerView): boolean {
  return role !== null && ready && status === 'healthy' && !overloaded
}

function beginOf({ database, access, hints }: TakeRequest): QueryRequest {
  return {
    database,
    sql: '',
    parameters: [],
    access,
    priority: hints.priority ?? 'normal',
    timeoutMs: TAKE_TIMEOUT_MS,
    visited: [],
    explain: false,
    lastResort: false,
    finalPeerId: '',
    hints,
    transaction: { id: '', step: 'begin' },
  }
}
