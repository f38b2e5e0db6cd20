/**
 * Points out a Unix socket beside a PostgreSQL server that the node reaches by TCP. A node never
 * switches by itself: pg_hba.conf has other rules for sockets, and `inet_server_addr()` is null.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import {
  isUrl,
  parseConnectionTarget,
} from '../../../engines/postgres/connections/connection-target.ts'
import { parametersOf } from '../../../engines/postgres/target/connection-parameters.ts'
import { addressOf, endpointsOf } from '../../../engines/postgres/target/server-addresses.ts'
import { isLoopback } from '../../../mesh/transport/host-addresses.ts'
import { type Finding, ok } from './finding.ts'

/** The folder that Linux packages use. Not /tmp, where any user could create such a socket. */
const SOCKET_FOLDER = '/var/run/postgresql'

export function socketFindings(
  databases: ReadonlyArray<{ readonly name: string; readonly path: string }>,
  folder = SOCKET_FOLDER,
): Finding[] {
  return databases.flatMap(({ name, path }) => {
    const port = isUrl(path) ? loopbackPortOf(name, path) : null
    if (port === null || !existsSync(join(folder, `.s.PGSQL.${port}`))) return []
    const text = `${name} uses TCP, which takes more CPU than a Unix socket; if the socket in ${folder} is the same server's and the "local" lines of pg_hba.conf fit, use ?host=${folder}&port=${port} in place of the URL's address`
    return [ok('databases', text)]
  })
}

/** Returns the port if the URL names one server, on loopback, and does not demand TLS. */
function loopbackPortOf(name: string, url: string): number | null {
  try {
    const endpoints = endpointsOf(parametersOf(parseConnectionTarget(name, url)))
    const plain = endpoints.find(({ tls }) => tls === null)
    if (plain === undefined || new Set(endpoints.map(addressOf)).size > 1) return null
    return isLoopback(plain.address ?? plain.host) ? plain.port : null
  } catch (error) {
    // The check of the start reports a wrong URL.
    if (error instanceof MeshError) return null
    throw error
  }
}
