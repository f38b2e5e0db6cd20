/** Shapes that the machines for messages exchange with their driver. */
import type { ErrorCode } from '../../../base/error-codes.ts'
import { type Priority, PRIORITIES } from '../../../base/core/priority.ts'
import type { Chain } from './chain.ts'

/**
 * - `send`: confirmed once its handler has returned;
 * - `request`: confirmed once its handler has begun, and answered by a reply;
 * - `reply`: confirmed on arrival.
 */
export type MessageKind = 'send' | 'request' | 'reply'

/**
 * Groups of messages that never wait for each other. The product's own messages do not wait for the
 * handlers of programs. Replies wait for no handler, since a running handler may need one.
 */
const GROUPS = ['product', 'reply', 'program'] as const
export type MessageGroup = (typeof GROUPS)[number]

/**
 * A queue holds the messages from one node to another that are handled in order: those of one
 * priority and group. Its index is its rank: 0 goes first. The wire format calls the index `line`.
 */
export const QUEUES = PRIORITIES.length * GROUPS.length

export function queueOf(priority: Priority, group: MessageGroup): number {
  return PRIORITIES.indexOf(priority) * GROUPS.length + GROUPS.indexOf(group)
}

export function priorityOf(queue: number): Priority {
  return PRIORITIES[Math.floor(queue / GROUPS.length)] ?? 'low'
}

export function groupOf(queue: number): MessageGroup {
  return GROUPS[queue % GROUPS.length] as MessageGroup
}

/** Identifies a message among all that a process has sent. */
export interface MessageId {
  /** Random number of the sending process. */
  readonly run: number
  readonly queue: number
  /** Rises from message to message, with gaps. */
  readonly sequence: number
}

/** Why a message failed. */
export interface MessageFailure {
  readonly code: ErrorCode
  readonly message: string
  readonly nextStep?: string
  readonly details?: Readonly<Record<string, string | number | boolean | null>>
  /** True if a handler may have run. */
  readonly isHandled: boolean
}

/** The content of a message. */
export interface MessageContent {
  /** Empty for replies. */
  readonly type: string
  /** Number of the body's form (wire/bodies.ts). The machines pass it on. */
  readonly form: number
  readonly body: Uint8Array
  /** The request that a reply answers; null for other messages. */
  readonly answers: MessageId | null
  /** The failure that a reply reports; otherwise null. */
  readonly failure: MessageFailure | null
}

/** A message of this node that is not settled yet. */
export interface Outgoing<Owner> extends MessageContent {
  readonly peerId: string
  readonly kind: MessageKind
  readonly queue: number
  readonly sequence: number
  readonly addedMs: number
  readonly untilMs: number
  /** Identifies the caller that waits for the outcome. */
  readonly owner: Owner
  /** True once any part was sent: the peer may have handled the message. */
  isSent: boolean
  /** True if the message was sent before the transport broke. */
  isRepeated: boolean
  /** Run of the process that the message was first sent to; 0 if it was unknown. */
  firstSentTo: number
  /** True once the peer has confirmed the message. */
  isConfirmed: boolean
  dueTick: number
  chain: Chain<Outgoing<Owner>> | null
  previous: Outgoing<Owner> | null
  next: Outgoing<Owner> | null
}

/** The final result of a message. */
export type Outcome =
  /** The handler has returned. `reply` is null unless the message was a request. */
  | { readonly kind: 'handled'; readonly reply: MessageContent | null }
  | { readonly kind: 'failed'; readonly failure: MessageFailure }
  /** No confirmation, or no reply, arrived in time. */
  | { readonly kind: 'expired' }
  /** The peer's process ended, or the peer left. */
  | { readonly kind: 'lost' }
  /** This node is stopping. */
  | { readonly kind: 'stopped' }

/** A message, or a part of it, as it arrives. */
export interface IncomingPart extends MessageId, MessageContent {
  readonly kind: MessageKind
  /** Size of the whole body. `body` holds the bytes from `offset` on. */
  readonly bodyBytes: number
  readonly offset: number
  /**
   * For a repetition: run of the process that the message was first sent to, or 0 if the sender did
   * not know it. Otherwise null.
   */
  readonly firstSentTo: number | null
}

/** The state of a queue at its receiver. */
export interface Confirmation {
  /** The process that sent the messages. */
  readonly run: number
  readonly queue: number
  /** Every message up to this sequence is handled, or has failed. */
  readonly upTo: number
  readonly failures: ReadonlyArray<{ readonly sequence: number; readonly failure: MessageFailure }>
  /**
   * In an answer to a question: whether the receiver has everything sent until then. Otherwise
   * null.
   */
  readonly hasAll: boolean | null
}

/** Asks for the state of a queue whose oldest message has waited too long. */
export interface Question extends MessageId {
  /** Sequence of the oldest message whose outcome the sender does not know. */
  readonly from: number
}
