/** Finds the servers that the hosts of a URL stand for. */
import dns from 'node:dns/promises'
import { isIP } from 'node:net'
import {
  SERVERS_MAX,
  splitTarget,
  targetAt,
  type ConnectionTarget,
} from '../connections/connection-target.ts'
import type { PostgresOptions } from '../engine-options.ts'
import { STARTED_US } from '../server-reading.ts'
import { probe } from '../watch/probe.ts'
import { NameAddresses } from './name-addresses.ts'

type Servers = Array<readonly [address: string, ConnectionTarget]>

/** Returns a target for each server, by its address. @throws MeshError ERR_OPTION_INVALID */
export async function resolveServers(
  target: ConnectionTarget,
  options: PostgresOptions,
): Promise<Map<string, ConnectionTarget>> {
  if (target.servers === undefined) return new Map([[target.shown, target]])
  const found = [...splitTarget(target)].map(
    async ([name, one]): Promise<Servers> => (await serversBehind(one, options)) ?? [[name, one]],
  )
  return new Map((await Promise.all(found)).flat())
}

async function serversBehind(
  target: ConnectionTarget,
  { watches, log }: PostgresOptions,
): Promise<Servers | undefined> {
  const { host = '', hostaddr, port } = target.parameters
  if (hostaddr !== '' || host.startsWith('/') || isIP(host) !== 0) return undefined
  // TLS and the password file still go by `host`.
  const at = (address: string): ConnectionTarget =>
    targetAt(target, { host, address, port: Number(port) })
  const addresses = await (watches?.of(target).addresses ?? new NameAddresses()).find(
    performance.now(),
    {
      lookUp: () => lookUp(host),
      identify: (address) =>
        probe(
          at(address),
          log,
          async (_, connection) =>
            (await connection.ask(`SELECT ${STARTED_US}`, []))[0]?.[0] ?? null,
        ).catch(() => null),
    },
  )
  return addresses?.map((address) => [`${address}:${port}`, at(address)])
}

/** Takes one family, since a server with addresses of both often listens only on IPv4. */
async function lookUp(host: string): Promise<string[]> {
  const all = await dns.lookup(host, { all: true }).catch(() => [])
  const first = Math.min(...all.map(({ family }) => family))
  const addresses = all.filter(({ family }) => family === first).map(({ address }) => address)
  return [...new Set(addresses)].sort().slice(0, SERVERS_MAX)
}
