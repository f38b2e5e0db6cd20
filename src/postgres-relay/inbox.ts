/** The messages of a client that wait for their turn. */
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { deferredFrom, NO_BYTES } from './client-batches.ts'

/** Beyond this size, a batch is placed before its end has arrived. */
const DEFERRED_BYTES_MAX = 256 << 10

export interface Arrival {
  readonly messages: Buffer
  /** Whether the client knew of an open block when it sent them. */
  readonly isInBlock: boolean
}

export class Inbox {
  readonly #needsWhole: (messages: Buffer) => boolean
  readonly #queue: Arrival[] = []
  /** The start of a batch. It waits for the rest, which may need another server. */
  #deferred = NO_BYTES
  bytes = 0
  /** Whether the client has sent Terminate. It is no part of a request, and nothing follows it. */
  isTerminated = false

  constructor(needsWhole: (messages: Buffer) => boolean) {
    this.#needsWhole = needsWhole
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0
  }

  /** Whether not even the start of a batch waits. */
  get isClear(): boolean {
    return this.#queue.length + this.#deferred.length === 0
  }

  /** Returns whether any of the messages are due, or end the session. */
  add(received: Buffer, isInBlock: boolean): boolean {
    if (this.isTerminated) return false
    const all = this.#deferred.length === 0 ? received : Buffer.concat([this.#deferred, received])
    const end = deferredFrom(all)
    this.isTerminated = end < all.length && all[end] === FrontendMessage.terminate
    const isDue =
      !this.isTerminated &&
      (end === all.length || all.length > DEFERRED_BYTES_MAX || !this.#needsWhole(all))
    const messages = isDue ? all : all.subarray(0, end)
    this.#deferred = isDue || this.isTerminated ? NO_BYTES : all.subarray(end)
    if (messages.length === 0) return this.isTerminated
    this.#queue.push({ messages, isInBlock })
    this.bytes += messages.length
    return true
  }

  take(): Arrival {
    const arrival = this.#queue.shift() as Arrival
    this.bytes -= arrival.messages.length
    return arrival
  }

  putBack(arrival: Arrival): void {
    this.#queue.unshift(arrival)
    this.bytes += arrival.messages.length
  }
}
