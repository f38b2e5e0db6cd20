/**
 * The secrets that a server has accepted for its roles. They decide who may use a role's pooled
 * connections without a login of their own:
 *
 * - A new client, if nothing that the server checks at a login has changed since it accepted the
 *   same secret.
 * - An open client, for as long as the role exists, as at the server itself. So it outlasts a new
 *   password, and a token that has expired.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { loginOf, type RoleLogin } from '../connections/role-login.ts'

const ROLES_MAX = 10_000
/** Limit for the recently used secrets of all roles. With tokens, each login has its own. */
const SECRETS_MAX = 10_000
/** A refused secret is not tried again for this long, while connections of the role remain. */
const REFUSED_MS = 5_000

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
  readonly id: string
  latest: RoleLogin
  refusedMs: number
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
  find({ login, askedMs, terms }: RoleUse): Readonly<Pick<Role, 'id' | 'latest'>> | null {
    const role = this.#roles.get(login.user)
    const accepted = this.#acceptanceOf(login)
    if (role === undefined || accepted?.roleId !== role.id) return null
    const isUnchanged = accepted.loginMs >= askedMs || (terms !== null && terms === accepted.terms)
    return login.isAccepted === true || isUnchanged ? role : null
  }

  #acceptanceOf(login: RoleLogin): Acceptance | undefined {
    return this.#recent.get(loginOf(login)) ?? this.#held.get(holderOf(login))
  }

  /** The client has got a connection, perhaps without a login of its own. */
  handleServed(use: RoleUse): void {
    if (this.find(use) !== null) this.#keep(use.login, this.#acceptanceOf(use.login) as Acceptance)
  }

  #keep(login: RoleLogin, acceptance: Acceptance): void {
    this.#recent.set(loginOf(login), acceptance)
    this.#held.set(holderOf(login), acceptance)
  }

  /** Returns the login for a new connection. */
  loginFor(use: RoleUse): RoleLogin {
    return (use.login.isAccepted === true ? this.find(use)?.latest : null) ?? use.login
  }

  /** The server has accepted a login that began at `loginMs`, as the role with this OID. */
  handleAccepted(login: RoleLogin, id: string, loginMs: number, terms: string | null): void {
    const known = this.#acceptanceOf(login)
    const knownTerms = known?.roleId === id ? known.terms : null
    this.#keep(login, { roleId: id, loginMs, terms: terms ?? knownTerms })
    this.#roles.set(login.user, { id, latest: login, refusedMs: -Infinity })
  }

  handleRefused(login: RoleLogin, nowMs: number): void {
    const role = this.#roles.get(login.user)
    if (role !== undefined && loginOf(role.latest) === loginOf(login)) role.refusedMs = nowMs
  }

  isRefused(user: string, nowMs: number): boolean {
    return nowMs - (this.#roles.get(user)?.refusedMs ?? -Infinity) < REFUSED_MS
  }
}

/** Returns what all copies of one client's login share. */
function holderOf(login: RoleLogin): object {
  return login.keys ?? login.password ?? login
}
