import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { QueryLog, QUERY_LOG_SIZE } from '../../../../src/queries/log/query-log.ts'
import { statementGroups } from '../../../../src/queries/log/statement-groups.ts'
import type { QueryHandler } from '../../../../src/query-protocol/types.ts'
import type { QueryRecord } from '../../../../src/queries/log/views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { batchesOf, localRoute, request, respond } from '../../../support/query-plane.ts'

const context = (signal = new AbortController().signal) => ({
  remote: { kind: 'local-client' } as const,
  signal,
})

function logOf(handler: QueryHandler, mode: 'full' | 'redacted' | 'off' = 'full') {
  const clock = new VirtualClock()
  const ended: QueryRecord[] = []
  const log = new QueryLog({
    clock,
    mode,
    self: { peerId: 'self', name: 'me' },
    nameOf: (peerId) => `name of ${peerId}`,
    isSlow: (_database, { waitedMs, rows }) => waitedMs >= 1_000 || rows >= 100,
    onEnd: (record) => {
      ended.push(record)
    },
  })
  return { clock, ended, log, handle: log.watched(handler) }
}

const answering: QueryHandler = async (_request, { watch }) => {
  watch?.handleClassified('read', 'high')
  watch?.handleDecision('local', 42, { reason: 'below its thresholds', strategy: 'nearest' })
  return {
    ...respond(batchesOf(3, 10)),
    route: { ...localRoute('me'), reason: 'below its thresholds' },
  }
}

async function readAll(batches: AsyncIterable<unknown>): Promise<void> {
  const iterator = batches[Symbol.asyncIterator]()
  while ((await iterator.next()).done !== true);
}

describe('QueryLog', () => {
  it.each([
    [0, 'ERR_NOT_PRIMARY', 'no', { visited: ['peer'] }],
    [1, 'ERR_NOT_PRIMARY', 'no', { visited: [] }],
    [1, 'ERR_NOT_PRIMARY', 'unknown', { visited: ['peer'] }],
    [
      1,
      'ERR_NOT_PRIMARY',
      'no',
      { visited: ['peer'], transaction: { id: 'a', step: 'statement' } },
    ],
    [1, 'ERR_SQL', 'no', { visited: ['peer'] }],
    [1, 'ERR_FORBIDDEN', 'no', { visited: ['peer'] }],
  ] as const)(
    'counts %i failures for %s, started: %s, %j',
    async (failed, code, started, asked) => {
      const error = new MeshError(code, 'no', { details: { started } })
      const { handle, ended, log } = logOf(() => Promise.reject(error))
      await expect(handle(request(asked), context())).rejects.toBe(error)
      expect(ended).toMatchObject([{ outcome: 'error', code }])
      expect([log.counters, ...statementGroups(ended)]).toMatchObject([{ failed }, { failed }])
    },
  )

  it('counts a translated statement once, and names it in a slow step', async () => {
    const { handle, ended, clock } = logOf(async (asked, given) => {
      if (asked.sql.includes('slow')) clock.advance(1_000)
      return await answering(asked, given)
    })
    const clientSql = 'TABLE t'
    for (const asked of [
      { sql: 'SELECT fast', isStep: true },
      { sql: 'SELECT slow', isStep: true },
      { sql: 'SELECT * FROM t' },
    ])
      await readAll((await handle(request({ ...asked, clientSql }), context())).batches)
    expect(ended.map(({ sql, isInternal }) => [sql, isInternal])).toEqual([
      ['SELECT fast', true],
      ['/* a step of */ TABLE t', true],
      ['TABLE t', undefined],
    ])
    expect(statementGroups(ended)).toHaveLength(1)
  })

  it.each([
    { sql: "SELECT 'hunter2' AS password", clientSql: "SELECT 'hunter2' password" },
    { sql: "SELECT f('hunter2')", clientSql: "SELECT password = 'hunter2'", isStep: true },
  ])('masks a secret that only one of two texts reveals: %j', async (asked) => {
    const { handle, ended } = logOf(answering)
    await readAll((await handle(request(asked), context())).batches)
    expect(ended.map(({ sql }) => sql)).toEqual([expect.stringContaining("'***'")])
  })

  it('names the token of the client', async () => {
    const { handle, ended } = logOf(answering)
    const rights = { client: 'grafana', databases: 'all', writes: false } as const
    await readAll((await handle(request(), { ...context(), rights })).batches)
    await readAll((await handle(request(), context())).batches)
    expect(ended.map(({ client }) => client)).toEqual(['grafana', undefined])
  })

  it('records a query when its last batch is read', async () => {
    const { handle, ended, clock, log } = logOf(answering)
    const response = await handle(request({ sql: 'SELECT 1', database: 'users' }), context())
    clock.advance(20)
    expect(ended).toEqual([])
    await readAll(response.batches)
    expect(ended).toMatchObject([
      {
        id: 1,
        database: 'users',
        sql: 'SELECT 1',
        access: 'read',
        priority: 'high',
        sentBy: null,
        decision: 'local',
        executedBy: { name: 'me' },
        reason: 'below its thresholds',
        decisionUs: 42,
        rows: 30,
        outcome: 'ok',
        code: null,
        durationMs: 20,
        firstAnswerMs: 0,
        traceId: null,
      },
    ])
    expect(log.recent()).toEqual(ended)
  })

  it('takes a query for slow by the time that its client waited, or by its rows', async () => {
    const { handle, ended, clock } = logOf(async () =>
      respond(
        (async function* () {
          clock.advance(600)
          yield { bytes: new Uint8Array(1), rows: 1 }
          clock.advance(300)
          yield { bytes: new Uint8Array(1), rows: 1 }
        })(),
      ),
    )
    const read = async (pauseMs: number): Promise<void> => {
      const { batches } = await handle(request(), context())
      const iterator = batches[Symbol.asyncIterator]()
      while ((await iterator.next()).done !== true) clock.advance(pauseMs)
    }
    await read(0)
    await read(60_000)
    expect(ended.map(({ isSlow, durationMs }) => [isSlow, durationMs])).toEqual([
      [false, 900],
      [false, 120_900],
    ])

    const slow = logOf(async () => {
      slow.clock.advance(1_000)
      return respond(batchesOf(1, 1))
    })
    await readAll((await slow.handle(request(), context())).batches)
    const large = logOf(async () => respond(batchesOf(10, 10)))
    await readAll((await large.handle(request(), context())).batches)
    expect([...slow.ended, ...large.ended].map(({ isSlow }) => isSlow)).toEqual([true, true])
  })

  it('records a refusal with its code and reason', async () => {
    const { handle, ended } = logOf(async (_request, { watch }) => {
      watch?.handleDecision('refuse', 7, { reason: 'all are gone', strategy: 'nearest' })
      throw new MeshError('ERR_NO_HEALTHY_PEER', 'all are gone')
    })
    await expect(handle(request(), context())).rejects.toThrow('all are gone')
    expect(ended).toMatchObject([
      {
        decision: 'refused',
        reason: 'all are gone',
        executedBy: null,
        outcome: 'error',
        code: 'ERR_NO_HEALTHY_PEER',
        firstAnswerMs: null,
      },
    ])
  })

  it('records a query that failed before the routing decision', async () => {
    const { handle, ended } = logOf(async () => {
      throw new MeshError('ERR_SQL', 'syntax')
    })
    await expect(handle(request(), context())).rejects.toThrow()
    expect(ended).toMatchObject([{ decision: 'failed', decisionUs: null, code: 'ERR_SQL' }])
  })

  it('records one error for a query that breaks after its first batch', async () => {
    async function* broken() {
      yield { bytes: new Uint8Array(1), rows: 1 }
      throw new MeshError('ERR_QUERY_BROKEN', 'gone')
    }
    const { handle, ended } = logOf(async () => respond(broken()))
    const response = await handle(request(), context())
    await expect(readAll(response.batches)).rejects.toThrow('gone')
    expect(ended).toMatchObject([{ outcome: 'error', code: 'ERR_QUERY_BROKEN', rows: 1 }])
  })

  it('records an abandoned query as cancelled', async () => {
    const { handle, ended } = logOf(answering)
    const response = await handle(request(), context())
    const batches = response.batches[Symbol.asyncIterator]()
    await batches.next()
    await batches.return?.()
    expect(ended).toMatchObject([{ outcome: 'cancelled', code: null, rows: 10 }])
  })

  it('records a query as successful that its client left after the rows it wanted', async () => {
    const { handle, ended } = logOf(answering)
    for (const rowsWanted of [10, 11]) {
      const response = await handle(request({ rowsWanted }), context())
      const batches = response.batches[Symbol.asyncIterator]()
      await batches.next()
      await batches.return?.()
    }
    expect(ended.map(({ outcome }) => outcome)).toEqual(['ok', 'cancelled'])
  })

  it('names the peer that sent it', async () => {
    const { handle, ended } = logOf(answering)
    await readAll((await handle(request({ visited: ['p1'] }), context())).batches)
    expect(ended).toMatchObject([{ sentBy: 'name of p1' }])
  })

  it('omits SQL or everything when configured so, but still informs listeners', async () => {
    const redacted = logOf(answering, 'redacted')
    await readAll((await redacted.handle(request({ sql: 'SELECT secret' }), context())).batches)
    expect(redacted.log.recent()).toMatchObject([{ sql: '' }])
    const off = logOf(answering, 'off')
    await readAll((await off.handle(request({ sql: 'SELECT secret' }), context())).batches)
    expect([off.log.recent(), off.ended.length, off.ended[0]?.sql]).toEqual([[], 1, ''])
  })

  it('limits the number of records and their text', async () => {
    const { handle, log } = logOf(answering)
    for (let i = 0; i < QUERY_LOG_SIZE + 5; i++)
      await readAll((await handle(request({ sql: 'x'.repeat(5_000) }), context())).batches)
    expect(log.recent()).toHaveLength(QUERY_LOG_SIZE)
    expect(log.recent()[0]).toMatchObject({ id: 6, sql: 'x'.repeat(1_000) })
  })

  it('omits begin, commit and rollback', async () => {
    const { handle, ended } = logOf(answering)
    await readAll(
      (await handle(request({ transaction: { id: '0'.repeat(32), step: 'commit' } }), context()))
        .batches,
    )
    await readAll(
      (await handle(request({ transaction: { id: '0'.repeat(32), step: 'statement' } }), context()))
        .batches,
    )
    expect(ended).toHaveLength(1)
  })
})

describe('an abandoned query', () => {
  it('is recorded with the last peer that was asked', async () => {
    const controller = new AbortController()
    const { handle, ended } = logOf(async (_request, { watch }) => {
      watch?.handleDecision('forward', 5, { reason: 'busy here', strategy: 'nearest' })
      watch?.handleAttempt('p1')
      watch?.handleAttempt('p2')
      controller.abort()
      throw new MeshError('ERR_QUERY_CANCELLED', 'left')
    })
    await expect(handle(request(), context(controller.signal))).rejects.toThrow()
    expect(ended).toMatchObject([
      {
        decision: 'forward',
        outcome: 'cancelled',
        executedBy: { peerId: 'p2', name: 'name of p2' },
      },
    ])
  })
})
