/** The queues of messages for a peer, and the choice of the next queue to send. */
import { Chain } from './chain.ts'
import { LOWEST_TURN, UNHANDLED_BYTES_MAX, UNHANDLED_MAX } from './options.ts'
import { QUEUES, type Outgoing } from './types.ts'

export interface OutgoingQueue<Owner> {
  readonly peer: OutgoingPeer<Owner>
  readonly index: number
  readonly waiting: Chain<Outgoing<Owner>>
  /** Bytes of the first waiting message that were already sent. */
  offset: number
  readonly sent: Chain<Outgoing<Owner>>
  sentBytes: number
  /** Sequence of the last message sent since the transport opened; 0 if there is none. */
  lastSent: number
  /** Requests whose handlers run at the peer, by sequence. */
  readonly asked: Map<number, Outgoing<Owner>>
  isTryDue: boolean
}

export interface OutgoingPeer<Owner> {
  readonly peerId: string
  readonly queues: Array<OutgoingQueue<Owner> | null>
  isOpen: boolean
  /** Random number of the peer's process; 0 while it is unknown. */
  run: number
  messages: number
  bytes: number
  parts: number
}

export function createPeer<Owner>(peerId: string): OutgoingPeer<Owner> {
  return {
    peerId,
    queues: Array<null>(QUEUES).fill(null),
    isOpen: false,
    run: 0,
    messages: 0,
    bytes: 0,
    parts: 0,
  }
}

export function createQueue<Owner>(peer: OutgoingPeer<Owner>, index: number): OutgoingQueue<Owner> {
  return {
    peer,
    index,
    waiting: new Chain(),
    offset: 0,
    sent: new Chain(),
    sentBytes: 0,
    lastSent: 0,
    asked: new Map(),
    isTryDue: false,
  }
}

/**
 * Returns the queue with the highest priority that may send. Every 16th part goes to the lowest
 * priority instead.
 */
export function choose<Owner>(peer: OutgoingPeer<Owner>): OutgoingQueue<Owner> | null {
  const isLowestTurn = ++peer.parts % LOWEST_TURN === 0
  let chosen: OutgoingQueue<Owner> | null = null
  for (const queue of peer.queues) {
    if (queue === null || !maySend(queue)) continue
    chosen = queue
    if (!isLowestTurn) break
  }
  return chosen
}

function maySend({ waiting, sent, sentBytes }: OutgoingQueue<unknown>): boolean {
  const { first } = waiting
  if (first === null || sent.length >= UNHANDLED_MAX) return false
  return sent.length === 0 || sentBytes + first.body.length <= UNHANDLED_BYTES_MAX
}

/** Puts unconfirmed messages back in front of the waiting ones. */
export function repeat<Owner>(queue: OutgoingQueue<Owner>): void {
  const { sent, waiting } = queue
  if (queue.offset > 0 && waiting.first !== null) waiting.first.isRepeated = true
  for (let message = sent.last; message !== null; message = sent.last) {
    sent.remove(message)
    message.isRepeated = true
    waiting.prepend(message)
  }
  queue.sentBytes = 0
  queue.offset = 0
  queue.lastSent = 0
}

export function oldestOf<Owner>({
  sent,
  waiting,
  asked,
}: OutgoingQueue<Owner>): Outgoing<Owner> | null {
  for (const message of asked.values()) {
    const first = sent.first ?? waiting.first
    return first === null || message.sequence < first.sequence ? message : first
  }
  return sent.first ?? waiting.first
}

export function* messagesOf<Owner>({
  queues,
}: OutgoingPeer<Owner>): Generator<Outgoing<Owner>, void> {
  for (const queue of queues) {
    if (queue === null) continue
    yield* [
      ...new Set([...queue.asked.values(), ...inOrder(queue.sent), ...inOrder(queue.waiting)]),
    ]
  }
}

function* inOrder<Owner>(chain: Chain<Outgoing<Owner>>): Generator<Outgoing<Owner>, void> {
  for (let message = chain.first; message !== null; message = message.next) yield message
}
