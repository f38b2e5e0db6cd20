/**
 * Lists the endpoints of a URL in the order in which they are tried: each host with TLS, without
 * it, or both, as libpq understands sslmode (manual, "SSL Support").
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { createSecureContext, type ConnectionOptions } from 'node:tls'
import { MeshError } from '../../../base/errors.ts'
import type { ConnectionParameters } from './connection-uri.ts'
import { TLS_VERSIONS, type SslMode } from './parameter-names.ts'
import { homeFolder } from './system-user.ts'

export interface ServerEndpoint {
  /** A name, an address, or the folder of a Unix socket. */
  readonly host: string
  /** The address to connect to (`hostaddr`); null to resolve `host`. */
  readonly address: string | null
  readonly port: number
  readonly tls: ConnectionOptions | null
}

export type ServerHost = Omit<ServerEndpoint, 'tls'>

/** Host and port, which tell one server from another. */
export function addressOf({ host, address, port }: ServerHost): string {
  return `${address ?? host}:${port}`
}

const PORT = 5432
/** The name that `openssl rehash` gives a revocation list. */
const HASHED_LIST = /^[0-9a-f]{8}\.r\d+$/
const PEM_LIST = /-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/g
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

/** Takes checked parameters. @throws MeshError ERR_OPTION_INVALID */
export function hostsOf(parameters: ConnectionParameters): ServerHost[] {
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
  return Array.from({ length: count }, (_, index) => {
    const address = addresses[index] ?? ''
    const host = hosts[index] ?? ''
    return {
      host: host === '' ? (address === '' ? 'localhost' : address) : host,
      address: address === '' ? null : address,
      port: Number((ports.length === 1 ? ports[0] : ports[index]) ?? '') || PORT,
    }
  })
}

/** Takes checked parameters. @throws MeshError ERR_OPTION_INVALID, ERR_DATABASE_PATH */
export function endpointsOf(parameters: ConnectionParameters): ServerEndpoint[] {
  const mode = (parameters['sslmode'] ?? 'prefer') as SslMode
  return hostsOf(parameters).flatMap((endpoint): ServerEndpoint[] => {
    // A Unix socket has no TLS.
    if ((endpoint.address ?? endpoint.host).startsWith('/')) {
      if ((parameters['requirepeer'] ?? '') === '') return [{ ...endpoint, tls: null }]
      throw new MeshError(
        'ERR_OPTION_INVALID',
        'requirepeer is set, but a node cannot tell which user is behind a Unix socket',
        {
          nextStep: 'Leave out requirepeer, and let only the server write to the socket’s folder.',
        },
      )
    }
    return ORDER[mode].map((kind) => ({
      ...endpoint,
      tls: kind === null ? null : tlsOptions(parameters, mode, endpoint.host),
    }))
  })
}

const lastUsable = new WeakMap<ServerEndpoint, ConnectionOptions>()

/** Reads the TLS files of an endpoint again, so that renewed ones count for a new connection. */
export function renewedTls(
  endpoint: ServerEndpoint,
  parameters: ConnectionParameters,
): ConnectionOptions | null {
  const last = lastUsable.get(endpoint) ?? endpoint.tls
  if (last === null) return null
  try {
    const tls = tlsOptions(parameters, parameters['sslmode'] as SslMode, endpoint.host)
    const files = ['ca', 'cert', 'key', 'crl'] as const
    // A default file that has gone must not switch its check off.
    if (files.some((name) => (last[name]?.length ?? 0) > 0 && (tls[name]?.length ?? 0) === 0))
      return last
    if (tls.cert !== last.cert || tls.key !== last.key) createSecureContext(tls)
    lastUsable.set(endpoint, tls)
    return tls
  } catch {
    // During a renewal a file may be missing, or the key may not fit the certificate yet.
    return last
  }
}

function tlsOptions(
  parameters: ConnectionParameters,
  mode: SslMode,
  host: string,
): ConnectionOptions {
  const { sslrootcert, sslcertmode, sslpassword, sslsni = '1' } = parameters
  const root = sslrootcert === 'system' ? null : fileOf(parameters, 'sslrootcert', 'root.crt')
  // A root certificate makes `require` check the chain, for programs written before verify-ca.
  const checksChain = mode.startsWith('verify') || (mode === 'require' && root !== null)
  const certificate =
    sslcertmode === 'disable' ? null : fileOf(parameters, 'sslcert', 'postgresql.crt')
  const key = certificate === null ? null : fileOf(parameters, 'sslkey', 'postgresql.key')
  const lowest = TLS_VERSIONS.find((name) => name === parameters['ssl_min_protocol_version'])
  const highest = TLS_VERSIONS.find((name) => name === parameters['ssl_max_protocol_version'])
  return {
    rejectUnauthorized: checksChain,
    // The certificate must name the host, not `hostaddr`. A server name must not be an address.
    host,
    ...(sslsni.startsWith('1') && isIP(host) === 0 ? { servername: host } : {}),
    ...(root === null || !checksChain ? {} : { ca: root }),
    ...(checksChain ? { crl: revocationLists(parameters) } : {}),
    ...(certificate === null ? {} : { cert: certificate }),
    ...(key === null ? {} : { key }),
    ...(sslpassword === undefined ? {} : { passphrase: sslpassword }),
    ...(lowest === undefined ? {} : { minVersion: lowest }),
    ...(highest === undefined ? {} : { maxVersion: highest }),
    ...(mode === 'verify-full' ? {} : { checkServerIdentity: () => undefined }),
  }
}

/** Returns each list on its own, because Node.js reads only the first one of a text. */
function revocationLists(parameters: ConnectionParameters): string[] {
  const { sslcrl = '', sslcrldir: folder = '' } = parameters
  const file = sslcrl === '' && folder !== '' ? null : fileOf(parameters, 'sslcrl', 'root.crl')
  if (file === null && folder === '') return []
  const names = folder === '' ? [] : read('sslcrldir', folder, () => readdirSync(folder))
  const texts = names
    .filter((name) => HASHED_LIST.test(name))
    .map((name) => textIn('sslcrldir', join(folder, name)))
  const lists = [file ?? '', ...texts].join('\n').match(PEM_LIST)
  if (lists !== null) return lists
  throw new MeshError('ERR_DATABASE_PATH', 'sslcrl and sslcrldir lead to no revocation list', {
    nextStep: 'Give the lists in PEM, and run openssl rehash on the folder of sslcrldir.',
  })
}

/** The file that a parameter names, or libpq's own default where that exists. */
function fileOf(
  parameters: ConnectionParameters,
  name: string,
  defaultName: string,
): string | null {
  const given = parameters[name] ?? ''
  const path = given === '' ? join(homeFolder(), '.postgresql', defaultName) : given
  return given === '' && !existsSync(path) ? null : textIn(name, path)
}

function textIn(name: string, path: string): string {
  return read(name, path, () => readFileSync(path, 'utf8'))
}

function read<Content>(name: string, path: string, reader: () => Content): Content {
  try {
    return reader()
  } catch (error) {
    throw new MeshError(
      'ERR_DATABASE_PATH',
      `the file ${path} of ${name} cannot be read: ${(error as Error).message}`,
      { details: { path }, nextStep: `Correct ${name} in the URL of the database.`, cause: error },
    )
  }
}
