/** A node learns from the history of its earlier runs. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../../support/processes/nodes.ts'
import {
  dailyWave,
  ForecastingNode,
  openHistoryEngine,
  writeHistory,
} from '../../support/forecast-plane.ts'

const HOUR_MS = 3_600_000
const wallMs = Date.parse('2026-11-20T06:00:00Z')
const databases = ['sales']
let dataDir: string
let engine: Awaited<ReturnType<typeof openHistoryEngine>>

beforeAll(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'reedbase-forecast-'))
  await writeHistory(dataDir, { untilWallMs: wallMs, days: 4, databases, cpuAt: dailyWave })
  engine = await openHistoryEngine(dataDir)
})
afterAll(async () => {
  engine.close()
  await rm(dataDir, { recursive: true })
})

it('reads no history while it is idle and nobody has use for a forecast', async () => {
  const reads = { idle: 0, busy: 0 }
  for (const [name, cpuPercent] of [
    ['idle', 10],
    ['busy', 60],
  ] as const) {
    const execute = (): Promise<never> => new Promise(() => void reads[name]++)
    const node = new ForecastingNode({ wallMs, databases, dataDir, engine: { execute } })
    node.run(300_000, () => cpuPercent)
  }
  await until('the read of the busy node', () => reads.busy)
  expect(reads.idle).toBe(0)
})

it('reads the history after its first step with forecast=on, and forecasts from it', async () => {
  const node = new ForecastingNode({ wallMs, databases, dataDir, engine })
  node.directory.usesForecasts = true
  node.run(300_000, dailyWave)
  await until('the expected load', () => Promise.resolve(node.expected !== null))
  const { series, problem } = await node.plane.view()
  expect(problem).toBeNull()
  expect(series.map(({ database, state }) => [database, state])).toEqual([
    [null, 'used'],
    ['sales', 'used'],
  ])
  for (const { next } of series) expect(Math.abs(next!.mean - 42)).toBeLessThan(3)
  const noon = (await node.plane.hoursOfDay())[6]!
  expect(noon.fromWallMs).toBe(wallMs + 6 * HOUR_MS)
  expect(noon.cpuPercents.filter((percent) => percent !== null && percent > 65)).toHaveLength(4)
})

it('says when the history cannot be read, and reads it at the next request', async () => {
  let isBroken = true
  const node = new ForecastingNode({
    wallMs,
    databases,
    dataDir,
    engine: {
      execute: (request) => (isBroken ? Promise.reject(new Error('EIO')) : engine.execute(request)),
    },
  })
  expect(await node.plane.view()).toMatchObject({
    problem: 'The history on disk could not be read: EIO',
    series: [{ state: 'learning' }],
  })
  isBroken = false
  expect(await node.plane.view()).toMatchObject({ problem: null, series: [{ state: 'used' }, {}] })
})

it('says that it is still reading, instead of claiming too little history', async () => {
  const silent = { execute: () => new Promise<never>(() => undefined) }
  const node = new ForecastingNode({ wallMs, databases, dataDir, engine: silent })
  const view = node.plane.view()
  node.clock.advance(3_000)
  expect(await view).toMatchObject({
    series: [],
    problem: expect.stringContaining('still reading') as string,
  })
})
