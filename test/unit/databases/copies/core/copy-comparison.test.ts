import { beforeEach, describe, expect, it } from 'vitest'
import {
  CopyComparison,
  DIFFERENCES_MAX,
  type TableDifference,
} from '../../../../../src/databases/copies/core/copy-comparison.ts'

const secondMs = 1_000
const heldMs = 60 * secondMs
const stepMs = 15 * secondMs

type Tables = Readonly<Record<string, string | null>>

/** A mesh in which each copy of `shop` reports its tables every 15 s. */
class Reports {
  readonly comparison = new CopyComparison({ database: 'shop', heldMs })
  nowMs = 0

  /** Null for a copy whose engine is idle. */
  during(durationMs: number, copies: Readonly<Record<string, Tables | null>>): void {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs; this.nowMs += stepMs)
      for (const [peerId, tables] of Object.entries(copies))
        if (tables !== null) this.report(peerId, tables)
  }

  report(peerId: string, tables: Tables, isWhole = true): void {
    this.comparison.handleReport(this.nowMs, peerId, {
      database: 'shop',
      tables: Object.entries(tables).map(([name, digest]) => ({ name, digest })),
      isWhole,
    })
  }

  /** Each as `table: peers of one content | peers of another`. */
  found(): string[] {
    return this.comparison.differences().map(text)
  }
}

const text = ({ table, contents }: TableDifference): string =>
  `${table}: ${contents
    .map(({ peerIds, isMissing }) => `${isMissing ? 'none on ' : ''}${peerIds.join(' ')}`)
    .join(' | ')}`

let reports: Reports
beforeEach(() => {
  reports = new Reports()
})

describe('copies', () => {
  it('differ once both have kept their contents for the given time', () => {
    reports.during(heldMs, { one: { a: 'x', b: 'x' }, two: { a: 'x', b: 'x' } })
    const changedMs = reports.nowMs
    const after = { one: { a: 'x', b: 'x' }, two: { a: 'x', b: 'y' }, three: { a: 'x', b: 'x' } }
    reports.during(heldMs, after)
    expect(reports.found()).toEqual([])
    reports.during(stepMs, after)
    expect(reports.found()).toEqual(['b: one three | two'])
    expect(reports.comparison.differences()[0]?.sinceMs).toBe(changedMs)
    reports.report('two', { a: 'x', b: 'x' })
    expect(reports.found()).toEqual([])
  })

  it('do not differ while their files are replaced one after the other', () => {
    reports.during(heldMs, { one: { a: 'x' }, two: { a: 'x' }, three: { a: 'x' } })
    reports.during(heldMs / 2, { one: { a: 'y' }, two: { a: 'x' }, three: { a: 'x' } })
    reports.during(heldMs / 2, { one: { a: 'y' }, two: { a: 'y' }, three: { a: 'x' } })
    reports.during(10 * heldMs, { one: { a: 'y' }, two: { a: 'y' }, three: { a: 'y' } })
    expect(reports.found()).toEqual([])
  })

  it('do not differ while the primary is written again and again', () => {
    for (let write = 0; write < 100; write++)
      reports.during(2 * stepMs, { one: { a: `x${write}` }, two: { a: `x${write - 1}` } })
    expect(reports.found()).toEqual([])
    reports.during(2 * heldMs, { one: { a: 'x99' }, two: { a: 'x98' } })
    expect(reports.found()).toEqual(['a: one | two'])
  })

  it('do not differ in tables that one of them has not read', () => {
    reports.during(2 * heldMs, { one: { a: 'x', b: 'x' }, two: { a: null, b: 'x' } })
    expect(reports.found()).toEqual([])
  })

  it('differ in tables that one of them lacks, unless its report was too short', () => {
    reports.during(2 * heldMs, { one: { a: null, b: 'x' }, two: { b: 'x' }, three: { b: 'x' } })
    expect(reports.found()).toEqual(['a: none on two three | one'])
    reports.report('two', { b: 'x' }, false)
    reports.report('three', { b: 'x' }, false)
    expect(reports.found()).toEqual([])
  })

  it('keep differing while an engine is idle, until the other copy changes', () => {
    reports.during(2 * heldMs, { one: { a: 'x' }, two: { a: 'y' } })
    reports.during(10 * heldMs, { one: { a: 'x' }, two: null })
    expect(reports.found()).toEqual(['a: one | two'])
    reports.during(10 * heldMs, { one: { a: 'z' }, two: null })
    expect(reports.found()).toEqual([])
  })

  it('are forgotten when their node serves them no more', () => {
    reports.during(2 * heldMs, { one: { a: 'x' }, two: { a: 'y' } })
    reports.comparison.forget('three')
    expect(reports.found()).toEqual(['a: one | two'])
    reports.comparison.forget('two')
    expect(reports.found()).toEqual([])
  })

  it('of other data are reported by their first tables', () => {
    const tables = (digest: string): Tables =>
      Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`t${1_000 + index}`, digest]))
    reports.during(2 * heldMs, { one: tables('x'), two: tables('y') })
    expect(reports.found()).toHaveLength(DIFFERENCES_MAX)
    expect(reports.found()[0]).toBe('t1000: one | two')
  })
})
