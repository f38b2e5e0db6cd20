/**
 * The secrets that a server has accepted for its roles. They decide who may use a role's pooled
 * connections without a login of their own:
 *
 * - A new client, if nothing that the server checks at a login has changed since it accepted the
 *   same secret.
 * - An open client, for as long as the role exists, as at the server itself. So it outlasts a new
 *   password.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { loginOf, type RoleLogin } from '../connections/role-login.ts'

const ROLES_MAX = 10_000
const SECRETS_MAX = 16
/** A refused secret is not tried again for this long, while connections of the role remain. */
const REFUSED_MS = 5_000

export interface RoleUse {
  readonly login: RoleLogin
  readonly askedMs: number
  /** Identifies all that the server checks at this login; null if the node cannot read that. */
  readonly terms: string | null
}

interface Role {
  readonly id: string
  readonly secrets: Map<string, { readonly terms: string | null; readonly loginMs: number }>
  latest: RoleLogin
  refusedMs: number
}

export class AcceptedLogins {
  readonly #roles = new RecentMap<string, Role>(ROLES_MAX)

  /** Returns the role whose connections the client may use; null if it must log in itself. */
  find({ login, askedMs, terms }: RoleUse): Readonly<Pick<Role, 'id' | 'latest'>> | null {
    const role = this.#roles.get(login.user)
    const accepted = role?.secrets.get(loginOf(login))
    if (role === undefined || accepted === undefined) return null
    const isUnchanged = accepted.loginMs >= askedMs || (terms !== null && terms === accepted.terms)
    return login.isAccepted === true || isUnchanged ? role : null
  }

  /** Returns the login for a new connection. */
  loginFor(use: RoleUse): RoleLogin {
    return (use.login.isAccepted === true ? this.find(use)?.latest : null) ?? use.login
  }

  /** The server has accepted a login that began at `loginMs`, as the role with this OID. */
  handleAccepted(login: RoleLogin, id: string, loginMs: number, terms: string | null): void {
    const known = this.#roles.get(login.user)
    const secrets: Role['secrets'] = known?.id === id ? known.secrets : new RecentMap(SECRETS_MAX)
    const secret = loginOf(login)
    secrets.set(secret, { loginMs, terms: terms ?? secrets.get(secret)?.terms ?? null })
    this.#roles.set(login.user, { id, secrets, latest: login, refusedMs: -Infinity })
  }

  handleRefused(login: RoleLogin, nowMs: number): void {
    const role = this.#roles.get(login.user)
    if (role !== undefined && loginOf(role.latest) === loginOf(login)) role.refusedMs = nowMs
  }

  isRefused(user: string, nowMs: number): boolean {
    return nowMs - (this.#roles.get(user)?.refusedMs ?? -Infinity) < REFUSED_MS
  }
}
