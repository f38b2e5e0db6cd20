import { expect, it } from 'vitest'
import { timeLabel } from '../../../../../../src/monitoring/dashboard/page/views/chart-axes.ts'

const at = (hours: number, minutes: number, seconds = 0): number =>
  new Date(2026, 11, 22, hours, minutes, seconds).getTime() / 1000

it.each([
  ['a quarter of an hour', at(23, 40), 300, '23:40'],
  ['a minute', at(23, 40, 10), 10, '23:40:10'],
  ['a range over midnight', at(24, 0), 300, '23 Dec'],
  ['several days', at(0, 0), 86_400, '22 Dec'],
])('labels %s', (_range, atSeconds, stepSeconds, label) => {
  expect(timeLabel(atSeconds, stepSeconds)).toBe(label)
})
