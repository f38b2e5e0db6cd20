/** Open event streams (server-sent events). All share one timer for heartbeats and live states. */
import { Readable } from 'node:stream'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { LiveStateView } from '../../../monitoring/live-views.ts'
import type { EventFeed, FeedItem } from './event-feed.ts'
import type { ClientRights } from '../../../query-protocol/core/client-rights.ts'
import { seesStatement } from '../../../queries/log/recorded-statement.ts'

const stateIntervalMs = 1_000
const heartbeatIntervalMs = 15_000
/** Query events are sent in batches at this interval: a busy node ends hundreds a second. */
const queriesIntervalMs = 250
/** Limit for the bytes queued for one client; its connection may buffer as many again. */
export const EVENT_BYTES_MAX = 4 << 20

export interface EventStreamsDeps {
  readonly feed: EventFeed
  readonly live: { view(): LiveStateView }
  readonly clock: Clock
  readonly log: Log
}

export interface Subscription {
  /** Sends the live state, and again in each second in which it changed. */
  readonly withState: boolean
  /** Resumes after this event; null to start with `recent` events. */
  readonly lastId: string | null
  readonly recent: number
  /** Rights of the client; null without a token. They decide whose queries it gets. */
  readonly rights: ClientRights | null
  /** Whether the client would still get those rights. */
  readonly isAdmitted: () => boolean
}

interface Stream extends Pick<Subscription, 'withState' | 'rights' | 'isAdmitted'> {
  readonly body: EventBody
  /** Last state sent, without its time. */
  state: string
}

export class EventStreams {
  readonly #deps: EventStreamsDeps
  readonly #streams = new Set<Stream>()
  #timer: Timer | null = null
  #queriesTimer: Timer | null = null
  #heartbeatAtMs = 0
  /** Last item as JSON, made once for all streams. */
  #lastItem: FeedItem | null = null
  #lastJson = ''

  constructor(deps: EventStreamsDeps) {
    this.#deps = deps
    deps.feed.subscribe((item) => {
      for (const stream of this.#streams) this.#sendItem(stream, item)
      if (this.#streams.size > 0 && item.kind === 'query') this.#sendQueriesSoon()
    })
  }

  open({ withState, lastId, recent, rights, isAdmitted }: Subscription): EventBody {
    const { feed, log, clock } = this.#deps
    const body = new EventBody(() =>
      log.warn({}, 'Closed an event stream: its client reads too slowly'),
    )
    const stream: Stream = { body, withState, rights, isAdmitted, state: '' }
    this.#streams.add(stream)
    body.once('close', () => {
      this.#streams.delete(stream)
      if (this.#streams.size === 0) this.#stopTimer()
    })
    body.comment('open')
    const { items, isBroken } =
      lastId === null ? { items: feed.last(recent), isBroken: false } : feed.since(lastId)
    if (isBroken) body.send('lost', '{}')
    for (const item of items) this.#sendItem(stream, item)
    body.flush()
    if (withState) this.#sendState([stream])
    if (this.#timer === null) {
      this.#heartbeatAtMs = clock.nowMs() + heartbeatIntervalMs
      this.#startTimer()
    }
    return body
  }

  /** Sends a last event, which tells clients that the connection did not break. */
  close(): void {
    for (const { body } of this.#streams) {
      body.send('end', '{}')
      body.finish()
    }
    this.#stopTimer()
  }

  /** Ends the streams of clients whose token was removed or changed, or that now need one. */
  handleTokensChanged(): void {
    for (const stream of this.#streams) {
      if (stream.isAdmitted()) continue
      this.#streams.delete(stream)
      stream.body.finish()
    }
  }

  #sendItem({ body, rights }: Stream, item: FeedItem): void {
    if (item.kind === 'query' && !seesStatement(rights, item.data)) return
    if (this.#lastItem !== item) {
      this.#lastItem = item
      this.#lastJson = JSON.stringify(item.data)
    }
    const { kind, id } = item
    if (kind === 'query') body.hold(kind, this.#lastJson, id)
    else body.send(kind, this.#lastJson, id)
  }

  #sendQueriesSoon(): void {
    this.#queriesTimer ??= this.#deps.clock.setTimer(queriesIntervalMs, () => {
      this.#queriesTimer = null
      for (const { body } of this.#streams) body.flush()
    })
  }

  /** Sends the live state to the streams for which more than its time has changed. */
  #sendState(streams: readonly Stream[]): void {
    const { atWallMs, ...rest } = this.#deps.live.view()
    const state = JSON.stringify(rest)
    const json = `{"atWallMs":${atWallMs},${state.slice(1)}`
    for (const stream of streams) {
      if (stream.state === state) continue
      stream.state = state
      stream.body.send('state', json)
    }
  }

  #startTimer(): void {
    this.#timer = this.#deps.clock.setTimer(stateIntervalMs, () => {
      this.#startTimer()
      this.#handleSecond()
    })
  }

  #handleSecond(): void {
    const nowMs = this.#deps.clock.nowMs()
    if (nowMs >= this.#heartbeatAtMs) {
      this.#heartbeatAtMs = nowMs + heartbeatIntervalMs
      for (const { body } of this.#streams) body.comment('')
    }
    const viewers = [...this.#streams].filter(({ withState }) => withState)
    if (viewers.length > 0) this.#sendState(viewers)
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = null
  }
}

/** Response body of one event stream. It fails when its client reads too slowly. */
export class EventBody extends Readable {
  readonly #onSlow: () => void
  #held = ''

  constructor(onSlow: () => void) {
    super({ highWaterMark: EVENT_BYTES_MAX })
    this.#onSlow = onSlow
  }

  override _read(): void {
    // Events are pushed when they happen.
  }

  send(name: string, json: string, id: string | null = null): void {
    this.#push(textOf(name, json, id))
  }

  /** Buffers the event until the next `send` or `flush`. */
  hold(name: string, json: string, id: string): void {
    this.#held += textOf(name, json, id)
  }

  flush(): void {
    if (this.#held !== '') this.#push('')
  }

  comment(text: string): void {
    this.#push(`: ${text}\n\n`)
  }

  finish(): void {
    if (!this.destroyed) this.push(null)
  }

  #push(text: string): void {
    const all = this.#held + text
    this.#held = ''
    if (this.destroyed || this.readableEnded || this.push(all)) return
    this.#onSlow()
    this.destroy(new Error('the client of an event stream reads too slowly'))
  }
}

function textOf(name: string, json: string, id: string | null): string {
  return `${id === null ? '' : `id: ${id}\n`}event: ${name}\ndata: ${json}\n\n`
}
