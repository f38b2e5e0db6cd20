/**
 * Configures the `pg` client: values arrive as text, in formats that do not depend on the server's
 * settings. The time zone stays the server's, since it decides what a local time means.
 */
import { existsSync } from 'node:fs'
import { isIP, Socket } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import type { ConnectionParameters } from '../target/connection-uri.ts'
import { connectFirst } from '../../../base/net/connect-first.ts'
import { resolveName } from '../../../base/net/resolve-name.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { directSocket } from '../../../base/streams/direct-socket.ts'
import { codeOf } from '../error-fields.ts'
import { parametersOf } from '../target/connection-parameters.ts'
import type { SessionAttributes } from '../target/parameter-names.ts'
import {
  addressOf,
  endpointsOf,
  renewedTls,
  type ServerEndpoint,
} from '../target/server-addresses.ts'
import { guardLogin, keepServerName } from './connection-guard.ts'
import type { ConnectionTarget, FoundServer } from './connection-target.ts'
import { offersTls } from './offers-tls.ts'
import { readPassFile } from './pass-file.ts'
import { passwordOf, type RoleLogin, untrustedError, verdictOf } from './role-login.ts'
import { useOwnProof } from './scram-client.ts'
import {
  type Ask,
  checkRole,
  checkSettings,
  dateOrderIn,
  isFormat,
  startupOptions,
} from './session-check.ts'
import { isFull } from './role-login.ts'
import { newSeed } from './reseed.ts'
import { homeFolder, systemUserName } from '../target/system-user.ts'

const CONNECT_TIMEOUT_MS = 5_000
const PASSWORD_REQUESTS = [
  'authenticationCleartextPassword',
  'authenticationMD5Password',
  'authenticationSASL',
]

/** Turns off the value parsers of `pg`: columns are built from the text. */
export const asText: pg.CustomTypesConfig = { getTypeParser: () => (value: string) => value }

/** Parts of the client that its type definitions leave out. */
interface ClientInternals {
  getStartupConf(): Record<string, string>
}
const internals = pg.Client.prototype as unknown as ClientInternals

export interface MeshClientConfig extends pg.ClientConfig {
  /** Logs in with these instead of a password. */
  readonly keys?: RoleLogin['keys']
  readonly found: FoundServer
  readonly parameters: ConnectionParameters
  /** Leaves the server's DateStyle unchanged, so that it can be read. */
  readonly keepsDateStyle?: boolean
  /** Leaves the encoding to the server, too. The client can then read only ASCII. */
  readonly keepsEncoding?: boolean
  /** The primary's defaults that a replica lacks, by names in lower case. */
  readonly carried?: ReadonlyMap<string, string>
}

export function userOf(target: ConnectionTarget, parameters = parametersOf(target)): string {
  return parameters['user'] ?? systemUserName()
}

/** Configures a client for the endpoint where the server was found, or else the URL's first. */
export function clientConfig(
  target: ConnectionTarget,
  found: FoundServer | null = target.choice.found,
): MeshClientConfig {
  const parameters = parametersOf(target)
  const endpoint = found?.endpoint ?? (endpointsOf(parameters)[0] as ServerEndpoint)
  const { host, address, port } = endpoint
  const tls = renewedTls(found?.preferred?.endpoint ?? endpoint, parameters)
  const user = userOf(target, parameters)
  const database = parameters['dbname'] ?? user
  const binding = parameters['channel_binding']
  return {
    host: address ?? host,
    port,
    user,
    database,
    password: () => passwordFor(target, { host, port, user, database }, parameters),
    ssl: tls ?? false,
    ...(tls === null ? { stream: directSocket } : {}),
    // Always set, or `pg` would read PGSSLNEGOTIATION by itself.
    sslnegotiation:
      tls !== null && parameters['sslnegotiation'] === 'direct' ? 'direct' : 'postgres',
    options: startupOptions(parameters),
    application_name: parameters['application_name'] ?? 'reedbase-mesh',
    connectionTimeoutMillis: Number(parameters['connect_timeout']) * 1_000 || CONNECT_TIMEOUT_MS,
    keepAlive: true,
    // The system's default of two hours would leave a session waiting for a lost answer.
    keepAliveInitialDelayMillis: 5_000,
    types: asText,
    ...(binding === 'require' || binding === 'prefer' ? { enableChannelBinding: true } : {}),
    parameters,
    found: found ?? {
      endpoint: { host, address, port, tls },
      dateOrder: null,
      refusesOptions: false,
    },
  }
}

/** Configures a client for sessions, which get the server's defaults, not the node's formats. */
export function sessionConfig(target: ConnectionTarget): MeshClientConfig {
  const config = clientConfig(target)
  // A space keeps `pg` from reading PGOPTIONS.
  const options = startupOptions(config.parameters, false) || ' '
  return { ...config, options, keepsDateStyle: true, keepsEncoding: true }
}

/** Configures a client for a role. It gets none of the node's secrets: no password, no key. */
export function roleConfig(target: ConnectionTarget, role: RoleLogin): MeshClientConfig {
  const config = sessionConfig(target)
  const { ssl } = config
  return {
    ...config,
    user: role.user,
    password: () => passwordOf(role),
    keys: role.keys,
    ssl: typeof ssl === 'object' && {
      ...ssl,
      cert: undefined,
      key: undefined,
      passphrase: undefined,
    },
  }
}

/** Path of the password file that libpq would use; null when there is none. */
function defaultPassFile(): string | null {
  const { PGPASSFILE } = process.env
  if (PGPASSFILE !== undefined && PGPASSFILE !== '') return PGPASSFILE
  const path = join(homeFolder(), '.pgpass')
  return existsSync(path) ? path : null
}

async function passwordFor(
  { passFile }: ConnectionTarget,
  key: Parameters<typeof readPassFile>[1],
  parameters: ConnectionParameters,
): Promise<string> {
  const given = parameters['password'] ?? process.env['PGPASSWORD'] ?? ''
  if (passFile === null && given !== '') return given
  const path = passFile ?? parameters['passfile'] ?? defaultPassFile()
  const found = path === null ? null : await readPassFile(path, key)
  if (found !== null) return found
  throw Object.assign(
    new Error(
      `the server asks for the password of ${key.user}, and ${path === null ? 'none is configured' : `no line of ${path} fits`}`,
    ),
    { code: '28P01' },
  )
}

function styleOf(dateOrder: string | null): string {
  return dateOrder === null ? 'ISO' : `ISO, ${dateOrder}`
}

/**
 * Clears a session's settings, locks and temporary tables. Behind a pooler the session returns to
 * the pooler's own settings, so DateStyle is set again.
 */
export async function clearSession(client: pg.ClientBase): Promise<void> {
  await client.query('DISCARD ALL')
  await client.query(`SELECT pg_catalog.setseed(${newSeed()})`)
  if (client instanceof MeshClient && client.isPooled)
    await client.query(`SET DateStyle = '${client.dateStyle}'`)
}

/**
 * Returns SQL to append to the end of a transaction. A transaction pooler would pass on what a
 * function has left, before `clearSession` could remove it.
 */
export function clearingAtEnd(client: pg.ClientBase): string {
  return client instanceof MeshClient && client.isShared
    ? '; SET SESSION AUTHORIZATION DEFAULT; RESET ALL; CLOSE ALL; UNLISTEN *; DISCARD TEMP; SELECT pg_catalog.pg_advisory_unlock_all()'
    : ''
}

/** Replaces the startup packet of `pg`, which always asks for UTF8. */
function omitEncoding(connection: pg.Connection): void {
  const startup = (parameters: Record<string, string>): void => {
    const packet = Buffer.from(`size\0\x03\0\0${Object.entries(parameters).flat().join('\0')}\0\0`)
    packet.writeInt32BE(packet.length)
    connection.stream.write(packet)
  }
  Object.assign(connection, { startup })
}

/** Extends the `pg` client with behaviour that its configuration cannot express. */
export class MeshClient extends pg.Client {
  readonly #config: MeshClientConfig
  /** The process ID that the server or pooler has reported; `pg` sets it. */
  declare readonly processID: number | null
  /** A pooler stands between it and the server. */
  isPooled = false
  /** Whether the pooler gives the server's session to others between two transactions. */
  isShared = false
  /** Set while the client looks for the address of a name, before `pg` knows of a connection. */
  #search: AbortController | null = null
  #isNegotiating = false

  constructor(config: MeshClientConfig) {
    super(config)
    this.#config = config
    keepServerName(this.connection)
    guardLogin(this.connection, config.parameters)
    useOwnProof(this, config.connectionTimeoutMillis ?? CONNECT_TIMEOUT_MS, config.keys)
    if (config.keepsEncoding === true) omitEncoding(this.connection)
  }

  get found(): FoundServer {
    return this.#config.found
  }

  /** Connects as libpq does: the timeout begins after the look-up, and each address has its own. */
  override async connect(): Promise<this> {
    const { preferred } = this.#config.found
    if (preferred !== undefined) {
      this.#isNegotiating = true
      await this.#negotiate(preferred)
      this.#isNegotiating = false
    } else if (!this.host.startsWith('/') && isIP(this.host) === 0)
      await this.#dial(this.#config.ssl !== false)
    await super.connect()
    return this
  }

  override async end(): Promise<void> {
    this.#search?.abort(new Error('Connection terminated'))
    if (this.#isNegotiating) this.connection.stream.destroy()
    await super.end()
  }

  /** Uses TLS if the server offers it now, and accepts this login with it. */
  async #negotiate(preferred: NonNullable<FoundServer['preferred']>): Promise<void> {
    const { found, connectionTimeoutMillis: timeoutMs = CONNECT_TIMEOUT_MS } = this.#config
    const { isUsed } = preferred
    const isOffered = await offersTls(await this.#dial(isUsed), timeoutMs)
    if (isOffered && isUsed) {
      // `pg` then begins with the handshake, and does not ask again.
      for (const part of [this, this.connection]) Object.assign(part, { sslNegotiation: 'direct' })
      return
    }
    let usesTls = false
    if (isOffered) {
      // A client of `pg` logs in only once, so another one learns whether pg_hba.conf allows TLS.
      const asked = this.connection.stream
      const { preferred: _, ...fixed } = found
      const trial = new MeshClient({ ...this.#config, found: fixed }).on('error', () => undefined)
      usesTls = await trial.connect().then(
        () => true,
        (error: unknown) => codeOf(error) !== '28000',
      )
      await trial.end()
      await this.#dial(usesTls).finally(() => asked.destroy())
    }
    preferred.isUsed = usesTls
    if (!usesTls) for (const part of [this, this.connection]) Object.assign(part, { ssl: false })
  }

  /** Gives `pg` a socket that is connected already. */
  async #dial(isForTls: boolean): Promise<Socket> {
    const { connection, port } = this
    const { connectionTimeoutMillis: timeoutMs = CONNECT_TIMEOUT_MS } = this.#config
    const search = (this.#search = new AbortController())
    // Callers cut a client by destroying its socket.
    const unused = connection.stream.once('close', () => {
      search.abort(new Error('Connection terminated'))
    })
    const lookup = { clock: systemClock, signal: search.signal }
    const createSocket = isForTls ? (): Socket => new Socket() : directSocket
    const addresses = isIP(this.host) === 0 ? await resolveName(this.host, lookup) : [this.host]
    const attempts = { ...lookup, port, timeoutMs, createSocket }
    const { socket, address } = await connectFirst(addresses, attempts)
    if (unused.destroyed || search.signal.aborted) {
      socket.destroy()
      throw new Error('Connection terminated')
    }
    this.#search = null
    socket.connect = (): Socket => {
      process.nextTick(() => socket.emit('connect'))
      return socket
    }
    Object.assign(connection, { stream: socket })
    // A cancel request must reach this very server, without another look-up.
    this.host = address
    return socket
  }

  /** Returns a client for a second connection with the same login. */
  another(): MeshClient {
    return new MeshClient(this.#config)
  }

  /** Runs a query of the login, within the timeout for connecting. */
  readonly ask: Ask = async (text, values = []) => {
    const query_timeout = this.#config.connectionTimeoutMillis
    const query = { text, values, rowMode: 'array' as const, query_timeout }
    return (await this.query<Array<string | null>>(query)).rows
  }

  /**
   * Connects to the server that the search has found, and checks the session again: the address may
   * lead to several servers, and a server's role and settings may change.
   */
  async connectChecked(): Promise<void> {
    const { found, parameters } = this.#config
    await this.connect()
    try {
      await checkRole(this.ask, (parameters['target_session_attrs'] ?? 'any') as SessionAttributes)
      if (found.refusesOptions) await checkSettings(this.ask, parameters)
    } catch (error) {
      found.onUnfit?.(error)
      throw error
    }
  }

  /**
   * Connects with a `roleConfig`. A role's own settings say nothing about the server, so the checks
   * of `connectChecked` do not apply.
   * @throws MeshError if the login is refused; the network's error
   */
  async connectAs(role: RoleLogin): Promise<void> {
    const server = { asksForPassword: false }
    for (const request of PASSWORD_REQUESTS)
      this.connection.once(request, () => {
        server.asksForPassword = true
      })
    try {
      await this.connect()
    } catch (error) {
      // The pool may make room, and try again.
      throw isFull(error) ? error : verdictOf(error)
    }
    if (!server.asksForPassword && !role.mayBeTrusted) throw untrustedError(role)
  }

  /** Overrides an internal method of `pg`. */
  getStartupConf(): Record<string, string> {
    const { found, keepsDateStyle, carried = new Map<string, string>() } = this.#config
    const { refusesOptions } = found
    const dateOrder = dateOrderIn(carried.get('datestyle')) ?? found.dateOrder
    const { options, ...startup } = internals.getStartupConf.call(this)
    return {
      ...Object.fromEntries([...carried].filter(([name]) => keepsDateStyle || !isFormat(name))),
      ...startup,
      ...(refusesOptions || (options ?? '').trim() === '' ? {} : { options }),
      // Send DateStyle outside `options`, because poolers track it for each client.
      ...(keepsDateStyle === true ? {} : { DateStyle: styleOf(dateOrder) }),
    }
  }

  /** Whether it is connected to the server that the watch has found last. */
  leadsTo(found: FoundServer | null): boolean {
    if (found === null || found === this.#config.found) return true
    if (found.moves !== this.#config.found.moves) return false
    return addressOf(found.endpoint) === addressOf(this.#config.found.endpoint)
  }

  get dateStyle(): string {
    return styleOf(this.#config.found.dateOrder)
  }
}
