/**
 * Ends the clients of a role that has been locked out. `pg_terminate_backend` reaches only the
 * clients that hold a server connection at that moment. So when the server has ended one of a
 * role's connections, the node logs in again with each secret of that role's clients, as they would
 * have to after a direct connection. A client whose secret is refused is disconnected.
 */
import { background } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { loginOf, type RoleLogin } from '../../../engines/postgres/connections/role-login.ts'
import { ServerRefusal } from '../../../postgres-relay/failures/report.ts'
import type { RoleLinks } from '../../../postgres-relay/links/role-links.ts'

/** One command ends many connections, which share one check. */
const GATHER_MS = 50
/** A pooler refuses a password with 08P01. */
const REFUSED_LOGIN = /^(?:28|08P01)/

export interface RoleRechecksDeps {
  readonly linksOf: (database: string, role: RoleLogin) => Pick<RoleLinks, 'logIn'>
  readonly clock: Clock
}

interface Client {
  terminate(): void
}

export class RoleRechecks {
  readonly #deps: RoleRechecksDeps
  /** The clients that wait for a check, by database and secret. */
  readonly #due = new Map<string, Set<Client>>()

  constructor(deps: RoleRechecksDeps) {
    this.#deps = deps
  }

  /** `role` is the login as the client has presented it. */
  add(database: string, role: RoleLogin, client: Client): void {
    const key = `${database} ${loginOf(role)}`
    const clients = this.#due.get(key) ?? new Set()
    if (!this.#due.has(key)) background(this.#check(key, database, role, clients))
    this.#due.set(key, clients.add(client))
  }

  async #check(
    key: string,
    database: string,
    role: RoleLogin,
    clients: Set<Client>,
  ): Promise<void> {
    await pause(this.#deps.clock, GATHER_MS)
    this.#due.delete(key)
    try {
      await this.#deps.linksOf(database, role).logIn(new AbortController().signal)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      // If no server answers, the pool checks the secret before the client's next statement.
      if (error instanceof ServerRefusal && REFUSED_LOGIN.test(error.report['C'] ?? ''))
        for (const client of clients) client.terminate()
    }
  }
}
