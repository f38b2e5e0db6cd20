/** The connected PostgreSQL clients of a node. This module loads at the first connection. */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import { isOwnUser } from '../../base/callers/own-user.ts'
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import { isLoopback } from '../../base/net/loopback.ts'
import { sourceOf } from '../listening/client-address.ts'
import { Guesses } from '../listening/guesses.ts'
import type { TlsFiles } from '../listening/tls-files.ts'
import { WarningDigest } from '../listening/warning-digest.ts'
import { hasNoNode } from './login/database-check.ts'
import { ClientConnection, SHUTTING_DOWN, type ConnectionDeps } from './client-connection.ts'
import type { CloseReason, ConnectionMetrics } from './connection-metrics.ts'
import { EngineSession } from '../../postgres-emulation/engine-session/engine-session.ts'
import { SessionError } from '../../postgres-protocol/session-error.ts'
import type { PostgresInspection } from './inspection.ts'
import { ConnectionSlots } from './limits/connection-slots.ts'
import { MessageMemory } from './limits/message-memory.ts'
import { RoleLinks } from '../../postgres-relay/links/role-links.ts'
import type { LoginRules, LoginWay } from './login/login-machine.ts'
import { RoleRechecks } from './login/role-rechecks.ts'
import { createVerifier } from './login/scram.ts'
import { databaseRefusal, rightsOf, type PostgresUsers } from './login/users.ts'
import type { Login, ClientSession } from '../../postgres-protocol/session.ts'
import type { EmulationDeps } from '../../postgres-emulation/inspection.ts'
import type { RelayDeps } from '../../postgres-relay/inspection.ts'
import { RelaySession } from '../../postgres-relay/relay-session.ts'
import { TlsUpgrade } from './tls-upgrade.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { ListedClient } from './steering/listed-client.ts'

const NONCE_BYTES = 18

export interface ClientsDeps {
  readonly inspection: PostgresInspection
  readonly users: PostgresUsers
  /** Null if the system recognizes the node's own user. */
  readonly ownerSecret: string | null
  readonly observer: ConnectionMetrics
}

export class Clients {
  readonly #deps: ClientsDeps
  readonly #connections = new Set<ClientConnection>()
  readonly #memory = new MessageMemory()
  readonly #slots: ConnectionSlots
  readonly #guesses: Guesses
  readonly #decoySecret: Uint8Array
  readonly #ownerSecret: LoginRules['ownerSecret']
  readonly #rechecks: RoleRechecks
  readonly #warnings: WarningDigest
  #unlogged: Partial<Record<CloseReason, number>> = {}
  #tls: TlsUpgrade | null = null
  #isDraining = false

  constructor(deps: ClientsDeps) {
    const { inspection, users } = deps
    const { clock, log, options } = inspection
    this.#deps = deps
    this.#slots = new ConnectionSlots({ max: options.postgres.connectionsMax, clock })
    this.#guesses = new Guesses(clock)
    this.#decoySecret = users.decoySecret ?? randomBytes(32)
    this.#ownerSecret = deps.ownerSecret === null ? null : secretOf(deps.ownerSecret)
    this.#rechecks = new RoleRechecks({ linksOf: this.#linksOf, clock })
    this.#warnings = new WarningDigest(clock, () => {
      const reasons = Object.entries(this.#unlogged).map(([reason, count]) => `${count} ${reason}`)
      log.warn(
        { ...this.#unlogged, open: this.#connections.size },
        `Closed connections of PostgreSQL clients (${reasons.join(', ')}); docs/METRICS.md explains the reasons at reedbase_postgres_connections_closed`,
      )
      this.#unlogged = {}
    })
    users.observe?.({ handleRightsChanged: (user) => this.#endSessionsOf(user) })
  }

  readonly #linksOf: ConnectionDeps['linksOf'] = (database, role) =>
    new RoleLinks({ targets: this.#deps.inspection.postgresServers, database, role })

  /** Sets the certificate for new connections; null turns TLS off. */
  useTls(files: TlsFiles | null): void {
    this.#tls = files === null ? null : new TlsUpgrade(files)
  }

  /** A client of the Unix socket counts as one on loopback, and gets no TLS. */
  accept(socket: Socket, isUnix = false): void {
    const address = isUnix ? '127.0.0.1' : socket.remoteAddress
    // The client has disconnected already.
    if (address === undefined || socket.destroyed) {
      socket.destroy()
      return
    }
    const { inspection } = this.#deps
    const source = sourceOf(address)
    const tls = isUnix ? null : this.#tls
    const deps: Omit<ConnectionDeps, 'services'> = {
      rules: this.#rulesFor(source, tls !== null),
      memory: this.#memory,
      clock: inspection.clock,
      isOwnUser: () => isOwnUser(socket),
      admit: (connection, login) => this.#admit(connection, login, source),
      linksOf: this.#linksOf,
      rechecks: this.#rechecks,
      openSession: (deps) => {
        const rights = this.#rightsOf(deps.login, deps.role !== undefined)
        listed.isProved = rights.credential !== undefined
        listed.session = openSession({ ...deps, inspection, rights })
        return listed.session
      },
      secure: async (plain, isDirect) => await (tls as TlsUpgrade).secure(plain, isDirect),
      handleEnd: (reason, text) => this.#handleEnd(reason, text, source),
      handleWrongPassword: () => this.#guesses.handleWrong(source),
      handleClosed: () => this.#forget(listed),
    }
    const listed: ListedClient = new ListedClient(
      inspection,
      (services) => new ClientConnection(socket, { ...deps, services }),
    )
    const { connection } = listed
    inspection.listedClients.add(listed)
    this.#connections.add(connection)
    this.#slots.add(connection)
  }

  /** Waits up to `boundMs` for open transactions, then ends the sessions. */
  async drain(boundMs: number): Promise<void> {
    this.#isDraining = true
    const signal = AbortSignal.timeout(boundMs)
    await Promise.all([...this.#connections].map((connection) => connection.drain(signal)))
  }

  close(): void {
    this.#isDraining = true
    for (const connection of this.#connections) connection.stop()
    this.#slots.close()
    this.#warnings.close()
  }

  #admit(connection: ClientConnection, login: Login, source: string): ReportFields | null {
    if (this.#isDraining) return SHUTTING_DOWN
    const isUser = !connection.isRole && !connection.isOwner
    if (isUser && this.#deps.users.verifierOf(login.user) === null)
      return { C: '28000', M: `user "${login.user}" was removed during the login` }
    const refusal = databaseRefusal(
      rightsOf(this.#deps.users, login.user, connection.isRole),
      login,
    )
    if (refusal !== null) return refusal
    const application = applicationOf(login)
    if (!this.#slots.admit(connection, `${source} ${login.user} ${application}`))
      return {
        C: '53300',
        M: 'sorry, too many clients already',
        H: 'Close connections that are not used, or raise postgres.connectionsMax of the node. One program may have half of them.',
      }
    this.#deps.observer.handleLogin(application)
    return null
  }

  #forget(listed: ListedClient): void {
    const { connection } = listed
    this.#deps.inspection.listedClients.delete(listed)
    this.#connections.delete(connection)
    this.#slots.delete(connection)
    if (connection.login !== null) this.#deps.observer.handleLogout(applicationOf(connection.login))
  }

  #handleEnd(reason: CloseReason, text: string, source: string): void {
    const { inspection, observer } = this.#deps
    observer.handleEnd(reason)
    inspection.log.debug({ reason, text, source }, 'closed the connection of a PostgreSQL client')
    if (reason === 'stopped') return
    this.#unlogged[reason] = (this.#unlogged[reason] ?? 0) + 1
    this.#warnings.handleEvent()
  }

  /** Returns the client's rights. Even unlimited rights name the client, for the query log. */
  #rightsOf(login: Login, isRole: boolean): ClientRights {
    const { user } = login
    const application = applicationOf(login)
    return {
      ...(rightsOf(this.#deps.users, user, isRole) ?? {
        client: user,
        databases: 'all',
        writes: true,
      }),
      // A role shares its statements with the user of its name, as it shares that user's limits.
      ...(isRole ? { credential: 'user', isRole } : {}),
      ...(application === '' ? {} : { application }),
    }
  }

  #endSessionsOf(user: string): void {
    for (const connection of this.#connections)
      if (connection.login?.user === user)
        connection.stop({ C: '57P01', M: `the rights of user "${user}" have changed` })
  }

  /** Once there are users, the node's own Unix user needs a password too. */
  #wayOf(database: string, user: string, isLocal: boolean): LoginWay {
    const { users, inspection } = this.#deps
    const servers = inspection.postgresServers
    if (servers.hasServerRoles(database)) return 'role'
    // Roles reach a node from other hosts only where its operator has asked for that.
    if (!isLocal) return 'user'
    const hasRoles = servers.serves(database)
    if (users.isEmpty) return hasRoles ? 'owner-or-role' : 'owner'
    return hasRoles && users.verifierOf(user) === null ? 'role' : 'user'
  }

  #rulesFor(source: string, offersTls: boolean): LoginRules {
    const { users, inspection } = this.#deps
    const isLocal = isLoopback(source)
    return {
      offersTls,
      needsTls: !isLocal,
      wayOf: (database, user) => this.#wayOf(database, user, isLocal),
      verifierOf: (user) => users.verifierOf(user),
      ownerSecret: this.#ownerSecret,
      // While a database has no node, nobody knows how its clients log in.
      mustFind: (database) =>
        inspection.postgresClients.lookup.covers(database) ||
        hasNoNode(inspection.postgresServers.ownerOf(database)),
      // A server that asks for no password trusts the node beside it, and no other node.
      passesTrust: (database) =>
        isLocal &&
        users.isEmpty &&
        inspection.postgresServers.ownerOf(database).catalogEngine !== undefined,
      // Loopback is not throttled: a proxy there may stand for all clients, and one guesser would
      // lock out the others.
      waitMs: () => (isLocal ? null : this.#guesses.waitMs(source)),
      createNonce: () => randomBytes(NONCE_BYTES).toString('base64'),
      decoySaltOf: (user) => createHmac('sha256', this.#decoySecret).update(user).digest(),
    }
  }
}

function secretOf(secret: string): LoginRules['ownerSecret'] {
  const bytes = Buffer.from(secret)
  return {
    verifier: createVerifier(secret),
    is: (text) =>
      Buffer.byteLength(text) === bytes.length && timingSafeEqual(Buffer.from(text), bytes),
  }
}

function applicationOf({ settings }: Login): string {
  return settings.get('application_name') ?? ''
}

/**
 * Opens the kind of session that fits the database.
 * @throws SettingError on a wrong setting in the startup packet; SessionError
 */
function openSession(deps: RelayDeps & EmulationDeps): ClientSession {
  const { database } = deps.login
  const servers = deps.inspection.postgresServers
  // Any other session would run the statements of a role as the node's role.
  if (deps.role !== undefined) return new RelaySession(deps)
  if (servers.hasServerRoles(database))
    throw new SessionError(
      '57P03',
      `this node has learned only during the login that database "${database}" has roles=server`,
      { hint: 'Connect again.' },
    )
  return servers.serves(database) ? new RelaySession(deps) : new EngineSession(deps)
}
