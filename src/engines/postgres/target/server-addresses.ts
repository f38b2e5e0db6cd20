/**
 * Lists the endpoints of a URL in the order in which they are tried: each host with TLS, without
 * it, or both, as libpq understands sslmode (manual, "SSL Support").
 */
import { existsSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { homedir } from 'node:os'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { MeshError } from '../../../base/errors.ts'
import type { ConnectionParameters } from './connection-uri.ts'
import type { SslMode } from './parameter-names.ts'

export interface ServerEndpoint {
  /** A name, an address, or the folder of a Unix socket. */
  readonly host: string
  /** The address to connect to (`hostaddr`); null to resolve `host`. */
  readonly address: string | null
  readonly port: number
  readonly tls: ConnectionOptions | null
}

/** Host and port, which tell one server from another. */
export function addressOf({ host, address, port }: ServerEndpoint): string {
  return `${address ?? host}:${port}`
}

const PORT = 5432
/** The attempts for each sslmode, in libpq's order; `null` means without TLS. */
const ORDER: Readonly<Record<SslMode, ReadonlyArray<'tls' | null>>> = {
  disable: [null],
  allow: [null, 'tls'],
  prefer: ['tls', null],
  require: ['tls'],
  'no-verify': ['tls'],
  'verify-ca': ['tls'],
  'verify-full': ['tls'],
}

/** @throws MeshError ERR_OPTION_INVALID, ERR_DATABASE_PATH */
export function endpointsOf(parameters: ConnectionParameters): ServerEndpoint[] {
  const hosts = (parameters['host'] ?? '').split(',')
  const addresses = (parameters['hostaddr'] ?? '').split(',')
  const ports = (parameters['port'] ?? '').split(',')
  const count = Math.max(hosts.length, addresses.length)
  if (ports.length !== 1 && ports.length !== count)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the URL of a database has ${ports.length} ports for ${count} hosts`,
      { nextStep: 'Give one port for all hosts, or one for each.' },
    )
  const mode = (parameters['sslmode'] ?? 'prefer') as SslMode
  // The URL has been checked; a service file and the environment have not.
  if (!Object.hasOwn(ORDER, mode))
    throw new MeshError('ERR_OPTION_INVALID', `sslmode is ${JSON.stringify(mode)}`, {
      nextStep: `Use one of ${Object.keys(ORDER).join(', ')} in PGSSLMODE or the service file.`,
    })
  return Array.from({ length: count }, (_, index) => {
    const address = addresses[index] ?? ''
    const host = hosts[index] ?? ''
    const endpoint = {
      host: host === '' ? (address === '' ? 'localhost' : address) : host,
      address: address === '' ? null : address,
      port: Number((ports.length === 1 ? ports[0] : ports[index]) ?? '') || PORT,
    }
    // A Unix socket has no TLS.
    if (endpoint.host.startsWith('/')) return [{ ...endpoint, tls: null }]
    return ORDER[mode].map((kind) => ({
      ...endpoint,
      tls: kind === null ? null : tlsOptions(parameters, mode, endpoint),
    }))
  }).flat()
}

function tlsOptions(
  parameters: ConnectionParameters,
  mode: SslMode,
  { host, address }: Pick<ServerEndpoint, 'host' | 'address'>,
): ConnectionOptions {
  const root = fileOf(parameters, 'sslrootcert', 'root.crt')
  const hasRoots = root !== null || parameters['sslrootcert'] === 'system'
  // A root certificate makes `require` check the chain, for programs written before verify-ca.
  const checksChain = mode.startsWith('verify') || (mode === 'require' && hasRoots)
  const certificate = fileOf(parameters, 'sslcert', 'postgresql.crt')
  const key = certificate === null ? null : fileOf(parameters, 'sslkey', 'postgresql.key')
  const revoked = fileOf(parameters, 'sslcrl', 'root.crl')
  const lowest = parameters['ssl_min_protocol_version']
  const highest = parameters['ssl_max_protocol_version']
  return {
    rejectUnauthorized: checksChain,
    // The name on the certificate is that of the host; a server name must not be an address.
    ...(address === null || isIP(host) !== 0 ? {} : { servername: host }),
    ...(root === null || !checksChain ? {} : { ca: root }),
    ...(certificate === null ? {} : { cert: certificate }),
    ...(key === null ? {} : { key }),
    ...(revoked === null || !checksChain ? {} : { crl: revoked }),
    ...(lowest === undefined ? {} : { minVersion: lowest as 'TLSv1.2' }),
    ...(highest === undefined ? {} : { maxVersion: highest as 'TLSv1.3' }),
    // `system` trusts every public authority, so the host name must be checked, too.
    ...(mode === 'verify-full' || parameters['sslrootcert'] === 'system'
      ? {}
      : { checkServerIdentity: () => undefined }),
  }
}

/** The file that a parameter names, or libpq's own default where that exists. */
function fileOf(
  parameters: ConnectionParameters,
  name: string,
  defaultName: string,
): string | null {
  const given = parameters[name]
  if (name === 'sslrootcert' && given === 'system') return null
  const path = given ?? join(homedir(), '.postgresql', defaultName)
  if (given === undefined && !existsSync(path)) return null
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    throw new MeshError(
      'ERR_DATABASE_PATH',
      `the file ${path} of ${name} cannot be read: ${(error as Error).message}`,
      { details: { path }, nextStep: `Correct ${name} in the URL of the database.`, cause: error },
    )
  }
}
