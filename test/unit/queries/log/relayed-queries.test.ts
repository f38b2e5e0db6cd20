import { describe, expect, it } from 'vitest'
import { QueryLog } from '../../../../src/queries/log/query-log.ts'
import {
  type QuerySum,
  RelayedQueries,
  type StatementRun,
  REPORTED_PER_SECOND,
} from '../../../../src/queries/log/relayed-queries.ts'
import type { QueryRecord } from '../../../../src/queries/log/views.ts'
import { localRoute } from '../../../support/query-plane.ts'

function open(mode: 'full' | 'redacted' | 'off' = 'full', isShortOfCpu = false) {
  const reported: QueryRecord[] = []
  const sums: QuerySum[] = []
  const asked: string[] = []
  const inFlight: number[] = []
  const serverTimesMs: Array<number | undefined> = []
  const deps = {
    clock: { nowMs: () => 50, wallMs: () => 1_050, setTimer: () => ({ cancel: () => undefined }) },
    mode,
    self: localRoute().executedBy,
    nameOf: (peerId: string) => peerId,
    isSlow: (_: string, { waitedMs }: { waitedMs: number }) => waitedMs >= 1_000,
    onEnd: (record: QueryRecord) => void reported.push(record),
    onSlow: (_: QueryRecord, { sql }: { sql: string }) => void asked.push(sql),
  }
  const log = new QueryLog(deps)
  const node = { count: 0, connecting: 0, connectMs: 0, recentMs: 0 }
  const relayed = new RelayedQueries({
    ...deps,
    keep: (query) => log.keep(query),
    onSum: (sum) => sums.push(sum),
    statementsAt: () => node,
    isShortOfCpu: () => isShortOfCpu,
    onStatement: ({ serverMs }) => serverTimesMs.push(serverMs),
    inFlightChanged: (count) => inFlight.push(count),
  })
  const session = {
    database: 'store',
    rights: { client: 'ann', databases: 'all', writes: true } as const,
    route: localRoute(),
    application: 'shop',
  }
  const client = relayed.follow(session)
  return { reported, sums, asked, inFlight, serverTimesMs, node, log, relayed, session, client }
}

function run(changes: Partial<StatementRun> = {}): StatementRun {
  return {
    sql: 'SELECT 1',
    startedMs: 40,
    durationMs: 2,
    access: 'read',
    rows: 3,
    outcome: 'ok',
    code: null,
    ...changes,
  }
}

describe('relayed statements', () => {
  it('count once at the node of their server while they run, also at a peer', () => {
    const { client, session, node, inFlight } = open()
    session.route = { ...session.route, executedBy: { peerId: 'far', name: 'far' } }
    client.handleBusy()
    client.handleBusy()
    expect(node.count).toBe(1)
    client.handleEnd(run({ durationMs: 80 }))
    client.handleQuiet()
    client.handleQuiet()
    expect(node).toEqual({ count: 0, connecting: 0, connectMs: 0, recentMs: 10 })
    expect(inFlight).toEqual([])
  })

  it.each([
    [true, 16, 2],
    [false, undefined, 10],
  ])(
    "are routed by the peer's timing only while short of CPU: %s",
    (isShort, serverMs, recentMs) => {
      const { client, node, serverTimesMs, reported } = open('full', isShort)
      client.handleBusy()
      client.handleEnd(run({ durationMs: 80 }), 50, 16)
      expect([serverTimesMs, node.recentMs]).toEqual([[serverMs], recentMs])
      expect(reported).toMatchObject([{ durationMs: 80 }])
    },
  )

  it('are in the query log with their client and route', () => {
    const { log, client, session, reported } = open()
    client.handleEnd(run())
    session.application = 'other'
    expect(log.recent()).toEqual(reported)
    expect(log.recent()).toMatchObject([
      {
        id: 1,
        startedWallMs: 1_040,
        durationMs: 2,
        database: 'store',
        sql: 'SELECT 1',
        rows: 3,
        client: 'ann',
        application: 'shop',
        executedBy: localRoute().executedBy,
        isSlow: false,
      },
    ])
  })

  it('have no text when texts are redacted, and are not kept when the log is off', () => {
    const redacted = open('redacted')
    redacted.client.handleEnd(run())
    expect(redacted.log.recent()).toMatchObject([{ sql: '', rows: 3 }])
    const off = open('off')
    off.client.handleEnd(run())
    expect(off.log.recent()).toEqual([])
    expect(off.reported).toMatchObject([{ sql: '', rows: 3 }])
  })

  it('are summed for listeners beyond a number a second, except slow and failed ones', () => {
    const { reported, sums, relayed, client, log } = open()
    for (let count = 0; count < REPORTED_PER_SECOND + 2; count++) client.handleEnd(run())
    expect(reported).toHaveLength(REPORTED_PER_SECOND)
    client.handleEnd(run({ durationMs: 1_000 }))
    client.handleEnd(run({ outcome: 'error', code: '23505' }))
    expect(reported.slice(REPORTED_PER_SECOND)).toMatchObject([{ isSlow: true }, { code: '23505' }])
    expect(sums).toEqual([])
    relayed.flush()
    expect(sums).toMatchObject([
      { database: 'store', access: 'read', durationsMs: [2, 2], rows: 6 },
    ])
    expect(log.recent()).toHaveLength(REPORTED_PER_SECOND + 4)
    client.handleEnd(run())
    expect(reported).toHaveLength(REPORTED_PER_SECOND + 3)
  })

  it('keep the beginning of long texts, and pass on the whole for the plan', () => {
    const { log, client, asked } = open()
    const sql = `SELECT '${'x'.repeat(5_000)}'`
    client.handleEnd(run({ sql, durationMs: 1_000 }))
    expect(log.recent()[0]?.sql).toBe(sql.slice(0, 1_000))
    expect(asked).toEqual([sql])
  })

  it('count as load only where they run', () => {
    const { inFlight, client, session, relayed } = open()
    client.handleBusy()
    client.handleBusy()
    client.handleQuiet()
    client.handleQuiet()
    expect(inFlight).toEqual([1, 0])
    const executedBy = { peerId: 'far', name: 'far' }
    const elsewhere = relayed.follow({ ...session, route: { ...localRoute(), executedBy } })
    elsewhere.handleBusy()
    elsewhere.handleQuiet()
    expect(inFlight).toEqual([1, 0])
  })
})
