import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { OWN_QUERIES_MAX, OwnQueries } from '../../../src/queries/own-queries.ts'
import type { EngineBatch } from '../../../src/query-protocol/results/encoded-result.ts'
import type { QueryHandler, QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import {
  createRowsResult,
  type RowsValue,
} from '../../../src/query-protocol/results/rows-result.ts'
import { collect } from '../../support/collect.ts'
import { createRecordingLog } from '../../support/log.ts'
import { VirtualClock } from '../../support/clock.ts'
import { toRequest } from '../../../src/client/request.ts'

const trailer = { rows: 1, engineMs: 1, load: null }
const MANY_ROWS = Array.from({ length: 20_000 }, (_, n) => [n])

function setUp(answer: (request: QueryRequest, signal: AbortSignal) => Promise<QueryResponse>) {
  const log = createRecordingLog()
  const clock = new VirtualClock()
  const requests: QueryRequest[] = []
  const signals: AbortSignal[] = []
  const handler: QueryHandler = (request, { signal }) => {
    requests.push(request)
    signals.push(signal)
    return answer(request, signal)
  }
  return { queries: new OwnQueries({ handler, clock, log }), clock, requests, signals, log }
}

function response(
  rows: Iterable<readonly RowsValue[]> | AsyncIterable<readonly RowsValue[]>,
): QueryResponse {
  return {
    ...createRowsResult([{ name: 'n', type: 'bigint' }], rows),
    route: null,
    trailer: () => trailer,
  }
}

/** Batches that come on demand; `left` counts who was released. */
function slowResponse() {
  const { header } = createRowsResult([{ name: 'n', type: 'bigint' }], [])
  const seen = { left: 0, asked: 0 }
  const pending = Promise.withResolvers<IteratorResult<EngineBatch, undefined>>()
  const iterator: AsyncIterableIterator<EngineBatch, undefined> = {
    [Symbol.asyncIterator]: () => iterator,
    next: () => {
      seen.asked++
      return pending.promise
    },
    return: () => {
      seen.left++
      return Promise.resolve({ done: true, value: undefined })
    },
  }
  return {
    seen,
    pending,
    response: {
      format: 'columns',
      header,
      route: null,
      batches: iterator,
      trailer: () => null,
    } satisfies QueryResponse,
  }
}

const never = (): Promise<QueryResponse> => new Promise(() => undefined)
const settled = async (): Promise<void> => {
  await new Promise((resolve) => {
    setImmediate(resolve)
  })
}

describe("a program's own query", () => {
  it("runs like a client's query", async () => {
    const { queries, requests } = setUp(() => Promise.resolve(response([[1], [2]])))
    const result = await queries.query('SELECT ?', {
      database: 'db',
      parameters: [1],
      priority: 'high',
      route: { zone: 'eu' },
      session: 's',
      explain: true,
      timeoutMs: 500,
    })
    expect(requests).toMatchObject([
      {
        sql: 'SELECT ?',
        database: 'db',
        parameters: [1],
        access: 'unknown',
        priority: 'high',
        hints: { zone: 'eu', session: 's' },
        explain: true,
        timeoutMs: 500,
        visited: [],
      },
    ])
    expect(await collect(result.rows())).toEqual([{ n: 1n }, { n: 2n }])
    expect([queries.inFlight, result.trailer()]).toEqual([0, trailer])
  })

  it('ends without a reader if its result is small, and keeps the rows for later', async () => {
    const { queries, clock } = setUp(() => Promise.resolve(response([[1], [2]])))
    const result = await queries.query('SELECT 1', { database: 'db', timeoutMs: 100 })
    await settled()
    expect([queries.inFlight, result.trailer()]).toEqual([0, null])
    clock.advance(100)
    expect(await collect(result.rows())).toEqual([{ n: 1n }, { n: 2n }])
    expect(result.trailer()).toEqual(trailer)
  })

  it('runs until it is read if its result is large', async () => {
    const { queries } = setUp(() => Promise.resolve(response(MANY_ROWS)))
    const result = await queries.query('SELECT 1', { database: 'db' })
    await settled()
    expect(queries.inFlight).toBe(1)
    const rows = await collect(result.rows<{ n: bigint }>())
    expect(rows.map(({ n }) => Number(n))).toEqual(MANY_ROWS.flat())
    expect(queries.inFlight).toBe(0)
  })

  it('gives a late reader the error that has ended its result', async () => {
    const { response: slow, pending } = slowResponse()
    const { queries } = setUp(() => Promise.resolve(slow))
    const result = await queries.query('SELECT 1', { database: 'db' })
    pending.reject(new MeshError('ERR_SQL', 'division by zero'))
    await settled()
    expect(queries.inFlight).toBe(0)
    await expect(collect(result.rows())).rejects.toMatchObject({ code: 'ERR_SQL' })
  })

  it('is cancelled when its rows are abandoned', async () => {
    let isLeft = false
    const rows = async function* (): AsyncGenerator<readonly RowsValue[]> {
      try {
        for (let n = 0; ; n++) yield await Promise.resolve([n])
      } finally {
        isLeft = true
      }
    }
    const { queries } = setUp(() => Promise.resolve(response(rows())))
    for await (const row of (await queries.query('SELECT 1', { database: 'db' })).rows()) {
      expect(row).toEqual({ n: 0n })
      break
    }
    expect([isLeft, queries.inFlight]).toEqual([true, 0])
  })

  it('ends at its deadline, before the response and between rows', async () => {
    const early = setUp(never)
    const waiting = early.queries.query('SELECT 1', { database: 'db', timeoutMs: 100 })
    early.clock.advance(100)
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_QUERY_TIMEOUT' })
    expect([early.queries.inFlight, early.signals[0]?.aborted]).toEqual([0, true])

    const { response: slow, seen } = slowResponse()
    const late = setUp(() => Promise.resolve(slow))
    const reading = collect(
      (await late.queries.query('SELECT 1', { database: 'db', timeoutMs: 100 })).rows(),
    )
    await settled()
    late.clock.advance(100)
    await expect(reading).rejects.toMatchObject({ code: 'ERR_QUERY_TIMEOUT' })
    expect([late.queries.inFlight, late.signals[0]?.aborted, seen.left > 0]).toEqual([
      0,
      true,
      true,
    ])
  })

  it('ends at its deadline while unread, and reports that to a later reader', async () => {
    const { response: slow, seen } = slowResponse()
    const { queries, clock } = setUp(() => Promise.resolve(slow))
    const result = await queries.query('SELECT 1', { database: 'db', timeoutMs: 100 })
    clock.advance(100)
    expect([queries.inFlight, seen.left]).toEqual([0, 1])
    await expect(collect(result.rows())).rejects.toMatchObject({ code: 'ERR_QUERY_TIMEOUT' })
    expect(seen.asked).toBe(1)
  })

  it('ends when its signal aborts, and releases a late response', async () => {
    const answering = Promise.withResolvers<QueryResponse>()
    const { queries } = setUp(() => answering.promise)
    const controller = new AbortController()
    const waiting = queries.query('SELECT 1', { database: 'db', signal: controller.signal })
    controller.abort()
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    const { response: slow, seen } = slowResponse()
    answering.resolve(slow)
    await settled()
    expect([queries.inFlight, seen.left]).toEqual([0, 1])
    await expect(
      queries.query('SELECT 1', { database: 'db', signal: controller.signal }),
    ).rejects.toThrow()
  })

  it('throws known errors unchanged, and logs unexpected ones', async () => {
    const refusal = new MeshError('ERR_SQL', 'no such table')
    const { queries, log } = setUp(({ sql }) =>
      Promise.reject(sql === 'a' ? refusal : new TypeError('undefined is not a function')),
    )
    await expect(queries.query('a', { database: 'db' })).rejects.toBe(refusal)
    expect(log.lines).toEqual([])
    await expect(queries.query('b', { database: 'db' })).rejects.toMatchObject({
      code: 'ERR_INTERNAL',
      message: 'undefined is not a function',
    })
    expect([log.lines.length, queries.inFlight]).toEqual([1, 0])
  })

  it('is refused when it is invalid or one too many', async () => {
    const { queries, requests } = setUp(never)
    await expect(queries.query('SELECT 1', { database: '' })).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
    })
    for (let i = 0; i < OWN_QUERIES_MAX; i++)
      queries.query('SELECT 1', { database: 'db' }).catch(() => undefined)
    await expect(queries.query('SELECT 1', { database: 'db' })).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
      details: { started: 'no' },
    })
    expect([requests.length, queries.inFlight]).toEqual([OWN_QUERIES_MAX, OWN_QUERIES_MAX])
  })
})

describe('draining', () => {
  it('refuses new queries and waits for running ones', async () => {
    const { queries } = setUp(() => Promise.resolve(response(MANY_ROWS)))
    const result = await queries.query('SELECT 1', { database: 'db' })
    let isDone = false
    const draining = queries.drain(1_000).then(() => {
      isDone = true
    })
    await expect(queries.query('SELECT 1', { database: 'db' })).rejects.toMatchObject({
      code: 'ERR_NODE_STOPPED',
    })
    await settled()
    expect(isDone).toBe(false)
    expect(await collect(result.rows())).toHaveLength(MANY_ROWS.length)
    await draining
  })

  it('cancels queries that exceed the time limit', async () => {
    const { queries, clock } = setUp(never)
    const waiting = queries.query('SELECT 1', { database: 'db' })
    const draining = queries.drain(1_000)
    clock.advance(1_000)
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_DRAINING' })
    await draining
    expect(queries.inFlight).toBe(0)
  })

  it('serves the sessions of servers until they have finished', async () => {
    const { queries } = setUp(() => Promise.resolve(response([[1]])))
    const stream = () =>
      queries.stream(toRequest('SELECT 1', { database: 'db' }), new AbortController().signal)
    const sessions = Promise.withResolvers<void>()
    const draining = queries.drain(1_000, sessions.promise)
    expect(await collect((await stream()).batches)).toHaveLength(1)
    sessions.resolve()
    await draining
    await expect(stream()).rejects.toMatchObject({ code: 'ERR_NODE_STOPPED' })
  })

  it('ends at once when no query runs', async () => {
    await setUp(never).queries.drain(1_000)
  })
})
