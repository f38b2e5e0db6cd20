/** Dispatches incoming packets, updates and sync entries to the machine's components. */
import type { Coordinate } from '../../latency/core/coordinate.ts'
import type { Components } from './components.ts'
import { REPORTS_MAX } from './gossip/batches.ts'
import type { Packet, Probe, Report, SyncEntry, Update } from './types.ts'

/** Updates taken from one packet; a datagram of 1,400 bytes holds fewer. */
export const PACKET_UPDATES_MAX = 64
/** Updates taken from one gossipsub message. */
export const MESSAGE_UPDATES_MAX = 1024

export class Inbox {
  readonly #components: Components

  constructor(components: Components) {
    this.#components = components
  }

  handlePacket(nowMs: number, from: string, packet: Packet): void {
    const { shared, pings } = this.#components
    const { selfId, table, counters, features, isJudging } = shared
    if (from === selfId) return
    const { updates, probe, load, reports, coordinate } = packet
    const hasLeft = shared.phase === 'left'
    const known = table.get(from)
    if (known !== undefined) {
      known.doubtedUntilMs = -Infinity
      shared.noteHeard(nowMs)
      if (!hasLeft) pings.paths.noteHeard(nowMs, from)
    }
    // Updates first: the answer to a ping that carries a suspicion must carry the refutation.
    this.#learn(nowMs, from, updates, PACKET_UPDATES_MAX)
    const sender = table.get(from)
    if (load !== null && sender !== undefined && !hasLeft) {
      if (load.overloaded) shared.noteBusy(nowMs, sender)
      shared.emit({ kind: 'load', peerId: from, load })
    }
    if (updates.length > 0 && probe === null && reports.length === 0)
      counters.gossipPacketsReceived++
    if (isJudging && features.observers)
      for (const report of reports.slice(0, REPORTS_MAX)) this.#handleReport(nowMs, from, report)
    if (updates.some((update) => update.kind === 'failed' && update.peerId === selfId))
      shared.ownProbation.handleVerdict(nowMs, from)
    const hasNote = probe?.kind === 'ping' || probe?.kind === 'ack'
    if (
      hasNote &&
      sender !== undefined &&
      shared.ownProbation.handleProbe(nowMs, from, packet.probation)
    )
      shared.emit({ kind: 'probation' })
    if (probe !== null) this.#handleProbe(nowMs, from, probe, coordinate)
  }

  handleUpdates(nowMs: number, from: string, updates: readonly Update[]): void {
    this.#components.shared.noteHeard(nowMs)
    this.#learn(nowMs, from, updates, MESSAGE_UPDATES_MAX)
  }

  handleSync(nowMs: number, from: string, entries: readonly SyncEntry[]): void {
    const { shared, tableMerge, pushPull, outbox } = this.#components
    const { phase, table, counters, options, selfId } = shared
    if (phase === 'left') return
    // Anyone with the cluster key may ask, for example a client, but only members are believed.
    const introducesItself = entries.some(({ signed }) => signed.record.peerId === from)
    if (!introducesItself && table.get(from) === undefined) {
      counters.updatesUnproven += entries.length
      return
    }
    shared.noteHeard(nowMs)
    const taken = entries.slice(0, options.membersMax)
    counters.updatesMalformed += entries.length - taken.length
    for (const entry of taken) tableMerge.apply(nowMs, from, entry)
    pushPull.noteApplied(nowMs, taken)
    // The sender is alive, so notify it at once if this node considers it suspect or failed, or has
    // just refuted a claim.
    if (from !== selfId && outbox.urgentFor(table.get(from)).length > 0) outbox.send(from, null)
  }

  #handleProbe(nowMs: number, from: string, probe: Probe, coordinate: Coordinate | null): void {
    const { shared, outbox, prober, relays, watches } = this.#components
    const { kind, sequence } = probe
    if (kind === 'ping') outbox.probe(nowMs, from, { kind: 'ack', sequence })
    else if (kind === 'ping-request') {
      if (shared.isJudging) relays.handlePingRequest(nowMs, from, sequence, probe.target)
      else if (shared.features.nacks) outbox.send(from, { kind: 'nack', sequence })
    } else if (shared.phase === 'left') return
    else if (kind === 'nack') prober.handleNack(from, sequence)
    else if (
      !watches.handleAck(nowMs, from, sequence, coordinate) &&
      !relays.handleAck(nowMs, from, sequence, coordinate)
    )
      prober.handleAck(nowMs, from, sequence, coordinate)
  }

  #handleReport(nowMs: number, from: string, report: Report): void {
    const { shared, watches } = this.#components
    const { table, counters, selfId } = shared
    // A sender that is wrong about this node hears so by the answer to its next ping.
    if (report.peerId === selfId || !table.isActive(from)) counters.updatesUnproven++
    else {
      counters.reportsReceived++
      watches.handleReport(nowMs, from, report)
    }
  }

  #learn(nowMs: number, via: string, updates: readonly Update[], bound: number): void {
    // After the leave nobody needs this node's table any more.
    const { shared, beliefs } = this.#components
    if (shared.phase !== 'left') beliefs.applyAll(nowMs, via, updates, bound)
  }
}
