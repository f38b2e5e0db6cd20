/** The lines of messages for a peer, and the choice of the next line to send. */
import { Chain } from './chain.ts'
import { LOWEST_TURN, UNHANDLED_BYTES_MAX, UNHANDLED_MAX } from './options.ts'
import { LINES, type Outgoing } from './types.ts'

export interface OutgoingLine<Owner> {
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
  readonly lines: Array<OutgoingLine<Owner> | null>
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
    lines: Array<null>(LINES).fill(null),
    isOpen: false,
    run: 0,
    messages: 0,
    bytes: 0,
    parts: 0,
  }
}

export function createLine<Owner>(peer: OutgoingPeer<Owner>, index: number): OutgoingLine<Owner> {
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
 * Returns the line of the highest priority that may send; at every 16th part that of the lowest.
 */
export function choose<Owner>(peer: OutgoingPeer<Owner>): OutgoingLine<Owner> | null {
  const isLowestTurn = ++peer.parts % LOWEST_TURN === 0
  let chosen: OutgoingLine<Owner> | null = null
  for (const line of peer.lines) {
    if (line === null || !maySend(line)) continue
    chosen = line
    if (!isLowestTurn) break
  }
  return chosen
}

function maySend({ waiting, sent, sentBytes }: OutgoingLine<unknown>): boolean {
  const { first } = waiting
  if (first === null || sent.length >= UNHANDLED_MAX) return false
  return sent.length === 0 || sentBytes + first.body.length <= UNHANDLED_BYTES_MAX
}

/** Puts unconfirmed messages back in front of the waiting ones. */
export function repeat<Owner>(line: OutgoingLine<Owner>): void {
  const { sent, waiting } = line
  if (line.offset > 0 && waiting.first !== null) waiting.first.isRepeated = true
  for (let message = sent.last; message !== null; message = sent.last) {
    sent.remove(message)
    message.isRepeated = true
    waiting.prepend(message)
  }
  line.sentBytes = 0
  line.offset = 0
  line.lastSent = 0
}

export function oldestOf<Owner>({
  sent,
  waiting,
  asked,
}: OutgoingLine<Owner>): Outgoing<Owner> | null {
  for (const message of asked.values()) {
    const first = sent.first ?? waiting.first
    return first === null || message.sequence < first.sequence ? message : first
  }
  return sent.first ?? waiting.first
}

export function* messagesOf<Owner>({
  lines,
}: OutgoingPeer<Owner>): Generator<Outgoing<Owner>, void> {
  for (const line of lines) {
    if (line === null) continue
    yield* [...new Set([...line.asked.values(), ...inOrder(line.sent), ...inOrder(line.waiting)])]
  }
}

function* inOrder<Owner>(chain: Chain<Outgoing<Owner>>): Generator<Outgoing<Owner>, void> {
  for (let message = chain.first; message !== null; message = message.behind) yield message
}
