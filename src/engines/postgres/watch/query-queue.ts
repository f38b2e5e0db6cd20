/** Runs the watch's queries one at a time, so that callers share them. Far ones go at once. */
import { performance } from 'node:perf_hooks'
import { background } from '../../../base/background.ts'
import { ShortestRoundTrip } from '../../../base/core/shortest-round-trip.ts'
import { toError } from '../../../base/errors.ts'
import { FAR_MS } from '../../../base/time/shared-question.ts'
import { endsSession } from '../error-fields.ts'

export type Rows = ReadonlyArray<ReadonlyArray<string | null>>
export type QueryEnd = (result: Rows | Error) => void

export interface QueryClient {
  query(query: {
    readonly text: string
    readonly values: unknown[]
    readonly rowMode: 'array'
  }): Promise<{ readonly rows: unknown[] }>
  /** Runs a query that has run before, without a promise. Returns false if it cannot. */
  repeat?(text: string, finish: QueryEnd): boolean
  /** Asks to send queries without waiting for earlier answers. Returns whether it will. */
  setPipelined?(isWanted: boolean): boolean
}

interface Query {
  readonly text: string
  /** Null for a query that clients' reads wait for, which is worth a shortcut. */
  readonly values: readonly unknown[] | null
  readonly callers: QueryEnd[]
}

const PIPELINED_MAX = 256
/** The pause between measurements doubles: a node that starts is too busy for a good one. */
const MEASURE_PAUSE_MS = { first: 20, max: 5_000 }
/** The first ones wake the server. */
const PINGS = 4

export class QueryQueue {
  readonly #client: QueryClient
  readonly #waiting: Query[] = []
  /** The waiting queries without parameters, by their texts. Later callers share their answers. */
  readonly #shared = new Map<string, Query>()
  readonly roundTrip = new ShortestRoundTrip()
  /** The server's reason for ending the session. Only the query that was running gets it. */
  endReason: Error | null = null
  #running = 0
  #runningMax = 1
  #whenEmpty: (() => void) | null = null
  #measureAtMs = 0
  #pauseMs = MEASURE_PAUSE_MS.first

  constructor(client: QueryClient) {
    this.#client = client
  }

  /** @throws the server's or the network's error */
  ask(text: string, values: readonly unknown[]): Promise<Rows> {
    return new Promise((resolve, reject) =>
      this.add(text, values, (result) =>
        result instanceof Error ? reject(result) : resolve(result),
      ),
    )
  }

  /** Calls back once, and never at once. */
  add(text: string, values: Query['values'], finish: QueryEnd): void {
    if (this.#running === 0) {
      const isFar = (this.roundTrip.ms ?? 0) >= FAR_MS
      this.#runningMax = this.#client.setPipelined?.(isFar) === true ? PIPELINED_MAX : 1
    }
    if (this.#running < this.#runningMax) return this.#send({ text, values, callers: [finish] })
    let query = this.#shared.get(text)
    if (query === undefined) {
      this.#waiting.push((query = { text, values, callers: [] }))
      if ((values?.length ?? 0) === 0) this.#shared.set(text, query)
    }
    query.callers.push(finish)
  }

  #send({ text, values, callers }: Query): void {
    const sentMs = performance.now()
    const finish: QueryEnd = (result) => {
      const nowMs = performance.now()
      if (!(result instanceof Error)) this.roundTrip.handleRtt(nowMs, nowMs - sentMs)
      else if (endsSession(result)) this.endReason ??= result
      this.#running--
      const next = this.#waiting.shift()
      if (next !== undefined) {
        this.#shared.delete(next.text)
        this.#send(next)
      }
      for (const caller of callers) caller(result)
      if (this.#running === 0) this.#whenEmpty?.()
    }
    this.#running++
    if (values === null && this.#client.repeat?.(text, finish) === true) return
    const answer = this.#client.query({ text, values: [...(values ?? [])], rowMode: 'array' })
    background(
      answer.then(
        ({ rows }) => finish(rows as Rows),
        (error) => finish(toError(error)),
      ),
    )
  }

  /**
   * Sends a near server trivial queries now and then. The work of the others would count as its
   * distance, and a replica gets heavier ones than its primary. @throws as `ask`
   */
  async measure(): Promise<void> {
    const nowMs = performance.now()
    if (nowMs < this.#measureAtMs || (this.roundTrip.ms ?? 0) >= FAR_MS) return
    this.#measureAtMs = nowMs + this.#pauseMs
    this.#pauseMs = Math.min(MEASURE_PAUSE_MS.max, 2 * this.#pauseMs)
    for (let pings = 0; pings < PINGS; pings++) await this.ask('SELECT 1', [])
  }

  /** Resolves when all queries are answered. */
  untilEmpty(): Promise<void> {
    return new Promise((resolve) => {
      this.#whenEmpty = resolve
      if (this.#running === 0) resolve()
    })
  }
}
