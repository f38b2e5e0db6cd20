/**
 * Tells the leaves when the connection of another leaf has broken. That is the first sign of a
 * crash, and most observers of a leaf are leaves, without a connection to it (core/topology.ts).
 */
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Datagrams } from '../transport/datagrams.ts'
import type { Membership } from './core/membership.ts'
import { BROKEN_MAX, encodePacket } from './wire/codec.ts'

/** Connections that break within this time share a datagram. */
const BATCH_MS = 10
const EMPTY_PACKET = { probe: null, updates: [], load: null, reports: [], coordinate: null }

export interface BrokenLeavesDeps {
  readonly membership: Pick<Membership, 'topology'>
  readonly datagrams: Pick<Datagrams, 'send'>
  readonly isAllowed: (peerId: string) => boolean
  readonly clock: Clock
}

export class BrokenLeaves {
  readonly #deps: BrokenLeavesDeps
  readonly #broken = new Set<string>()
  #timer: Timer | null = null

  constructor(deps: BrokenLeavesDeps) {
    this.#deps = deps
  }

  /** The last connection to a peer has closed without a goodbye. */
  handleBroken(peerId: string): void {
    const { membership, isAllowed, clock } = this.#deps
    const { isSelfForwarder, leaves } = membership.topology
    if (!isSelfForwarder || !leaves.has(peerId) || !isAllowed(peerId)) return
    this.#broken.add(peerId)
    this.#timer ??= clock.setTimer(BATCH_MS, () => this.#send())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #send(): void {
    const { membership, datagrams } = this.#deps
    const unsent = [...this.#broken]
    while (unsent.length > 0) {
      const payload = encodePacket({ ...EMPTY_PACKET, broken: unsent.splice(0, BROKEN_MAX) })
      for (const peerId of membership.topology.leaves)
        if (!this.#broken.has(peerId)) datagrams.send(peerId, payload)
    }
    this.#broken.clear()
    this.#timer = null
  }
}
