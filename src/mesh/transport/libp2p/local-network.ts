/**
 * Announces this node on the local network by multicast DNS, and discovers other nodes of its
 * cluster. The mDNS service name is derived from the cluster's name and key, so only nodes of the
 * same cluster answer. The service name reveals no more than a handshake does, but anyone on the
 * network can see PeerIds and addresses.
 */
import type { ComponentLogger, Logger, PeerDiscovery } from '@libp2p/interface'
import { mdns } from '@libp2p/mdns'
import { multiaddr } from '@multiformats/multiaddr'
import type { Log } from '../../../base/log.ts'
import { toError } from '../../../base/errors.ts'
import { encrypterProtocol } from './handshake/encrypters.ts'
import { guarded } from '../../../base/background.ts'

/** Interval between mDNS queries for other nodes. The first query is sent at once. */
export const DISCOVERY_INTERVAL_MS = 10_000

export interface FoundNode {
  readonly peerId: string
  /** Multiaddrs that end with the PeerId. */
  readonly addresses: readonly string[]
}

interface LocalNetworkDeps {
  /** The cluster keys; empty if the cluster runs without a key. */
  readonly clusterKeys: readonly Uint8Array[]
  readonly cluster: string
  readonly multiaddrs: () => readonly string[]
  /** Called for each mDNS answer, so it repeats for the same node about every 10 s. */
  readonly onFound: (node: FoundNode) => void
  readonly log: Log
}

export interface LocalNetwork {
  stop(): Promise<void>
}

/**
 * Starts mDNS discovery. A multicast failure is only logged, because a node also works without it.
 */
export async function openLocalNetwork(deps: LocalNetworkDeps): Promise<LocalNetwork> {
  const { clusterKeys, cluster, multiaddrs, onFound, log } = deps
  const keys = clusterKeys.length === 0 ? [new Uint8Array(0)] : clusterKeys
  const services = keys.map((key) =>
    mdns({ serviceTag: serviceName(key, cluster), interval: DISCOVERY_INTERVAL_MS })({
      addressManager: {
        getAddresses: () => multiaddrs().map((address) => multiaddr(address)),
      } as Parameters<ReturnType<typeof mdns>>[0]['addressManager'],
      logger: componentLogger(log),
    }),
  )
  for (const service of services) {
    service.addEventListener(
      'peer',
      guarded(({ detail: { id, multiaddrs: found } }) => {
        const peerId = id.toString()
        onFound({
          peerId,
          addresses: found.map((address) => `${address.toString()}/p2p/${peerId}`),
        })
      }),
    )
    await setRunning(service, 'start')
  }
  return {
    stop: async () => {
      await Promise.all(services.map((service) => setRunning(service, 'stop')))
    },
  }
}

/** Returns the cluster's mDNS service name, such as `_reedbase-3f9a0c2e._udp.local`. */
function serviceName(key: Uint8Array, cluster: string): string {
  return `_${encrypterProtocol(key, cluster).slice('/noise/'.length)}._udp.local`
}

/**
 * Starts or stops the mDNS service. The cast is needed because libp2p's type omits both methods.
 */
async function setRunning(service: PeerDiscovery, change: 'start' | 'stop'): Promise<void> {
  await (service as PeerDiscovery & Record<'start' | 'stop', () => Promise<void>>)[change]()
}

/**
 * Returns a libp2p logger that passes on only errors, such as an mDNS port that is already in use.
 */
function componentLogger(log: Log): ComponentLogger {
  const report = (format: unknown, ...values: unknown[]): void => {
    const error = values.find((value) => value instanceof Error)
    log.debug({ err: error === undefined ? undefined : toError(error) }, `mDNS: ${String(format)}`)
  }
  const logger: Logger = Object.assign(() => undefined, {
    enabled: false,
    trace: () => undefined,
    error: report,
    newScope: () => logger,
  })
  return { forComponent: () => logger }
}
