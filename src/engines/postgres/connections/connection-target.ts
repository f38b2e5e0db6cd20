/**
 * Parses the URL of a PostgreSQL database. This file does not load `pg`, because nodes without such
 * a database import it, too.
 */
import { MeshError } from '../../../base/errors.ts'
import type { ServerReport } from '../../../mesh/membership/core/types.ts'
import { checkParameters, normalized, parametersOf } from '../target/connection-parameters.ts'
import { parseConnectionUri, type ConnectionParameters } from '../target/connection-uri.ts'
import { isKnown } from '../target/parameter-names.ts'
import {
  addressOf,
  hostsOf,
  type ServerEndpoint,
  type ServerHost,
} from '../target/server-addresses.ts'

export interface ConnectionTarget {
  /** For messages and logs: `user@host:port/database`. */
  readonly shown: string
  /** Parameters of the URL by libpq's names, without `connections` and `passfile`. */
  readonly parameters: ConnectionParameters
  /** Connections in the pool; one more connection watches the server. */
  readonly connectionsMax: number
  /** Present if the URL names no size. The pool then grows for sessions. */
  readonly grows?: true
  /** How long a PostgreSQL client keeps a server connection for itself. */
  readonly pool: 'transaction' | 'session'
  /** Present if PostgreSQL clients log in to the server as their own roles. */
  readonly roles?: 'server'
  /** Present if the node uses all hosts of the URL, instead of the first that answers. */
  readonly servers?: 'all'
  /** The role of read-only users, tokens and peers. Absent: they run as the node's role. */
  readonly reader?: string
  /** Path of the password file; null: PGPASSFILE, `~/.pgpass` or PGPASSWORD. */
  readonly passFile: string | null
  /** Parameters without a meaning here, which may be misspelt. */
  readonly unknown: readonly string[]
  /** The host where the server was found, to which every connection goes. */
  readonly choice: {
    found: FoundServer | null
    watched?: WatchedServer
    moves?: number
    /** Implemented by `ServerDefaults`. */
    defaults?: { readonly epoch: number; forLogin(user: string): Promise<LoginPlan> }
  }
}

/** How a new connection gets the primary's defaults. */
export interface LoginPlan {
  /** Parameters for its login. */
  readonly carried: ReadonlyMap<string, string>
  /** The primary's read-only default, if the connection must report it without having it. */
  readonly readOnly: string | undefined
  /** The connection is outdated once `ServerDefaults.epoch` differs. */
  readonly epoch: number
}

/** The server whose role and positions the node knows. Its address may lead to others, too. */
export interface WatchedServer {
  report(): Pick<ServerReport, 'startedUs' | 'state'> | null
  /** Null while the node knows no primary, and so compares no positions. */
  readonly inUse: object | null
}

export interface FoundServer {
  readonly endpoint: ServerEndpoint
  /** Set with `sslmode=prefer`, where each connection asks for TLS anew. */
  readonly preferred?: {
    /** The same server with TLS. */
    readonly endpoint: ServerEndpoint
    /** Whether the last connection got TLS. */
    isUsed: boolean
  }
  /** How often the address had moved to another server before. */
  readonly moves?: number | undefined
  /** How the server reads a date such as 01/02/2024: MDY, DMY or YMD. Null: unknown. */
  dateOrder: string | null
  /** A pooler in front of the server refuses startup options. */
  readonly refusesOptions: boolean
  /** Starts a new search, because a new session no longer meets the URL's demands. */
  readonly onUnfit?: (error: unknown) => void
}

const CONNECTIONS_MAX_DEFAULT = 10
const CONNECTIONS_MAX = 1000
export const SERVERS_MAX = 64
const FORM =
  'Write postgres://user@host:port/database, with ?connections=10 for the size of the pool and ?passfile=/path for the password.'
const PASSWORD_STEP =
  'Process listings show command lines. Put the password into a file named by ?passfile=/path or PGPASSFILE (mode 0600, lines of host:port:database:user:password), or into PGPASSWORD.'

/**
 * Whether the text is meant as a URL, even in capitals or quotes, with a missing slash or another
 * scheme, or as libpq's keywords. If it were taken for a path, messages would repeat its password.
 */
export function isUrl(path: string): boolean {
  return /^\s*["']?(?:jdbc:|[a-z][a-z0-9+.-]*:\/\/|postgres(?:ql)?:)|\spassword\s*=/i.test(path)
}

/**
 * Parses a database's URL. Errors never repeat the URL, which may hold a password.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function parseConnectionTarget(database: string, url: string): ConnectionTarget {
  const refuse = (what: string, nextStep = FORM): MeshError =>
    new MeshError('ERR_OPTION_INVALID', `the URL of the database ${database} ${what}`, {
      nextStep,
      details: { database },
    })
  let given: ConnectionParameters
  try {
    given = parseConnectionUri(url)
  } catch (error) {
    throw refuse((error as RangeError).message)
  }
  if (holdsPassword(given)) throw refuse('holds a password', PASSWORD_STEP)
  const {
    connections,
    pool = 'transaction',
    roles = 'node',
    servers = 'first',
    reader,
    passfile,
    ...others
  } = given
  const parameters = normalized(others)
  checkParameters(parameters, refuse)
  if (parameters['dbname'] === undefined && parameters['service'] === undefined)
    throw refuse('names no database')
  const connectionsMax =
    connections === undefined
      ? CONNECTIONS_MAX_DEFAULT
      : /^\d{1,4}$/.test(connections)
        ? Number(connections)
        : 0
  if (connectionsMax < 1 || connectionsMax > CONNECTIONS_MAX)
    throw refuse(
      `asks for a pool of ${JSON.stringify(connections)}; it takes 1 to ${CONNECTIONS_MAX} connections`,
    )
  // In URLs for Rails, pool is a size. That only gets a warning.
  const isPoolSize = /^\d+$/.test(pool)
  if (pool !== 'transaction' && pool !== 'session' && !isPoolSize)
    throw refuse('has an unknown pool', 'Use pool=session, or leave it out.')
  if (roles !== 'node' && roles !== 'server')
    throw refuse('has an unknown value of roles', 'Use roles=server, or leave it out.')
  if (servers !== 'first' && servers !== 'all')
    throw refuse('has an unknown value of servers', 'Use servers=all, or leave it out.')
  if (servers === 'all' && (parameters['target_session_attrs'] ?? 'any') !== 'any')
    throw refuse(
      'has both servers=all and target_session_attrs',
      'Leave out target_session_attrs: the node finds the primary itself.',
    )
  if (reader === '') throw refuse('has an empty reader', 'Name a role, or leave it out.')
  if (passfile === '') throw refuse('has an empty passfile')
  return {
    shown: shownOf(parameters),
    parameters,
    connectionsMax,
    ...(connections === undefined && { grows: true }),
    pool: pool === 'session' ? pool : 'transaction',
    ...(roles === 'server' && { roles }),
    ...(servers === 'all' && { servers }),
    ...(reader !== undefined && { reader }),
    passFile: passfile ?? null,
    unknown: [
      ...Object.keys(parameters).filter((name) => !isKnown(name)),
      ...(isPoolSize ? ['pool'] : []),
    ],
    choice: { found: null },
  }
}

/** With a wrong separator before it, a password becomes part of another parameter. */
function holdsPassword(parameters: ConnectionParameters): boolean {
  const isMisplaced = Object.values(parameters).some((value) => /[?&;]password=/i.test(value))
  return isMisplaced || 'password' in parameters || 'sslpassword' in parameters
}

/**
 * Returns a target for each host, by its `host:port`.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function splitTarget(target: ConnectionTarget): Map<string, ConnectionTarget> {
  const hosts = hostsOf(parametersOf(target))
  if (hosts.length > SERVERS_MAX)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the URL of a database lists ${hosts.length} servers`,
      { nextStep: `List at most ${SERVERS_MAX}.` },
    )
  return new Map(hosts.map((one) => [addressOf(one), targetAt(target, one)]))
}

export function targetAt(
  target: ConnectionTarget,
  { host, address, port }: ServerHost,
): ConnectionTarget {
  const parameters = { ...target.parameters, host, hostaddr: address ?? '', port: String(port) }
  const shown = shownOf({ ...parameters, host: address ?? host })
  return { ...target, parameters, shown, choice: { found: null } }
}

/** Returns the target of the role for read-only clients; null without one. */
export function readerTarget({
  reader,
  roles: _,
  ...target
}: ConnectionTarget): ConnectionTarget | null {
  return reader === undefined
    ? null
    : { ...target, parameters: { ...target.parameters, user: reader } }
}

function shownOf({ user, host = '', port = '', dbname, service }: ConnectionParameters): string {
  const ports = port.split(',')
  const hosts = host
    .split(',')
    .map((name, index) => {
      const own = (ports.length === 1 ? ports[0] : ports[index]) ?? ''
      return own === '' || name.startsWith('/') ? name : `${name}:${own}`
    })
    .join(',')
  const endpoint = `${hosts}${dbname === undefined ? '' : `/${dbname}`}`
  return `${user === undefined ? '' : `${user}@`}${endpoint === '' ? `service ${service ?? ''}` : endpoint}`
}
