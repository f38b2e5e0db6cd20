/**
 * The pool of bulk streams to one node. A bulk stream carries one large result at a time, and is
 * opened on demand. If a result on a libp2p stream is very large, a direct TLS stream is opened in
 * the background and replaces that stream.
 */
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { BulkReceiver } from './bulk-receiver.ts'
import type { BulkDeps } from './options.ts'
import type { ClientQuery } from './query.ts'
import { openWithin } from '../../base/streams/stream-lifetime.ts'
import { QUERY_PROTOCOL } from '../types.ts'

export class BulkPool {
  readonly #deps: BulkDeps
  readonly #idle: BulkReceiver[] = []
  readonly #open = new Set<BulkReceiver>()
  /**
   * Replaced streams that are still delivering their part of a result. Only their replacements
   * count against the stream limit.
   */
  readonly #replaced = new Set<BulkReceiver>()
  readonly #waiting: Array<{ readonly id: number; readonly query: ClientQuery }> = []
  readonly #opening = new AbortController()
  #openingCount = 0
  #closed = false

  constructor(deps: BulkDeps) {
    this.#deps = deps
  }

  /**
   * Assigns a bulk stream to the query, now or when one is free. Fails the query if too many are
   * waiting.
   */
  attach(id: number, query: ClientQuery): void {
    const receiver = this.#idle.pop()
    if (receiver !== undefined) {
      receiver.attach(id, query)
      return
    }
    if (this.#waiting.length >= this.#deps.bulkWaitersMax) {
      query.stop(
        new MeshError(
          'ERR_OVERLOADED',
          `${this.#waiting.length} large results from this node wait for a stream, which is the limit`,
        ),
      )
      return
    }
    this.#waiting.push({ id, query })
    if (this.#open.size + this.#openingCount >= this.#deps.bulkStreamsMax) return
    this.#openingCount++
    this.#openOne()
      .catch((error: unknown) => this.#failFirst(error))
      .finally(() => {
        this.#openingCount--
      })
  }

  close(): void {
    this.#closed = true
    this.#opening.abort(new Error('the session of the bulk stream ended'))
    for (const receiver of [...this.#open, ...this.#replaced])
      receiver.abort(new Error('the session of the bulk stream ended'))
    this.#waiting.length = 0
  }

  async #openOne(): Promise<void> {
    const { clock, open, openTimeoutMs, target } = this.#deps
    const timeout = new AbortController()
    const timer = clock.setTimer(openTimeoutMs, () =>
      timeout.abort(new Error(`no bulk stream within ${openTimeoutMs} ms`)),
    )
    let stream: ByteStream
    try {
      stream = await openWithin(
        (signal) => open(target, QUERY_PROTOCOL, signal),
        anySignal([timeout.signal, this.#opening.signal]),
      )
    } finally {
      timer.cancel()
    }
    // The pool may have been closed while the stream was opening.
    if (this.#closed) {
      stream.abort(new Error('the session of the bulk stream ended'))
      return
    }
    this.#assign(this.#add(stream))
  }

  async #replace(old: BulkReceiver): Promise<void> {
    const { openDirect, target, log } = this.#deps
    if (openDirect === undefined) return
    let stream: ByteStream
    try {
      stream = await openDirect(target, QUERY_PROTOCOL, this.#opening.signal)
    } catch (error) {
      log?.debug({ error: String(error) }, 'a large result stays on libp2p')
      return
    }
    if (!this.#open.delete(old)) return stream.abort(new Error('the stream is no longer needed'))
    this.#replaced.add(old)
    old.handOver(this.#add(stream))
  }

  #add(stream: ByteStream): BulkReceiver {
    const receiver: BulkReceiver = new BulkReceiver(stream, {
      ...this.#deps,
      onFree: () => this.#assign(receiver),
      onLarge: () => this.#replace(receiver),
      onClosed: () => {
        this.#replaced.delete(receiver)
        this.#open.delete(receiver)
        const at = this.#idle.indexOf(receiver)
        if (at >= 0) this.#idle.splice(at, 1)
        this.#reopenForWaiting()
      },
    })
    this.#open.add(receiver)
    return receiver
  }

  #assign(receiver: BulkReceiver): void {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (next.query.ended) continue
      receiver.attach(next.id, next.query)
      return
    }
    // Idle streams are taken from the end of the list, so this prefers direct TLS streams to
    // libp2p.
    if (receiver.isAlone) this.#idle.push(receiver)
    else this.#idle.unshift(receiver)
  }

  /** Opens a new bulk stream if queries are waiting and no stream is left. */
  #reopenForWaiting(): void {
    if (this.#closed || this.#waiting.length === 0 || this.#open.size + this.#openingCount > 0)
      return
    const next = this.#waiting.shift()
    if (next !== undefined) this.attach(next.id, next.query)
  }

  #failFirst(error: unknown): void {
    if (this.#closed) return
    this.#deps.log?.debug({ error: String(error) }, 'opening a bulk stream failed')
    // If other bulk streams are open, the queries can keep waiting for one of those.
    if (this.#open.size > 0) return
    for (const { query } of this.#waiting.splice(0)) {
      query.breakOff('no bulk stream could be opened', error)
      query.connection?.cancel(query)
    }
  }
}
