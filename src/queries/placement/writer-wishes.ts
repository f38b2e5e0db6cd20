/** Finds what a request needs where several servers take writes: its home, or the coordinator. */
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

/** Remembers the homes of named sessions, and of the connections of clients. */
export class Homes {
  readonly #named = new RecentMap<string, Home>(SESSIONS_MAX)
  readonly #ofClients = new WeakMap<StreamRemote, Map<string, Home>>()

  /** Finds what a query, or the begin of a transaction, needs. @throws MeshError */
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

  /** Returns null for a request that belongs to no session. */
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

/** @throws MeshError ERR_NOT_PRIMARY if a peer has sent a worker the coordinator's statement */
async function coordinatorFor(
  owner: Owner,
  { sql, visited, transaction }: WriterRequest,
): Promise<WriterWishes['coordinator']> {
  const isForwarded = visited.length > 0
  if (!isCitus(owner.cluster) || (isForwarded && !owner.isWorker)) return null
  // The statements of a transaction are unknown at its begin.
  if (transaction !== undefined || sql === undefined) return 'preferred'
  if (!(await owner.needsCoordinator(sql))) return null
  if (isForwarded) throw workerError(owner.name)
  return 'required'
}
