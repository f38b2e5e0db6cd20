import { expect, it } from 'vitest'
import type { QueryRecord } from '../../../../src/queries/log/views.ts'
import { dailyWave, ForecastingNode } from '../../../support/forecast-plane.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const wallMs = 20_000 * DAY_MS

it('announces the expected load once the forecast has proved better, without a timer', async () => {
  const node = new ForecastingNode({ wallMs, databases: [] })
  node.run(DAY_MS, dailyWave, MINUTE_MS)
  expect(node.expected).toBeNull()
  const { series, problem } = await node.plane.view()
  expect(series[0]?.summary).toBe('Too little history for a forecast: 23 of 48 hours.')
  expect(problem).toContain('tables.write is off')
  node.run(3.5 * DAY_MS, dailyWave, MINUTE_MS)
  expect(Math.abs(node.expected!.cpuPercent - 70)).toBeLessThan(3)
  expect(node.clock.pending).toBe(0)
})

it('announces nothing where a naive forecast is as good', async () => {
  const node = new ForecastingNode({ wallMs, databases: [] })
  node.run(3 * DAY_MS, () => 20, MINUTE_MS)
  expect(node.expected).toBeNull()
  expect((await node.plane.view()).series[0]?.summary).toContain('no better, so it is not used')
})

it('counts the queries of databases that have answered', async () => {
  const node = new ForecastingNode({ wallMs, databases: ['reedbase', 'sales', 'unused'] })
  const queries = [
    { database: 'sales', outcome: 'ok' },
    { database: 'reedbase', outcome: 'ok' },
    { database: 'unused', outcome: 'error' },
  ] as QueryRecord[]
  for (let second = 0; second < 3_600; second++) {
    node.run(1_000, () => 20)
    for (const query of queries) node.listeners.notify((one) => one.handleQuery?.(query))
  }
  const { series } = await node.plane.view()
  expect(series.map(({ database, past }) => [database, past.at(-1)?.actual])).toEqual([
    [null, 20],
    ['sales', 1],
  ])
})
