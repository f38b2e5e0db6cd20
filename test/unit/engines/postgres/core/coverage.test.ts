import { describe, expect, it } from 'vitest'
import { type CopyHistory, coverageOf } from '../../../../../src/engines/postgres/core/coverage.ts'

const wrote = (timeline: number, lsn: bigint, system = '7') => ({ system, timeline, lsn })

function copy(changes: Partial<CopyHistory> & { readonly timeline?: number } = {}): CopyHistory {
  const { timeline = 2, ...others } = changes
  return {
    isPrimary: false,
    lineage: { system: '7', timeline },
    newestTimeline: timeline,
    replayed: 100n,
    ends: new Map(),
    endsBy: null,
    ...others,
  }
}
const primary = { isPrimary: true, replayed: 0n }

describe('a copy on the timeline of the write', () => {
  it('has it once it is replayed', () => {
    expect(coverageOf(wrote(2, 100n), copy())).toBe('has')
    expect(coverageOf(wrote(2, 101n), copy())).toBe('behind')
  })

  it('has it always as the primary', () => {
    expect(coverageOf(wrote(2, 101n), copy(primary))).toBe('has')
  })
})

describe('a copy after a failover', () => {
  const ends = new Map([[1, 90n]])

  it('has what was written before the fork', () => {
    expect(coverageOf(wrote(1, 90n), copy({ ends }))).toBe('has')
    expect(coverageOf(wrote(1, 90n), copy({ ends, replayed: 80n }))).toBe('behind')
    expect(coverageOf(wrote(1, 90n), copy({ ends, ...primary }))).toBe('has')
  })

  it('knows that later writes of the old timeline are lost', () => {
    expect(coverageOf(wrote(1, 91n), copy({ ends }))).toBe('lost')
    expect(coverageOf(wrote(1, 91n), copy({ ends, ...primary }))).toBe('lost')
  })

  it('leaves the answer to the primary if it does not know the fork', () => {
    expect(coverageOf(wrote(1, 90n), copy())).toBe('unable')
    expect(coverageOf(wrote(1, 90n), copy(primary))).toBe('has')
  })

  it('leaves the answer to the primary until it follows the new timeline', () => {
    const late = copy({ timeline: 1, newestTimeline: 2 })
    expect(coverageOf(wrote(1, 90n), late)).toBe('unable')
    expect(coverageOf(wrote(2, 90n), late)).toBe('unable')
  })

  it('knows of a loss even if it only has an upper bound of the fork', () => {
    expect(coverageOf(wrote(1, 95n), copy({ ...primary, endsBy: 95n }))).toBe('has')
    expect(coverageOf(wrote(1, 96n), copy({ ...primary, endsBy: 95n }))).toBe('lost')
  })
})

describe('a copy that cannot compare', () => {
  it('passes the read on, unless it is the primary', () => {
    for (const other of [{ lineage: null }, { lineage: { system: '8', timeline: 1 } }]) {
      expect(coverageOf(wrote(1, 1n), copy(other))).toBe('unable')
      expect(coverageOf(wrote(1, 1n), copy({ ...other, ...primary }))).toBe('has')
    }
  })

  it('passes the read on as the old primary, which missed the failover', () => {
    expect(coverageOf(wrote(3, 1n), copy(primary))).toBe('unable')
  })
})
