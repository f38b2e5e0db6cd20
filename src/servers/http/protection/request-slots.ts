/**
 * Limits the queries and event streams that run over HTTP at once. Each kind has its own limit, so
 * that open dashboards don't block queries.
 */
import type { FastifyReply } from 'fastify'
import { MeshError } from '../../../base/errors.ts'
import type { HttpObserver, SlotKind } from '../http-observer.ts'

export class RequestSlots {
  readonly #max: number
  readonly #observer: Pick<HttpObserver, 'handleActive'>
  readonly #taken: Record<SlotKind, number> = { query: 0, 'event-stream': 0 }

  constructor(max: number, observer: Pick<HttpObserver, 'handleActive'>) {
    this.#max = max
    this.#observer = observer
    this.#change('query', 0)
    this.#change('event-stream', 0)
  }

  get taken(): number {
    return this.#taken.query + this.#taken['event-stream']
  }

  /**
   * Takes a slot until the response closes, complete or not. The signal aborts then, so that the
   * request's work stops.
   * @throws MeshError ERR_OVERLOADED
   */
  hold(kind: SlotKind, { raw }: Pick<FastifyReply, 'raw'>): AbortSignal {
    if (this.#taken[kind] >= this.#max)
      throw new MeshError(
        'ERR_OVERLOADED',
        `${this.#max} ${kind === 'query' ? 'queries' : 'event streams'} already run over HTTP`,
        { nextStep: 'Try again shortly, or raise http.requestsMax.', details: { started: 'no' } },
      )
    this.#change(kind, 1)
    const controller = new AbortController()
    const release = (): void => {
      this.#change(kind, -1)
      controller.abort(new MeshError('ERR_QUERY_CANCELLED', 'the HTTP client disconnected'))
    }
    if (raw.closed) release()
    else raw.once('close', release)
    return controller.signal
  }

  #change(kind: SlotKind, by: number): void {
    this.#taken[kind] += by
    this.#observer.handleActive(kind, this.#taken[kind])
  }
}
