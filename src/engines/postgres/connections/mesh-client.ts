/**
 * Configures the `pg` client: values arrive as text, in formats that do not depend on the server's
 * settings. The time zone stays the server's, since it decides what a local time means.
 */
import { existsSync } from 'node:fs'
import { homedir, userInfo } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import type { ConnectionParameters } from '../target/connection-uri.ts'
import { directSocket } from '../../../base/streams/direct-socket.ts'
import { PARAMETERS } from '../target/parameter-names.ts'
import { addressOf, endpointsOf, type ServerEndpoint } from '../target/server-addresses.ts'
import { readService } from '../target/service-file.ts'
import type { ConnectionTarget, FoundServer } from './connection-target.ts'
import { readPassFile } from './pass-file.ts'

/** Session settings, sent as startup options so that RESET returns to them. */
const SESSION = {
  IntervalStyle: 'postgres',
  bytea_output: 'hex',
  extra_float_digits: '1',
} as const
/** Settings of the server that a URL may change, as `pg` takes them. */
const SERVER_SETTINGS = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout']
const CONNECT_TIMEOUT_MS = 5_000

/** Turns off the value parsers of `pg`: columns are built from the text. */
export const asText: pg.CustomTypesConfig = { getTypeParser: () => (value: string) => value }

/** Parts of the client that its type definitions leave out. */
interface ClientInternals {
  getStartupConf(): Record<string, string>
  _handleAuthSASL(message: { readonly mechanisms: readonly string[] }): void
  _handleBackendKeyData(message: unknown): void
}
const internals = pg.Client.prototype as unknown as ClientInternals

export interface MeshClientConfig extends pg.ClientConfig {
  readonly found: FoundServer
  readonly needsChannelBinding: boolean
  /** Leaves the server's DateStyle unchanged, so that it can be read. */
  readonly keepsDateStyle?: boolean
}

/**
 * Returns the URL's parameters, completed by its service and then the environment, as in libpq.
 * @throws MeshError ERR_DATABASE_PATH
 */
export function parametersOf(
  { parameters }: Pick<ConnectionTarget, 'parameters'>,
  env: Readonly<NodeJS.ProcessEnv> = process.env,
): ConnectionParameters {
  const service = parameters['service'] ?? env['PGSERVICE'] ?? ''
  const defaults: Record<string, string> = {}
  for (const [name, variable] of Object.entries(PARAMETERS)) {
    const value = variable === null ? undefined : env[variable]
    if (value !== undefined && value !== '') defaults[name] = value
  }
  return { ...defaults, ...(service === '' ? {} : readService(service, env)), ...parameters }
}

/** Configures a client for the endpoint where the server was found, or else the URL's first. */
export function clientConfig(
  target: ConnectionTarget,
  found: FoundServer | null = target.choice.found,
): MeshClientConfig {
  const parameters = parametersOf(target)
  const { host, address, port, tls } =
    found?.endpoint ?? (endpointsOf(parameters)[0] as ServerEndpoint)
  const user = parameters['user'] ?? userInfo().username
  const database = parameters['dbname'] ?? user
  const settings = [
    ...SERVER_SETTINGS.flatMap((name) => {
      const value = parameters[name]
      return value === undefined ? [] : [[name, value] as const]
    }),
    ...Object.entries(SESSION),
  ].map(([name, value]) => `-c ${name}=${value}`)
  const binding = parameters['channel_binding']
  return {
    host: address ?? host,
    port,
    user,
    database,
    password: () => passwordFor(target, { host, port, user, database }, parameters),
    ssl: tls ?? false,
    ...(tls === null ? { stream: directSocket } : {}),
    ...(tls !== null && parameters['sslnegotiation'] === 'direct'
      ? { sslnegotiation: 'direct' }
      : {}),
    options: [parameters['options'] ?? '', ...settings].join(' ').trim(),
    application_name: parameters['application_name'] ?? 'reedbase-mesh',
    connectionTimeoutMillis: Number(parameters['connect_timeout']) * 1_000 || CONNECT_TIMEOUT_MS,
    keepAlive: true,
    types: asText,
    ...(binding === 'require' || binding === 'prefer' ? { enableChannelBinding: true } : {}),
    needsChannelBinding: binding === 'require',
    found: found ?? {
      endpoint: { host, address, port, tls },
      dateOrder: null,
      refusesOptions: false,
    },
  }
}

/** Path of the password file that libpq would use; null when there is none. */
function defaultPassFile(): string | null {
  const { PGPASSFILE } = process.env
  if (PGPASSFILE !== undefined && PGPASSFILE !== '') return PGPASSFILE
  const path = join(homedir(), '.pgpass')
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
  if (client instanceof MeshClient && client.isPooled)
    await client.query(`SET DateStyle = '${client.dateStyle}'`)
}

/** Extends the `pg` client with behaviour that its configuration cannot express. */
export class MeshClient extends pg.Client {
  readonly #config: MeshClientConfig
  #isBound = false
  /** A pooler stands between it and the server. */
  isPooled = false

  constructor(config: MeshClientConfig) {
    super(config)
    this.#config = config
  }

  /** Overrides an internal method of `pg`. */
  getStartupConf(): Record<string, string> {
    const { found, keepsDateStyle } = this.#config
    const { dateOrder, refusesOptions } = found
    const { options, ...startup } = internals.getStartupConf.call(this)
    return {
      ...startup,
      ...(refusesOptions || options === undefined ? {} : { options }),
      // Send DateStyle outside `options`, because poolers track it for each client.
      ...(keepsDateStyle === true ? {} : { DateStyle: styleOf(dateOrder) }),
    }
  }

  /** Whether it is connected to the server that the watch has found last. */
  leadsTo(found: FoundServer | null): boolean {
    return found === null || addressOf(found.endpoint) === addressOf(this.#config.found.endpoint)
  }

  get dateStyle(): string {
    return styleOf(this.#config.found.dateOrder)
  }

  /** Overrides an internal method of `pg`. */
  _handleAuthSASL(message: { readonly mechanisms: readonly string[] }): void {
    this.#isBound = message.mechanisms.includes('SCRAM-SHA-256-PLUS')
    if (this.#isBound || !this.#config.needsChannelBinding)
      internals._handleAuthSASL.call(this, message)
    else this.#refuseUnbound()
  }

  /** Overrides an internal method of `pg`, which runs after every kind of login. */
  _handleBackendKeyData(message: unknown): void {
    internals._handleBackendKeyData.call(this, message)
    if (this.#config.needsChannelBinding && !this.#isBound) this.#refuseUnbound()
  }

  #refuseUnbound(): void {
    const { connection } = this as unknown as { readonly connection: pg.Connection }
    connection.emit(
      'error',
      new Error('channel_binding=require: the server logs in without channel binding'),
    )
  }
}

/** Returns a client class that connects to wherever the target's server was last found. */
export function clientClass(target: ConnectionTarget): new (config?: pg.ClientConfig) => pg.Client {
  return class extends MeshClient {
    constructor() {
      super(clientConfig(target))
    }
  }
}
