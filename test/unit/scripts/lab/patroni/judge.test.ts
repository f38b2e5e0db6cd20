import { describe, expect, it } from 'vitest'
import type { Change, Read, Row, Write } from '../../../../../scripts/lab/patroni/events.ts'
import { type Evidence, judge, outcomeOf } from '../../../../../scripts/lab/patroni/judge.ts'
import { createReport, drawReport } from '../../../../../scripts/lab/patroni/report.ts'
import { CLOSED, NO_ANSWER } from '../../../../conformance/differential/connection.ts'

const done = (tag: string): string[] => [`CommandComplete ${tag}`, 'ReadyForQuery I']
const failed = (code: string): string[] => [`ErrorResponse ${code}`, 'ReadyForQuery I']
const inserted = done('INSERT 0 1')

const common = { node: 'app', client: 'simple', startedMs: 0, endedMs: 5, failure: null } as const
const node = { name: 'app', hasEnded: false, unexpectedErrors: 0 }
const change: Change = {
  kind: 'kill',
  from: 'db1',
  to: 'db2',
  toPort: 2,
  startedMs: 1_000,
  promotedMs: 9_000,
  endedMs: 10_000,
}

function write(id: number, fields: Partial<Write> = {}): Write {
  return { ...common, type: 'write', id, answers: [inserted], isCommitSent: true, ...fields }
}

function row(id: number, fields: Partial<Row> = {}): Row {
  return { id, part: 'only', port: 1, insertedMs: 1, ...fields }
}

function judged(evidence: Partial<Evidence>) {
  const warmUp = { startedMs: 0, endedMs: 500 }
  return judge({
    events: [],
    changes: [],
    warmUp,
    rows: [],
    balance: 0,
    nodes: [node],
    ...evidence,
  })
}

describe('the outcome of a write', () => {
  it.each([
    ['acknowledged', [inserted]],
    ['acknowledged', [done('BEGIN'), inserted, done('COMMIT')]],
    ['acknowledged', [['CommandComplete COMMIT', ...failed('08007')]]],
    ['refused', [failed('40001')]],
    ['refused', [['CommandComplete INSERT 0 1', ...failed('57014')]]],
    ['refused', [done('BEGIN'), inserted, done('ROLLBACK')]],
    ['refused', [done('BEGIN'), failed('40001'), done('COMMIT')]],
    ['refused', [done('BEGIN'), failed('40001'), [CLOSED]]],
    ['unknown', [failed('08007')]],
    ['unknown', [['ErrorResponse 57P01', CLOSED]]],
    ['unknown', [done('BEGIN'), inserted, [NO_ANSWER]]],
    ['unknown', [['NoticeResponse 01000', ...inserted]]],
  ])('is %s after %j', (outcome, answers) => {
    expect(outcomeOf({ answers, isCommitSent: true })).toBe(outcome)
  })

  it('is refused if the connection closed before the commit was sent', () => {
    expect(outcomeOf({ answers: [done('BEGIN'), [CLOSED]], isCommitSent: false })).toBe('refused')
  })
})

describe('the judge of the Patroni lab', () => {
  it.each([
    [inserted, 0, ['lostWrites']],
    [inserted, 1, []],
    [inserted, 2, ['doubledWrites']],
    [failed('40001'), 0, []],
    [failed('40001'), 1, ['refusedButKept']],
    [failed('08007'), 0, []],
    [failed('08007'), 1, []],
    [failed('08007'), 2, ['doubledWrites']],
  ])('finds for %j with %i rows: %j', (answer, length, missed) => {
    const rows = Array.from({ length }, () => row(1))
    expect(judged({ events: [write(1, { answers: [answer] })], rows }).missed).toEqual(missed)
  })

  it('demands whole transfers, also when their outcome is unknown', () => {
    const events = [write(1, { client: 'transfer', answers: [[CLOSED]] })]
    const rows = [row(1, { part: 'debit' }), row(1, { part: 'credit' })]
    expect(judged({ events, rows }).missed).toEqual([])
    expect(judged({ events, rows: rows.slice(1), balance: 1 }).missed).toEqual([
      'halfTransfers',
      'balance',
    ])
  })

  it('accepts a read that fails, but not one that misses its row', () => {
    const read: Read = { ...common, type: 'read', id: 1, foundAtPort: null }
    expect(judged({ events: [{ ...read, failure: '08007' }] }).missed).toEqual([])
    expect(judged({ events: [read] }).missed).toEqual(['staleReads'])
    expect(judged({ events: [{ ...read, foundAtPort: 2 }], rows: [row(1)] })).toMatchObject({
      missed: [],
      readsOnOtherServers: 1,
    })
  })

  it('bounds a request without the warm-up and the time in which there was no primary', () => {
    const hung = (endedMs: number) =>
      judged({ events: [{ ...common, type: 'login', endedMs }], changes: [change] }).violations
        .hungRequests.length
    expect([hung(14_500), hung(14_501)]).toEqual([0, 1])
  })

  it('reports nodes that ended or counted an unexpected error', () => {
    const ended = { name: 'db1', hasEnded: true, unexpectedErrors: null }
    expect(judged({ nodes: [ended, { ...node, unexpectedErrors: 1 }] }).missed).toEqual([
      'endedNodes',
      'nodesWithUnexpectedErrors',
    ])
  })
})

describe('the time until writes resume', () => {
  const onNew = { port: 2, insertedMs: 9_200 }

  it.each([
    [9_990, 0, []],
    [11_000, 1_000, []],
    [11_001, 1_001, ['resumedMs']],
  ])('is, for an acknowledgement at %i, %i ms', (endedMs, ms, missed) => {
    const events = [write(1, { startedMs: 2_000, endedMs })]
    expect(judged({ events, rows: [row(1, onNew)], changes: [change] })).toMatchObject({
      changes: [{ resumedMs: { app: ms }, arrivedMs: 200 }],
      missed,
    })
  })

  it('leaves out writes of other nodes, servers and changes', () => {
    const times = { startedMs: 9_000, endedMs: 10_100 }
    const { changes } = judged({
      events: [write(1, { ...times, node: 'db1' }), write(2, times), write(3), write(4, times)],
      rows: [
        row(1, onNew),
        row(2, { ...onNew, port: 1 }),
        row(3, { port: 2 }),
        row(4, { port: 2, insertedMs: 20_000 }),
      ],
      changes: [change, { ...change, startedMs: 20_000 }],
    })
    expect(changes[0]?.resumedMs).toEqual({ app: Infinity })
  })

  it('is reported as median and maximum for each node', () => {
    const changes = [300, Infinity, 100].map((ms) => ({
      ...change,
      resumedMs: { app: ms },
      arrivedMs: 0,
    }))
    const report = createReport({ ...judged({}), changes }, [node], [])
    expect(drawReport(report)).toMatch(/writes resume at app.*300 ms \/ never.*MISSED/)
  })
})
