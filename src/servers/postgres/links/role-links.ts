/**
 * The server connections of one session that runs as its own role (`roles=server`). Nobody else
 * ever gets them. The session keeps one to the primary and one to a replica, so that moving
 * between them needs no further login.
 */
import type { Clock } from '../../../base/time/clock.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Access } from '../../../engines/engine.ts'
import {
  type RoleLogin,
  TOO_MANY_CONNECTIONS,
} from '../../../engines/postgres/connections/role-login.ts'
import {
  type LinkReceiver,
  NO_RECEIVER,
  ReplaceableReceiver,
  type ServerLink,
} from '../../../engines/postgres/links/server-link.ts'
import { cancelledError } from '../../../engines/engine-errors.ts'
import { ServerRefusal } from '../relay/failures/report.ts'
import type { ServerTargets, TakeRequest, Target } from './server-targets.ts'
import { REROUTE_MS } from './tunnel-link.ts'

/** Both tries of a login must end before the connection's own timeout of 10 s closes it. */
const LOGIN_TIMEOUT_MS = { strong: 7_000, eventual: 2_500 } as const

export interface RoleLinksDeps {
  readonly targets: Pick<ServerTargets, 'take' | 'isSplit' | 'ownerOf'>
  readonly database: string
  readonly role: RoleLogin
  readonly clock: Pick<Clock, 'nowMs'>
}

interface Connection {
  readonly peerId: Target['peerId']
  readonly access: Access
  readonly link: ServerLink
  readonly receiver: ReplaceableReceiver
}

export class RoleLinks {
  readonly #deps: RoleLinksDeps
  /** Connections that the session does not use at the moment. */
  readonly #idle = new Map<Access, Connection>()
  /** Set once a replica has refused the role. The primary then takes the session's reads. */
  #avoidsReplicas = false
  /** The primary's refusal of the role. The same password is not tried again. */
  #refusal: ServerRefusal | null = null
  #isClosed = false

  constructor(deps: RoleLinksDeps) {
    this.#deps = deps
  }

  /**
   * Lets a server check the role, and keeps the connection for the session. A replica must have
   * caught up for that, or it could accept a password that has been changed.
   * @throws ServerRefusal with the server's verdict; MeshError if no server can be asked
   */
  async logIn(signal: AbortSignal): Promise<void> {
    if (this.#hasPrimary())
      try {
        return await this.#logIn('strong', signal)
      } catch (error) {
        // The primary may have failed meanwhile.
        if (error instanceof ServerRefusal || signal.aborted || this.#hasPrimary()) throw error
      }
    await this.#logIn('eventual', signal)
  }

  async #logIn(consistency: keyof typeof LOGIN_TIMEOUT_MS, signal: AbortSignal): Promise<void> {
    const { targets, database } = this.#deps
    const { link } = await this.take({
      database,
      access: targets.isSplit(database, {}) ? 'read' : 'write',
      hints: { consistency },
      receiver: NO_RECEIVER,
      signal,
      timeoutMs: LOGIN_TIMEOUT_MS[consistency],
    })
    link.release('clean')
  }

  /** @throws ServerRefusal, and the errors of `ServerTargets.take` */
  async take(asked: TakeRequest): ReturnType<ServerTargets['take']> {
    const { targets, role } = this.#deps
    if (this.#refusal !== null) throw this.#refusal
    const access = this.#avoidsReplicas && this.#hasPrimary() ? 'write' : asked.access
    const tried = { isPrimary: false }
    try {
      return await targets.take({
        ...asked,
        access,
        role,
        connect: (target) => {
          tried.isPrimary = target.isPrimary
          return this.#connect(target, access, asked.receiver)
        },
      })
    } catch (error) {
      if (!(error instanceof ServerRefusal)) throw error
      if (tried.isPrimary && error.report['C'] !== TOO_MANY_CONNECTIONS) this.#refusal = error
      if (tried.isPrimary || access === 'write' || !this.#hasPrimary()) throw error
      this.#avoidsReplicas = true
      return await this.take({ ...asked, access: 'write' })
    }
  }

  /** Ends the idle connections, and those that the session releases later. */
  close(): void {
    this.#isClosed = true
    for (const access of [...this.#idle.keys()]) this.#drop(access)
  }

  #hasPrimary(): boolean {
    return this.#deps.targets.ownerOf(this.#deps.database).hasWriter()
  }

  async #connect(target: Target, access: Access, receiver: LinkReceiver): Promise<ServerLink> {
    const connection =
      this.#takeIdle(target, 'write') ??
      (access === 'read' ? this.#takeIdle(target, 'read') : null) ??
      (await this.#open(target, access))
    const { link } = connection
    if (this.#isClosed) {
      link.release('dirty')
      throw cancelledError()
    }
    // With `pool=session` the session never leaves the primary.
    if (link.isForSession) this.#drop('read')
    connection.receiver.current = receiver
    const { clock } = this.#deps
    const takenMs = clock.nowMs()
    return {
      state: link.state,
      isForSession: link.isForSession,
      write: (messages) => link.write(messages),
      pause: () => link.pause(),
      resume: () => link.resume(),
      cancel: () => link.cancel(),
      park: () => link.park(),
      unpark: () => link.unpark(),
      fits: () => target.peerId === null || clock.nowMs() - takenMs <= REROUTE_MS,
      // The connection is outside the pool already.
      mayPin: () => true,
      pin: () => undefined,
      unpin: () => undefined,
      release: (state) => {
        if (state === 'clean' && !this.#isClosed) this.#keep(connection)
        else link.release(state)
      },
    }
  }

  #takeIdle({ peerId }: Target, access: Access): Connection | null {
    const connection = this.#idle.get(access)
    if (connection?.peerId !== peerId) return null
    this.#idle.delete(access)
    return connection.link.unpark() ? connection : null
  }

  /** A connection to the primary is opened for writes if it may be, so that one serves for all. */
  async #open({ peerId, isPrimary, open }: Target, asked: Access): Promise<Connection> {
    const openFor = async (access: Access): Promise<Connection> => {
      this.#drop(access)
      const receiver = new ReplaceableReceiver(NO_RECEIVER)
      return { peerId, access, receiver, link: await open(receiver, access) }
    }
    try {
      return await openFor(isPrimary ? 'write' : asked)
    } catch (error) {
      const refusesWrites =
        error instanceof MeshError && ['ERR_NOT_PRIMARY', 'ERR_QUORUM_LOST'].includes(error.code)
      if (!isPrimary || asked === 'write' || !refusesWrites) throw error
      return await openFor('read')
    }
  }

  #keep(connection: Connection): void {
    const { access, link, receiver } = connection
    if (this.#idle.get(access) === connection) return
    this.#drop(access)
    this.#idle.set(access, connection)
    const drop = (): void => {
      if (this.#idle.get(access) === connection) this.#drop(access)
    }
    // A server sends nothing to an idle connection but the reason why it ends it.
    receiver.current = { ...NO_RECEIVER, handleData: drop, handleLost: drop }
    link.resume()
    link.unpark()
    link.park()
  }

  #drop(access: Access): void {
    const connection = this.#idle.get(access)
    this.#idle.delete(access)
    connection?.link.release('dirty')
  }
}
