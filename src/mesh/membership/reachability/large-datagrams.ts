/**
 * Finds a path that carries small datagrams and drops full ones, with pings of both sizes. A full
 * packet stays below `unfragmentedPayloadBytes`, since the outbox reserves more than it uses.
 */
import { type Clock, pause } from '../../../base/time/clock.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import { unfragmentedPayloadBytes } from '../../transport/udp/datagram-header.ts'
import { encodePacket, padPacket } from '../wire/codec.ts'

const rounds = 12
const roundMs = 125
/** With fewer answers to small pings, chance may explain the loss of all large ones. */
const smallAcksMin = 8

export class LargeDatagrams {
  readonly #datagrams: Pick<Datagrams, 'send'>
  readonly #clock: Clock
  /** Acks by sequence number, for the checks in progress. */
  readonly #acks = new Map<number, number>()
  /** Starts above the 32-bit numbers of the failure detector, which thus ignores the acks. */
  #sequence = 2 ** 32

  constructor(datagrams: Pick<Datagrams, 'send'>, clock: Clock) {
    this.#datagrams = datagrams
    this.#clock = clock
  }

  handleAck(sequence: number): void {
    const count = this.#acks.get(sequence)
    if (count !== undefined) this.#acks.set(sequence, count + 1)
  }

  async areDropped(peerId: string): Promise<boolean> {
    const [large, small] = [this.#sequence++, this.#sequence++]
    this.#acks.set(large, 0).set(small, 0)
    try {
      for (let round = 0; round < rounds; round++) {
        this.#datagrams.send(peerId, padPacket(ping(large), unfragmentedPayloadBytes))
        this.#datagrams.send(peerId, ping(small))
        await pause(this.#clock, roundMs)
        if (this.#acks.get(large) !== 0) return false
      }
      return (this.#acks.get(small) ?? 0) >= smallAcksMin
    } finally {
      this.#acks.delete(large)
      this.#acks.delete(small)
    }
  }
}

function ping(sequence: number): Uint8Array {
  const probe = { kind: 'ping', sequence } as const
  return encodePacket({ probe, updates: [], load: null, reports: [], coordinate: null })
}
