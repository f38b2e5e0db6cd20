/**
 * Reads the node's event stream, and reconnects. The browser's EventSource would hide why a
 * connection was refused, and cannot back off.
 */
import { createParser } from 'eventsource-parser'
import type { EventView } from '../../../events/views.ts'
import type { LiveStateView } from '../../../live-views.ts'
import type { AlertView } from '../../../alerts/views.ts'
import type { QueryRecord } from '../../../../queries/log/views.ts'
import type { Connection } from './dashboard-state.ts'

/** The node sends at least a comment every 15 s. */
const silenceMaxMs = 40_000
const eventCharactersMax = 16 << 20
const firstDelayMs = 500
const delayMsMax = 20_000

/** Events by their name in the stream, oldest first. */
interface Events {
  readonly state: LiveStateView[]
  readonly mesh: EventView[]
  readonly query: QueryRecord[]
  readonly alert: AlertView[]
}

export interface StreamReader {
  /** Receives the events of one chunk together. */
  readonly events: (events: Events) => void
  readonly connection: (connection: Connection) => void
  /** Called for each new connection, before its first event. */
  readonly connected: () => void
}

/** How an attempt to connect ended. */
interface Outcome {
  readonly wasConnected: boolean
  readonly isRefused: boolean
  readonly problem: string
}

export class LiveStream {
  readonly #reader: StreamReader
  #lastEventId: string | null = null
  #wake: (() => void) | null = null

  constructor(reader: StreamReader) {
    this.#reader = reader
  }

  /** Ends the wait before the next attempt. */
  retryNow(): void {
    this.#wake?.()
  }

  async run(): Promise<never> {
    let attempt = 0
    for (;;) {
      this.#reader.connection({ phase: 'connecting', attempt })
      const { wasConnected, isRefused, problem } = await this.#connect()
      attempt = wasConnected ? 1 : attempt + 1
      if (isRefused) {
        this.#reader.connection({ phase: 'signed-out', problem })
        await this.#wait(null)
      } else {
        const delayMs = retryDelayMs(attempt, Math.random())
        const retryAtMs = Date.now() + delayMs
        this.#reader.connection({ phase: 'waiting', attempt, retryAtMs, problem })
        await this.#wait(delayMs)
      }
    }
  }

  /** Waits for `retryNow`, or at most `delayMs` unless it is null. */
  #wait(delayMs: number | null): Promise<void> {
    return new Promise((resolve) => {
      const timer = delayMs === null ? undefined : setTimeout(() => this.#wake?.(), delayMs)
      this.#wake = () => {
        clearTimeout(timer)
        this.#wake = null
        resolve()
      }
    })
  }

  async #connect(): Promise<Outcome> {
    const abort = new AbortController()
    let silence = setTimeout(() => abort.abort(), silenceMaxMs)
    let wasConnected = false
    const ended = (problem: string, isRefused = false): Outcome => ({
      wasConnected,
      isRefused,
      problem,
    })
    try {
      const { status, ok, body } = await fetch('/api/v1/events?state=1', {
        headers: {
          accept: 'text/event-stream',
          ...(this.#lastEventId === null ? {} : { 'last-event-id': this.#lastEventId }),
        },
        signal: abort.signal,
        cache: 'no-store',
      })
      if (status === 401) return ended('This node requires a token.', true)
      if (!ok || body === null) return ended(`The node answered with status ${status}.`)
      wasConnected = true
      this.#reader.connection({ phase: 'live' })
      this.#reader.connected()
      const feed = this.#createParser()
      for (const chunks = body.pipeThrough(new TextDecoderStream()).getReader(); ;) {
        const { done, value } = await chunks.read()
        if (done) return ended('The node closed the connection.')
        clearTimeout(silence)
        silence = setTimeout(() => abort.abort(), silenceMaxMs)
        feed(value)
      }
    } catch {
      if (abort.signal.aborted) return ended('The node sent nothing for 40 s.')
      return ended(wasConnected ? 'The connection broke.' : 'Cannot reach the node.')
    } finally {
      clearTimeout(silence)
      abort.abort()
    }
  }

  #createParser(): (chunk: string) => void {
    let events: Events = { state: [], mesh: [], query: [], alert: [] }
    const parser = createParser({
      onEvent: ({ id, event = '', data }) => {
        if (id !== undefined) this.#lastEventId = id
        // Nodes of later versions may send further kinds.
        if (Object.hasOwn(events, event))
          (events[event as keyof Events] as unknown[]).push(JSON.parse(data))
      },
      maxBufferSize: eventCharactersMax,
    })
    return (chunk) => {
      parser.feed(chunk)
      const received = events
      events = { state: [], mesh: [], query: [], alert: [] }
      this.#reader.events(received)
    }
  }
}

/**
 * Doubles the delay with each attempt, up to 20 s.
 * @param attempt 1 after the first failure
 * @param chance from 0 to 1; shortens the delay by up to a third, so that pages which lost the same
 * node don't all reconnect at once
 */
export function retryDelayMs(attempt: number, chance: number): number {
  const delayMs = Math.min(delayMsMax, firstDelayMs * 2 ** Math.min(attempt - 1, 10))
  return Math.round(delayMs * (1 - chance / 3))
}
