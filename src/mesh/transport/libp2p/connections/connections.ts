/**
 * Keeps this node connected: dials members at the addresses given for them, replaces connections
 * that were made with a removed key, and hangs up the ones that nobody uses.
 */
import { randomInt } from 'node:crypto'
import type { Connection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { anySignal } from '../../../../base/any-signal.ts'
import { createRandom } from '../../../../base/core/random.ts'
import { MeshError, toError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/time/clock.ts'
import { keyFingerprint } from '../../cluster.ts'
import { DIRECT_PROTOCOL, type DirectStreams } from '../../direct/direct-streams.ts'
import { socketOf } from '../../traffic-meter.ts'
import { notRunning, unreachable } from '../errors.ts'
import { GOSSIP_PROTOCOL_PREFIX } from '../gossip.ts'
import { GossipRepair } from '../gossip-repair.ts'
import { ADDRESSES_PER_PEER_MAX, type MeshDeps } from '../network.ts'
import { withDeadline } from '../../../../base/time/with-deadline.ts'
import { PING_PROTOCOL } from '../streams/ping.ts'
import type { HostPort } from '../../../../base/options/values.ts'
import { hostPort, parseAddress } from './address.ts'
import { type ConnectionEvent, ConnectionTable } from './connection-table.ts'
import { explainDialError, isRefused, isSelfDial } from './dial-error.ts'
import { dialsOf, isDnsaddr, listedAddresses, withIpAddress } from './named-addresses.ts'
import { type PeerAddresses, Redial } from './redial.ts'
import { Rekeying } from './rekeying.ts'
import { guarded } from '../../../../base/background.ts'

/** A request of this protocol announces that the next close of the connection is deliberate. */
export const GOODBYE_PROTOCOL = '/reedbase/goodbye/1.0'

/** Protocols that belong to every connection, so that their streams do not count as use. */
const systemProtocols = [
  PING_PROTOCOL,
  DIRECT_PROTOCOL,
  GOODBYE_PROTOCOL,
  GOSSIP_PROTOCOL_PREFIX,
  '/ipfs/id/',
]
const sweepIntervalMs = 5_000

export interface ConnectionsDeps extends MeshDeps {
  readonly direct: DirectStreams
  readonly isRunning: () => boolean
  /** Sends a goodbye request; rejects when the peer does not answer it. */
  readonly sayGoodbye: (connection: Connection) => Promise<unknown>
  /** Whether the peer answers on this connection in time. Never rejects. */
  readonly isAnswering: (connection: Connection, withinMs: number) => Promise<boolean>
}

/** The far ends of the open connections to a peer. */
export interface RemoteEnds {
  /** The address that this node dialled. */
  readonly dialled?: HostPort
  /** The host that the peer dialled from. */
  readonly connectionFrom?: string
}

interface DialOptions {
  readonly signal?: AbortSignal | undefined
  /** Dials even when a connection exists. */
  readonly force?: boolean
}

export class Connections {
  readonly #deps: ConnectionsDeps
  readonly #table: ConnectionTable
  readonly #rekeying: Rekeying
  readonly #redial: Redial
  readonly #gossipRepair: GossipRepair
  readonly #handlers: Array<(event: ConnectionEvent) => void> = []
  /** Ends each dial under way, whose look-up may take long. */
  readonly #dialling = new Set<AbortController>()
  #refusal: MeshError | null = null
  /** Null until `setMembers` is called, as in a client. */
  #members: readonly PeerAddresses[] | null = null
  #sweepTimer: Timer | null = null

  constructor(deps: ConnectionsDeps) {
    this.#deps = deps
    const { network, limits, options, direct } = deps
    const { clock, log } = options
    const self = network.peerId.toString()
    this.#table = new ConnectionTable({
      self,
      clock,
      counters: deps.counters,
      onEvent: (event) => {
        if (event.kind === 'opened') this.#redial.handleOpened(event.peerId)
        else {
          this.#redial.handleClosed(event.peerId)
          this.#rekeying.handleClosed(event.peerId)
        }
        this.#report(event)
      },
      onDuplicateClosed: (survivor) => this.#restoreGossip(survivor),
      isSystemProtocol: (protocol) => systemProtocols.some((system) => protocol.startsWith(system)),
      isRetiring: (connection) => !this.#isCurrent(connection),
      isCarrying: (connection) => direct.isUsed(connection),
      isAnswering: (connection) => deps.isAnswering(connection, limits.openTimeoutMs),
    })
    this.#rekeying = new Rekeying({
      self,
      clock,
      log,
      connections: this.#table,
      isCurrent: (connection) => this.#isCurrent(connection),
      dial: (peerId) => this.renew(peerId),
      hangUp: (peerId) =>
        this.#hangUpSoon(peerId, 'Hanging up a connection that was made with a removed key.'),
    })
    this.#gossipRepair = new GossipRepair({
      clock,
      connections: (peerId) => this.#table.all(peerId),
      announce: (peerId) => {
        const connection = this.#table.best(peerId)
        if (connection !== null) this.#restoreGossip(connection)
      },
      reconnect: (peerId) =>
        this.#hangUpSoon(peerId, 'Reconnecting to a member that has lost its gossip stream.'),
    })
    this.#redial = new Redial({
      self,
      clock,
      log,
      random: options.random ?? createRandom(randomInt(2 ** 32)),
      connectionsMax: limits.connectionsMax,
      baseMs: limits.redialBaseMs,
      maxMs: limits.redialMaxMs,
      isConnected: (peerId) => this.#table.best(peerId) !== null,
      dial: (peer) => this.#dialMember(peer),
    })
    network.addEventListener(
      'connection:open',
      guarded(({ detail }) => this.#table.handleOpened(detail)),
    )
    network.addEventListener(
      'connection:close',
      guarded(({ detail }) => {
        this.#table.handleClosed(detail)
        direct.handleClosed(detail)
      }),
    )
  }

  get peers(): string[] {
    return this.#table.peers
  }

  start(): void {
    const { options, limits } = this.#deps
    this.#sweepTimer = options.clock.setTimer(
      sweepIntervalMs,
      () => {
        const isChosen = (peerId: string): boolean => this.#redial.isChosen(peerId)
        for (const peerId of this.#table.idlePeers(limits.idleMs))
          if (this.#members !== null && !isChosen(peerId))
            this.#hangUpSoon(peerId, 'Hanging up an idle connection.')
        this.#gossipRepair.check(this.peers, isChosen)
        this.start()
      },
      'on-beat',
    )
  }

  /** Stops dialling and says goodbye to every peer. */
  async stop(): Promise<void> {
    this.#sweepTimer?.cancel()
    this.#redial.stop()
    this.#rekeying.stop()
    for (const dial of this.#dialling) dial.abort(notRunning())
    await Promise.all(this.peers.map((peerId) => this.#sayGoodbye(peerId)))
    this.#table.stop()
  }

  onConnection(handler: (event: ConnectionEvent) => void): void {
    this.#handlers.push(handler)
  }

  isLeftOut(peerId: string): boolean {
    const isMember = this.#redial.addresses(peerId) !== null
    return isMember && !this.#redial.isChosen(peerId) && this.#table.best(peerId) === null
  }

  /** The connected peers that get every gossip message which this node relays. */
  get forwardingPeers(): string[] {
    return this.peers.filter((peerId) => this.#redial.addresses(peerId)?.link === 'forwarding')
  }

  handleGoodbye(peerId: string): void {
    this.#table.handleGoodbye(peerId)
  }

  setMembers(members: readonly PeerAddresses[]): void {
    this.#members = members
    this.#redial.setMembers(members.filter(({ peerId }) => this.#deps.admission.isAllowed(peerId)))
  }

  setAllowed(isAllowed: (peerId: string) => boolean): void {
    this.#deps.admission.isAllowed = isAllowed
    for (const peerId of this.peers) {
      if (isAllowed(peerId)) continue
      this.#deps.direct.cut(peerId)
      for (const connection of this.#table.all(peerId))
        connection.abort(new Error('The peer is denied.'))
    }
    if (this.#members !== null) this.setMembers(this.#members)
  }

  setClusterKeys(keys: readonly Uint8Array[]): void {
    const { encrypters } = this.#deps
    const before = encrypters.protocols
    encrypters.setKeys(keys)
    if (before.some((protocol) => !encrypters.protocols.includes(protocol))) this.#rekeying.start()
  }

  /** Returns `ByteStream.replaced` for a stream that opens now. */
  replacedSignal(peerId: string): AbortSignal {
    return this.#rekeying.signalFor(peerId)
  }

  hasCurrentKey(peerId: string): boolean {
    return this.#table.all(peerId).some((connection) => this.#isCurrent(connection))
  }

  async renew(peerId: string, signal?: AbortSignal): Promise<void> {
    const peer = this.hasCurrentKey(peerId) ? null : this.#redial.addresses(peerId)
    if (peer !== null) await this.#dialMember(peer, { signal, force: true })
  }

  /** Dials `host:port` or a multiaddr, and accepts any PeerId there. */
  async dial(address: string, signal?: AbortSignal): Promise<Connection> {
    const { clock } = this.#deps.options
    const given = isDnsaddr(address) ? null : [parseAddress(address)]
    // Each address of a list may lead to another node, so each has a dial of its own.
    const findDials = async (inner: AbortSignal): Promise<Multiaddr[][]> =>
      (given ?? (await listedAddresses(address, { clock, signal: inner }))).map((one) => [one])
    const dial = (): Promise<Connection> => this.#dial(findDials, address, { signal })
    return await dial().catch((error: unknown) => {
      // Two addresses may lead to one node, which then closes one of the connections at once.
      const cause = error instanceof Error ? error.cause : null
      if (cause instanceof Error && cause.name === 'ConnectionClosedError') return dial()
      throw error
    })
  }

  /** Opens a connection to a member, even if there is one. A refusal is not reported. */
  async dialAgain(peer: PeerAddresses): Promise<Connection> {
    return await this.#dial(() => dialsOf(memberAddresses(peer)), peer.peerId, { force: true })
  }

  remoteEnds(peerId: string): RemoteEnds {
    const latest = (direction: Connection['direction']): HostPort | null => {
      const connection = this.#table.all(peerId).findLast((one) => one.direction === direction)
      return connection === undefined ? null : hostPort(connection.remoteAddr)
    }
    const [dialled, from] = [latest('outbound'), latest('inbound')]
    return {
      ...(dialled === null ? {} : { dialled }),
      ...(from === null ? {} : { connectionFrom: from.host }),
    }
  }

  /** The best open connection to a peer, or a new one. */
  async connect(peerId: string, signal: AbortSignal): Promise<Connection> {
    const connection = this.#table.best(peerId)
    if (connection !== null) return connection
    const peer = this.#redial.addresses(peerId)
    if (peer === null)
      throw unreachable(`There is no connection to ${peerId}, and no address of it is known.`, {
        peerId,
      })
    return await this.#dialMember(peer, { signal })
  }

  receivedBytes(peerId: string): number {
    return this.#table.all(peerId).reduce((sum, one) => sum + (socketOf(one)?.bytesRead ?? 0), 0)
  }

  async hangUp(peerId: string): Promise<void> {
    if (this.#table.all(peerId).length === 0) return
    await this.#sayGoodbye(peerId)
    await this.#table.close(peerId)
  }

  async replaceStalled(peerId: string): Promise<void> {
    const { isAnswering, limits, direct } = this.#deps
    const all = this.#table.all(peerId)
    const answers = await Promise.all(all.map((one) => isAnswering(one, limits.stalledAfterMs)))
    const stalled = all.filter((_, index) => answers[index] === false)
    const peer = this.#redial.addresses(peerId)
    if (stalled.length === 0 || peer === null) return
    // The dial comes first, because the end of the last connection would suggest a crash.
    const hasOther = this.#table.all(peerId).some((one) => !stalled.includes(one))
    if (!hasOther) await this.dialAgain(peer)
    for (const connection of stalled) {
      direct.cutOwnedBy(connection)
      connection.abort(new Error('The connection has stalled, and is replaced.'))
    }
  }

  /** Returns the peer's listening addresses: the dialled one, or those given for the member. */
  addressesOf(connection: Connection): Multiaddr[] {
    if (connection.direction === 'outbound') return [connection.remoteAddr]
    const member = this.#redial.addresses(connection.remotePeer.toString())
    return member === null ? [] : memberAddresses(member)
  }

  /** Other open connections to the same peer that were made with the same key. */
  siblings(connection: Connection): Connection[] {
    return this.#table
      .all(connection.remotePeer.toString())
      .filter(
        (other) =>
          other !== connection &&
          other.status === 'open' &&
          other.encryption === connection.encryption,
      )
  }

  async #dialMember(peer: PeerAddresses, options: DialOptions = {}): Promise<Connection> {
    const { peerId } = peer
    const addresses = memberAddresses(peer)
    if (addresses.length === 0)
      throw unreachable(`${peerId} gives no address that can be dialled.`, { peerId })
    try {
      return await this.#dial(() => dialsOf(addresses), peerId, options)
    } catch (reason) {
      if (isRefused(reason)) this.#report({ peerId, kind: 'refused', clean: false })
      throw reason
    }
  }

  /** The last handshake that a node has refused, unless a dial has succeeded since. */
  get refusal(): MeshError | null {
    return this.#refusal
  }

  /** Makes the dials one after the other, until one succeeds. */
  async #dial(
    findDials: (signal: AbortSignal) => Multiaddr[][] | Promise<Multiaddr[][]>,
    target: string,
    { signal, force = false }: DialOptions,
  ): Promise<Connection> {
    const { counters, isRunning, encrypters } = this.#deps
    if (!isRunning()) throw notRunning()
    counters.dials += 1
    const own = new AbortController()
    const either = signal === undefined ? own.signal : anySignal([signal, own.signal])
    this.#dialling.add(own)
    try {
      const errors: unknown[] = []
      for (const addresses of await findDials(either)) {
        try {
          const connection = await this.#dialOnce(addresses, target, { signal: either, force })
          this.#refusal = null
          return connection
        } catch (error) {
          if (either.aborted) throw error
          errors.push(error)
        }
      }
      // A list of seeds may include this node, which says nothing about the others.
      const others = errors.filter((error) => !isSelfDial(error))
      const failure = others.length > 1 ? new AggregateError(others) : (others[0] ?? errors[0])
      throw toError(failure ?? 'no address of it is known')
    } catch (reason) {
      counters.dialFailures += 1
      if (signal?.aborted === true && reason === signal.reason) throw reason
      const [inUse] = encrypters.keys
      const fingerprint = inUse === undefined ? null : keyFingerprint(inUse)
      const error = explainDialError(reason, { target, fingerprint })
      if (error.code === 'ERR_CLUSTER_KEY') this.#refusal = error
      else if (this.#refusal?.details['target'] === target) this.#refusal = null
      throw error
    } finally {
      this.#dialling.delete(own)
    }
  }

  /** The time for the dial begins after the look-up of a name. */
  async #dialOnce(
    addresses: readonly Multiaddr[],
    target: string,
    { signal, force = false }: DialOptions,
  ): Promise<Connection> {
    const { network, options, limits } = this.#deps
    const deadline = { clock: options.clock, timeoutMs: limits.dialTimeoutMs, signal }
    const resolved = await Promise.all(addresses.map((one) => withIpAddress(one, deadline)))
    const timeoutError = (): Error =>
      unreachable(`${target} did not answer within ${deadline.timeoutMs} ms.`, { target })
    return await withDeadline(
      { ...deadline, timeoutError },
      async (inner) => await network.dial(resolved, { signal: inner, ...(force ? { force } : {}) }),
    )
  }

  /** Whether the connection was made with a key that is still in the ring. */
  #isCurrent({ encryption }: Connection): boolean {
    const { keys, protocols } = this.#deps.encrypters
    return keys.length === 0 || (encryption !== undefined && protocols.includes(encryption))
  }

  #report(event: ConnectionEvent): void {
    if (this.#deps.isRunning()) for (const handler of this.#handlers) handler(event)
  }

  async #sayGoodbye(peerId: string): Promise<void> {
    this.#table.handleGoodbye(peerId)
    const connection = this.#table.best(peerId)
    try {
      if (connection !== null) await this.#deps.sayGoodbye(connection)
    } catch (reason) {
      // The peer takes the close for a failure and probes this node.
      this.#deps.options.log.debug(
        { peerId, error: toError(reason).message },
        'A peer did not answer the goodbye.',
      )
    }
  }

  #hangUpSoon(peerId: string, why: string): void {
    const { log } = this.#deps.options
    log.debug({ peerId }, why)
    this.hangUp(peerId).catch((error: unknown) =>
      log.warn({ peerId, error: toError(error).message }, 'A connection could not be hung up.'),
    )
  }

  /** Identifies the peer again, which makes gossipsub open the streams that it lacks. */
  #restoreGossip(connection: Connection): void {
    const { network, options, isRunning } = this.#deps
    if (!isRunning()) return
    network.services.identify
      .identify(connection)
      .catch((error: unknown) =>
        options.log.debug(
          { peerId: connection.remotePeer.toString(), error: toError(error).message },
          'A peer could not be identified again.',
        ),
      )
  }
}

/** The addresses of a member that can be dialled, in the given order. */
function memberAddresses({ peerId, multiaddrs }: PeerAddresses): Multiaddr[] {
  return multiaddrs.slice(0, ADDRESSES_PER_PEER_MAX).flatMap((text) => {
    try {
      const address = parseAddress(text)
      const named = address.getComponents().find(({ name }) => name === 'p2p')?.value
      if (named === undefined) return [address.encapsulate(`/p2p/${peerId}`)]
      return named === peerId ? [address] : []
    } catch (error) {
      // A member may announce anything: its signature does not vouch for the content.
      if (error instanceof MeshError) return []
      throw error
    }
  })
}
