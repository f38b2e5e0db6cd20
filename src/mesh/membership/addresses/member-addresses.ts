/**
 * Collects the evidence of where each member is reached, and points datagrams, dials and port
 * probes there. core/routes.ts has the rules.
 */
import { isIP, SocketAddress } from 'node:net'
import { background } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type HostPort, writeHostPort } from '../../../base/options/values.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import { type HostAddress, isLoopback } from '../../transport/host-addresses.ts'
import { hostPort, parseAddress, tcpMultiaddr } from '../../transport/libp2p/connections/address.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { Link, Topology } from '../core/topology.ts'
import type { Member, MemberRecord } from '../core/types.ts'
import { recordBounds } from '../wire/record.ts'
import {
  type AddressEvidence,
  type Announced,
  type LocalHost,
  NO_EVIDENCE,
  type Routes,
  routesOf,
} from './core/routes.ts'

/** Least time between two dials that look for the listener of a member. */
const searchIntervalMs = 60_000
/** Time for which the list of this host's addresses is reused. */
const ownHostsAgeMsMax = 5_000

export interface MemberAddressesDeps {
  readonly datagrams: Pick<Datagrams, 'local' | 'setPeer' | 'removePeer'>
  readonly mesh: Pick<Mesh, 'setMembers' | 'remoteEnds' | 'findListener' | 'replaceStalled'>
  readonly hostAddresses: () => readonly HostAddress[]
  /** Called when a member is found to listen at another address than before. */
  readonly onReached: (address: HostPort) => void
  readonly clock: Clock
  readonly log: Log
}

interface Entry {
  record: MemberRecord
  announced: Announced
  evidence: AddressEvidence
  routes: Routes
  /** `routes.dial` as multiaddrs. */
  multiaddrs: readonly string[]
  hasLeft: boolean
  link: Link
  /**
   * True from a change of the datagrams' source until the next dial. The open connection may run
   * over a network that has failed, and a newer one replaces it.
   */
  hasMoved: boolean
  nextSearchMs: number
}

export interface ObservedAddresses {
  readonly announcedHosts: readonly string[]
  /** The host that the member's packets come from; null until one has arrived. */
  readonly sourceHost: string | null
  readonly listener: HostPort | null
}

export class MemberAddresses {
  readonly #deps: MemberAddressesDeps
  /** One entry for each member of the member table. */
  readonly #entries = new Map<string, Entry>()
  /** Whether the mesh has yet to hear of a change of the members or their addresses. */
  #isMeshOutdated = true
  #ownHosts = { hosts: new Set<string>(), readMs: -Infinity }
  readonly #local: LocalHost = {
    isOwn: (host) => isLoopback(host) || this.#currentOwnHosts().has(host),
    canSendTo: (host) => {
      const own = this.#deps.datagrams.local.host
      return isIP(host) !== 0 && (own === '::' || isIP(own) === isIP(host))
    },
  }

  constructor(deps: MemberAddressesDeps) {
    this.#deps = deps
  }

  /** The record with the addresses at which this node reaches the member, the best first. */
  reached(record: MemberRecord): MemberRecord {
    const entry = this.#entries.get(record.peerId)
    if (entry === undefined || entry.multiaddrs.length === 0) return record
    const [udp = entry.announced.udp] = entry.routes.datagrams
    return { ...record, tcpMultiaddrs: entry.multiaddrs, udpHost: udp.host, udpPort: udp.port }
  }

  /** The multiaddr to probe for the member's process; empty while its listener is unknown. */
  listenerOf(peerId: string): string[] {
    const listener = this.#entries.get(peerId)?.routes.listener ?? null
    return listener === null ? [] : [multiaddrOf(listener, peerId)]
  }

  /** Returns null for a peer that is not a member. */
  observed(peerId: string): ObservedAddresses | null {
    const entry = this.#entries.get(peerId)
    return entry === undefined ? null : observedIn(entry)
  }

  /** Whether a member announces this IP address, or sends from it. */
  hasMemberAt(host: string): boolean {
    return [...this.#entries.values()]
      .map(observedIn)
      .some(
        ({ sourceHost, announcedHosts }) => sourceHost === host || announcedHosts.includes(host),
      )
  }

  /** Takes a member's latest record. Call `handleTable` after a batch of changes. */
  handleRecord(record: MemberRecord, { hasLeft }: { readonly hasLeft: boolean }): void {
    const { peerId } = record
    const former = this.#entries.get(peerId)
    // A member that has restarted may have moved.
    const isSameRun = former?.record.datagramEpoch === record.datagramEpoch
    const hasLostAddress = isSameRun && lacksAddressOf(former.record, record)
    const kept = isSameRun && !hasLostAddress ? former : undefined
    const announced = former?.record === record ? former.announced : announcedIn(record)
    const entry: Entry = {
      routes: routesOf(announced, NO_EVIDENCE, this.#local),
      evidence: NO_EVIDENCE,
      multiaddrs: [],
      link: 'hubs',
      hasMoved: false,
      nextSearchMs: -Infinity,
      ...kept,
      record,
      announced,
      hasLeft,
    }
    this.#entries.set(peerId, entry)
    this.#route(entry, this.#deps.mesh.remoteEnds(peerId))
    this.#isMeshOutdated ||=
      former?.hasLeft !== hasLeft || former.multiaddrs.join() !== entry.multiaddrs.join()
    if (hasLostAddress && !hasLeft) background(this.reconnect(peerId))
  }

  /** Replaces the connections to a member that a change of address has left without an answer. */
  async reconnect(peerId: string): Promise<void> {
    const { mesh, log } = this.#deps
    await mesh.replaceStalled(peerId).catch((error: unknown) => {
      log.debug({ peerId, err: error }, 'a connection over a lost address could not be replaced')
    })
  }

  /** Catches up with the member table, which also changes without events, and updates the mesh. */
  handleTable(members: ReadonlyArray<Pick<Member, 'signed' | 'state'>>, topology?: Topology): void {
    for (const { signed, state } of members) {
      const entry = this.#entries.get(signed.record.peerId)
      const hasLeft = state === 'left'
      if (entry?.record !== signed.record || entry.hasLeft !== hasLeft)
        this.handleRecord(signed.record, { hasLeft })
    }
    for (const entry of this.#entries.values()) {
      const link = topology?.linkTo(entry.record) ?? 'hubs'
      this.#isMeshOutdated ||= link !== entry.link
      entry.link = link
    }
    if (this.#isMeshOutdated) this.#updateMesh()
  }

  forget(peerId: string): void {
    this.#isMeshOutdated = true
    this.#entries.delete(peerId)
    this.#deps.datagrams.removePeer(peerId)
  }

  handleConnection(peerId: string): void {
    const entry = this.#entries.get(peerId)
    if (entry !== undefined) this.#learn(entry, this.#deps.mesh.remoteEnds(peerId))
  }

  handleDatagram(peerId: string, source: HostPort): void {
    const entry = this.#entries.get(peerId)
    // A link-local source names an interface, which no multiaddr of a member holds.
    if (entry === undefined || source.host.includes('%')) return
    const { datagramFrom, isUnheard } = entry.evidence
    if (datagramFrom !== null && datagramFrom.host !== source.host) entry.hasMoved = true
    if (isUnheard || datagramFrom?.host !== source.host || datagramFrom.port !== source.port)
      this.#learn(entry, { datagramFrom: source, isUnheard: false })
    else this.#searchIfDue(entry)
  }

  handleLost(peerId: string): void {
    const entry = this.#entries.get(peerId)
    if (entry?.evidence.isUnheard === false) this.#learn(entry, { isUnheard: true })
  }

  /** Gives the mesh the members to stay connected to. */
  #updateMesh(): void {
    this.#isMeshOutdated = false
    this.#deps.mesh.setMembers(
      [...this.#entries]
        .filter(([, { hasLeft }]) => !hasLeft)
        .map(([peerId, { multiaddrs, link }]) => ({ peerId, multiaddrs, link })),
    )
  }

  #learn(entry: Entry, news: Partial<AddressEvidence>): void {
    const before = entry.multiaddrs.join()
    this.#route(entry, news)
    if (entry.multiaddrs.join() !== before) this.#updateMesh()
  }

  #route(entry: Entry, news: Partial<AddressEvidence>): void {
    const { datagrams, onReached, log } = this.#deps
    const { peerId, datagramPublicKey: publicKey, datagramEpoch: epoch } = entry.record
    const wasReachedAt = entry.evidence === NO_EVIDENCE ? null : entry.routes.listener
    entry.evidence = { ...entry.evidence, ...news }
    entry.routes = routesOf(entry.announced, entry.evidence, this.#local)
    const { listener, dial } = entry.routes
    entry.multiaddrs =
      dial === entry.announced.tcp
        ? entry.record.tcpMultiaddrs
        : dial.slice(0, recordBounds.multiaddrsMax).map((address) => multiaddrOf(address, peerId))
    if (entry.hasLeft) {
      datagrams.removePeer(peerId)
      return
    }
    // A failed member keeps its keys: without them its refutation could not be read.
    const [first = entry.announced.udp, ...alternatives] = entry.routes.datagrams
    datagrams.setPeer({ peerId, ...first, alternatives, publicKey, epoch })
    if (listener !== null && listener.host !== wasReachedAt?.host) {
      log.debug(
        { peerId },
        `${entry.record.name} accepts connections at ${writeHostPort(listener)}`,
      )
      onReached(listener)
    }
    this.#searchIfDue(entry)
  }

  #searchIfDue(entry: Entry): void {
    if (!entry.routes.needsDial && !entry.hasMoved) return
    const nowMs = this.#deps.clock.nowMs()
    if (nowMs < entry.nextSearchMs) return
    entry.hasMoved = false
    entry.nextSearchMs = nowMs + searchIntervalMs
    background(this.#search(entry))
  }

  async #search({ record, multiaddrs, routes }: Entry): Promise<void> {
    const { mesh, log } = this.#deps
    const { peerId, name, datagramEpoch } = record
    try {
      const dialled = await mesh.findListener({ peerId, multiaddrs })
      const entry = this.#entries.get(peerId)
      if (entry?.record.datagramEpoch === datagramEpoch) this.#learn(entry, { dialled })
    } catch (error) {
      log.debug(
        { peerId, addresses: routes.dial.map(writeHostPort), err: error },
        `${name} accepts no connection from this node at any of its addresses`,
      )
    }
  }

  #currentOwnHosts(): ReadonlySet<string> {
    const { clock, hostAddresses } = this.#deps
    const readMs = clock.nowMs()
    if (readMs - this.#ownHosts.readMs > ownHostsAgeMsMax)
      this.#ownHosts = { hosts: new Set(hostAddresses().map(({ host }) => host)), readMs }
    return this.#ownHosts.hosts
  }
}

function observedIn({ announced, evidence, routes }: Entry): ObservedAddresses {
  return {
    announcedHosts: [announced.udp, ...announced.tcp].map(({ host }) => host),
    sourceHost: evidence.datagramFrom?.host ?? evidence.connectionFrom,
    listener: routes.listener,
  }
}

/** Whether an address of the earlier record is gone. A DNS name may have got another address. */
function lacksAddressOf(before: MemberRecord, after: MemberRecord): boolean {
  return (
    before.tcpMultiaddrs.some((address) => !after.tcpMultiaddrs.includes(address)) ||
    (after.tcpMultiaddrs.length === 1 && before.udpHost !== after.udpHost)
  )
}

function announcedIn({ tcpMultiaddrs, udpHost, udpPort }: MemberRecord): Announced {
  const tcp = tcpMultiaddrs.flatMap((text) => {
    try {
      return hostPort(parseAddress(text)) ?? []
    } catch (error) {
      // A member may announce anything: its signature does not vouch for the content.
      if (error instanceof MeshError) return []
      throw error
    }
  })
  const isEverywhere = tcp.length > 1 && tcp.some((address) => isLoopback(address.host))
  // Sockets report IPv6 addresses in their shortest form.
  const host =
    isIP(udpHost) === 6 ? new SocketAddress({ address: udpHost, family: 'ipv6' }).address : udpHost
  return { tcp, udp: { host, port: udpPort }, isEverywhere }
}

function multiaddrOf({ host, port }: HostPort, peerId: string): string {
  return `${tcpMultiaddr(host, port).toString()}/p2p/${peerId}`
}
