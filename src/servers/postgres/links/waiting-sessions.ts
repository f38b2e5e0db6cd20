/**
 * Sessions of this node that wait for a connection at one peer. One that another session here has
 * just used is passed on to them, which saves the way to the peer and the reset there.
 */
import type { LinkReceiver, ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { TakeBody } from '../wire/tunnel-frames.ts'

export interface WaitingSession {
  readonly receiver: LinkReceiver
  readonly answer: PromiseWithResolvers<ServerLink>
}

/** A stream on which the peer was asked for a connection. */
export interface Asking {
  /** What the connection is for. */
  readonly use: string
  /** Takes the session away. The peer's answer is then for the next one that needs it. */
  leave(): WaitingSession | null
}

export function useOf({ access, database }: Omit<TakeBody, 'id'>): string {
  return `${access} ${database}`
}

export class WaitingSessions<Stream extends Asking> {
  /** The one that has waited longest is first. */
  readonly #waiting = new Set<Stream>()
  /** Their sessions have got other connections. */
  readonly #left = new Set<Stream>()

  add(stream: Stream): void {
    this.#waiting.add(stream)
  }

  delete(stream: Stream): void {
    this.#waiting.delete(stream)
    this.#left.delete(stream)
  }

  isWaiting(use: string): boolean {
    for (const stream of this.#waiting) if (stream.use === use) return true
    return false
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

  /** Returns a stream on which the peer has been asked already. */
  takeLeft(use: string): Stream | undefined {
    for (const stream of this.#left) {
      if (stream.use !== use) continue
      this.#left.delete(stream)
      return stream
    }
    return undefined
  }
}
