/** Checks the network without a running node: free ports, own addresses and seeds. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, createServer, isIPv6, type Server } from 'node:net'
import { connectFirst } from '../../../base/net/connect-first.ts'
import { LookupError, resolveName } from '../../../base/net/resolve-name.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { familyOf, tcpMultiaddr } from '../../../mesh/transport/libp2p/connections/address.ts'
import { connectOnce } from '../../../base/streams/connect-once.ts'
import { isOwnAddress, ownAddressTowards } from '../../../mesh/transport/udp/own-address.ts'
import { MeshError } from '../../../base/errors.ts'
import type { NodeOptions } from '../../../node/config/options.ts'
import { type HostPort, writeHostPort } from '../../../base/options/values.ts'
import { isLoopback, isWildcard } from '../../../mesh/transport/host-addresses.ts'
import { fail, type Finding, ok, warn } from './finding.ts'
import { checkLargeSegments } from '../../../mesh/transport/large-segments.ts'
import { largePacketFinding } from './path-checks.ts'

const dialMs = 2_000
const handshakeMs = 5_000
const seedsMax = 16

export async function networkFindings(options: NodeOptions): Promise<Finding[]> {
  const { listen, isListenGiven, http, seeds } = options
  const ports = await portFindings(listen, isListenGiven)
  const isFree = ports.every(({ level }) => level === 'ok')
  return [
    ...ports,
    ...(typeof http.listen === 'object' ? await httpPortFindings(http.listen) : []),
    isFree ? await advertiseFinding(options) : null,
    await loopbackFinding(options),
    ...(await seedFindings(seeds, (seed) => handshakeWithSeed(seed, options))),
    ...(await seedPacketFindings(seeds)),
  ].filter((finding) => finding !== null)
}

/**
 * Finds a running node whose host has neither its configured address nor a replacement.
 * @param bound the `host:port` on which the node listens now
 */
export async function lostAddressFinding(listen: HostPort, bound: string): Promise<Finding | null> {
  if (isLoopback(listen.host) || isWildcard(listen.host)) return null
  const host = bound.replace(/^\[|\]?:\d+$/g, '')
  if ((await isOwnAddress(listen.host)) || (!isLoopback(host) && (await isOwnAddress(host))))
    return null
  return warn(
    'ports',
    `this host does not have the address ${listen.host}, so no other host reaches the node`,
    `Bring that address back, or listen on every address: rdb restart --listen 0.0.0.0:${listen.port}`,
  )
}

/**
 * Binds each port for a moment to see whether it is free.
 * @param isGiven whether the user named the port; a node replaces a taken default port
 */
export async function portFindings(listen: HostPort, isGiven = true): Promise<Finding[]> {
  const { host, port } = listen
  const [tcp, udp] = await Promise.all([bindTcp(listen), bindUdp(listen)])
  if (port === 0 && tcp === null && udp === null) return [ok('ports', `any free port of ${host}`)]
  if (!isGiven && [tcp, udp].includes('EADDRINUSE'))
    return [ok('ports', `port ${port} on ${host} is taken, so the node uses the next free one`)]
  return [portFinding('TCP', listen, tcp), portFinding('UDP', listen, udp)]
}

/**
 * Reports an address that other hosts cannot reach, although a seed is on another host.
 * @param addressTowards returns the address of this host from which it reaches another one
 */
export async function loopbackFinding(
  { listen, advertise, seeds }: Pick<NodeOptions, 'listen' | 'advertise' | 'seeds'>,
  addressTowards: (host: string, port: number) => Promise<string | null> = ownAddressTowards,
): Promise<Finding | null> {
  const advertised = advertise?.host ?? listen.host
  if (!isLoopback(advertised)) return null
  for (const seed of seeds.slice(0, seedsMax)) {
    const target = seedTarget(seed)
    const own = target === null ? null : await addressTowards(target.host, target.port)
    // A seed on this host is reached from its own address.
    if (target === null || own === null || isLoopback(own) || own === target.host) continue
    const flag = advertise === null ? '--listen' : '--advertise'
    return fail(
      'reachability',
      `other hosts cannot reach this node: it gives them the address ${advertised}, and the seed ${seed} is on another host`,
      `Use the address that the seed reaches: ${flag} ${writeHostPort({ host: own, port: advertise?.port ?? listen.port })}`,
    )
  }
  return null
}

/** Listens for a moment, and connects to the address that the node would give to its peers. */
export async function advertiseFinding({
  listen,
  advertise,
}: Pick<NodeOptions, 'listen' | 'advertise'>): Promise<Finding | null> {
  if (advertise === null) return null
  const server = createServer((socket) => socket.destroy())
  try {
    await once(server.listen({ ...listen, exclusive: true }), 'listening')
    const { port: bound } = server.address() as AddressInfo
    const target = { host: advertise.host, port: advertise.port ?? bound }
    const shown = writeHostPort(target)
    return (await connectOnce(target, dialMs)) === 'open'
      ? ok('reachability', `the advertised address ${shown} leads to this host`)
      : warn(
          'reachability',
          `the advertised address ${shown} does not lead to this node from here`,
          `Forward TCP and UDP port ${target.port} of ${target.host} to port ${bound} of this host, or correct --advertise. Some routers forward only for other hosts: try it from one with nc -vz ${target.host} ${target.port} while the node runs.`,
        )
  } finally {
    await server[Symbol.asyncDispose]()
  }
}

async function httpPortFindings(listen: HostPort): Promise<Finding[]> {
  const code = await bindTcp(listen)
  return listen.port === 0 && code === null ? [] : [portFinding('HTTP', listen, code)]
}

function portFinding(
  protocol: 'TCP' | 'UDP' | 'HTTP',
  { host, port }: HostPort,
  code: string | null,
): Finding {
  const shown = `${protocol} port ${port} on ${host}`
  const flag = protocol === 'HTTP' ? '--http-listen' : '--listen'
  switch (code) {
    case null:
      return ok('ports', `${shown} is free`)
    case 'EADDRINUSE':
      return fail(
        'ports',
        `another process uses ${shown}`,
        `Find it with ss -l${protocol === 'UDP' ? 'u' : 't'}np 'sport = :${port}', or choose another port with ${flag}.`,
      )
    case 'EADDRNOTAVAIL':
      return fail(
        'ports',
        `${host} is not an address of this host`,
        `Choose one of this host (ip -brief address) or 0.0.0.0 with ${flag}.`,
      )
    case 'EACCES':
      return fail('ports', `this user may not use ${shown}`, 'Choose a port from 1024.')
    default:
      return fail('ports', `cannot use ${shown}: ${code}`, `Choose another port with ${flag}.`)
  }
}

async function bindTcp({ host, port }: HostPort): Promise<string | null> {
  return await bindError(createServer().listen({ host, port, exclusive: true }))
}

async function bindUdp({ host, port }: HostPort): Promise<string | null> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
  return await bindError(socket.bind({ address: host, port, exclusive: true }))
}

/** Closes the server or socket once it is bound. Returns null, or the code of the error. */
async function bindError(bound: Server | Socket): Promise<string | null> {
  try {
    await once(bound, 'listening')
    return null
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    return code ?? message
  } finally {
    await bound[Symbol.asyncDispose]()
  }
}

/** Connects to a seed as the node would. Rejects with the reason if the seed refuses. */
type Handshake = (seed: string) => Promise<void>

/** Connects to each seed. Only a running node can test UDP. */
export async function seedFindings(
  seeds: readonly string[],
  handshake: Handshake,
): Promise<Finding[]> {
  return await Promise.all(seeds.slice(0, seedsMax).map((seed) => seedFinding(seed, handshake)))
}

/** Reports the seeds whose path drops large packets. */
export async function seedPacketFindings(seeds: readonly string[]): Promise<Finding[]> {
  const findings = seeds.slice(0, seedsMax).map(async (seed) => {
    const target = seedTarget(seed)
    const isDropping = target !== null && (await checkLargeSegments(target)) === 'dropped'
    return isDropping ? [largePacketFinding('TCP', `the seed ${seed}`)] : []
  })
  return (await Promise.all(findings)).flat()
}

/** Proves the cluster key and label to the seed, with the identity that the node will have. */
async function handshakeWithSeed(seed: string, { dataDir, cluster }: NodeOptions): Promise<void> {
  const [{ openRemote }, { loadIdentity }] = await Promise.all([
    import('../../../client/remote-node.ts'),
    import('../../../mesh/identity.ts'),
  ])
  // The check of the data folder reports a damaged identity.
  const identity = await loadIdentity(dataDir).catch(() => null)
  const signal = AbortSignal.timeout(handshakeMs)
  const remote = await openRemote(seed, { dataDir, cluster, signal }, identity)
  await remote.close()
}

async function seedFinding(seed: string, handshake: Handshake): Promise<Finding> {
  const target = seedTarget(seed)
  if (target === null)
    return warn(
      'reachability',
      `the address of the seed ${seed} cannot be checked without a node`,
      'Start the node and read its log.',
    )
  const { host, port } = target
  const attempts = { clock: systemClock, family: familyOf(seed), port, timeoutMs: dialMs }
  let address: string
  try {
    const connected = await connectFirst(await resolveName(host, attempts), attempts)
    connected.socket.destroy()
    address = connected.address
  } catch (error) {
    return unreachedSeedFinding(seed, target, error)
  }
  // The handshake gets the IP address, so that no look-up counts against its timeout.
  const peer = /\/tcp\/\d+(\/.+)$/.exec(seed)?.[1] ?? ''
  const reached = address === host ? seed : `${tcpMultiaddr(address, port).toString()}${peer}`
  return await handshakeFinding(seed, () => handshake(reached))
}

function unreachedSeedFinding(seed: string, { host, port }: HostPort, error: unknown): Finding {
  if (error instanceof LookupError)
    return fail(
      'reachability',
      `cannot resolve the host name of the seed ${seed}`,
      `Check the name: getent hosts ${host}`,
    )
  const errors = (
    error instanceof AggregateError ? error.errors : [error]
  ) as NodeJS.ErrnoException[]
  if (errors.some(({ code }) => code === 'ECONNREFUSED' || code === 'ECONNRESET'))
    return fail(
      'reachability',
      `the seed ${seed} refuses connections: no node listens on port ${port}`,
      'Start the node there, or correct --seed.',
    )
  return fail(
    'reachability',
    `the seed ${seed} does not answer within ${dialMs / 1_000} s`,
    `Open port ${port} for TCP and UDP between this host and ${host}, in both directions.`,
  )
}

async function handshakeFinding(seed: string, handshake: Handshake): Promise<Finding> {
  try {
    await handshake(seed)
    return ok('reachability', `the seed ${seed} lets this node in`)
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    const text = `the seed ${seed} does not let this node in: ${error.message.replace(/\.$/, '')}`
    return fail('reachability', text, error.nextStep)
  }
}

/** Reads `host:port`, `dns:host:port` or a multiaddr. Null for other forms. */
export function seedTarget(seed: string): { readonly host: string; readonly port: number } | null {
  const [, host, port] =
    /^\/(?:ip4|ip6|dns[46]?)\/([^/]+)\/tcp\/(\d+)/.exec(seed) ??
    /^(?:dns:)?(\[[^\]]+\]|[^:/]+):(\d+)$/.exec(seed) ??
    []
  return host === undefined || port === undefined
    ? null
    : { host: host.replace(/^\[|\]$/g, ''), port: Number(port) }
}
