/**
 * Configures the libp2p node: transport, encryption, multiplexer, services and limits. The node
 * neither listens nor dials until it is started.
 */
import { lookup } from 'node:dns/promises'
import { isIP, type Socket } from 'node:net'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { identify, type Identify } from '@libp2p/identify'
import type { Libp2p, Metrics, PrivateKey } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { MeshError } from '../../../base/errors.ts'
import { upgradeUnlessDirect } from '../direct/divert.ts'
import type { IdentityGuard } from '../identity/identity-guard.ts'
import type { TrafficMeter } from '../traffic-meter.ts'
import { tcpMultiaddr } from './connections/address.ts'
import { createGossipService } from './gossip.ts'
import type { EncrypterFactory } from './handshake/invitations.ts'
import type { PeerAdmission } from './handshake/admission.ts'
import { watchCaller } from './handshake/caller.ts'
import { type MeshLimits, STREAM_OPTIONS } from './limits.ts'
import { silentLogger } from './silent-logger.ts'
import { closeWithMuxer } from './transport/close-with-muxer.ts'
import { joinWrites } from './transport/joined-writes.ts'
import { keepAlive } from './transport/keep-alive.ts'
import { storeOnlySelf } from './transport/lean-peer-store.ts'
import { readLengthsQuietly } from './transport/noise-lengths.ts'
import { PendingShare } from './transport/pending-share.ts'
import { thinWindowUpdates } from './transport/thin-window-updates.ts'
import { wrapTransport } from './transport/wrapped-transport.ts'
import type { Random } from '../../../base/core/random.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { MeshCounters } from './counters.ts'
import type { Encrypters } from './handshake/encrypters.ts'

type Services = { identify: Identify; gossip?: GossipSub }
export type Network = Libp2p<Services>

/** Maximum addresses of one peer that a dial tries. */
export const ADDRESSES_PER_PEER_MAX = 8

/** Keep-alive interval in client mode, so that firewalls do not drop an idle connection. */
const clientKeepAliveMs = 30_000
/**
 * Interval of yamux's own ping between nodes. It is long, because keep-alive.ts keeps these
 * connections alive. yamux needs the ping only to size its windows by the round-trip time.
 */
const nodeKeepAliveMs = 600_000

export interface MeshOptions {
  /** Ed25519 key: the node's identity. */
  readonly privateKey: PrivateKey
  /**
   * A number that identifies this run of the process; it changes with each restart. Peers compare
   * runs in the handshake, to refuse a cloned machine that has the identity of a running node.
   * Without it, this node makes no such check.
   */
  readonly epoch?: number
  /** The address to listen on: an IP address of this host, or a name that resolves to one. */
  readonly host: string
  /** The TCP port to listen on; 0 picks a free port. */
  readonly port: number
  /** Client mode: only dial out, with no listener, gossip or membership. Default: false. */
  readonly client?: boolean
  /**
   * The cluster keys, 32 bytes each, with the active key first. Without any key, the node uses
   * standard Noise, and connects only to its own Unix user.
   */
  readonly clusterKeys: readonly Uint8Array[]
  /** Without a key, connect to anybody. Default: false. */
  readonly insecure?: boolean
  /** Name of the cluster. Nodes with a different cluster name are refused. Default: `reedbase`. */
  readonly cluster?: string
  /** Multiaddrs to announce instead of the listener's. `/tcp/0` stands for the listener's port. */
  readonly announce?: readonly string[]
  readonly log: Log
  readonly clock: Clock
  /** Source of random jitter for redial delays. Default: seeded by the system. */
  readonly random?: Random
  readonly limits?: Partial<MeshLimits>
  /** Counts the bytes to and from peers. */
  readonly traffic?: TrafficMeter
  /** Creates the collector for libp2p's built-in metrics. */
  readonly metrics?: (() => Metrics) | undefined
}

/** The dependencies that all components of the libp2p layer share. */
export interface MeshDeps {
  readonly options: MeshOptions
  readonly limits: MeshLimits
  readonly counters: MeshCounters
  readonly admission: PeerAdmission
  readonly identityGuard: IdentityGuard | null
  readonly encrypters: Encrypters
  readonly network: Network
}

export interface NetworkDeps {
  readonly encrypters: EncrypterFactory[]
  readonly admission: PeerAdmission
  /** Takes over an inbound socket that starts with a TLS handshake: a direct stream, not libp2p. */
  readonly acceptDirect: (socket: Socket) => Promise<void>
}

/** @throws MeshError ERR_OPTION_INVALID */
export async function createNetwork(
  options: MeshOptions,
  limits: MeshLimits,
  { encrypters, admission, acceptDirect }: NetworkDeps,
): Promise<Network> {
  const isClient = options.client === true
  const listen = isClient ? [] : listenAddresses(await resolveHost(options.host), options.port)
  const pending = new PendingShare({
    clock: options.clock,
    perHostMax: limits.inboundPendingPerHostMax,
    firstByteTimeoutMs: limits.firstByteTimeoutMs,
  })
  const transport = wrapTransport(tcp(), {
    connection: joinWrites,
    inbound: async (connection, upgrade) => {
      const release = pending.admit(connection)
      const upgraded = upgradeUnlessDirect(connection, upgrade, acceptDirect)
      const caller = watchCaller(connection)
      try {
        await upgraded
      } catch (error) {
        admission.handleFailedHandshake(error, caller)
        throw error
      } finally {
        release()
      }
    },
  })
  const muxer = yamux({
    maxInboundStreams: limits.inboundStreamsMax,
    // Allow more streams than the default of 10 to arrive before the connection is set up. A busy
    // node may read the end of the handshake and the peer's first streams in one go.
    maxEarlyStreams: limits.inboundStreamsMax,
    maxOutboundStreams: 1_000,
    keepAliveInterval: isClient ? clientKeepAliveMs : nodeKeepAliveMs,
    streamOptions: STREAM_OPTIONS,
  })
  const network = await createLibp2p<Services>({
    start: false,
    privateKey: options.privateKey,
    nodeInfo: { name: 'reedbase-mesh', userAgent: 'reedbase-mesh' },
    addresses: { listen },
    transports: [transport],
    connectionEncrypters: encrypters,
    streamMuxers: [
      closeWithMuxer(thinWindowUpdates(readLengthsQuietly(keepAlive(muxer, options.clock)))),
    ],
    connectionGater: {
      denyDialPeer: (peerId) => admission.isDenied(peerId.toString()),
      denyInboundEncryptedConnection: (peerId) => admission.isDenied(peerId.toString()),
    },
    // Disable libp2p's connection monitor: it opens a stream per connection every 10 s, and drops
    // healthy peers under load. Our membership protocol detects failed peers instead.
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: limits.connectionsTotalMax,
      maxParallelDials: 32,
      maxPeerAddrsToDial: ADDRESSES_PER_PEER_MAX,
      dialTimeout: limits.dialTimeoutMs,
      addressDialTimeout: Math.max(1, Math.floor(limits.dialTimeoutMs / 2)),
      inboundUpgradeTimeout: limits.handshakeTimeoutMs,
      inboundStreamProtocolNegotiationTimeout: limits.openTimeoutMs,
      outboundStreamProtocolNegotiationTimeout: limits.openTimeoutMs,
      inboundConnectionThreshold: limits.inboundPerSecondMax,
      maxIncomingPendingConnections: limits.inboundPendingMax,
      reconnectRetries: 0,
      // Dial a peer's addresses in the given order. By default, libp2p tries public ones first.
      addressSorter: () => 0,
    },
    ...(process.env['DEBUG'] === undefined ? { logger: silentLogger } : {}),
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
    services: {
      identify: identify({ timeout: limits.openTimeoutMs, maxObservedAddresses: 1 }),
      ...(isClient ? {} : { gossip: createGossipService() }),
    },
  })
  storeOnlySelf(network)
  return network
}

/**
 * Returns the multiaddrs to listen on. `::` should cover IPv4 and IPv6, as it does for our UDP
 * socket. libp2p binds it for IPv6 only, so `0.0.0.0` is added.
 */
function listenAddresses(host: string, port: number): string[] {
  const hosts = host === '::' && port !== 0 ? [host, '0.0.0.0'] : [host]
  return hosts.map((one) => tcpMultiaddr(one, port).toString())
}

async function resolveHost(host: string): Promise<string> {
  if (isIP(host) !== 0) return host
  try {
    return (await lookup(host)).address
  } catch (cause) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `The listening address "${host}" is no IP address and cannot be resolved.`,
      { cause, details: { host } },
    )
  }
}
