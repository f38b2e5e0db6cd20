import { describe, expect, it } from 'vitest'
import { isRow, merged, sumOf } from '../../../../src/monitoring/cost/core/rows.ts'
import { ENTRIES_MAX, type Entry, Ledger } from '../../../../src/monitoring/cost/ledger.ts'
import type { QueryRecord } from '../../../../src/queries/log/views.ts'
import { GB_BYTES, type PricedNode } from '../../../../src/queries/routing/core/prices.ts'

function node(datacenter: string, perGb: number | null, perSecond: number | null): PricedNode {
  return { datacenter, prices: { perGb, perGbTo: [], perSecond } }
}

function setUp(entries: readonly Entry[] = []): { ledger: Ledger; nodes: Map<string, PricedNode> } {
  const nodes = new Map([
    ['self', node('eu', 1, 10)],
    ['near', node('eu', 1, 20)],
    ['far', node('us', 2, null)],
  ])
  const nodeIn = (name: string): PricedNode | undefined =>
    [...nodes.values()].find(({ datacenter }) => datacenter === name)
  const ledger = new Ledger({ self: 'self', nodeOf: (id) => nodes.get(id), nodeIn }, entries)
  return { ledger, nodes }
}

function query(peerId: string | null, changes: Partial<QueryRecord> = {}): QueryRecord {
  const executedBy = peerId === null ? null : { peerId, name: peerId }
  const times = { durationMs: 3_000, engineMs: 1_000, firstAnswerMs: 1, decisionUs: 1 }
  return {
    database: 'a',
    decision: 'local',
    code: null,
    executedBy,
    ...times,
    ...changes,
  } as QueryRecord
}

describe('the ledger of costs', () => {
  it('values each direction at the price of its sender, and nothing within a datacenter', () => {
    const { ledger } = setUp()
    ledger.handleTraffic('far', 'queries', 'a', [GB_BYTES, 3 * GB_BYTES])
    ledger.handleTraffic('near', 'replication', 'a', [5, 5])
    ledger.handleTraffic('stranger', 'mesh', null, [7, -1])
    expect(ledger.rows()).toMatchObject([
      { kind: 'queries', from: 'eu', to: 'us', bytes: GB_BYTES, money: 1 },
      { kind: 'queries', from: 'us', to: 'eu', bytes: 3 * GB_BYTES, money: 6 },
      { kind: 'replication', from: 'eu', to: 'eu', bytes: 10, money: 0 },
      { kind: 'mesh', database: null, to: '?', bytes: 7, money: null },
    ])
  })

  it('applies the present prices, or those of the datacenter of a former member', () => {
    const { ledger, nodes } = setUp()
    ledger.handleTraffic('far', 'queries', 'a', [0, GB_BYTES])
    nodes.delete('far')
    expect(ledger.rows()).toMatchObject([{ from: 'us', money: null }])
    nodes.set('next', node('us', 5, null))
    expect(ledger.rows()).toMatchObject([{ from: 'us', money: 5 }])
  })

  it.each([
    ['a query that ran here', query('self'), 1, 10],
    ['a query that failed here', query(null, { engineMs: null }), 3, 30],
    ['a forwarded query, which its peer counts', query('near'), 0, null],
    ['a refused query', query(null, { code: 'ERR_OVERLOADED' }), 0, null],
    ['a query of the mesh tables', query('self', { database: 'reedbase' }), 0, null],
    ['a statement in a tunnel', query('near', { firstAnswerMs: null, decisionUs: null }), 3, 60],
  ])('counts the time of %s', (_what, record, seconds, money) => {
    const { ledger } = setUp()
    ledger.handleQuery(record)
    expect(sumOf(ledger.rows())).toMatchObject({ seconds, money })
  })

  it('keeps savings apart from costs, and goes on from saved entries', () => {
    const { ledger } = setUp()
    ledger.handleSaved('a', 0.5)
    ledger.handleQuery(query('self'))
    const next = setUp(JSON.parse(JSON.stringify(ledger.entries())) as Entry[]).ledger
    next.handleSaved('a', 0.25)
    expect(sumOf(next.rows())).toEqual({ crossBytes: 0, seconds: 1, money: 10, saved: 0.75 })
    expect(sumOf(merged([...ledger.rows(), ...next.rows()])).money).toBe(20)
  })

  it('bounds its entries without losing a byte', () => {
    const { ledger } = setUp()
    for (let n = 0; n < 2 * ENTRIES_MAX; n++)
      ledger.handleTraffic('far', 'queries', `d${n}`, [1, 0])
    expect(ledger.rows()).toHaveLength(ENTRIES_MAX + 1)
    expect(sumOf(ledger.rows()).crossBytes).toBe(2 * ENTRIES_MAX)
  })

  it('refuses malformed rows', () => {
    const row = { database: null, kind: 'mesh', from: 'a', to: 'b', bytes: 1, seconds: 0, money: 0 }
    const wrong = [
      { kind: 'x' },
      { from: null },
      { bytes: '1' },
      { money: undefined },
      { bytes: 1e300 },
      { seconds: -1 },
    ]
    expect(isRow(row)).toBe(true)
    expect([null, 1, ...wrong.map((part) => ({ ...row, ...part }))].filter(isRow)).toEqual([])
  })
})
