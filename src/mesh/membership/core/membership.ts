/**
 * Tracks which nodes are in the mesh and which of them still answer, by SWIM (Das, Gupta, Motivala,
 * DSN 2002): in each period every node probes one other, so the load of a node and the time to
 * first detection do not grow with the mesh, and news travels on the probes themselves. A member
 * that does not answer is first suspected, and may refute that with a higher incarnation, before it
 * is declared failed.
 *
 * This is a pure machine: its driver passes in time and randomness, and receives effects. The
 * driver
 *   1. performs the effects of a call in order, before the next call;
 *   2. calls `handleTimeout` when `nextDeadlineMs` has come;
 *   3. verifies the signatures of records and leaves, and authenticates the sender of packets;
 *   4. drops the machine after `stop`.
 *
 *   created ─start─▶ joining ─becomeAlive─▶ alive ─leave─▶ left ─stop─▶ stopped
 *
 * While joining, the node learns and answers but accuses nobody. After `leave` it answers pings and
 * spreads its leave message, nothing else.
 *
 * `detection/` finds out who answers, `members/` decides what to believe and keeps the table, and
 * `gossip/` spreads news and repairs tables.
 */
import { assert } from '../../../base/core/assert.ts'
import { Topology } from './topology.ts'
import type { Coordinate } from '../../latency/core/coordinate.ts'
import type { MembershipCounters } from './counters.ts'
import type { ConnectResult } from './detection/watch.ts'
import type { SyncAnswer, SyncRequest } from './gossip/sync-messages.ts'
import { Inbox } from './inbox.ts'
import { isActive } from './members/member-table.ts'
import type { Digest } from './members/table-digest.ts'
import { type MembershipMachineDeps, Components } from './components.ts'
import type { SharedState } from './shared-state.ts'
import { Timeouts } from './timeouts.ts'
import type {
  LoadDigest,
  Member,
  MemberRecord,
  MemberState,
  MembershipEffect,
  Packet,
  Path,
  SavedMember,
  SignedRecord,
  SyncEntry,
  Update,
} from './types.ts'
import type { Probation } from './members/own-probation.ts'
import type { Roles } from './members/roles.ts'

export type RecordPatch = Partial<Omit<MemberRecord, 'peerId' | 'incarnation'>>

export class Membership {
  readonly #components: Components
  readonly #shared: SharedState
  readonly #inbox: Inbox
  readonly #timeouts: Timeouts

  constructor(deps: MembershipMachineDeps) {
    this.#components = new Components(deps)
    this.#shared = this.#components.shared
    this.#inbox = new Inbox(this.#components)
    this.#timeouts = new Timeouts(this.#components, deps)
  }

  // --- getters

  get self(): SignedRecord {
    return this.#shared.self
  }

  get selfState(): MemberState {
    const { phase } = this.#shared
    if (phase === 'alive') return 'alive'
    return phase === 'created' || phase === 'joining' ? 'joining' : 'left'
  }

  /** The known members without this node, the failed and the left included. O(N). */
  members(): Member[] {
    const { table } = this.#shared
    return [...table.entries()].map((entry) =>
      entry.state !== 'alive' && this.roles.isApplication(entry.signed.record)
        ? { ...table.view(entry), isDispensable: true }
        : table.view(entry),
    )
  }

  member(peerId: string): Member | undefined {
    const entry = this.#shared.table.get(peerId)
    return entry === undefined ? undefined : this.#shared.table.view(entry)
  }

  /** The simulation calls this after each input, for each member that the input concerned. */
  assertInvariants(peerId: string): void {
    const { table, self } = this.#shared
    assert(table.get(self.record.peerId) === undefined, 'a node is not in its own table')
    table.assertInvariants(peerId)
  }

  /** Null unless a member keeps this node out after a failure. */
  ownProbation(nowMs: number): Probation | null {
    return this.#shared.ownProbation.at(nowMs)
  }

  /** Returns the records of both processes if two have this PeerId; otherwise null. */
  twinsOf(nowMs: number, peerId: string): readonly MemberRecord[] | null {
    return this.#shared.twins.of(nowMs, peerId)
  }

  /** Says which members are application nodes. */
  get roles(): Roles {
    return this.#shared.roles
  }

  /** The state alone, without building the member's view. */
  stateOf(peerId: string): MemberState | undefined {
    return this.#shared.table.get(peerId)?.state
  }

  /** Number of other members in this state. */
  countOf(state: Exclude<MemberState, 'joining'>): number {
    return this.#shared.table.count(state)
  }

  get aliveCount(): number {
    return this.countOf('alive')
  }

  /** Whether this run has learned of a member, beyond those that `restore` has listed. */
  get hasHeardOfMembers(): boolean {
    const { table, selfId } = this.#shared
    for (const { tombstoneOf } of table.entries()) if (tombstoneOf !== selfId) return true
    return false
  }

  /** Which members stay connected, as of the last `renewTopology`. */
  get topology(): Topology {
    return this.#components.outbox.topology ?? this.renewTopology()
  }

  /** How each member is reached from here. */
  paths(): Path[] {
    return this.#components.pings.paths.paths()
  }

  /** Digest of the rows that syncs offer, this node included. */
  get tableDigest(): Digest {
    return this.#components.pushPull.digest
  }

  /** The first request of a push-pull exchange; `salt` is 32 random bits, new for each one. */
  syncRequest(nowMs: number, salt: number): SyncRequest {
    return this.#components.pushPull.request(nowMs, salt)
  }

  /** Answers a request after `handleSync` applied its entries, even if there were none. */
  syncAnswer(nowMs: number, from: string, request: SyncRequest): SyncAnswer {
    return this.#components.pushPull.answer(nowMs, from, request)
  }

  /** The next request, after `handleSync` applied the answer's entries; null ends the exchange. */
  syncNext(nowMs: number, request: SyncRequest, answer: SyncAnswer): SyncRequest | null {
    return this.#components.pushPull.next(nowMs, request, answer)
  }

  /** True once this node has finished gossiping its leave, or has left with no member to tell. */
  get isLeaveTransmitted(): boolean {
    const { ownLeave, table, selfId } = this.#shared
    return (
      ownLeave !== null && (table.active.size === 0 || !this.#components.outbox.queue.has(selfId))
    )
  }

  /** Updates still waiting to be spread. */
  get queuedUpdates(): number {
    return this.#components.outbox.queue.size
  }

  /** Lifeguard's score, from 0 (healthy) to `localHealthMax`. */
  get localHealth(): number {
    return this.#shared.health.score
  }

  /** True when this node is cut off: it pinged several members and has heard nobody for a while. */
  isIsolated(nowMs: number): boolean {
    return this.#shared.isIsolated(nowMs)
  }

  get counters(): MembershipCounters {
    return { ...this.#shared.counters }
  }

  nextDeadlineMs(): number | null {
    return this.#shared.deadlines.nextMs()
  }

  // --- commands

  /** From now on the node answers and learns; it does not probe yet. */
  start(nowMs: number): MembershipEffect[] {
    const { phase } = this.#shared
    if (phase !== 'created') throw new Error(`Membership.start in phase ${phase}`)
    this.#shared.phase = 'joining'
    return this.#finish(nowMs)
  }

  /** Announces this node and begins to probe: after the first sync, or alone if no seed answers. */
  becomeAlive(nowMs: number): MembershipEffect[] {
    const { phase } = this.#shared
    if (phase === 'created') throw new Error('Membership.becomeAlive before start')
    if (phase !== 'joining') return []
    this.#shared.phase = 'alive'
    this.#shared.noteHeard(nowMs)
    this.#components.own.publish()
    this.#timeouts.start(nowMs)
    return this.#finish(nowMs)
  }

  /** Publishes changes to this node's record under a higher incarnation. */
  updateSelf(nowMs: number, patch: RecordPatch): MembershipEffect[] {
    if (this.selfState === 'left') return []
    this.#components.own.change(patch)
    return this.#finish(nowMs)
  }

  /**
   * Announces that this node leaves. Keep driving the machine until `isLeaveTransmitted`, or for a
   * time of your choice, then call `stop`.
   */
  leave(nowMs: number): MembershipEffect[] {
    if (this.selfState === 'left') return []
    this.#halt('left')
    this.#components.own.announceLeave()
    return this.#finish(nowMs)
  }

  /** Ends the machine: no effects and no deadlines follow. */
  stop(_nowMs: number): MembershipEffect[] {
    this.#halt('stopped')
    return []
  }

  /** Called at each interval of push-pull exchanges. Returns false if this exchange is skipped. */
  takeSyncTurn(nowMs: number): boolean {
    return this.#components.pushPull.takeTurn(nowMs)
  }

  /** Names the voters of the coordination group, which are never forgotten. */
  setVoters(peerIds: readonly string[]): MembershipEffect[] {
    this.#shared.setVoters(peerIds)
    return []
  }

  /** Computes the topology after a batch of changes to the table. O(N). */
  renewTopology(): Topology {
    const topology = new Topology(this.self.record, this.members())
    this.#components.outbox.topology = topology
    return topology
  }

  /** Sets the load that the next packets report. */
  setLoad(load: LoadDigest): MembershipEffect[] {
    this.#components.outbox.load = load
    return []
  }

  /** Sets the network coordinate that the next acks report. */
  setCoordinate(coordinate: Coordinate): MembershipEffect[] {
    this.#components.outbox.coordinate = coordinate
    return []
  }

  /** Reports how late the event loop runs, about once a second; part of the local health. */
  setLoopDelay(delayMs: number): MembershipEffect[] {
    this.#shared.health.setLoopDelay(delayMs)
    return []
  }

  /**
   * Removes a member that an operator does not expect back; a living one refutes it. Does nothing
   * for a member that is unknown or removed.
   */
  removeMember(nowMs: number, peerId: string): MembershipEffect[] {
    const { table, selfId, isJudging } = this.#shared
    const entry = table.get(peerId)
    if (!isJudging || entry?.removedBy !== null) return []
    const { incarnation } = entry
    this.#components.beliefs.remove(nowMs, entry, selfId)
    this.#components.outbox.announceUrgently({ kind: 'removed', peerId, incarnation, from: selfId })
    return this.#finish(nowMs)
  }

  /**
   * Lists the members of an earlier run that the table lacks or has older, as failed, left or
   * removed.
   */
  restore(nowMs: number, saved: readonly SavedMember[]): MembershipEffect[] {
    if (this.selfState === 'left') return []
    for (const member of saved) this.#components.tableMerge.restore(nowMs, member)
    return this.#finish(nowMs)
  }

  /** Probes a member out of turn, unless it is unknown or gone. */
  probe(nowMs: number, peerId: string): MembershipEffect[] {
    const entry = this.#shared.table.get(peerId)
    if (!this.#shared.isJudging || entry === undefined) return []
    this.#components.prober.startOnEvidence(nowMs, entry, 'probe')
    return this.#finish(nowMs)
  }

  // --- inputs

  /** A datagram from an authenticated sender. */
  handlePacket(nowMs: number, from: string, packet: Packet): MembershipEffect[] {
    if (!this.#isListening()) return []
    this.#inbox.handlePacket(nowMs, from, packet)
    return this.#finish(nowMs)
  }

  /** Updates that arrived over gossipsub. */
  handleUpdates(
    nowMs: number,
    { from, updates }: { readonly from: string; readonly updates: readonly Update[] },
  ): MembershipEffect[] {
    if (!this.#isListening()) return []
    this.#inbox.handleUpdates(nowMs, from, updates)
    return this.#finish(nowMs)
  }

  /**
   * The entries of a push-pull message, even if there are none: the message also shows that its
   * sender is alive.
   */
  handleSync(
    nowMs: number,
    { from, entries }: { readonly from: string; readonly entries: readonly SyncEntry[] },
  ): MembershipEffect[] {
    if (!this.#isListening()) return []
    this.#inbox.handleSync(nowMs, from, entries)
    return this.#finish(nowMs)
  }

  /**
   * A member may be gone: its connection closed without a goodbye, or it refused a dial. Its
   * observers check it now; other members probe it a little later, if it still counts as alive.
   */
  handleEvidence(
    nowMs: number,
    peerId: string,
    evidence: 'closed' | 'refused',
  ): MembershipEffect[] {
    const { prober, watches } = this.#components
    const { table, features, isJudging } = this.#shared
    const entry = table.get(peerId)
    if (!isJudging || !features.evidence || entry === undefined || !isActive(entry)) return []
    watches.doubt(nowMs, entry)
    if (!features.observers) prober.startOnEvidence(nowMs, entry, evidence)
    else if (!watches.startAnew(nowMs, entry, evidence)) prober.startLater(nowMs, entry, evidence)
    return this.#finish(nowMs)
  }

  /** The outcome of a `stream-ping` effect. */
  handleStreamPing(
    nowMs: number,
    input: { readonly peerId: string; readonly sequence: number; readonly answered: boolean },
  ): MembershipEffect[] {
    if (!this.#shared.isJudging) return []
    if (input.answered) {
      this.#shared.noteHeard(nowMs)
      this.#components.prober.handleStreamAck(nowMs, input.peerId, input.sequence)
      this.#components.watches.handleStreamAck(nowMs, input.peerId)
      this.#components.findings.handleStreamAck(nowMs, input.peerId)
    }
    return this.#finish(nowMs)
  }

  /** The outcome of a `connect` effect: accepted, refused by the host, or no answer in time. */
  handleConnect(
    nowMs: number,
    input: { readonly peerId: string; readonly result: ConnectResult },
  ): MembershipEffect[] {
    if (!this.#shared.isJudging) return []
    this.#components.watches.handleConnect(nowMs, input.peerId, input.result)
    return this.#finish(nowMs)
  }

  /**
   * The partition monitor's state: members that fail during a partition were cut off, and return
   * without probation.
   */
  handlePartition(nowMs: number, isOpen: boolean): MembershipEffect[] {
    this.#components.lifecycle.setPartition(nowMs, isOpen)
    return this.#finish(nowMs)
  }

  // --- time

  handleTimeout(nowMs: number): MembershipEffect[] {
    const nextMs = this.nextDeadlineMs()
    if (nextMs === null || nextMs > nowMs) return []
    this.#timeouts.handleDue(nowMs)
    return this.#finish(nowMs)
  }

  #isListening(): boolean {
    return this.#shared.phase !== 'created' && this.#shared.phase !== 'stopped'
  }

  /** Ends everything under way, and drops the queue: the other members carry the news on. */
  #halt(phase: 'left' | 'stopped'): void {
    const { prober, relays, watches, outbox } = this.#components
    this.#shared.phase = phase
    prober.clear()
    relays.clear()
    watches.clear()
    this.#shared.deadlines.clear()
    outbox.clear()
  }

  #finish(nowMs: number): MembershipEffect[] {
    this.#timeouts.setGossip(nowMs)
    return this.#shared.takeEffects()
  }
}
