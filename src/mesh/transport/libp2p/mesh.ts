/** The libp2p mesh of one node: streams, requests, pings and gossip over its connections. */
import { randomBytes } from 'node:crypto'
import type { Multiaddr } from '@multiformats/multiaddr'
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
import { type HostPort, writeHostPort } from '../../../base/options/values.ts'
import { announcedHosts, hostAddresses, isWildcard } from '../host-addresses.ts'
import { CLAIM_BYTES_MAX, CLAIM_PROTOCOL, RUN_LENGTH, runOf } from '../identity/claim.ts'
import { CLAIM_WAIT_MS, IdentityGuard } from '../identity/identity-guard.ts'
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
  const identityGuard = guardIdentity(options, () => mesh)
  const encrypters = new Encrypters({
    guard: identityGuard,
    // A client serves nothing, and may ask a node that has `insecure`.
    isOpen: options.insecure === true || options.client === true,
    keys: options.clusterKeys,
    label: options.cluster ?? defaultClusterLabel,
    onKnock: (knock) => admission.handleKnock(knock),
  })
  const network = await createNetwork(options, limits, {
    encrypters: encrypters.factories(),
    admission,
    acceptDirect: (socket) => mesh.direct.accept(socket),
  })
  const mesh: Mesh = new Mesh({
    options,
    limits,
    counters,
    admission,
    identityGuard,
    encrypters,
    network,
  })
  await mesh.register()
  return mesh
}

function guardIdentity(
  { epoch, privateKey: key, clock, log }: MeshOptions,
  mesh: () => Mesh,
): IdentityGuard | null {
  if (epoch === undefined) return null
  const limits = { timeoutMs: CLAIM_WAIT_MS, responseBytesMax: CLAIM_BYTES_MAX }
  return new IdentityGuard({
    key,
    peerId: key.publicKey.toString(),
    run: runOf(epoch, randomBytes(10)),
    address: () => {
      const [first] = mesh()
        .multiaddrs()
        .flatMap((text) => hostPort(parseAddress(text)) ?? [])
      return first === undefined ? 'an unknown address' : writeHostPort(first)
    },
    isConnected: (peerId) => mesh().connectedPeers().includes(peerId),
    ask: (peerId, run) => mesh().request(peerId, CLAIM_PROTOCOL, Buffer.from(run), limits),
    clock,
    log,
  })
}

export class Mesh implements PeerStreams {
  readonly peerId: string
  /** Null in a client. */
  readonly identityGuard: IdentityGuard | null
  readonly direct: DirectStreams
  readonly traffic: TrafficMeter
  readonly #deps: MeshDeps
  readonly #connections: Connections
  readonly #streams: Streams
  readonly #gossip: Gossip
  readonly #pings: PingClient
  #port = 0
  /** The addresses of the newest listener. libp2p's own list leaves out public ones. */
  #listening: Multiaddr[] = []
  #preferredHost: string | null = null
  #phase: 'created' | 'started' | 'stopped' = 'created'

  constructor(deps: MeshDeps) {
    const { options, limits, counters, admission, network } = deps
    this.#deps = deps
    this.peerId = network.peerId.toString()
    this.identityGuard = deps.identityGuard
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

  /**
   * Registers the built-in protocols: ping, direct streams and goodbye. Only `createMesh` calls it.
   */
  async register(): Promise<void> {
    const { options, limits, counters, network } = this.#deps
    network.addEventListener(
      'connection:open',
      guarded(({ detail }) => this.traffic.watchConnection(detail)),
    )
    network.addEventListener('transport:listening', (event) => {
      this.#listening = event.detail.getAddrs()
      for (const address of this.#listening) this.#port = hostPort(address)?.port ?? this.#port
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
    const guard = this.identityGuard
    if (guard !== null)
      await this.onRequest(CLAIM_PROTOCOL, RUN_LENGTH, (_from, run) =>
        guard.answer(Buffer.from(run).toString('latin1')),
      )
  }

  /** The TCP port that the node listens on; 0 before `start()` and in client mode. */
  get port(): number {
    return this.#port
  }

  /**
   * True if the node listens on a wildcard address and has no explicit address to announce, so that
   * it announces all addresses of its host.
   */
  get announcesEveryAddress(): boolean {
    const { announce = [], host, client = false } = this.#deps.options
    return !client && announce.length === 0 && isWildcard(host)
  }

  /**
   * Returns the addresses at which peers can dial this node, best first, each ending in `/p2p/…`.
   */
  multiaddrs(): string[] {
    return this.#announced().map((address) =>
      address.includes('/p2p/') ? address : `${address}/p2p/${this.peerId}`,
    )
  }

  /**
   * Moves `host` to the front of the addresses that this node announces. Returns false if `host` is
   * not one of those addresses.
   */
  preferHost(host: string): boolean {
    const [first] = announcedHosts(this.#deps.options.host, hostAddresses(), host)
    if (first === host) this.#preferredHost = host
    return first === host
  }

  /**
   * Moves the listener to a different IP address, with the same port. On failure, the old one
   * stays.
   */
  async moveTo(host: string): Promise<void> {
    if (this.#phase !== 'started') throw notRunning()
    const address = tcpMultiaddr(host, this.#port)
    const former = this.#listening
    if (former.some((one) => one.equals(address))) return
    const { network } = this.#deps
    await network.listen(address)
    // This also closes the connections that the former listener accepted.
    await network.unlisten(former)
  }

  #announced(): string[] {
    const { announce = [], host } = this.#deps.options
    if (announce.length > 0)
      return announce.map((address) => address.replace(/\/tcp\/0(?=\/|$)/, `/tcp/${this.#port}`))
    const addresses = this.announcesEveryAddress
      ? announcedHosts(host, hostAddresses(), this.#preferredHost).map((one) =>
          tcpMultiaddr(one, this.#port),
        )
      : this.#listening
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

  /**
   * Tells the peers that this node is disconnecting, and closes all connections within
   * `limits.stopTimeoutMs`. A stopped mesh cannot be started again.
   */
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
   * Finds the address at which a member accepts connections, by dialling it even if it is already
   * connected.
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

  /** Closes any connections to a peer, after telling the peer that the disconnect is deliberate. */
  async hangUp(peerId: string): Promise<void> {
    await this.#connections.hangUp(peerId)
  }

  /**
   * Checks the connections to a member, and replaces those that do not answer promptly. Their
   * streams end. This speeds up recovery after a network outage, because TCP's backoff would wait
   * about as long as the outage lasted before it retransmits.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY; the old connections then stay
   */
  async replaceStalled(peerId: string): Promise<void> {
    await this.#connections.replaceStalled(peerId)
  }

  /**
   * Sets the members that this node stays connected to. If there are more than
   * `limits.connectionsMax`, the node connects to a subset, which all nodes choose by the same
   * rule.
   */
  setMembers(members: readonly PeerAddresses[]): void {
    this.#connections.setMembers(members)
    this.#gossip.setExplicitPeers(this.#connections.forwardingPeers)
  }

  connectedPeers(): string[] {
    return this.#connections.peers
  }

  /**
   * Whether the peer is a member to which this node keeps no permanent connection, and has none
   * now.
   */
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

  /** Returns the connected peers that subscribe to the topic. `publish` sends to each directly. */
  subscribers(topic: GossipTopic): string[] {
    return this.#gossip.subscribers(topic)
  }

  onGossip(topic: GossipTopic, handler: GossipHandler): void {
    this.#gossip.handlers.set(topic, handler)
  }

  /**
   * Pings a peer and returns the round-trip time in milliseconds, with a resolution below 0.01 ms.
   * Concurrent calls for the same peer share one ping.
   * @throws MeshError ERR_PEER_UNREACHABLE
   */
  async ping(peerId: string, signal?: AbortSignal): Promise<number> {
    return await this.#pings.ping(peerId, signal)
  }

  /**
   * Sets the cluster keys for new handshakes, with the active key first. Existing connections stay
   * open until they are replaced.
   * @throws MeshError ERR_KEYRING_DAMAGED
   */
  setClusterKeys(keys: readonly Uint8Array[]): void {
    this.#connections.setClusterKeys(keys)
  }

  /** The cluster keys that handshakes use, with the active key first. */
  get clusterKeys(): readonly Uint8Array[] {
    return this.#deps.encrypters.keys
  }

  /** Lets nodes with one of these invitations ask for the cluster keys. */
  setInvitations(invitations: OpenInvitations): void {
    this.#deps.encrypters.setInvitations(invitations)
  }

  /**
   * Whether a connection to the peer was made with a key that is still in the keyring. If the
   * keyring is empty, any connection counts.
   */
  hasCurrentKey(peerId: string): boolean {
    return this.#connections.hasCurrentKey(peerId)
  }

  /**
   * Opens a new connection to the peer with a current cluster key. Does nothing if such a
   * connection exists, or if no address of the peer is known.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY
   */
  async renew(peerId: string, signal?: AbortSignal): Promise<void> {
    await this.#connections.renew(peerId, signal)
  }

  /**
   * Sets the filter that decides which peers are allowed. It is checked before a dial, after an
   * inbound handshake, and for the author of each gossip message. Existing connections to peers
   * that it refuses are aborted.
   */
  setAllowed(isAllowed: (peerId: string) => boolean): void {
    this.#connections.setAllowed(isAllowed)
  }

  /**
   * Sets the test for hosts of known members. Their incomplete handshakes are not logged as
   * warnings.
   */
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

  /** Opens a stream on a dedicated TLS connection. Falls back to the shared libp2p connection. */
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

  /**
   * Opens a stream on the shared libp2p connection, and counts its bytes in the per-database
   * traffic figures, as for a direct TLS stream.
   */
  async openShared(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return this.traffic.watchFallback(await this.open(peerId, protocol, signal), true)
  }

  /**
   * Opens a stream on a dedicated TLS connection, with no fallback to libp2p.
   * @throws MeshError ERR_PEER_UNREACHABLE
   */
  async openAlone(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    return await this.#streams.within(peerId, protocol, signal, async (connection, inner) => {
      const direct = await this.direct.open(connection, protocol, inner)
      if (direct === null) throw unreachable(`${peerId} takes no direct connection.`, { peerId })
      if (inner.aborted) direct.abort(toError(inner.reason))
      return direct
    })
  }

  /** Returns the bytes received from a peer on the libp2p connections that are open now. */
  receivedBytes(peerId: string): number {
    return this.#connections.receivedBytes(peerId)
  }

  /** Returns the bytes received from a peer on both libp2p connections and direct TLS streams. */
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
