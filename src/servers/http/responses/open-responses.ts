/** Tracks responses in progress, so that a stopping node lets clients read them to the end. */
import type { ServerResponse } from 'node:http'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'

type Response = Pick<ServerResponse, 'getHeader' | 'once'>

export class OpenResponses {
  readonly #open = new Set<Response>()
  #onClosed: (() => void) | null = null

  add(response: Response): void {
    this.#open.add(response)
    response.once('close', () => {
      this.#open.delete(response)
      this.#onClosed?.()
    })
  }

  /** Number of open responses that end by themselves, which excludes event streams. */
  get finite(): number {
    return [...this.#open].filter((response) => !isEventStream(response)).length
  }

  /** Resolves when all responses but event streams have ended, at the latest after `boundMs`. */
  async ended(clock: Pick<Clock, 'setTimer'>, boundMs: number): Promise<void> {
    if (this.finite === 0) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onClosed = () => this.finite === 0 && resolve()
    await waitAtMost(clock, boundMs, promise)
    this.#onClosed = null
  }
}

export function isEventStream(response: Pick<ServerResponse, 'getHeader'>): boolean {
  return String(response.getHeader('content-type')).startsWith('text/event-stream')
}
