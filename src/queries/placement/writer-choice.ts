/**
 * Chooses the server for a request when a database has several writable servers. Writes are then
 * routed like reads, among those servers. Log positions of different servers cannot be compared, so
 * a session sees its own writes by staying on one server, its **home**, until that server fails.
 * Citus needs no home, because every member sees every commit, but some statements can only run on
 * its coordinator.
 */
import { ALL_WRITERS, isCitus } from '../../base/core/clusters.ts'
import { MeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { namesPlace, type RouteHints } from '../../sql/hints.ts'
import type { LocalView, PeerView } from '../routing/core/types.ts'
import type { Routable } from './routable.ts'

/**
 * The node whose database server a session sticks to; `peerId` is null before its first request.
 */
export interface Home {
  peerId: string | null
}

export interface WriterWishes {
  readonly home: Home | null
  /**
   * True if the client uses a session. Its requests then stay on one server, except with
   * `local-only`.
   */
  readonly isSession: boolean
  /**
   * Whether the request needs the Citus coordinator. `preferred` means: use it unless it is down.
   */
  readonly coordinator: 'required' | 'preferred' | null
}

export type Owner = Pick<
  Database,
  | 'name'
  | 'cluster'
  | 'isMemberAt'
  | 'isCoordinatorAt'
  | 'consistencyOf'
  | 'isWorker'
  | 'needsCoordinator'
>
export type WriterRequest = Pick<
  Routable,
  'database' | 'sql' | 'access' | 'visited' | 'transaction'
>

/** The router's input for one attempt, restricted to the servers that may take the request. */
export interface Narrowed {
  readonly access: QueryRequest['access']
  readonly hints: RouteHints
  readonly local: LocalView
  readonly peers: readonly PeerView[]
  /** An explanation that replaces the router's own; null to keep the router's. */
  readonly reason: string | null
}

/** Chooses among several writable servers for one request. */
export class WriterChoice {
  readonly #owner: Owner
  readonly #request: WriterRequest
  readonly #hints: RouteHints
  readonly #home: Home | null
  readonly #followsHome: boolean
  readonly #mayUseStandby: boolean
  #coordinator: WriterWishes['coordinator']
  #hasOthers = false
  #lost: string | null = null

  constructor(owner: Owner, request: WriterRequest, hints: RouteHints, wishes: WriterWishes) {
    const { home, isSession, coordinator } = wishes
    const isRead = request.access === 'read'
    const isEntry = request.visited.length === 0
    const acceptsOld = isRead && !isSession && owner.consistencyOf(hints) === 'eventual'
    this.#owner = owner
    this.#request = request
    this.#hints = hints
    this.#coordinator = isCitus(owner.cluster) ? coordinator : null
    this.#mayUseStandby = acceptsOld || (isRead && (hints.localOnly || !isEntry))
    this.#followsHome = !hints.localOnly && (isSession || !(acceptsOld || namesPlace(hints)))
    const binds = isEntry && owner.cluster === ALL_WRITERS && (this.#followsHome || !isRead)
    this.#home = binds ? home : null
  }

  /**
   * Returns the router's input, restricted to the servers that may take the request.
   * @throws MeshError ERR_NO_PRIMARY if the request needs a Citus coordinator that is down
   */
  narrow(view: LocalView, views: readonly PeerView[]): Narrowed {
    const owner = this.#owner
    const { access, visited } = this.#request
    const mayAnswer = ({ peerId, role }: LocalView | PeerView): boolean =>
      peerId !== this.#lost &&
      owner.isMemberAt(peerId) &&
      (role === 'primary' || this.#mayUseStandby)
    const peers = views.filter(
      (peer) => mayAnswer(peer) && (access === 'read' || peer.refusal?.action !== 'writes'),
    )
    const isHere = mayAnswer(view)
    const up = [...(isHere && view.ready ? [view] : []), ...peers.filter(isUp)]
    const writers = up.filter(({ role }) => role === 'primary').map(({ peerId }) => peerId)
    this.#hasOthers = writers.length > 1 && visited.length === 0
    const pin = visited.length > 0 ? null : this.#pinAmong(writers)
    // If a write has only one possible target, ignore its zone and label hints.
    const isBound = access === 'write' && (pin !== null || visited.length > 0)
    const hints = {
      ...this.#hints,
      ...(isBound && { zone: null, labels: null }),
      pinnedTo: pin?.peerId ?? null,
      stickTo: null,
      warmAt: null,
    }
    // If no writable server is up, pass the request on as a write, so that the router refuses it
    // with the right error.
    if (up.length === 0 && access === 'write')
      return { access, hints, local: view, peers: views.filter(mayAnswer), reason: null }
    const isPassedOver = !isHere && view.role !== null
    return {
      access: 'read',
      hints,
      local: isPassedOver ? { ...view, ready: false } : view,
      peers,
      reason: pin?.reason ?? (isPassedOver ? this.#whyNotHere(view) : null),
    }
  }

  /**
   * Makes the node that the request is sent to the session's server. Call it again if a different
   * node ends up answering.
   */
  handlePlaced(peerId: string): void {
    if (this.#home !== null) this.#home.peerId = peerId
  }

  /** A Citus worker has refused the statement. Returns whether that changes the choice. */
  requireCoordinator(): boolean {
    const isNews = this.#coordinator !== 'required'
    this.#coordinator = 'required'
    return isNews
  }

  /** A server is down, or takes no writes any more. Returns whether that changes the choice. */
  handleGone(peerId: string): boolean {
    const isBound = this.#hints.localOnly || this.#coordinator === 'required'
    if (isBound || this.#lost !== null || !this.#hasOthers) return false
    this.#lost = peerId
    return true
  }

  #pinAmong(writers: readonly string[]): { peerId: string; reason: string } | null {
    const owner = this.#owner
    if (this.#coordinator !== null) {
      const peerId = writers.find((writer) => owner.isCoordinatorAt(writer))
      const isRequired = this.#coordinator === 'required'
      if (peerId === undefined && isRequired) throw noCoordinatorError(owner.name)
      if (peerId === undefined || (this.#hints.localOnly && !isRequired)) return null
      const what = isRequired ? 'The statement needs' : 'A transaction begins at'
      return { peerId, reason: `${what} the Citus coordinator` }
    }
    const peerId = this.#followsHome ? (this.#home?.peerId ?? null) : null
    return peerId !== null && writers.includes(peerId)
      ? { peerId, reason: 'The session stays with its server' }
      : null
  }

  #whyNotHere({ peerId }: LocalView): string {
    const { name } = this.#owner
    if (peerId === this.#lost) return `Local server of ${name} does not answer`
    return this.#owner.isMemberAt(peerId)
      ? `Local server of ${name} is a replica, which takes only reads with consistency=eventual`
      : `Local server of ${name} is not one of the servers that take its writes`
  }
}

function isUp({ ready, state, status }: PeerView): boolean {
  return ready && (state === 'alive' || state === 'suspect') && status !== 'unhealthy'
}

/**
 * Refuses `consistency=strong` with `writers=all`, where no server is sure to have every commit.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function refuseStrongReads(owner: Owner, hints: Partial<RouteHints>): void {
  if (owner.cluster !== ALL_WRITERS || hints.consistency !== 'strong') return
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `${owner.name} has writers=all, so no server is sure to have every commit, as consistency=strong requires`,
    {
      nextStep: 'Leave it out. A session reads its own writes, because it stays with one server.',
      details: { database: owner.name, started: 'no' },
    },
  )
}

/** Returns the error with which a Citus worker refuses a statement that needs the coordinator. */
export function workerError(database: string): MeshError {
  return new MeshError(
    'ERR_NOT_PRIMARY',
    `only the Citus coordinator of ${database} can run this statement, and it has reached a worker`,
    {
      nextStep: 'Run it again without local-only, when the node beside the coordinator is up.',
      details: { database, started: 'no', coordinator: true },
    },
  )
}

export function isForCoordinator(error: unknown): boolean {
  return error instanceof MeshError && error.details['coordinator'] === true
}

function noCoordinatorError(database: string): MeshError {
  return new MeshError(
    'ERR_NO_PRIMARY',
    `only the Citus coordinator of ${database} can run this statement, and no reachable node serves it`,
    {
      nextStep: 'Start the coordinator and the node beside it; rdb db:nodes shows them.',
      details: { database, started: 'no' },
    },
  )
}
