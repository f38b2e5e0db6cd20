import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { OwnQueries } from '../../../src/queries/own-queries.ts'
import { createRowsResult } from '../../../src/query-protocol/results/rows-result.ts'
import type { QueryHandler, QueryResponse } from '../../../src/query-protocol/types.ts'
import { mayCommit, OUTCOME_WAIT_MS } from '../../../src/query-protocol/write-outcome.ts'
import { boundResult } from '../../../src/servers/http/responses/bounded-result.ts'
import { ResultCursor } from '../../../src/postgres-emulation/engine-session/mesh/result-cursor.ts'
import { settle, VirtualClock } from '../../support/clock.ts'
import { createRecordingLog } from '../../support/log.ts'
import { batchesOf, createPlane, readAll, request, respond } from '../../support/query-plane.ts'

const WRITE = request({ sql: 'INSERT INTO t VALUES (1)', access: 'unknown', timeoutMs: 100 })
const cancelled = new MeshError('ERR_QUERY_CANCELLED', 'rolled back')

interface Hop {
  readonly clock: VirtualClock
  send(signal: AbortSignal): Promise<QueryResponse>
  drain(): Promise<void>
}

const HOPS: Record<string, (handler: QueryHandler) => Hop> = {
  'a stream': (handler) => {
    const { clock, client, server } = createPlane(handler)
    return {
      clock,
      send: (signal) => client.query('node', WRITE, { signal }),
      drain: () => server.drain(0),
    }
  },
  "the node's own queries": (handler) => {
    const clock = new VirtualClock()
    const own = new OwnQueries({ handler, clock, log: createRecordingLog() })
    return { clock, send: (signal) => own.stream(WRITE, signal), drain: () => own.drain(0) }
  },
}

/** Holds `pending`, then `ok` or the code of the error. */
function watch(answer: Promise<QueryResponse>): { outcome: string } {
  const seen = { outcome: 'pending' }
  answer.then(readAll).then(
    () => (seen.outcome = 'ok'),
    (error: MeshError) => (seen.outcome = error.code),
  )
  return seen
}

describe.each(Object.entries(HOPS))('a write through %s', (_name, open) => {
  describe.each(['ERR_QUERY_TIMEOUT', 'ERR_QUERY_CANCELLED', 'ERR_DRAINING'])('and %s', (code) => {
    async function start(isClassified = true) {
      const engine = Promise.withResolvers<QueryResponse>()
      const classified = Promise.withResolvers<void>()
      const state = { signal: null as AbortSignal | null, hasRun: false }
      const hop = open(async (_request, context) => {
        state.signal = context.signal
        if (!isClassified) await classified.promise
        context.beginWrite?.()
        state.hasRun = true
        return await engine.promise
      })
      const caller = new AbortController()
      const seen = watch(hop.send(caller.signal))
      await settle()
      const stop = async (): Promise<void> => {
        if (code === 'ERR_QUERY_CANCELLED') caller.abort()
        if (code === 'ERR_DRAINING') void hop.drain()
        await hop.clock.pass(code === 'ERR_QUERY_TIMEOUT' ? WRITE.timeoutMs : 0)
        await settle()
      }
      return { engine, classified, state, seen, stop, clock: hop.clock }
    }

    it.each([
      ['has rolled back', cancelled, code],
      ['has committed', null, 'ok'],
      ['is lost', new MeshError('ERR_PEER_UNREACHABLE', 'gone'), 'ERR_QUERY_AMBIGUOUS'],
      ['does not know', new MeshError('ERR_QUERY_AMBIGUOUS', 'unsure'), 'ERR_QUERY_AMBIGUOUS'],
    ])('waits for an engine that %s', async (_what, error, outcome) => {
      const { engine, state, seen, stop } = await start()
      await stop()
      expect([state.signal?.aborted, seen.outcome]).toEqual([true, 'pending'])
      if (error === null) engine.resolve(respond(batchesOf(1, 8)))
      else engine.reject(error)
      await settle()
      expect(seen.outcome).toBe(outcome)
    })

    it('has an unknown outcome if the engine stays silent', async () => {
      const { seen, stop, clock } = await start()
      await stop()
      await clock.pass(OUTCOME_WAIT_MS)
      await settle()
      expect(seen.outcome).toBe('ERR_QUERY_AMBIGUOUS')
    })

    it('has an unknown outcome if its rows are cut off', async () => {
      const { engine, seen, stop } = await start()
      async function* endless() {
        yield* batchesOf(1, 100_000)
        await new Promise(() => undefined)
      }
      engine.resolve(respond(endless()))
      await settle()
      await stop()
      expect(seen.outcome).toBe('ERR_QUERY_AMBIGUOUS')
    })

    it('never starts if it was stopped before its classification', async () => {
      const { classified, state, seen, stop } = await start(false)
      await stop()
      expect(seen.outcome).toBe(code)
      classified.resolve()
      await settle()
      expect(state.hasRun).toBe(false)
    })
  })
})

describe('the outcome of a write', () => {
  it('is unknown if its rows exceed the bound of HTTP, or cannot be encoded for the port', async () => {
    const written = (): QueryResponse => ({ ...respond(batchesOf(1, 8)), isWrite: true })
    const { header } = createRowsResult([{ name: 'n', type: 'bigint' }], [])
    const response = (): QueryResponse => ({ ...written(), format: 'columns', header })
    const unknown = { code: 'ERR_QUERY_AMBIGUOUS' }
    await expect(boundResult(response(), 1)).rejects.toMatchObject(unknown)
    await expect(async () => new ResultCursor(response()).fetch(1, [])).rejects.toMatchObject(
      unknown,
    )
  })

  it.each([
    ['SELECT count(*) FROM t', false],
    ["/* INSERT */ (FROM t WHERE s = 'DELETE')", false],
    ['WITH r AS (SELECT 1) SELECT * FROM r', false],
    ['WITH r AS (SELECT 1) insert INTO t FROM r', true],
    ['EXPLAIN ANALYZE DELETE FROM t', true],
    ['SELECT 1 INTO t', true],
    ['CALL anything()', true],
  ])('matters to a client for %s: %s', (sql, expected) => {
    expect(mayCommit(request({ sql, access: 'unknown' }))).toBe(expected)
  })
})
