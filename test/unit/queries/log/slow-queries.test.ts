import { describe, expect, it } from 'vitest'
import { SlowQueries, type SlowQueriesDeps } from '../../../../src/queries/log/slow-queries.ts'
import type { SlowQueryView } from '../../../../src/queries/log/views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { request } from '../../../support/query-plane.ts'
import { queryRecord } from '../../monitoring/mesh-tables/query-record.ts'

function slowQueries(deps: Partial<SlowQueriesDeps> = {}) {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const kept: SlowQueryView[] = []
  const queries = new SlowQueries({
    clock,
    log,
    mode: 'full',
    limits: { afterMs: 1_000, rows: 100 },
    planOf: () => Promise.resolve({ plan: 'SCAN', planProblem: null }),
    onRecorded: (query) => {
      kept.push(query)
    },
    ...deps,
  })
  const handle = async (count: number, sql = 'SELECT 1'): Promise<void> => {
    for (let id = 1; id <= count; id++)
      queries.handleSlow(queryRecord({ id, sql, durationMs: 3_210, isSlow: true }), request())
    await Promise.resolve()
  }
  const lines = (): string[] => log.lines
  return { queries, clock, kept, handle, lines }
}

describe('SlowQueries', () => {
  it('has limits for each database, and none for the tables of the mesh', () => {
    const { queries } = slowQueries()
    queries.setLimits('reports', { afterMs: 60_000 })
    const judge = (database: string, waitedMs: number, rows: number): boolean =>
      queries.isSlow(database, { waitedMs, rows })
    expect([judge('users', 999, 99), judge('users', 1_000, 0), judge('users', 0, 100)]).toEqual([
      false,
      true,
      true,
    ])
    expect([judge('reports', 59_999, 99), judge('reports', 0, 100)]).toEqual([false, true])
    expect(judge('reedbase', 1e9, 1e9)).toBe(false)
  })

  it('keeps and logs each with its plan', async () => {
    const { queries, kept, handle, lines } = slowQueries()
    await handle(1, "SELECT *\n  FROM t WHERE a = 'ann' -- 42")
    expect(kept).toMatchObject([{ id: 1, plan: 'SCAN', planProblem: null }])
    expect(queries.recent()).toEqual(kept)
    expect(lines()).toEqual([
      'warn slow query on users: 3.2s, 1 row, ran on near: SELECT * FROM t WHERE a = ?',
    ])
  })

  it('logs nothing after a string whose end depends on a setting', async () => {
    const { handle, lines } = slowQueries()
    await handle(1, String.raw`SELECT 'it\'s ann', 1`)
    expect(lines()).toEqual([expect.stringMatching(/: SELECT \?$/)])
  })

  it('keeps a sample when every query is slow, and logs ten a minute', async () => {
    const { clock, kept, handle, lines } = slowQueries()
    await handle(500)
    expect([kept.length, lines().length]).toEqual([100, 10])
    clock.advance(60_000)
    await handle(500)
    expect(kept).toHaveLength(106)
    expect(lines()).toHaveLength(21)
    expect(lines()[10]).toBe('warn 490 more slow queries were not logged')
  })

  it('keeps and logs nothing with queryLog off', async () => {
    const { queries, handle, lines } = slowQueries({ mode: 'off' })
    await handle(1)
    expect([queries.recent(), lines()]).toEqual([[], []])
  })

  it('leaves out texts that earlier runs have kept with queryLog redacted', () => {
    const { queries } = slowQueries({ mode: 'redacted' })
    queries.restore([{ ...queryRecord(), plan: 'id = 7', planProblem: null }])
    expect(queries.recent()).toMatchObject([{ id: 1, sql: '', plan: null }])
  })

  it('puts those of earlier runs first', async () => {
    const { queries, handle } = slowQueries()
    await handle(1)
    queries.restore([])
    expect(queries.recent()).toHaveLength(1)
    const earlier = Array.from({ length: 999 }, (_, index) => ({
      ...queryRecord({ id: index + 1_000 }),
      plan: null,
      planProblem: null,
    }))
    queries.restore(earlier)
    expect(queries.recent().map(({ id }) => id)).toEqual([...earlier.map(({ id }) => id), 1])
  })
})
