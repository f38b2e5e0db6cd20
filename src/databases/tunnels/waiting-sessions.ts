/**
 * Sessions of this node that wait for a connection at one peer. They can take over a connection
 * that another local session has just used, which saves a round trip and a reset at the peer.
 */
import { randomUUID } from 'node:crypto'
import type { LinkReceiver, ServerLink } from '../../engines/postgres/links/server-link.ts'
import type { TakeBody } from './tunnel-frames.ts'
import type { TunnelSlot } from './tunnel-slots.ts'

export interface WaitingSession {
  readonly receiver: LinkReceiver
  readonly slot: TunnelSlot
  readonly answer: PromiseWithResolvers<ServerLink>
}

/** A stream on which the peer was asked for a connection. */
export interface Asking {
  /** The access and database that the connection is for. */
  readonly use: string
  /** Detaches the waiting session. The peer's response then goes to the next one that needs it. */
  leave(): WaitingSession | null
}

/** Only the peer may pass on a connection of a role, so its use equals no other. */
export function useOf({ access, database, role, isReadOnly }: Omit<TakeBody, 'id'>): string {
  const use = `${access} ${database}${isReadOnly === true ? ' read-only' : ''}`
  return role === undefined ? use : randomUUID()
}

export class WaitingSessions<Stream extends Asking> {
  /** Streams with a waiting session, the longest waiting first. */
  readonly #waiting = new Set<Stream>()
  /** Streams whose request is still open, but whose session got another connection. */
  readonly #left = new Set<Stream>()

  add(stream: Stream): void {
    this.#waiting.add(stream)
  }

  delete(stream: Stream): void {
    this.#waiting.delete(stream)
    this.#left.delete(stream)
  }

  /** Returns the session that gets a connection for this use. */
  next(use: string): WaitingSession | null {
    for (const stream of this.#waiting) {
      if (stream.use !== use) continue
      this.#waiting.delete(stream)
      this.#left.add(stream)
      return stream.leave()
    }
    return null
  }

  /** Returns a stream with an open request for this use and no session. */
  takeLeft(use: string): Stream | undefined {
    for (const stream of this.#left) {
      if (stream.use !== use) continue
      this.#left.delete(stream)
      return stream
    }
    return undefined
  }
}
