/**
 * Drives the membership machine: feeds it datagrams, announcements, syncs and connection events,
 * and performs its effects. Messages are decoded and verified here, so the machine sees only
 * well-formed and signed input.
 */
import type { Membership, RecordPatch } from './core/membership.ts'
import { background } from '../../base/background.ts'
import type {
  LoadDigest,
  MemberEvent,
  MemberRecord,
  MembershipEffect,
  Packet,
  SavedMember,
  Update,
} from './core/types.ts'
import type { GossipVerdict } from '../transport/libp2p/gossip.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import type { Coordinate } from '../latency/core/coordinate.ts'
import type { Datagrams } from '../transport/datagrams.ts'
import type { PortProbe } from '../transport/port-probe.ts'
import { decodeAnnouncement, decodePacket, encodeAnnouncement, encodePacket } from './wire/codec.ts'
import type { Listeners } from '../../base/listeners.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { withoutDeniedInPacket, withoutDeniedUpdates } from './access/denied-peer-filter.ts'
import type { MemberAddresses } from './addresses/member-addresses.ts'
import { comparesOnConnect } from './comparisons.ts'
import { PACKET_OVERHEAD_BYTES, updateBytes } from './core/gossip/dissemination.ts'
import { BrokenLeaves } from './broken-leaves.ts'
import { countRecipients, relayVerdict } from './relaying.ts'
import { permittedUpdates } from './access/removals.ts'
import { logStall } from './stall-log.ts'
import { SyncDriver, type SyncDriverDeps } from './sync.ts'
import { pause, wallOf } from '../../base/time/clock.ts'
import { probationReason, seconds } from './core/members/event-reasons.ts'

const leaveCheckMs = 20
/**
 * Largest age of an announcement, in both directions: an older one is a replay, and one from
 * further ahead has a wrong clock.
 */
const announcementAgeMsMax = 120_000
const warningIntervalMs = 60_000

/** After a shorter suspicion, TCP retransmits soon enough by itself. */
const STALLING_SUSPICION_MS = 4_000

/** Receives member events. Listeners are called in the order in which their planes opened. */
export interface MemberListener {
  /** A member joined, changed its record or its state, or the path to it changed. */
  handleEvent?(event: MemberEvent): void
  /** A member failed or is denied here: queries under way to it are lost. */
  handleUnreachable?(peerId: string): void
  /** A member failed, left or was forgotten. */
  handleGone?(peerId: string): void
  /** A member was removed, or the member table dropped it. */
  handleForgotten?(peerId: string, isApplication?: true): void
  /** A sync or an earlier run has changed the member table. Tombstones arrive without an event. */
  handleTable?(): void
  /** A datagram was acknowledged. `coordinate`: the sender's, if it sent one. */
  handleRtt?(peerId: string, rttMs: number, coordinate: Coordinate | null): void
  /** A datagram was not acknowledged in time. */
  handleLost?(peerId: string): void
  handleLoad?(peerId: string, load: LoadDigest): void
  /** This node has joined the mesh, or runs alone because no seed answered. */
  handleJoined?(): void
  /** This node has changed its addresses. */
  handleMoved?(): void
  /** The minority policy of this node begins or ceases to refuse every query. */
  handleRefusing?(isRefusing: boolean): void
}

export interface MembershipDriverDeps extends Omit<SyncDriverDeps, 'perform'> {
  readonly membership: Membership
  readonly datagrams: Datagrams
  readonly mesh: Pick<
    Mesh,
    | 'publish'
    | 'subscribers'
    | 'request'
    | 'onRequest'
    | 'onConnection'
    | 'ping'
    | 'connectedPeers'
    | 'hangUp'
    | 'replaceStalled'
  >
  readonly addresses: MemberAddresses
  readonly probePort: PortProbe
  /** Receives every ack, also for pings that the failure detector did not send. */
  readonly onAck?: (sequence: number) => void
  readonly listeners: Listeners<MemberListener>
}

export class MembershipDriver {
  readonly #deps: MembershipDriverDeps
  readonly #membership: Membership
  readonly #timer: MachineTimer
  readonly #syncs: SyncDriver
  readonly #brokenLeaves: BrokenLeaves
  #isStopped = false
  #reportedTombstones = '0 0'
  #clockWarnedAtMs = -Infinity
  #twinWarnedAtMs = -Infinity
  readonly #counters = {
    updatesUnverified: 0,
    announcementsStale: 0,
    announcementsMalformed: 0,
    announcementsFromStrangers: 0,
    announcementsSent: 0,
    announcementsReceived: 0,
  }

  constructor(deps: MembershipDriverDeps) {
    this.#deps = deps
    this.#membership = deps.membership
    const perform = (effects: readonly MembershipEffect[]): void => {
      this.#perform(effects)
    }
    this.#timer = new MachineTimer(deps.clock, deps.membership, (nowMs) => {
      perform(deps.membership.handleTimeout(nowMs))
    })
    this.#brokenLeaves = new BrokenLeaves(deps)
    this.#syncs = new SyncDriver({
      ...deps,
      perform: (effects) => {
        perform(effects)
        this.#reportTombstones()
      },
    })
  }

  get counters(): Readonly<Record<string, number>> {
    return { ...this.#counters, ...this.#syncs.counters }
  }

  get #nowMs(): number {
    return this.#deps.clock.nowMs()
  }

  async start(): Promise<void> {
    const { datagrams, mesh, addresses, verifier } = this.#deps
    datagrams.onReceive((from, payload, source) => {
      addresses.handleDatagram(from, source)
      const decoded = decodePacket(payload, verifier)
      if (!decoded.ok) return false
      this.#counters.updatesUnverified += decoded.unverified
      const { updates, broken = [], ...packet } = decoded.value
      if (packet.probe?.kind === 'ack') this.#deps.onAck?.(packet.probe.sequence)
      const permitted = this.#permitted(updates, from)
      this.#perform(
        this.#membership.handlePacket(this.#nowMs, from, { ...packet, updates: permitted }),
      )
      for (const peerId of broken.filter((one) => this.#membership.stateOf(one) === 'alive'))
        this.#perform(this.#membership.handleEvidence(this.#nowMs, peerId, 'closed'))
      return true
    })
    await this.#syncs.start()
    const selfId = this.#membership.self.record.peerId
    mesh.onConnection(({ peerId, kind, clean }) => {
      if (this.#isStopped) return
      if (kind === 'opened') addresses.handleConnection(peerId)
      if (kind === 'closed' && !clean) this.#brokenLeaves.handleBroken(peerId)
      if (kind === 'refused' || (kind === 'closed' && !clean))
        this.#perform(this.#membership.handleEvidence(this.#nowMs, peerId, kind))
      // After a partition heals, a new connection is the moment to exchange what each side missed.
      else if (kind === 'opened' && comparesOnConnect(selfId, peerId, this.#deps))
        background(this.sync(peerId))
    })
    this.#perform(this.#membership.start(this.#nowMs))
  }

  becomeAlive(): void {
    this.#perform(this.#membership.becomeAlive(this.#nowMs))
    this.#syncs.startAsking()
  }

  /** Changes this node's own record, under a higher incarnation. */
  updateSelf(patch: RecordPatch): void {
    this.#perform(this.#membership.updateSelf(this.#nowMs, patch))
    this.#renewLinks()
  }

  /** Removes a member that an operator does not expect back. */
  removeMember(peerId: string): void {
    this.#perform(this.#membership.removeMember(this.#nowMs, peerId))
  }

  /** Lists members of an earlier run as failed or removed, and dials the failed ones. */
  restore(saved: readonly SavedMember[]): void {
    this.#perform(this.#membership.restore(this.#nowMs, saved))
    this.#reportTombstones()
  }

  /** Probes a member out of turn. */
  probe(peerId: string): void {
    if (!this.#isStopped) this.#perform(this.#membership.probe(this.#nowMs, peerId))
  }

  handlePartition(isOpen: boolean): void {
    this.#perform(this.#membership.handlePartition(this.#nowMs, isOpen))
  }

  leave(): void {
    this.#perform(this.#membership.leave(this.#nowMs))
  }

  /** Waits until the leave message has been sent often enough, at most for `timeoutMs`. */
  async waitForLeaveSent(timeoutMs: number): Promise<void> {
    const endMs = this.#nowMs + timeoutMs
    while (!this.#membership.isLeaveTransmitted && this.#nowMs < endMs)
      await pause(this.#deps.clock, leaveCheckMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
    this.#syncs.stop()
    this.#brokenLeaves.stop()
  }

  /** Exchanges member tables with a peer. Returns false when it did not answer; never rejects. */
  sync(peerId: string): Promise<boolean> {
    return this.#syncs.sync(peerId)
  }

  /** Validates gossip on the members topic. Only accepted messages are passed on. */
  handleAnnouncement(from: string, bytes: Uint8Array): GossipVerdict {
    const decoded = decodeAnnouncement(bytes, this.#deps.verifier)
    if (!decoded.ok) {
      this.#counters.announcementsMalformed++
      return 'reject'
    }
    if (decoded.unverified > 0) {
      // Do not blame the relay: the author's version may have other bounds.
      this.#counters.updatesUnverified += decoded.unverified
      return 'ignore'
    }
    const { updates, atWallMs, recipients } = decoded.value
    const aheadMs = atWallMs - this.#deps.clock.wallMs()
    if (Math.abs(aheadMs) > announcementAgeMsMax) {
      this.#counters.announcementsStale++
      this.#warnOfClock(from, aheadMs)
      return 'ignore'
    }
    // A newcomer becomes a member here by its own signed record.
    const introducesItself = updates.some(
      (update) => update.kind === 'record' && update.signed.record.peerId === from,
    )
    if (!introducesItself && (this.#membership.stateOf(from) ?? 'left') === 'left') {
      this.#counters.announcementsFromStrangers++
      return 'ignore'
    }
    this.#counters.announcementsReceived++
    const permitted = this.#permitted(updates, from)
    this.#perform(this.#membership.handleUpdates(this.#nowMs, { from, updates: permitted }))
    // A record that fits into no datagram has not reached the other leaves.
    const roomBytes = this.#deps.datagrams.payloadBytesMax - PACKET_OVERHEAD_BYTES
    const isOversized = updates.some((update) => updateBytes(update) > roomBytes)
    if (isOversized && this.#membership.topology.leaves.has(from)) return 'accept'
    return relayVerdict(this.#membership, from, recipients)
  }

  #permitted(updates: readonly Update[], from: string): readonly Update[] {
    const { oldPeers, mayRemove } = this.#deps
    return permittedUpdates(oldPeers.admittedUpdates(updates), from, mayRemove)
  }

  #renewLinks(): void {
    this.#deps.addresses.handleTable(this.#membership.members(), this.#membership.renewTopology())
  }

  #reportTombstones(): void {
    const counts = `${this.#membership.countOf('failed')} ${this.#membership.countOf('left')}`
    if (counts === this.#reportedTombstones) return
    this.#reportedTombstones = counts
    this.#renewLinks()
    this.#deps.listeners.notify((listener) => listener.handleTable?.())
  }

  #warnOfClock(from: string, aheadMs: number): void {
    if (this.#nowMs - this.#clockWarnedAtMs < warningIntervalMs) return
    this.#clockWarnedAtMs = this.#nowMs
    this.#deps.log.warn(
      { peerId: from, skewMs: Math.round(aheadMs) },
      `ignored an announcement ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} this node's clock; ${aheadMs > 0 ? '' : 'unless a busy host or network delayed it, '}compare the clocks of both hosts`,
    )
  }

  #warnOfTwin({ name, udpHost, udpPort, peerId }: MemberRecord): void {
    if (this.#nowMs - this.#twinWarnedAtMs < warningIntervalMs) return
    this.#twinWarnedAtMs = this.#nowMs
    this.#deps.log.error(
      { peerId, name, udpHost, udpPort },
      `another process uses this node's identity, as ${name} at ${udpHost}:${udpPort}: its data folder is a copy of this one. Stop one of the two and delete identity.key from its data folder. (Harmless if seen once after a restart with the clock set back.)`,
    )
  }

  #logProbation(): void {
    const { clock, log } = this.#deps
    const probation = this.#membership.ownProbation(this.#nowMs)
    if (probation === null) return log.info({}, 'the probation of this node is over')
    const { untilMs, evidence } = probation
    log.warn(
      { untilWallMs: wallOf(clock, untilMs), evidence },
      `this node is on probation because ${probationReason(evidence)}: its peers avoid it until it has been well for another ${seconds(untilMs - this.#nowMs)}`,
    )
  }

  #perform(effects: readonly MembershipEffect[]): void {
    const { listeners, datagrams, addresses } = this.#deps
    const isTableChanged = effects.some(({ kind }) => kind === 'event' || kind === 'forgotten')
    if (isTableChanged) this.#membership.renewTopology()
    // Urgent news is one packet for many members, so it is encoded once.
    let packet: Packet | null = null
    let payload: Uint8Array = new Uint8Array(0)
    for (const effect of effects) {
      switch (effect.kind) {
        case 'send':
          if (packet !== effect.packet) {
            packet = effect.packet
            payload = encodePacket(withoutDeniedInPacket(packet, this.#deps.isAllowed))
          }
          datagrams.send(effect.to, payload)
          break
        case 'event':
          this.#handleEvent(effect.event)
          break
        case 'announce':
          this.#announce(withoutDeniedUpdates(effect.updates, this.#deps.isAllowed))
          break
        case 'rtt':
          listeners.notify((listener) =>
            listener.handleRtt?.(effect.peerId, effect.rttMs, effect.coordinate),
          )
          break
        case 'stream-ping':
          background(this.#streamPing(effect))
          break
        case 'connect':
          background(this.#connect(effect))
          break
        case 'lost':
          addresses.handleLost(effect.peerId)
          listeners.notify((listener) => listener.handleLost?.(effect.peerId))
          break
        case 'load':
          listeners.notify((listener) => listener.handleLoad?.(effect.peerId, effect.load))
          break
        case 'sync':
          background(this.sync(effect.peerId))
          break
        case 'forgotten':
          addresses.forget(effect.peerId)
          listeners.notify((listener) => listener.handleGone?.(effect.peerId))
          listeners.notify((listener) =>
            listener.handleForgotten?.(effect.peerId, effect.isApplication),
          )
          break
        case 'twin':
          this.#warnOfTwin(effect.record)
          break
        case 'probation':
          this.#logProbation()
          break
        case 'stalled':
          logStall(this.#deps.log, effect.forMs)
          break
      }
    }
    if (isTableChanged) addresses.handleTable(this.#membership.members(), this.#membership.topology)
    this.#timer.rearm()
  }

  /** Pings over the open connection, to see whether it works. Dials only from leaf to leaf. */
  async #streamPing({
    peerId,
    sequence,
    timeoutMs,
  }: Extract<MembershipEffect, { kind: 'stream-ping' }>): Promise<void> {
    const { mesh, log } = this.#deps
    let answered = false
    try {
      if (
        mesh.connectedPeers().includes(peerId) ||
        (await this.#isSilentLeaf(peerId, timeoutMs / 2))
      ) {
        await mesh.ping(peerId, AbortSignal.timeout(Math.ceil(timeoutMs)))
        answered = true
      }
    } catch (error) {
      log.debug({ peerId, err: error }, 'no answer over the connection either')
    }
    if (!this.#isStopped)
      this.#perform(this.#membership.handleStreamPing(this.#nowMs, { peerId, sequence, answered }))
  }

  /**
   * Whether another leaf sends no datagram within `waitMs`, not even through a helper. Its UDP may
   * be blocked, which only a connection can show. A dial for each late ack would cost too much.
   */
  async #isSilentLeaf(peerId: string, waitMs: number): Promise<boolean> {
    if (!this.#membership.topology.isFellowLeaf(peerId)) return false
    const sinceMs = this.#nowMs
    await pause(this.#deps.clock, waitMs)
    const path = this.#membership.paths().find((one) => one.peerId === peerId)
    const heardMs = Math.max(path?.lastHeardMs ?? -Infinity, path?.lastIndirectMs ?? -Infinity)
    return heardMs < sinceMs && this.#membership.topology.isFellowLeaf(peerId)
  }

  async #connect({
    peerId,
    timeoutMs,
  }: Extract<MembershipEffect, { kind: 'connect' }>): Promise<void> {
    const { probePort, addresses } = this.#deps
    const result = await probePort(addresses.listenerOf(peerId), timeoutMs)
    if (result !== null && !this.#isStopped)
      this.#perform(this.#membership.handleConnect(this.#nowMs, { peerId, result }))
  }

  #announce(updates: Parameters<typeof encodeAnnouncement>[0]['updates']): void {
    if (this.#isStopped || updates.length === 0) return
    const { mesh, clock, log } = this.#deps
    this.#counters.announcementsSent++
    const recipients = countRecipients(this.#membership, mesh.subscribers('members'))
    mesh
      .publish('members', encodeAnnouncement({ updates, atWallMs: clock.wallMs(), recipients }))
      .catch((error: unknown) => {
        log.debug({ err: error }, 'announcement not published; piggyback carries it')
      })
  }

  #handleEvent(event: MemberEvent): void {
    const { addresses, listeners, mesh, log } = this.#deps
    const { type, record } = event
    const { peerId } = record
    if (peerId !== this.#membership.self.record.peerId)
      addresses.handleRecord(record, { hasLeft: type === 'member-left' })
    listeners.notify((listener) => listener.handleEvent?.(event))
    if (type === 'member-failed') {
      listeners.notify((listener) => listener.handleUnreachable?.(peerId))
      // A host that vanished without a FIN would keep its connection open for minutes, and new
      // queries would be sent into it.
      mesh.hangUp(peerId).catch((error: unknown) => {
        log.debug({ peerId, err: error }, 'the connection to a failed member did not close')
      })
    }
    if (type === 'member-refuted' && (event.suspicionMs ?? 0) >= STALLING_SUSPICION_MS)
      mesh.replaceStalled(peerId).catch((error: unknown) => {
        log.debug({ peerId, err: error }, 'a stalled connection could not be replaced')
      })
    if (type === 'member-failed' || type === 'member-left')
      listeners.notify((listener) => listener.handleGone?.(peerId))
    if (type === 'member-left' && event.evidence === 'operator')
      listeners.notify((listener) => listener.handleForgotten?.(peerId))
  }
}
