/**
 * The receiving side of messages: joins parts, drops repetitions, and passes the messages of a
 * queue to their handlers one after the other. Requests begin in order, but run at the same time.
 *
 * The sequences of a queue always rise, and a sender repeats messages in order. So the highest
 * sequence that arrived tells which messages are repetitions, for as long as the sender's process
 * runs.
 */
import { createCache } from '../../../base/core/cache.ts'
import { RecentMap } from '../../../base/core/recent-map.ts'
import { Chain } from './chain.ts'
import {
  BODY_BYTES_MAX,
  RECEIVED_BYTES_MAX,
  REQUESTS_MAX,
  SENDERS_MAX,
  UNHANDLED_MAX,
} from './options.ts'
import {
  type Confirmation,
  type IncomingPart,
  QUEUES,
  type MessageContent,
  type MessageFailure,
  type MessageId,
  type MessageKind,
  type Question,
} from './types.ts'

/** Thrown for a frame that no correct sender sends. The driver then ends the sender's stream. */
export class MessageProtocolError extends Error {
  override readonly name = 'MessageProtocolError'
}

/** A message from a peer, kept until its handler has returned. */
export interface Incoming extends MessageId, MessageContent {
  readonly peerId: string
  readonly kind: MessageKind
  /** Why the message must not be handled; null if it may. */
  readonly refusal: MessageFailure | null
  readonly incomingQueue: IncomingQueue
  /** True once the sender has stopped waiting. */
  isWithdrawn: boolean
  onWithdrawn: (() => void) | null
  chain: Chain<Incoming> | null
  previous: Incoming | null
  next: Incoming | null
}

/** The messages of one queue from one process. */
export interface IncomingQueue {
  readonly peerId: string
  readonly run: number
  readonly index: number
  /** Sequence of the last message that arrived whole. */
  received: number
  /** Every message up to this sequence was handled or refused. */
  handled: number
  readonly waiting: Chain<Incoming>
  /** The message whose handler runs. The next ones wait for it. */
  handling: Incoming | null
  /** True after a message was left to a later process. No further message is confirmed. */
  isHeld: boolean
  /** Messages whose handlers run. */
  readonly running: Set<Incoming>
  /** The parts of an incomplete message that have arrived. */
  partial: { readonly sequence: number; readonly pieces: Uint8Array[]; bytes: number } | null
  readonly failures: RecentMap<number, MessageFailure>
  /** Sequences of failed messages that no confirmation has reported yet. */
  unreported: number[]
}

interface Sender {
  readonly run: number
  readonly queues: Array<IncomingQueue | null>
}

export interface PeerConfirmation {
  readonly peerId: string
  readonly confirmation: Confirmation
}

export class Inbox {
  readonly counters = { handled: 0, failed: 0, duplicates: 0, withdrawn: 0, overload: 0 }
  readonly #senders = createCache<Sender>(SENDERS_MAX)
  readonly #unconfirmed = new Set<IncomingQueue>()
  readonly #run: number
  #waitingBytes = 0

  /** @param run random number of this process */
  constructor(run: number) {
    this.#run = run
  }

  /** Bytes of the messages that wait for handlers. */
  get waitingBytes(): number {
    return this.#waitingBytes
  }

  /**
   * Returns the message if its handler is to be called at once. Then call `next`.
   * @throws MessageProtocolError for a part that no correct sender sends
   */
  handlePart(peerId: string, part: IncomingPart): Incoming | null {
    const queue = this.#queue(peerId, part)
    if (part.sequence <= queue.received) {
      this.counters.duplicates++
      this.#unconfirmed.add(queue)
      return null
    }
    const body = assemble(queue, part)
    if (body === null) return null
    queue.received = part.sequence
    if (queue.waiting.first === null && isFree(queue))
      return this.#start(toIncoming(queue, part, body, this.#refusal(part)))
    this.#wait(queue, part, body)
    return null
  }

  /** Returns the next message of the queue whose handler is to be called now. */
  next(queue: IncomingQueue): Incoming | null {
    const { first } = queue.waiting
    if (first === null || !isFree(queue)) return null
    queue.waiting.remove(first)
    this.#waitingBytes -= first.body.length
    return this.#start(first)
  }

  /** Call it when a handler has returned or failed. Then call `next`. */
  finish(message: Incoming, failure: MessageFailure | null): void {
    const { incomingQueue: queue, kind, sequence } = message
    queue.running.delete(message)
    if (failure === null) this.counters.handled++
    else this.counters.failed++
    if (kind !== 'send') return
    queue.handling = null
    if (!queue.isHeld) queue.handled = sequence
    if (failure !== null) {
      queue.failures.set(sequence, failure)
      queue.unreported.push(sequence)
    }
    this.#unconfirmed.add(queue)
  }

  /** Leaves a message unconfirmed, so that its sender repeats it to the next process. */
  hold(message: Incoming): void {
    const { incomingQueue: queue } = message
    queue.isHeld = true
    queue.handling = null
    queue.running.delete(message)
  }

  /**
   * Drops a message whose sender has stopped waiting. If its handler already runs, returns it
   * instead.
   */
  withdraw(peerId: string, id: MessageId): Incoming | null {
    const { waiting, running } = this.#queue(peerId, id)
    for (let message = waiting.first; message !== null; message = message.next) {
      if (message.sequence !== id.sequence) continue
      waiting.remove(message)
      this.#waitingBytes -= message.body.length
      this.counters.withdrawn++
      return null
    }
    for (const message of running) if (message.sequence === id.sequence) return message
    return null
  }

  /** Returns the messages of the peer whose handlers are running. */
  running(peerId: string): Incoming[] {
    const queues = this.#senders.get(peerId)?.queues ?? []
    return queues.flatMap((queue) => (queue === null ? [] : [...queue.running]))
  }

  answer(peerId: string, question: Question): PeerConfirmation {
    const queue = this.#queue(peerId, question)
    for (const sequence of queue.failures.keys())
      if (sequence < question.from) queue.failures.delete(sequence)
    return confirm(queue, [...queue.failures.keys()], queue.received >= question.sequence)
  }

  /** Returns the confirmations that are due, and forgets them. */
  takeConfirmations(): PeerConfirmation[] {
    const confirmations: PeerConfirmation[] = []
    for (const queue of this.#unconfirmed) {
      confirmations.push(confirm(queue, queue.unreported, null))
      queue.unreported = []
    }
    this.#unconfirmed.clear()
    return confirmations
  }

  #queue(peerId: string, { run, queue: index }: MessageId): IncomingQueue {
    if (index >= QUEUES) throw new MessageProtocolError(`there is no queue ${index}`)
    let sender = this.#senders.get(peerId)
    if (sender?.run !== run) {
      sender = { run, queues: Array<null>(QUEUES).fill(null) }
      this.#senders.set(peerId, sender)
    }
    return (sender.queues[index] ??= createQueue(peerId, run, index))
  }

  #start(message: Incoming): Incoming {
    const { incomingQueue: queue, kind, sequence } = message
    if (kind === 'send') queue.handling = message
    else {
      if (!queue.isHeld) queue.handled = sequence
      this.#unconfirmed.add(queue)
    }
    if (kind !== 'reply') queue.running.add(message)
    return message
  }

  #wait(queue: IncomingQueue, part: IncomingPart, body: Uint8Array): void {
    if (queue.waiting.length >= 2 * UNHANDLED_MAX)
      throw new MessageProtocolError(`more than ${2 * UNHANDLED_MAX} messages wait in a queue`)
    if (this.#waitingBytes + body.length > RECEIVED_BYTES_MAX) {
      this.counters.overload++
      queue.waiting.append(toIncoming(queue, part, NO_BYTES, OVERLOADED))
      return
    }
    this.#waitingBytes += body.length
    // Copy the body: it is a view of a chunk that holds other messages too.
    queue.waiting.append(toIncoming(queue, part, Uint8Array.from(body), this.#refusal(part)))
  }

  /**
   * Refuses a request that an earlier process may have handled, because requests run at most once.
   */
  #refusal({ kind, firstSentTo }: IncomingPart): MessageFailure | null {
    return kind === 'request' && firstSentTo !== null && firstSentTo !== this.#run ? LOST : null
  }
}

const NO_BYTES = new Uint8Array(0)
const OVERLOADED: MessageFailure = Object.freeze({
  code: 'ERR_OVERLOADED',
  message: 'too many messages wait for their handlers there',
  isHandled: false,
})
const LOST: MessageFailure = Object.freeze({
  code: 'ERR_MESSAGE_UNCONFIRMED',
  message: 'the node restarted after the request was sent',
  isHandled: true,
})

function createQueue(peerId: string, run: number, index: number): IncomingQueue {
  return {
    peerId,
    run,
    index,
    received: 0,
    handled: 0,
    waiting: new Chain(),
    handling: null,
    isHeld: false,
    running: new Set(),
    partial: null,
    failures: new RecentMap(UNHANDLED_MAX),
    unreported: [],
  }
}

function isFree({ handling, running }: IncomingQueue): boolean {
  return handling === null && running.size < REQUESTS_MAX
}

/** Returns the body once all its parts have arrived. */
function assemble(queue: IncomingQueue, part: IncomingPart): Uint8Array | null {
  const { sequence, body, bodyBytes, offset } = part
  if (offset === 0 && body.length === bodyBytes) {
    queue.partial = null
    return body
  }
  if (bodyBytes > BODY_BYTES_MAX)
    throw new MessageProtocolError(
      `a message of ${bodyBytes} bytes; the maximum is ${BODY_BYTES_MAX}`,
    )
  if (offset === 0) queue.partial = { sequence, pieces: [], bytes: 0 }
  const { partial } = queue
  if (partial?.sequence !== sequence || partial.bytes !== offset || body.length === 0)
    throw new MessageProtocolError('a part of a message is missing')
  partial.pieces.push(body)
  partial.bytes += body.length
  if (partial.bytes < bodyBytes) return null
  queue.partial = null
  const whole = new Uint8Array(bodyBytes)
  let at = 0
  for (const piece of partial.pieces) {
    whole.set(piece, at)
    at += piece.length
  }
  return whole
}

function toIncoming(
  incomingQueue: IncomingQueue,
  part: IncomingPart,
  body: Uint8Array,
  refusal: MessageFailure | null,
): Incoming {
  const { run, queue, sequence, kind, type, form, answers, failure } = part
  return {
    peerId: incomingQueue.peerId,
    run,
    queue,
    sequence,
    kind,
    type,
    form,
    body,
    answers,
    failure,
    refusal,
    incomingQueue,
    isWithdrawn: false,
    onWithdrawn: null,
    chain: null,
    previous: null,
    next: null,
  }
}

function confirm(
  { peerId, run, index, handled, failures }: IncomingQueue,
  sequences: readonly number[],
  hasAll: boolean | null,
): PeerConfirmation {
  return {
    peerId,
    confirmation: {
      run,
      queue: index,
      upTo: handled,
      failures: sequences.flatMap((sequence) => {
        const failure = failures.get(sequence)
        return failure === undefined ? [] : [{ sequence, failure }]
      }),
      hasAll,
    },
  }
}
