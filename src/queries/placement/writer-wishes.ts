/**
 * For a database with several writable servers, finds out which server a request needs: the one
 * that its session sticks to (its "home"), or the Citus coordinator.
 */
import { isCitus } from '../../base/core/clusters.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { RouteHints } from '../../sql/hints.ts'
import {
  type Home,
  type Owner,
  refuseStrongReads,
  workerError,
  type WriterRequest,
  type WriterWishes,
} from './writer-choice.ts'

const SESSIONS_MAX = 10_000

/** Remembers which writable server each named session and each client connection sticks to. */
export class Homes {
  readonly #named = new RecentMap<string, Home>(SESSIONS_MAX)
  readonly #ofClients = new WeakMap<StreamRemote, Map<string, Home>>()

  /** Returns a request's constraints on the choice of a writable server. @throws MeshError */
  async wishesOf(
    owner: Owner,
    request: WriterRequest,
    hints: RouteHints,
    remote: StreamRemote | null,
  ): Promise<WriterWishes> {
    refuseStrongReads(owner, hints)
    const { session } = hints
    return {
      home: request.visited.length > 0 ? null : this.#homeOf(owner.name, session, remote),
      isSession: session !== null,
      coordinator: await coordinatorFor(owner, request),
    }
  }

  /**
   * Returns the record of the server that a session or client connection sticks to. Returns null if
   * the request has neither a session nor a connection of its own.
   */
  #homeOf(database: string, session: string | null, remote: StreamRemote | null): Home | null {
    if (session !== null) return homeIn(this.#named, `${database}/${session}`)
    if (remote === null || (remote.kind === 'local-client' && remote.isShared === true)) return null
    const homes = this.#ofClients.get(remote) ?? new Map<string, Home>()
    this.#ofClients.set(remote, homes)
    return homeIn(homes, database)
  }
}

function homeIn(homes: RecentMap<string, Home> | Map<string, Home>, key: string): Home {
  const home = homes.get(key) ?? { peerId: null }
  homes.set(key, home)
  return home
}

/**
 * Returns whether a request requires or prefers the Citus coordinator, or null.
 * @throws MeshError ERR_NOT_PRIMARY if a peer sent this worker a statement for the coordinator
 */
async function coordinatorFor(
  owner: Owner,
  { sql, visited, transaction }: WriterRequest,
): Promise<WriterWishes['coordinator']> {
  const isForwarded = visited.length > 0
  if (!isCitus(owner.cluster) || (isForwarded && !owner.isWorker)) return null
  // Prefer the coordinator for a transaction or a connection, whose statements are not yet known.
  if (transaction !== undefined || sql === undefined) return 'preferred'
  if (!(await owner.needsCoordinator(sql))) return null
  if (isForwarded) throw workerError(owner.name)
  return 'required'
}
