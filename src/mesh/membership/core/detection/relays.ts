/**
 * Pings on behalf of others (SWIM §3.1): a member that gets no ack from a target asks this node to
 * ping it. This node passes an ack on, or sends a nack in time: "I am here, but the target has not
 * answered me either" (Lifeguard §IV-A).
 */
import type { Coordinate } from '../../../latency/core/coordinate.ts'
import type { Outbox } from '../gossip/outbox.ts'
import type { MemberEntry } from '../members/member-table.ts'
import type { SharedState } from '../shared-state.ts'
import { ackTimeoutMs, type DirectPings } from './direct-pings.ts'

/** Relayed pings under way at once; further requests get a nack immediately. */
export const RELAYS_MAX = 256
/** Relayed pings of one requester at once, so that it cannot occupy a helper alone. */
export const RELAYS_PER_REQUESTER_MAX = 16
/**
 * Share of its own ack timeout after which a helper sends the nack, to be heard in the same period.
 */
export const NACK_AT_SHARE = 0.8

interface Relay {
  readonly requester: string
  readonly requestedSequence: number
  readonly target: MemberEntry
  readonly startedMs: number
  nacked: boolean
}

export class Relays {
  readonly #shared: SharedState
  readonly #outbox: Outbox
  readonly #pings: DirectPings
  readonly #relays = new Map<number, Relay>()

  constructor(shared: SharedState, outbox: Outbox, pings: DirectPings) {
    this.#shared = shared
    this.#outbox = outbox
    this.#pings = pings
  }

  handlePingRequest(nowMs: number, from: string, sequence: number, targetId: string): void {
    const { selfId, table, counters, features, options, deadlines } = this.#shared
    const target = table.get(targetId)
    if (targetId === selfId) {
      this.#outbox.probe(nowMs, from, { kind: 'ack', sequence })
    } else if (target === undefined || target.state === 'left' || !this.#hasRoomFor(from)) {
      counters.relaysRefused++
      this.#outbox.send(from, { kind: 'nack', sequence })
    } else {
      const own = this.#pings.nextSequence()
      this.#relays.set(own, {
        requester: from,
        requestedSequence: sequence,
        target,
        startedMs: nowMs,
        nacked: false,
      })
      // Extension: a helper that knows the round trip need not wait for the longest one.
      const timeoutMs = features.evidence ? ackTimeoutMs(options, target.rtt) : options.ackTimeoutMs
      deadlines.set(`relay:${own}`, nowMs + NACK_AT_SHARE * timeoutMs)
      this.#outbox.probe(nowMs, targetId, { kind: 'ping', sequence: own })
    }
  }

  /** True when the ack answers a relayed ping. */
  handleAck(nowMs: number, from: string, sequence: number, coordinate: Coordinate | null): boolean {
    const relay = this.#relays.get(sequence)
    if (relay === undefined || relay.target.peerId !== from) return false
    this.#shared.counters.acksReceived++
    this.#relays.delete(sequence)
    this.#shared.deadlines.delete(`relay:${sequence}`)
    this.#pings.noteAnswered(nowMs, relay.target, nowMs - relay.startedMs, coordinate)
    this.#outbox.probe(nowMs, relay.requester, { kind: 'ack', sequence: relay.requestedSequence })
    return true
  }

  handleTimeout(sequence: number): void {
    const relay = this.#relays.get(sequence)
    if (relay === undefined) return
    if (relay.nacked) {
      this.#relays.delete(sequence)
      return
    }
    // The relay stays for the rest of the period: an ack after the nack is still worth passing on.
    relay.nacked = true
    const { deadlines, options, features } = this.#shared
    deadlines.set(`relay:${sequence}`, relay.startedMs + options.probeIntervalMs)
    if (features.nacks)
      this.#outbox.send(relay.requester, { kind: 'nack', sequence: relay.requestedSequence })
  }

  clear(): void {
    this.#relays.clear()
  }

  #hasRoomFor(requester: string): boolean {
    if (this.#relays.size >= RELAYS_MAX) return false
    let own = 0
    for (const relay of this.#relays.values()) if (relay.requester === requester) own++
    return own < RELAYS_PER_REQUESTER_MAX
  }
}
