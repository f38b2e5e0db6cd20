/** Takes the server connections of one session that runs as its own role. */
import { background } from '../../base/background.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { MeshError } from '../../base/errors.ts'
import {
  loginOf,
  TOO_MANY_CONNECTIONS,
  type RoleLogin,
} from '../../engines/postgres/connections/role-login.ts'
import { isStandby, NO_RECEIVER } from '../../engines/postgres/links/server-link.ts'
import { ServerRefusal } from '../failures/report.ts'
import type { ServerTargets, TakeRequest } from './server-targets.ts'

const SHOWN_MAX = 10_000
/** The secrets that each node has shown to the primaries. */
const shown = new WeakMap<object, RecentMap<string, true>>()

export interface RoleLinksDeps {
  readonly targets: Pick<ServerTargets, 'take' | 'splitOf' | 'ownerOf'>
  readonly database: string
  readonly role: RoleLogin
}

export class RoleLinks {
  readonly #deps: RoleLinksDeps
  #role: RoleLogin
  /** Set once a replica has refused the role. The primary then takes the session's reads. */
  #avoidsReplicas = false
  /** Set once a peer was chosen for a role without a password, which no peer admits. */
  #avoidsPeers = false
  /** The primary's refusal of the role. The same password is not tried again. */
  #refusal: ServerRefusal | null = null

  constructor(deps: RoleLinksDeps) {
    this.#deps = deps
    this.#role = deps.role
  }

  /** Returns the same login for the node's own questions, whose refusal must end no session. */
  copy(): RoleLinks {
    return new RoleLinks({ ...this.#deps, role: this.#role })
  }

  get user(): string {
    return this.#role.user
  }

  /**
   * Lets a server check the role. A replica must have caught up for that, or it could accept a
   * password that has been changed.
   * @throws ServerRefusal with the server's verdict; MeshError if no server can be asked
   */
  async logIn(signal: AbortSignal): Promise<void> {
    const owner = this.#deps.targets.ownerOf(this.#deps.database)
    // The default level sees every commit too, and does not wait for a primary that hangs.
    const current = owner.consistencyOf({}) === 'latest' ? {} : ({ consistency: 'strong' } as const)
    if (this.#hasPrimary())
      try {
        return await this.#logIn(current, signal)
      } catch (error) {
        // The primary may have failed meanwhile.
        const isReached = this.#hasPrimary() && !owner.reads.outage.isUnreached
        if (error instanceof ServerRefusal || signal.aborted || isReached) throw error
      }
    await this.#logIn({ consistency: 'eventual' }, signal)
  }

  async #logIn(hints: TakeRequest['hints'], signal: AbortSignal): Promise<void> {
    const { targets, database } = this.#deps
    const access = targets.splitOf(database, {}).isSplit ? 'read' : 'write'
    const request = { database, hints, receiver: NO_RECEIVER }
    const { link } = await this.take({ ...request, access, signal })
    const isAtReplica = isStandby(link.state)
    link.release('clean')
    if (isAtReplica && this.#hasPrimary()) background(this.#showToPrimary(request))
    this.#role = { ...this.#role, isAccepted: true }
  }

  /** Lets the primary accept a new secret now: it may have expired by the client's first write. */
  async #showToPrimary(request: Omit<TakeRequest, 'access' | 'signal'>): Promise<void> {
    const { targets, database, role } = this.#deps
    const secrets = shown.get(targets) ?? new RecentMap<string, true>(SHOWN_MAX)
    const key = `${database} ${loginOf(role)}`
    if (secrets.has(key) || (role.password === null && role.keys === undefined)) return
    shown.set(targets, secrets.set(key, true))
    try {
      const signal = new AbortController().signal
      const { link } = await this.copy().take({ ...request, access: 'write', signal })
      link.release('clean')
    } catch (error) {
      // The client's first write meets the same failure, and reports it.
      if (!(error instanceof MeshError)) throw error
      if (!(error instanceof ServerRefusal)) secrets.delete(key)
    }
  }

  /** @throws ServerRefusal, and the errors of `ServerTargets.take` */
  async take(asked: TakeRequest): ReturnType<ServerTargets['take']> {
    const { targets } = this.#deps
    if (this.#refusal !== null) throw this.#refusal
    const access = this.#avoidsReplicas && this.#hasPrimary() ? 'write' : asked.access
    const staysHere = this.#avoidsPeers && access === 'read'
    const tried = { isPrimary: false, peerId: '' }
    try {
      return await targets.take({
        ...asked,
        ...(staysHere && { hints: { ...asked.hints, localOnly: true, preferRemote: false } }),
        access,
        role: this.#role,
        connect: (target) => {
          tried.isPrimary = target.isPrimary
          tried.peerId = target.peerId
          return asked.connect?.(target) ?? target.open(access)
        },
      })
    } catch (error) {
      if (!(error instanceof ServerRefusal)) throw error
      if (access === 'read' && !staysHere && this.#isTrustedOnlyHere(tried.peerId)) {
        this.#avoidsPeers = true
        return await this.take(asked)
      }
      if (tried.isPrimary && error.report['C'] !== TOO_MANY_CONNECTIONS) this.#refusal = error
      if (tried.isPrimary || access === 'write' || !this.#hasPrimary()) throw error
      this.#avoidsReplicas = true
      return await this.take({ ...asked, access: 'write' })
    }
  }

  /** Whether the local server has admitted the role without a password, and `peerId` is a peer. */
  #isTrustedOnlyHere(peerId: string): boolean {
    const { password, keys, isAccepted } = this.#role
    if (isAccepted !== true || password !== null || keys !== undefined) return false
    const owner = this.#deps.targets.ownerOf(this.#deps.database)
    return owner.local !== null && owner.copyAt(peerId)?.engine === null
  }

  #hasPrimary(): boolean {
    return this.#deps.targets.ownerOf(this.#deps.database).hasWriter()
  }
}
