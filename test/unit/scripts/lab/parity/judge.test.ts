import { describe, expect, it } from 'vitest'
import type { Answer } from '../../../../../scripts/lab/parity/events.ts'
import { type Evidence, judge, type Run } from '../../../../../scripts/lab/parity/judge.ts'
import { drawDay } from '../../../../../scripts/lab/parity/report.ts'

const READ: Answer = {
  fromMs: 0,
  toMs: 10,
  sql: 'SELECT 1',
  text: 'DataRow 1',
  error: null,
  isErrorExpected: false,
  isShortRead: true,
  hasMoved: true,
}
const FAILED = { text: 'ErrorResponse 40001', error: '40001 conflict' }
const STALL = { kind: 'stall', replica: 0, fromMs: 0, toMs: 4000 }

function run(...changes: Array<Partial<Answer>>): Run {
  const answers = changes.map((change) => ({ ...READ, ...change }))
  return { visits: new Map([['first', { client: 'a', kind: 'page', answers }]]), tables: {} }
}

const day = (change: Partial<Evidence>): Evidence => ({
  direct: run({}),
  relayed: run({}),
  faults: [],
  conflicts: 1,
  node: 'running',
  addedLimitMs: 2000,
  windowPercentMin: 50,
  ...change,
})

describe('the judge of parity', () => {
  it.each<[string, Partial<Evidence>]>([
    ['equal runs', {}],
    ['a delay under the limit', { relayed: run({ toMs: 2009 }) }],
    ['a stall of both runs', { direct: run({}, { toMs: 3000 }), relayed: run({ toMs: 3000 }, {}) }],
  ])('passes %s', (_name, change) => {
    expect(judge(day(change)).violations).toEqual([])
  })

  it.each<[string, Partial<Evidence>]>([
    ['a changed row', { relayed: run({ text: 'DataRow 2' }) }],
    ['a late read', { relayed: run({ toMs: 2010 }) }],
    ['a missing answer', { direct: run({}, {}) }],
    ['a missing visit', { relayed: { visits: new Map(), tables: {} }, node: 'none' }],
    ['another table', { relayed: { ...run({}), tables: { orders: 'x' } } }],
    ['reads that stay', { relayed: run({ hasMoved: false }) }],
    ['an unplanned error in both runs', { direct: run(FAILED), relayed: run(FAILED) }],
    ['a day without a conflict', { conflicts: 0 }],
    ['a node that ended', { node: 'ended' }],
  ])('fails %s', (_name, change) => {
    expect(judge(day(change)).violations).toHaveLength(1)
  })

  it('fails a window in which reads stay, however many others move', () => {
    const reads = Array.from({ length: 100 }, (_, at) => ({
      fromMs: 400 * at,
      toMs: 400 * at,
      hasMoved: at < 75,
    }))
    const { violations } = judge(day({ direct: run(...reads), relayed: run(...reads) }))
    expect(violations).toEqual(['all from 30 s: only 0 of 25 moved'])
  })

  it('counts reads only while a replica is well', () => {
    expect(judge(day({ faults: [STALL] })).shortReads.of).toBe(1)
    expect(judge(day({ faults: [STALL, { ...STALL, replica: 1 }] })).shortReads.of).toBe(0)
  })

  it('reports the first error of a visit with its work and fault', () => {
    const evidence = day({ direct: run({}, {}), relayed: run(FAILED, FAILED), faults: [STALL] })
    expect(drawDay(1, evidence, judge(evidence))).toContain(
      '1 x page: 40001 conflict\n    during: stall (1)',
    )
  })
})
