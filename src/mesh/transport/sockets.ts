/**
 * Opens the sockets of a node: one port number for both TCP (libp2p) and UDP (datagrams), so that
 * one address names the node and a firewall needs one rule. UDP is bound first, because it shows at
 * once whether the number is free. With port 0 the system picks a free UDP port whose number may be
 * taken for TCP: then another one is tried. A taken default port is replaced too, unless the user
 * named it.
 */
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import {
  announcedHosts,
  type HostAddress,
  hostAddresses,
  isAmong,
  isLoopback,
  isWildcard,
  reasonForIpv6,
} from './host-addresses.ts'
import { tcpMultiaddr } from './libp2p/connections/address.ts'
import { MESH_LIMITS } from './libp2p/limits.ts'
import { createMesh, type Mesh } from './libp2p/mesh.ts'
import type { MeshOptions } from './libp2p/network.ts'
import { readRestartNote } from '../../base/local/restart-note.ts'
import { rememberedPort } from './named-address.ts'
import { TrafficMeter } from './traffic-meter.ts'
import { openDatagrams } from './udp/datagrams.ts'
import type { Random } from '../../base/core/random.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Datagrams, MovableDatagrams } from './datagrams.ts'
import type { Log } from '../../base/log.ts'
import type { PingOptions } from '../latency/options.ts'
import type { TransportOptions } from './options.ts'

type Identity = MeshOptions['privateKey']

export type SocketOptions = TransportOptions & Pick<PingOptions, 'pingTimeoutMs'>

interface SocketDeps {
  readonly dataDir: string
  readonly identity: Identity
  readonly clusterKeys: readonly Uint8Array[]
  readonly clock: Clock
  readonly log: Log
  readonly random: Random
  readonly metrics?: MeshOptions['metrics']
}

const freePortAttemptsMax = 8
/** Ports tried above a taken default port, so that the nodes of one host have neighbouring ones. */
const nearPortsMax = 20

interface Sockets {
  readonly mesh: Mesh
  readonly datagrams: MovableDatagrams
}

/**
 * @throws MeshError ERR_INSECURE_LISTEN, ERR_OPTION_INVALID, ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE
 */
export async function openSockets(options: SocketOptions, deps: SocketDeps): Promise<Sockets> {
  const { host, port } = options.listen
  checkExposure(options, deps.clusterKeys.length)
  const bound = { ...options, listen: { port, host: hostToBind(options, hostAddresses(), deps) } }
  const former = await readRestartNote(deps.dataDir)
  // Nodes of one host that swapped their ports at a reboot would not find each other.
  const keepsPort = !options.isListenGiven && port !== 0 && isLoopback(host)
  const keptPort = keepsPort ? await rememberedPort(port, null, deps) : null
  const ports = portsToTry(options, former?.meshPort ?? keptPort)
  for (let index = 0; ; index++) {
    try {
      const sockets = await openPair(bound, deps, ports[index] as number)
      const chosen = sockets.datagrams.local.port
      if (keepsPort && chosen !== (keptPort ?? port)) await rememberedPort(port, chosen, deps)
      if (port !== 0 && chosen !== port && chosen !== keptPort)
        deps.log.info(
          { port, chosen },
          `Port ${port} is taken, so this node uses ${chosen}; --listen ${host}:PORT names another`,
        )
      return sockets
    } catch (error) {
      const isTaken = error instanceof MeshError && error.code === 'ERR_PORT_BUSY'
      if (!isTaken || index === ports.length - 1) throw error
    }
  }
}

/**
 * Widens `0.0.0.0` to both IP versions if other hosts come by IPv6. Without a cluster key that
 * would admit strangers, so the address stays.
 * @throws MeshError ERR_OPTION_INVALID if nothing would listen at the advertised address
 */
export function hostToBind(
  { listen: { host, port }, advertise }: Pick<TransportOptions, 'listen' | 'advertise'>,
  addresses: readonly HostAddress[],
  { clusterKeys, log }: Pick<SocketDeps, 'clusterKeys' | 'log'>,
): string {
  const reason = host === '0.0.0.0' ? reasonForIpv6(advertise?.host, addresses) : null
  if (reason !== null && clusterKeys.length > 0) {
    log.info({ host }, `${reason}, so the node listens on [::], not ${host}`)
    return '::'
  }
  const remedy = `--listen [::]:${port}`
  if (advertise !== null && hasOtherVersion(host, advertise.host)) {
    const message = `this node advertises ${advertise.host}, but listens on ${host}, which has another IP version`
    // A proxy in front of this host may forward one version to the other.
    if (isAmong(advertise.host, addresses))
      throw new MeshError('ERR_OPTION_INVALID', message, {
        nextStep: `Set ${remedy}, or advertise an IPv${isIP(host)} address.`,
      })
    log.warn({ host }, `${message}; unless a proxy forwards that address, set ${remedy}`)
  } else if (reason !== null)
    log.warn({ host }, `${reason}, so no other host reaches ${host}; set ${remedy}`)
  return host
}

/** `::` takes both versions. A listener on loopback may be waiting for its own address. */
function hasOtherVersion(listening: string, advertised: string): boolean {
  if (listening === '::' || isLoopback(listening)) return false
  return isIP(listening) !== 0 && isIP(advertised) !== 0 && isIP(listening) !== isIP(advertised)
}

/** @throws MeshError ERR_INSECURE_LISTEN when strangers could join through the address */
export function checkExposure(
  { listen: { host }, insecure }: Pick<TransportOptions, 'listen' | 'insecure'>,
  keyCount: number,
): void {
  if (keyCount > 0 || insecure || isLoopback(host)) return
  throw new MeshError(
    'ERR_INSECURE_LISTEN',
    `this node has no cluster key, so anyone who reaches ${host} could join its mesh`,
    { details: { host } },
  )
}

/**
 * Returns the ports to try: only the one that the user named, if any. Otherwise the port from
 * before a restart, which others know, then the default port and its alternatives.
 */
function portsToTry(
  { listen: { port }, isListenGiven }: TransportOptions,
  formerPort: number | null,
): readonly number[] {
  if (port !== 0 && isListenGiven) return [port]
  const near =
    port === 0 ? [] : Array.from({ length: nearPortsMax + 1 }, (_, above) => port + above)
  const anyPort = Array.from({ length: freePortAttemptsMax }, () => 0)
  return [...(formerPort === null ? [] : [formerPort]), ...near, ...anyPort]
}

/** Opens UDP and TCP on one port. */
async function openPair(
  { listen: { host }, advertise, cluster, insecure, connectionsMax, pingTimeoutMs }: SocketOptions,
  { identity, clusterKeys, clock, log, random, metrics }: SocketDeps,
  port: number,
): Promise<Sockets> {
  const traffic = new TrafficMeter(clock)
  const datagrams = await openDatagrams({
    traffic,
    host,
    port,
    peerId: identity.publicKey.toString(),
    clusterKeys,
    cluster,
    clock,
  })
  try {
    const mesh = await createMesh({
      privateKey: identity,
      epoch: datagrams.local.epoch,
      traffic,
      host: datagrams.local.host,
      port: datagrams.local.port,
      clusterKeys,
      cluster,
      insecure,
      ...(advertise === null
        ? {}
        : { announce: [tcpMultiaddr(advertise.host, advertise.port ?? 0).toString()] }),
      limits: {
        connectionsMax,
        // The total also counts clients, and members that have connected by their own choice.
        connectionsTotalMax: Math.max(MESH_LIMITS.connectionsTotalMax, 4 * connectionsMax),
        pingTimeoutMs,
      },
      log,
      clock,
      random,
      ...(metrics === undefined ? {} : { metrics }),
    })
    await mesh.start()
    return { mesh, datagrams }
  } catch (error) {
    await datagrams.close()
    throw error
  }
}

/**
 * The address that peers send datagrams to: the advertised one, or the one listened on; when that
 * means every address, the first that it announces. A record carries an IP address, never a
 * name, so that checking it needs no name server.
 * @throws MeshError ERR_ADDRESS_UNAVAILABLE for an advertised name that does not resolve
 */
export async function reachableUdp(
  options: Pick<TransportOptions, 'advertise'>,
  local: Pick<Datagrams['local'], 'host' | 'port'>,
): Promise<{ readonly udpHost: string; readonly udpPort: number }> {
  const { advertise } = options
  if (advertise !== null)
    return { udpHost: await resolveName(advertise.host), udpPort: advertise.port ?? local.port }
  const [udpHost = local.host] = isWildcard(local.host)
    ? announcedHosts(local.host, hostAddresses(), null)
    : []
  return { udpHost, udpPort: local.port }
}

async function resolveName(host: string): Promise<string> {
  if (isIP(host) !== 0) return host
  try {
    return (await lookup(host)).address
  } catch (error) {
    throw new MeshError('ERR_ADDRESS_UNAVAILABLE', `the advertised name ${host} does not resolve`, {
      nextStep: 'Advertise an IP address, or a name that resolves on this host.',
      cause: error,
    })
  }
}
