/**
 * The receiving side of messages: joins parts, drops repetitions, and passes the messages of a line
 * to their handlers one after the other. Requests begin in order, but run at the same time.
 *
 * The sequences of a line always rise, and a sender repeats messages in order. So the highest
 * sequence that arrived tells which messages are repetitions, for as long as the sender's process
 * runs.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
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
  LINES,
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
  readonly at: IncomingLine
  /** True once the sender has stopped waiting. */
  isWithdrawn: boolean
  onWithdrawn: (() => void) | null
  chain: Chain<Incoming> | null
  before: Incoming | null
  behind: Incoming | null
}

/** The messages of one line from one process. */
export interface IncomingLine {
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
  unnamed: number[]
}

interface Sender {
  readonly run: number
  readonly lines: Array<IncomingLine | null>
}

export interface PeerConfirmation {
  readonly peerId: string
  readonly confirmation: Confirmation
}

export class Inbox {
  readonly counters = { handled: 0, failed: 0, duplicates: 0, withdrawn: 0, overload: 0 }
  readonly #senders = new LruMap<Sender>(SENDERS_MAX)
  readonly #unconfirmed = new Set<IncomingLine>()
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
    const line = this.#line(peerId, part)
    if (part.sequence <= line.received) {
      this.counters.duplicates++
      this.#unconfirmed.add(line)
      return null
    }
    const body = assemble(line, part)
    if (body === null) return null
    line.received = part.sequence
    if (line.waiting.first === null && isFree(line))
      return this.#start(toIncoming(line, part, body, this.#refusal(part)))
    this.#wait(line, part, body)
    return null
  }

  /** Returns the next message of the line whose handler is to be called now. */
  next(line: IncomingLine): Incoming | null {
    const { first } = line.waiting
    if (first === null || !isFree(line)) return null
    line.waiting.remove(first)
    this.#waitingBytes -= first.body.length
    return this.#start(first)
  }

  /** Call it when a handler has returned or failed. Then call `next`. */
  finish(message: Incoming, failure: MessageFailure | null): void {
    const { at, kind, sequence } = message
    at.running.delete(message)
    if (failure === null) this.counters.handled++
    else this.counters.failed++
    if (kind !== 'send') return
    at.handling = null
    if (!at.isHeld) at.handled = sequence
    if (failure !== null) {
      at.failures.set(sequence, failure)
      at.unnamed.push(sequence)
    }
    this.#unconfirmed.add(at)
  }

  /** Leaves a message unconfirmed, so that its sender repeats it to the next process. */
  hold(message: Incoming): void {
    const { at } = message
    at.isHeld = true
    at.handling = null
    at.running.delete(message)
  }

  /**
   * Drops a message whose sender has stopped waiting. If its handler already runs, returns it
   * instead.
   */
  withdraw(peerId: string, id: MessageId): Incoming | null {
    const { waiting, running } = this.#line(peerId, id)
    for (let message = waiting.first; message !== null; message = message.behind) {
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
    const lines = this.#senders.get(peerId)?.lines ?? []
    return lines.flatMap((line) => (line === null ? [] : [...line.running]))
  }

  answer(peerId: string, question: Question): PeerConfirmation {
    const line = this.#line(peerId, question)
    for (const sequence of line.failures.keys())
      if (sequence < question.from) line.failures.delete(sequence)
    return confirm(line, [...line.failures.keys()], line.received >= question.sequence)
  }

  /** Returns the confirmations that are due, and forgets them. */
  takeConfirmations(): PeerConfirmation[] {
    const confirmations: PeerConfirmation[] = []
    for (const line of this.#unconfirmed) {
      confirmations.push(confirm(line, line.unnamed, null))
      line.unnamed = []
    }
    this.#unconfirmed.clear()
    return confirmations
  }

  #line(peerId: string, { run, line: index }: MessageId): IncomingLine {
    if (index >= LINES) throw new MessageProtocolError(`there is no line ${index}`)
    let sender = this.#senders.get(peerId)
    if (sender?.run !== run) {
      sender = { run, lines: Array<null>(LINES).fill(null) }
      this.#senders.set(peerId, sender)
    }
    return (sender.lines[index] ??= createLine(peerId, run, index))
  }

  #start(message: Incoming): Incoming {
    const { at, kind, sequence } = message
    if (kind === 'send') at.handling = message
    else {
      if (!at.isHeld) at.handled = sequence
      this.#unconfirmed.add(at)
    }
    if (kind !== 'reply') at.running.add(message)
    return message
  }

  #wait(line: IncomingLine, part: IncomingPart, body: Uint8Array): void {
    if (line.waiting.length >= 2 * UNHANDLED_MAX)
      throw new MessageProtocolError(`more than ${2 * UNHANDLED_MAX} messages wait in a line`)
    if (this.#waitingBytes + body.length > RECEIVED_BYTES_MAX) {
      this.counters.overload++
      line.waiting.append(toIncoming(line, part, NO_BYTES, OVERLOADED))
      return
    }
    this.#waitingBytes += body.length
    // Copy the body: it is a view of a chunk that holds other messages too.
    line.waiting.append(toIncoming(line, part, Uint8Array.from(body), this.#refusal(part)))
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

function createLine(peerId: string, run: number, index: number): IncomingLine {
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
    unnamed: [],
  }
}

function isFree({ handling, running }: IncomingLine): boolean {
  return handling === null && running.size < REQUESTS_MAX
}

/** Returns the body once all its parts have arrived. */
function assemble(line: IncomingLine, part: IncomingPart): Uint8Array | null {
  const { sequence, body, bodyBytes, offset } = part
  if (offset === 0 && body.length === bodyBytes) {
    line.partial = null
    return body
  }
  if (bodyBytes > BODY_BYTES_MAX)
    throw new MessageProtocolError(
      `a message of ${bodyBytes} bytes; the maximum is ${BODY_BYTES_MAX}`,
    )
  if (offset === 0) line.partial = { sequence, pieces: [], bytes: 0 }
  const { partial } = line
  if (partial?.sequence !== sequence || partial.bytes !== offset || body.length === 0)
    throw new MessageProtocolError('a part of a message is missing')
  partial.pieces.push(body)
  partial.bytes += body.length
  if (partial.bytes < bodyBytes) return null
  line.partial = null
  const whole = new Uint8Array(bodyBytes)
  let at = 0
  for (const piece of partial.pieces) {
    whole.set(piece, at)
    at += piece.length
  }
  return whole
}

function toIncoming(
  at: IncomingLine,
  part: IncomingPart,
  body: Uint8Array,
  refusal: MessageFailure | null,
): Incoming {
  const { run, line, sequence, kind, type, form, answers, failure } = part
  return {
    peerId: at.peerId,
    run,
    line,
    sequence,
    kind,
    type,
    form,
    body,
    answers,
    failure,
    refusal,
    at,
    isWithdrawn: false,
    onWithdrawn: null,
    chain: null,
    before: null,
    behind: null,
  }
}

function confirm(
  { peerId, run, index, handled, failures }: IncomingLine,
  sequences: readonly number[],
  hasAll: boolean | null,
): PeerConfirmation {
  return {
    peerId,
    confirmation: {
      run,
      line: index,
      upTo: handled,
      failures: sequences.flatMap((sequence) => {
        const failure = failures.get(sequence)
        return failure === undefined ? [] : [{ sequence, failure }]
      }),
      hasAll,
    },
  }
}
