/**
 * The secrets that a server has accepted for its roles. They decide who may use a role's pooled
 * connections without a login of their own:
 *
 * - A new client, if nothing that the server checks at a login has changed since it accepted the
 *   same secret.
 * - An open client, as long as a direct connection would have lasted. So it outlasts a new password
 *   and an expired token, but not `pg_terminate_backend`. The role's connections stand for its
 *   clients: once the server has ended one, or none was there to be ended, each secret needs a new
 *   login.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { loginOf, type RoleClient, type RoleLogin } from '../connections/role-login.ts'

const ROLES_MAX = 10_000
/** Limit for the recently used secrets of all roles. With tokens, each login has its own. */
const SECRETS_MAX = 10_000
/** A refused secret is not tried again for this long, while connections of the role remain. */
const REFUSED_MS = 5_000
/** A connection may close this long before the next one begins to log in and take its place. */
const GAP_MS = 100
/** Only a peer knows whether its client is still open, so that counts as open for this long. */
const PEER_CLIENT_MS = 3_600_000
const CLIENTS_PRUNED_FROM = 64

export interface RoleUse {
  readonly login: RoleLogin
  readonly askedMs: number
  /** Identifies all that the server checks at this login; null if the node cannot read that. */
  readonly terms: string | null
}

interface Acceptance {
  readonly roleId: string
  readonly terms: string | null
  readonly loginMs: number
}

interface Role {
  id: string
  latest: RoleLogin
  refusedMs: number
  /** Logins that began before this time vouch for nobody. */
  validFromMs: number
  /** The role's connections that are open or logging in. */
  connections: number
  /** When the last of them has closed. */
  emptyMs: number
  /** The clients at this node, including some that have left. */
  readonly clients: Set<RoleClient>
  pruneAt: number
  /** When the client of a peer last got a connection. */
  peerServedMs: number
}

export class AcceptedLogins {
  readonly #roles = new RecentMap<string, Role>(ROLES_MAX)
  readonly #recent = new RecentMap<string, Acceptance>(SECRETS_MAX)
  /**
   * Lasts as long as a client of this node has its secret, whatever others do. A peer's client
   * sends its secret anew for each connection, and so relies on `#recent`.
   */
  readonly #held = new WeakMap<object, Acceptance>()

  /** Returns the role whose connections the client may use; null if it must log in itself. */
  find(
    { login, askedMs, terms }: RoleUse,
    nowMs: number,
  ): Readonly<Pick<Role, 'id' | 'latest'>> | null {
    const role = this.#roles.get(login.user)
    const accepted = this.#acceptanceOf(login)
    if (role === undefined || accepted?.roleId !== role.id) return null
    if (accepted.loginMs < validFrom(role, nowMs)) return null
    const isUnchanged = accepted.loginMs >= askedMs || (terms !== null && terms === accepted.terms)
    return login.isAccepted === true || isUnchanged ? role : null
  }

  #acceptanceOf(login: RoleLogin): Acceptance | undefined {
    return this.#recent.get(loginOf(login)) ?? this.#held.get(holderOf(login))
  }

  /** The client has got a connection, perhaps without a login of its own. */
  handleServed(use: RoleUse, nowMs: number): void {
    const role = this.#roles.get(use.login.user)
    if (role === undefined) return
    if (use.login.client === undefined) role.peerServedMs = nowMs
    else addClient(role, use.login.client)
    if (this.find(use, nowMs) !== null)
      this.#keep(use.login, this.#acceptanceOf(use.login) as Acceptance)
  }

  #keep(login: RoleLogin, acceptance: Acceptance): void {
    this.#recent.set(loginOf(login), acceptance)
    this.#held.set(holderOf(login), acceptance)
  }

  /** Returns the login for a new connection. */
  loginFor(use: RoleUse, nowMs: number): RoleLogin {
    return (use.login.isAccepted === true ? this.find(use, nowMs)?.latest : null) ?? use.login
  }

  /** The server has accepted a login that began at `loginMs`, as the role with this OID. */
  handleAccepted(login: RoleLogin, id: string, loginMs: number, terms: string | null): void {
    const known = this.#acceptanceOf(login)
    const knownTerms = known?.roleId === id ? known.terms : null
    this.#keep(login, { roleId: id, loginMs, terms: terms ?? knownTerms })
    const role = this.#roles.get(login.user) ?? newRole(id, login, loginMs)
    this.#roles.set(login.user, Object.assign(role, { id, latest: login, refusedMs: -Infinity }))
  }

  /** Counts a connection of the role until the returned function is called. */
  hold(user: string, nowMs: number): (nowMs: number) => void {
    const role = this.#roles.get(user)
    if (role === undefined) return () => undefined
    role.validFromMs = validFrom(role, nowMs)
    role.connections++
    return (endMs) => {
      if (--role.connections === 0) role.emptyMs = endMs
    }
  }

  /** Whether the role has one connection left, which open clients need to stay accepted. */
  needsLast(user: string, nowMs: number): boolean {
    const role = this.#roles.get(user)
    if (role?.connections !== 1) return false
    return prune(role).size > 0 || nowMs - role.peerServedMs < PEER_CLIENT_MS
  }

  /** The server has ended a connection of the role. */
  handleTerminated(user: string, nowMs: number): void {
    const role = this.#roles.get(user)
    if (role === undefined) return
    role.validFromMs = nowMs
    for (const client of prune(role)) client.handleTerminated()
  }

  handleRefused(login: RoleLogin, nowMs: number): void {
    const role = this.#roles.get(login.user)
    if (role !== undefined && loginOf(role.latest) === loginOf(login)) role.refusedMs = nowMs
  }

  isRefused(user: string, nowMs: number): boolean {
    return nowMs - (this.#roles.get(user)?.refusedMs ?? -Infinity) < REFUSED_MS
  }
}

function newRole(id: string, latest: RoleLogin, loginMs: number): Role {
  return {
    ...{
      id,
      latest,
      refusedMs: -Infinity,
      validFromMs: loginMs,
      connections: 0,
      emptyMs: Infinity,
    },
    ...{ clients: new Set(), pruneAt: CLIENTS_PRUNED_FROM, peerServedMs: -Infinity },
  }
}

function validFrom({ validFromMs, connections, emptyMs }: Role, nowMs: number): number {
  return connections === 0 && nowMs - emptyMs > GAP_MS ? nowMs : validFromMs
}

function addClient(role: Role, client: RoleClient): void {
  if (role.clients.add(client).size < role.pruneAt) return
  role.pruneAt = Math.max(CLIENTS_PRUNED_FROM, 2 * prune(role).size)
}

function prune({ clients }: Role): ReadonlySet<RoleClient> {
  for (const client of clients) if (!client.isOpen()) clients.delete(client)
  return clients
}

/** Returns what all copies of one client's login share. */
function holderOf(login: RoleLogin): object {
  return login.keys ?? login.password ?? login
}
