import { expect, it } from 'vitest'
import {
  rangeOf,
  withRange,
} from '../../../../../../src/monitoring/dashboard/page/state/chart-range.ts'
import {
  eventsNear,
  recordedLines,
} from '../../../../../../src/monitoring/dashboard/page/state/recorded-lines.ts'

const recorded = {
  metric: 'cpu',
  unit: 'percent',
  fromWallMs: 0,
  stepMs: 60_000,
  lines: [
    { name: 'a', peerId: 'A', values: [1, null, 3], peaks: [2, null, 9] },
    { name: 'gone', peerId: 'G', values: [5, null, null], peaks: [5, null, null] },
  ],
  problem: null,
} as const

it('draws recorded steps with their gaps, and ends with the current values', () => {
  const live = { times: [139, 140], lines: [{ label: 'a', values: [7, 8] }], seenSince: null }
  const { times, lines } = recordedLines(recorded, live)
  // The middle of the last step is still to come.
  expect(times).toEqual([30, 90, 140])
  expect(lines).toEqual([
    { label: 'a', values: [1, null, 8], peaks: [2, null, null] },
    { label: 'gone', values: [5, null, null], peaks: [5, null, null] },
  ])
})

it('draws recorded steps alone before the first reading', () => {
  const { times, lines } = recordedLines(recorded, { times: [], lines: [], seenSince: null })
  expect(times).toEqual([30, 90, 150])
  expect(lines[0]?.values).toEqual([1, null, 3])
})

it('finds the events near the cursor, the nearest first', () => {
  const event = (atSeconds: number) =>
    ({ atWallMs: atSeconds * 1000, kind: 'failed', title: String(atSeconds) }) as const
  const near = eventsNear([10, 48, 51, 52, 53, 90].map(event), 52, 10)
  expect(near.map(({ title }) => title)).toEqual(['52', '51', '53'])
})

it('reads the range from the URL, and keeps other settings', () => {
  expect([rangeOf(''), rangeOf('range=7d'), rangeOf('range=constructor')]).toEqual([
    '15m',
    '7d',
    '15m',
  ])
  expect(withRange('x=1&range=7d', '24h')).toBe('x=1&range=24h')
  expect(withRange('range=7d', '15m')).toBe('')
})
