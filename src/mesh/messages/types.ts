/** Messages between programs, for programs that run a node and for clients of one. */
import type { Priority } from '../../base/core/priority.ts'

export interface MessageOptions {
  /** Default `normal`. Messages of higher priorities overtake those of lower ones. */
  readonly priority?: Priority
  /** Aborts the wait, and the signal of the handler. */
  readonly signal?: AbortSignal
}

export interface RequestOptions extends MessageOptions {
  /** Maximum time until the reply arrives. Default 10,000. */
  readonly timeoutMs?: number
}

/** The outcome of a broadcast at one member. */
export interface BroadcastResult {
  readonly peerId: string
  readonly name: string
  /** Why the message failed at this member; null if its handler has returned. */
  readonly error: Error | null
}

export interface ReceivedMessage<Body = unknown> {
  readonly type: string
  /**
   * The body in the type in which it was sent: a text, a `Uint8Array`, a JSON value, or undefined.
   * Bytes are a view of a larger buffer, so copy what you keep.
   */
  readonly body: Body
  readonly from: { readonly peerId: string; readonly name: string }
  readonly priority: Priority
  /** True if the sender waits for a reply. */
  readonly isRequest?: boolean
  /** Aborts when the sender stops waiting: it gave up, cancelled, or its node is gone. */
  readonly signal: AbortSignal
}

/** Handles a message. Its result is the reply to a request; its errors go to the sender. */
export type MessageHandler<Body = unknown> = (message: ReceivedMessage<Body>) => unknown

export interface Messages {
  /**
   * Sends a message to a member, by its name or PeerId, and resolves after the handler has
   * returned. The message is delivered at least once, or the error says why not. `details.handled`
   * of the error is `no` if no handler has run, else `maybe`. Do not change the bytes of a body
   * before the promise settles.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_MESSAGE_UNCONFIRMED, ERR_NO_HANDLER,
   * ERR_HANDLER_FAILED, ERR_FORBIDDEN, ERR_OVERLOADED, ERR_MESSAGE_CANCELLED,
   * ERR_MESSAGE_TOO_LARGE, ERR_MEMBER_UNKNOWN, ERR_OPTION_INVALID, ERR_NODE_STOPPED
   */
  send(to: string, type: string, body?: unknown, options?: MessageOptions): Promise<void>
  /**
   * Sends a request and resolves to the result of the handler, which runs at most once.
   * @throws MeshError as `send`
   */
  request<Reply = unknown>(
    to: string,
    type: string,
    body?: unknown,
    options?: RequestOptions,
  ): Promise<Reply>
  /**
   * Sends a message to every known member, including this node. Resolves once the outcome at each
   * member is known.
   * @throws MeshError ERR_MESSAGE_TOO_LARGE, ERR_OPTION_INVALID, ERR_NODE_STOPPED
   */
  broadcast(type: string, body?: unknown, options?: MessageOptions): Promise<BroadcastResult[]>
}

/** Messages of a client of the local node. Clients of other nodes get ERR_OPTION_INVALID. */
export interface ClientMessages extends Messages {
  /**
   * Handles messages of a type, also after a restart of the node. To stop, call the returned
   * function or close the client.
   * @throws MeshError as `handle` of a node, and ERR_NO_NODE
   */
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): Promise<() => Promise<void>>
}

/** Messages of a program that runs a node. */
export interface NodeMessages extends Messages {
  /**
   * Handles messages of a type at this node: one at a time for each sender and priority. Requests
   * begin in that order, but run at the same time. Call the returned function to stop.
   * @throws MeshError ERR_OPTION_INVALID when the type has a handler or is not a valid name
   */
  handle<Body = unknown>(type: string, handler: MessageHandler<Body>): () => void
}
