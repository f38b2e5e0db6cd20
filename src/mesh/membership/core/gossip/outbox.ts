/**
 * Builds the packets and announcements that this node sends.
 *
 * A packet carries, as far as it has room:
 *   1. the probe or report that it is sent for;
 *   2. this node's claim about the recipient, if it considers the recipient suspect, failed or
 *      removed, so that a wrongly accused member can answer at first contact (Lifeguard's buddy
 *      system; extension: beyond suspects);
 *   3. this node's own record, if the packet's cause made it refute something;
 *   4. queued news, least-sent first (dissemination.ts).
 *
 * Extension: news goes out on gossipsub at once as well. A verdict, a leave or a newcomer that this
 * node is the first to meet also goes to up to `URGENT_FANOUT_MAX` members by datagram: in a small
 * mesh that is everybody. There gossipsub only makes up for lost datagrams, so it follows with the
 * next gossip tick, when members have dealt with the news.
 */
import type { Topology } from '../topology.ts'
import type { Coordinate } from '../../../latency/core/coordinate.ts'
import type { MemberEntry } from '../members/member-table.ts'
import type { SharedState } from '../shared-state.ts'
import type { FailedUpdate, LoadDigest, ProbationNote, Probe, Report, Update } from '../types.ts'
import { Batches } from './batches.ts'
import {
  BroadcastQueue,
  COORDINATE_BYTES,
  LOAD_BYTES,
  PACKET_OVERHEAD_BYTES,
  PING_REQUEST_BYTES,
  PROBATION_BYTES,
  PROBE_BYTES,
  REPORT_BYTES,
  retransmitLimit,
  updateBytes,
  updateSubject,
} from './dissemination.ts'

/**
 * Most members that are sent a verdict, a leave or a newcomer by datagram at once. A datagram costs
 * its receiver far less than gossipsub, where each message has a signature.
 */
export const URGENT_FANOUT_MAX = 128

/** Most updates in one announcement, well below the bounds of its codec. */
const FOLLOW_UPS_MAX = 8

export class Outbox {
  readonly queue = new BroadcastQueue()
  readonly batches: Batches
  load: LoadDigest | null = null
  coordinate: Coordinate | null = null
  /** Without a topology, every member counts as a hub. */
  topology: Topology | null = null
  readonly #shared: SharedState
  readonly #roomBytes: number
  /** The latest news by subject that the next gossip tick publishes. */
  readonly #followUps = new Map<string, Update>()

  /** `packetBudgetBytes`: the bytes that one datagram carries beside header and seal. */
  constructor(shared: SharedState, packetBudgetBytes: number) {
    this.#shared = shared
    this.#roomBytes = packetBudgetBytes - PACKET_OVERHEAD_BYTES
    this.batches = new Batches(shared, this.#roomBytes)
  }

  /** True if the mesh is so small that urgent news goes to all members by datagram. */
  get reachesAllAtOnce(): boolean {
    const { features, table } = this.#shared
    return features.observers && table.active.size <= URGENT_FANOUT_MAX
  }

  /** True if a gossip tick has something to send. */
  get hasNews(): boolean {
    return this.queue.hasPressing || this.#followUps.size > 0
  }

  /** Queues news for the packets to come. `isJoin` marks the record of a member that arrives. */
  enqueue(update: Update, isJoin = false): void {
    const room = this.#roomBytes - PING_REQUEST_BYTES - LOAD_BYTES - COORDINATE_BYTES
    if (updateBytes(update) > room) this.#shared.counters.updatesOversized++
    else this.queue.push(update, this.#isPressing(update, isJoin))
  }

  /**
   * Whether news is worth gossip ticks, in which each member sends and receives it about eight
   * times. The arrival or end of a leaf has gone to all by datagram, and no query depends on it. So
   * probes alone carry it to a member that has lost that datagram, usually within a period.
   */
  #isPressing(update: Update, isJoin: boolean): boolean {
    // The verdict on a member whose port refuses follows within milliseconds.
    const isCrash = update.kind === 'suspect' && update.evidence === 'refused'
    const goesToAll = isJoin || isCrash || update.kind === 'left' || update.kind === 'failed'
    if (!goesToAll || !this.reachesAllAtOnce) return true
    const { table } = this.#shared
    // A verdict needs two sources. When several members die, its announcers may be among them.
    if (update.kind === 'failed' && table.active.items.some(({ state }) => state === 'suspect'))
      return true
    const subject = table.get(updateSubject(update))
    return subject === undefined || this.topology?.isLeaf(subject.signed.record) !== true
  }

  /** Publishes news over gossipsub. A leaf reaches the other leaves by datagram instead. */
  announce(update: Update): void {
    this.#shared.emit({ kind: 'announce', updates: [update] })
    if (this.topology?.isSelfLeaf === true && this.reachesAllAtOnce)
      this.#sendToEach([...this.topology.leaves], update)
  }

  /**
   * Publishes news over gossipsub that is not urgent, because datagrams carry it, too. In a small
   * mesh it waits for the next gossip tick, and later news of the same member replaces it.
   */
  announceSoon(update: Update): void {
    if (this.reachesAllAtOnce && this.#shared.table.active.size > 0)
      this.#followUps.set(updateSubject(update), update)
    else this.announce(update)
  }

  /** Publishes news over gossipsub and, at once, by datagrams of its own. */
  announceUrgently(update: Update): void {
    const { features, table, random } = this.#shared
    if (!features.observers || updateBytes(update) > this.#roomBytes) return this.announce(update)
    this.announceSoon(update)
    const recipients = table.active.sample(random, URGENT_FANOUT_MAX)
    this.#sendToEach(
      recipients.map(({ peerId }) => peerId),
      update,
    )
  }

  #sendToEach(recipients: readonly string[], update: Update): void {
    if (updateBytes(update) > this.#roomBytes) return
    this.#shared.counters.updatesSent += recipients.length
    const packet = { probe: null, updates: [update], load: null, reports: [], coordinate: null }
    for (const to of recipients) this.#shared.emit({ kind: 'send', to, packet })
  }

  /** Announces a verdict urgently, or in a mass failure with the next batch. */
  announceVerdict(nowMs: number, verdict: FailedUpdate): void {
    if (this.batches.holdVerdict(nowMs, verdict)) this.announceSoon(verdict)
    else this.announceUrgently(verdict)
  }

  /** Sends a report at once, or in a mass failure with the next batch. */
  report(nowMs: number, to: string, report: Report): void {
    if (!this.batches.holdReport(nowMs, to, report)) this.send(to, null, [report])
  }

  /** Publishes the news that waits for a gossip tick. */
  announceFollowUps(): void {
    const updates = [...this.#followUps.values()]
    for (let first = 0; first < updates.length; first += FOLLOW_UPS_MAX)
      this.#shared.emit({ kind: 'announce', updates: updates.slice(first, first + FOLLOW_UPS_MAX) })
    this.#followUps.clear()
  }

  /** Drops all news that waits. */
  clear(): void {
    this.queue.clear()
    this.batches.clear()
    this.#followUps.clear()
  }

  /** Sends a ping or an ack, which also tells a member of its probation. */
  probe(nowMs: number, to: string, probe: Probe): void {
    const entry = this.#shared.table.get(to)
    if (entry === undefined || entry.probationUntilMs === null) return this.send(to, probe)
    const leftMs = Math.max(0, Math.ceil(entry.probationUntilMs - nowMs))
    this.send(to, probe, [], { leftMs, evidence: entry.failedFor })
  }

  send(
    to: string,
    probe: Probe | null,
    reports: readonly Report[] = [],
    probation?: ProbationNote,
  ): void {
    const { options, table, counters } = this.#shared
    const limit = retransmitLimit(options.retransmitMultiplier, table.active.size + 1)
    const { load } = this
    const coordinate = probe?.kind === 'ack' ? this.coordinate : null
    let room = this.#roomBytes - reports.length * REPORT_BYTES
    if (probe !== null) room -= probe.kind === 'ping-request' ? PING_REQUEST_BYTES : PROBE_BYTES
    if (load !== null) room -= LOAD_BYTES
    if (coordinate !== null) room -= COORDINATE_BYTES
    if (probation !== undefined) room -= PROBATION_BYTES
    const updates: Update[] = []
    for (const update of this.urgentFor(table.get(to))) {
      const bytes = updateBytes(update)
      if (bytes > room) continue
      room -= bytes
      updates.push(update)
    }
    if (this.queue.size > 0) {
      const urgentSubjects = updates.map(updateSubject)
      for (const update of this.queue.take(room, limit, urgentSubjects)) updates.push(update)
      for (const subject of urgentSubjects) this.queue.markSent(subject, limit)
    }
    counters.updatesSent += updates.length
    this.#shared.emit({
      kind: 'send',
      to,
      packet: { probe, updates, load, reports, coordinate, ...(probation && { probation }) },
    })
  }

  /** Updates that a member must hear before anything else; see 2 and 3 in the file header. */
  urgentFor(entry: MemberEntry | undefined): Update[] {
    const { phase, features, selfId, self, isSelfFresh } = this.#shared
    const urgent: Update[] = []
    if (phase === 'left') return urgent
    if (entry !== undefined) {
      const { peerId, incarnation, state, suspicion } = entry
      if (state === 'suspect' && features.buddy)
        urgent.push({
          kind: 'suspect',
          peerId,
          incarnation,
          from: suspicion?.accusers[0] ?? selfId,
          evidence: suspicion?.evidence ?? 'probe',
        })
      else if (state === 'failed' && entry.probationUntilMs === null)
        urgent.push({
          kind: 'failed',
          peerId,
          incarnation,
          from: selfId,
          evidence: 'probe',
          suspectedBy: entry.accusers[0] ?? selfId,
          confirmedBy: [],
          probeMs: 0,
          suspicionMs: 0,
        })
      else if (state === 'left' && entry.removedBy !== null)
        urgent.push({ kind: 'removed', peerId, incarnation, from: entry.removedBy })
    }
    if (isSelfFresh) urgent.push({ kind: 'record', signed: self })
    return urgent
  }
}
