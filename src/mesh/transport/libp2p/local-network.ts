/**
 * Announces this node by multicast DNS, and finds others of its cluster. Nodes answer only to the
 * name of their own service, which stands for a cluster label and a cluster key and reveals no more
 * about them than a handshake does. Anyone on the network sees PeerIds and addresses.
 */
import type { ComponentLogger, Logger, PeerDiscovery } from '@libp2p/interface'
import { mdns } from '@libp2p/mdns'
import { multiaddr } from '@multiformats/multiaddr'
import type { Log } from '../../../base/log.ts'
import { toError } from '../../../base/errors.ts'
import { encrypterProtocol } from './handshake/encrypters.ts'
import { guarded } from '../../../base/background.ts'

/** Time between two queries for other nodes. The first is sent at once. */
export const DISCOVERY_INTERVAL_MS = 10_000

export interface FoundNode {
  readonly peerId: string
  /** Multiaddrs that end with the PeerId. */
  readonly addresses: readonly string[]
}

interface LocalNetworkDeps {
  /** Empty for a cluster without keys. */
  readonly clusterKeys: readonly Uint8Array[]
  readonly cluster: string
  readonly multiaddrs: () => readonly string[]
  /** Called again with each answer of a node, so about once an interval. */
  readonly onFound: (node: FoundNode) => void
  readonly log: Log
}

export interface LocalNetwork {
  stop(): Promise<void>
}

/** Never rejects: a node works without multicast, and the log says why it finds no peers. */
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

/** Returns a name such as `_reedbase-3f9a0c2e._udp.local`. */
function serviceName(key: Uint8Array, cluster: string): string {
  return `_${encrypterProtocol(key, cluster).slice('/noise/'.length)}._udp.local`
}

/** libp2p's type leaves out the methods that its own components have. */
async function setRunning(service: PeerDiscovery, change: 'start' | 'stop'): Promise<void> {
  await (service as PeerDiscovery & Record<'start' | 'stop', () => Promise<void>>)[change]()
}

/** Logs only errors, such as a port that another program has bound exclusively. */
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
