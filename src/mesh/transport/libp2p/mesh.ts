/** The libp2p mesh of one node: streams, requests, pings and gossip over its connections. */
import { MeshError, toError } from '../../../base/errors.ts'
import type { ByteStream, PeerStreams, StreamLimits } from '../../../base/streams/streams.ts'
import { defaultClusterLabel } from '../cluster.ts'
import {
  DIRECT_PROTOCOL,
  DIRECT_REQUEST_BYTES_MAX,
  DirectStreams,
} from '../direct/direct-streams.ts'
import { TICKET_BYTES } from '../direct/handshake.ts'
import { listenError } from '../../../base/streams/listen-error.ts'
import type { HostPort } from '../../../base/options/values.ts'
import { announcedHosts, hostAddresses, isWildcard } from '../host-addresses.ts'
import { TrafficMeter } from '../traffic-meter.ts'
import { hostPort, parseAddress, tcpMultiaddr } from './connections/address.ts'
import type { ConnectionEvent } from './connections/connection-table.ts'
import { Connections, GOODBYE_PROTOCOL, type RemoteEnds } from './connections/connections.ts'
import type { PeerAddresses } from './connections/redial.ts'
import { createCounters } from './counters.ts'
import { notRunning, unreachable } from './errors.ts'
import { Gossip, type GossipHandler, type GossipTopic } from './gossip.ts'
import { Encrypters, type OpenInvitations } from './handshake/encrypters.ts'
import { PeerAdmission } from './handshake/admission.ts'
import { MESH_LIMITS, type MeshLimits } from './limits.ts'
import { createNetwork, type MeshOptions, type MeshDeps } from './network.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import { answerPings, PING_INBOUND_STREAMS_MAX, PING_PROTOCOL, PingClient } from './streams/ping.ts'
import type { RequestHandler, RequestOptions } from './streams/request.ts'
import { Streams } from './streams/streams.ts'
import { guarded } from '../../../base/background.ts'

const noBytes = new Uint8Array(0)

/** Creates a mesh that does not listen yet: register handlers, then call `start()`. */
export async function createMesh(options: MeshOptions): Promise<Mesh> {
  const limits: MeshLimits = { ...MESH_LIMITS, ...options.limits }
  const counters = createCounters()
  const admission = new PeerAdmission({ clock: options.clock, log: options.log, counters })
  const encrypters = new Encrypters({
    keys: options.clusterKeys,
    label: options.cluster ?? defaultClusterLabel,
    onKnock: (knock) => admission.handleKnock(knock),
  })
  const network = await createNetwork(options, limits, {
    encrypters: encrypters.factories(),
    admission,
    acceptDirect: (socket) => mesh.direct.accept(socket),
  })
  const mesh = new Mesh({ options, limits, counters, admission, encrypters, network })
  await mesh.register()
  return mesh
}

export class Mesh implements PeerStreams {
  readonly peerId: string
  readonly direct: DirectStreams
  readonly traffic: TrafficMeter
  readonly #deps: MeshDeps
  readonly #connections: Connections
  readonly #streams: Streams
  readonly #gossip: Gossip
  readonly #pings: PingClient
  #port = 0
  #preferredHost: string | null = null
  #phase: 'created' | 'started' | 'stopped' = 'created'

  constructor(deps: MeshDeps) {
    const { options, limits, counters, admission, network } = deps
    this.#deps = deps
    this.peerId = network.peerId.toString()
    this.traffic = options.traffic ?? new TrafficMeter(options.clock)
    const isRunning = (): boolean => this.#phase === 'started'
    this.#streams = new Streams({
      ...deps,
      isRunning,
      connect: (peerId, signal) => this.#connections.connect(peerId, signal),
      replacedSignal: (peerId) => this.#connections.replacedSignal(peerId),
    })
    this.direct = new DirectStreams({
      clock: options.clock,
      log: options.log,
      meter: this.traffic,
      isAllowed: (peerId) => admission.isAllowed(peerId),
      ask: (connection, question, signal) =>
        this.#streams.requestOn(connection, DIRECT_PROTOCOL, question, {
          timeoutMs: limits.openTimeoutMs,
          responseBytesMax: TICKET_BYTES,
          signal,
        }),
      addresses: (connection) =>
        this.#connections
          .addressesOf(connection)
          .map(hostPort)
          .filter((address) => address !== null),
      siblings: (connection) => this.#connections.siblings(connection),
    })
    this.#connections = new Connections({
      ...deps,
      direct: this.direct,
      isRunning,
      sayGoodbye: (connection) =>
        this.#streams.requestOn(connection, GOODBYE_PROTOCOL, noBytes, {
          timeoutMs: limits.goodbyeTimeoutMs,
          responseBytesMax: 0,
        }),
      isAnswering: (connection, withinMs) =>
        this.#streams.isAccepted(connection, PING_PROTOCOL, withinMs),
    })
    this.#gossip = new Gossip({
      service: network.services.gossip ?? null,
      counters,
      admission,
      bytesMax: limits.gossipBytesMax,
    })
    this.onConnection(() => this.#gossip.setExplicitPeers(this.#connections.forwardingPeers))
    this.#pings = new PingClient({
      clock: options.clock,
      timeoutMs: limits.pingTimeoutMs,
      counters,
      open: (peerId, signal) => this.#streams.open(peerId, PING_PROTOCOL, signal),
    })
  }

  /** Registers the protocols of the mesh itself. Only `createMesh` calls it. */
  async register(): Promise<void> {
    const { options, limits, counters, network } = this.#deps
    network.addEventListener(
      'connection:open',
      guarded(({ detail }) => this.traffic.watchConnection(detail)),
    )
    network.addEventListener('transport:listening', (event) => {
      for (const address of event.detail.getAddrs())
        this.#port = hostPort(address)?.port ?? this.#port
    })
    await this.#streams.handle(PING_PROTOCOL, PING_INBOUND_STREAMS_MAX, (stream) =>
      answerPings(stream, { clock: options.clock, idleMs: limits.pingIdleMs, counters }),
    )
    await this.#streams.onRequest(
      DIRECT_PROTOCOL,
      DIRECT_REQUEST_BYTES_MAX,
      (connection) => (_from, question) => this.direct.answer(connection, question),
    )
    await this.onRequest(GOODBYE_PROTOCOL, 0, (from) => {
      this.#connections.handleGoodbye(from)
      return noBytes
    })
  }

  /** The TCP port of the listener; 0 before `start()` and for a client. */
  get port(): number {
    return this.#port
  }

  /** True if the node listens on every address of its host, and none was named for others. */
  get announcesEveryAddress(): boolean {
    const { announce = [], host, client = false } = this.#deps.options
    return !client && announce.length === 0 && isWildcard(host)
  }

  /** Addresses for other nodes, the most promising first, each with `/p2p/…` at the end. */
  multiaddrs(): string[] {
    return this.#announced().map((address) =>
      address.includes('/p2p/') ? address : `${address}/p2p/${this.peerId}`,
    )
  }

  /** Puts an address of this host first in `multiaddrs`. Returns false if it is not among them. */
  preferHost(host: string): boolean {
    const [first] = announcedHosts(this.#deps.options.host, hostAddresses(), host)
    if (first === host) this.#preferredHost = host
    return first === host
  }

  /** Listens on the same port of another address. If that fails, the old listener stays. */
  async moveTo(host: string): Promise<void> {
    if (this.#phase !== 'started') throw notRunning()
    const address = tcpMultiaddr(host, this.#port)
    const { network } = this.#deps
    if (network.getMultiaddrs().some((one) => hostPort(one)?.host === host)) return
    await network.services.listener.moveTo(address)
  }

  #announced(): string[] {
    const { options, network } = this.#deps
    const { announce = [], host } = options
    if (announce.length > 0)
      return announce.map((address) => address.replace(/\/tcp\/0(?=\/|$)/, `/tcp/${this.#port}`))
    const addresses = this.announcesEveryAddress
      ? announcedHosts(host, hostAddresses(), this.#preferredHost).map((one) =>
          tcpMultiaddr(one, this.#port),
        )
      : network.getMultiaddrs()
    return addresses.map((address) => address.toString())
  }

  /** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE, ERR_OPTION_INVALID */
  async start(): Promise<void> {
    if (this.#phase !== 'created') throw notRunning()
    const { announce = [], host, port } = this.#deps.options
    announce.forEach(parseAddress)
    this.#phase = 'started'
    try {
      await this.#deps.network.start()
    } catch (reason) {
      this.#phase = 'stopped'
      const address = `${host}:${port}`
      const cause = toError(reason)
      throw (
        listenError('TCP', address, cause) ??
        new MeshError('ERR_INTERNAL', `libp2p cannot start on ${address}: ${cause.message}`, {
          cause,
          details: { address },
        })
      )
    }
    this.#gossip.start()
    this.#connections.start()
  }

  /** Says goodbye and closes everything within `limits.stopTimeoutMs`. The mesh cannot restart. */
  async stop(): Promise<void> {
    const wasStarted = this.#phase === 'started'
    this.#phase = 'stopped'
    if (wasStarted) this.direct.stop()
    await this.#connections.stop()
    if (!wasStarted) return
    this.#pings.stop()
    const { network, options, limits } = this.#deps
    const { clock, log } = options
    const timeoutMs = limits.stopTimeoutMs
    const timeoutError = (): Error => new Error(`libp2p did not stop within ${timeoutMs} ms.`)
    try {
      await withDeadline({ clock, timeoutMs, timeoutError }, async () => {
        await network.stop()
      })
    } catch (reason) {
      log.warn(
        { error: toError(reason).message },
        'The mesh did not stop in time; cutting its connections.',
      )
      for (const connection of network.getConnections()) connection.abort(toError(reason))
    }
  }

  /**
   * Connects to `host:port` or a multiaddr and returns the PeerId that answers.
   * @throws MeshError ERR_OPTION_INVALID, ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY
   */
  async dial(address: string, signal?: AbortSignal): Promise<string> {
    return (await this.#connections.dial(address, signal)).remotePeer.toString()
  }

  /**
   * Dials a member although it may be connected, and returns the address at which it answers.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY
   */
  async findListener(peer: PeerAddresses): Promise<HostPort | null> {
    return hostPort((await this.#connections.dialAgain(peer)).remoteAddr)
  }

  /** The last dial that failed because of a key, a cluster label or a wire version, or null. */
  get refusal(): Connections['refusal'] {
    return this.#connections.refusal
  }

  remoteEnds(peerId: string): RemoteEnds {
    return this.#connections.remoteEnds(peerId)
  }

  /** Says goodbye to a peer and closes its connections, if there are any. */
  async hangUp(peerId: string): Promise<void> {
    await this.#connections.hangUp(peerId)
  }

  /**
   * Replaces the connections to a member that do not answer at once, and ends their streams. After
   * a cut, TCP waits about as long again as the cut has lasted before it retransmits.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY; the old connections then stay
   */
  async replaceStalled(peerId: string): Promise<void> {
    await this.#connections.replaceStalled(peerId)
  }

  /**
   * Sets the members to stay connected to. Above `limits.connectionsMax`, every hub chooses a
   * subset of the hubs by the same rule.
   */
  setMembers(members: readonly PeerAddresses[]): void {
    this.#connections.setMembers(members)
    this.#gossip.setExplicitPeers(this.#connections.forwardingPeers)
  }

  connectedPeers(): string[] {
    return this.#connections.peers
  }

  /** Whether the peer is a member that is dialled only on demand, and not connected. */
  isLeftOut(peerId: string): boolean {
    return this.#connections.isLeftOut(peerId)
  }

  onConnection(handler: (event: ConnectionEvent) => void): void {
    this.#connections.onConnection(handler)
  }

  /** @throws RangeError above `limits.gossipBytesMax` */
  async publish(topic: GossipTopic, bytes: Uint8Array): Promise<void> {
    if (this.#phase !== 'started') throw notRunning()
    await this.#gossip.publish(topic, bytes)
  }

  /** The peers that get a message directly from `publish`. */
  subscribers(topic: GossipTopic): string[] {
    return this.#gossip.subscribers(topic)
  }

  onGossip(topic: GossipTopic, handler: GossipHandler): void {
    this.#gossip.handlers.set(topic, handler)
  }

  /**
   * Measures one round trip in milliseconds, finer than 0.01. Concurrent calls for one peer share a
   * measurement.
   * @throws MeshError ERR_PEER_UNREACHABLE
   */
  async ping(peerId: string, signal?: AbortSignal): Promise<number> {
    return await this.#pings.ping(peerId, signal)
  }

  /**
   * Makes handshakes use these keys, the one in use first. Existing connections stay until they are
   * replaced.
   * @throws MeshError ERR_KEYRING_DAMAGED
   */
  setClusterKeys(keys: readonly Uint8Array[]): void {
    this.#connections.setClusterKeys(keys)
  }

  /** The keys that handshakes use, the one in use first. */
  get clusterKeys(): readonly Uint8Array[] {
    return this.#deps.encrypters.keys
  }

  /** Lets nodes with one of these invitations ask for the cluster keys. */
  setInvitations(invitations: OpenInvitations): void {
    this.#deps.encrypters.setInvitations(invitations)
  }

  /** Whether a connection to the peer uses a key of the ring. Any does if the ring is empty. */
  hasCurrentKey(peerId: string): boolean {
    return this.#connections.hasCurrentKey(peerId)
  }

  /**
   * Opens a connection with a current key, unless there is one or no address of the peer is known.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY
   */
  async renew(peerId: string, signal?: AbortSignal): Promise<void> {
    await this.#connections.renew(peerId, signal)
  }

  /**
   * Sets the check of peers before a dial, after an inbound handshake and for the author of each
   * gossip message. Cuts connections to peers that it refuses, without a goodbye.
   */
  setAllowed(isAllowed: (peerId: string) => boolean): void {
    this.#connections.setAllowed(isAllowed)
  }

  /** Sets the hosts whose unfinished handshakes get no warning. */
  setMemberHosts(isMemberHost: (host: string) => boolean): void {
    this.#deps.admission.isMemberHost = isMemberHost
  }

  counters() {
    const { counters } = this.#deps
    return {
      ...counters,
      refused: { ...counters.refused },
      direct: { ...this.direct.counters, ...this.direct.traffic },
    }
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, ERR_NODE_STOPPED, or the signal's reason */
  async open(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return await this.#streams.open(peerId, protocol, signal)
  }

  /** Opens a stream on a TCP connection of its own, or on libp2p's where that fails. */
  async openDirect(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return await this.#streams.within(peerId, protocol, signal, async (connection, inner) => {
      const direct = await this.direct.open(connection, protocol, inner)
      if (inner.aborted) direct?.abort(toError(inner.reason))
      if (direct !== null) return direct
      return this.traffic.watchFallback(
        await this.#streams.openOn(connection, protocol, inner),
        true,
      )
    })
  }

  /** Opens a libp2p stream whose bytes count for its databases, like those of a direct stream. */
  async openShared(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return this.traffic.watchFallback(await this.open(peerId, protocol, signal), true)
  }

  /** Opens a stream on a TCP connection of its own. @throws MeshError ERR_PEER_UNREACHABLE */
  async openAlone(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return await this.#streams.within(peerId, protocol, signal, async (connection, inner) => {
      const direct = await this.direct.open(connection, protocol, inner)
      if (direct === null) throw unreachable(`${peerId} takes no direct connection.`, { peerId })
      if (inner.aborted) direct.abort(toError(inner.reason))
      return direct
    })
  }

  /** Bytes that have arrived on the open libp2p connections to a peer. */
  receivedBytes(peerId: string): number {
    return this.#connections.receivedBytes(peerId)
  }

  /** Like `receivedBytes`, but includes the direct streams. */
  allReceivedBytes(peerId: string): number {
    return this.receivedBytes(peerId) + this.direct.receivedBytes(peerId)
  }

  async handle(
    protocol: string,
    handler: (stream: ByteStream) => void,
    { isDirect, inboundStreamsMax }: StreamLimits,
  ): Promise<void> {
    const accept = (stream: ByteStream): void =>
      guarded(handler, (error) => stream.abort(error))(stream)
    if (isDirect === true) this.direct.offer(protocol, accept, inboundStreamsMax)
    await this.#streams.handle(protocol, inboundStreamsMax, (stream) =>
      accept(isDirect === true ? this.traffic.watchFallback(stream, false) : stream),
    )
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, ERR_PROTOCOL */
  async request(
    peerId: string,
    protocol: string,
    bytes: Uint8Array,
    options: RequestOptions,
  ): Promise<Uint8Array> {
    return await this.#streams.request(peerId, protocol, bytes, options)
  }

  async onRequest(
    protocol: string,
    requestBytesMax: number,
    handler: RequestHandler,
  ): Promise<void> {
    await this.#streams.onRequest(protocol, requestBytesMax, () => handler)
  }
}
