/** A node without history finds the quiet hour of a database in the history of its source. */
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import type { QuietHourView } from '../../../src/monitoring/forecast/quiet-hour/find-quiet-hour.ts'
import { writeHistory } from '../../support/forecast-plane.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'

const HOUR_MS = 3_600_000
// The nodes inherit it, so that no change of daylight saving shifts their days.
process.env['TZ'] = 'UTC'
const mesh = await TestMesh.create()
afterAll(() => mesh.stop())

it('asks the source for its history', async () => {
  const hourOf = (wallMs: number): number => new Date(wallMs).getUTCHours()
  const quiet = hourOf(Date.now() + 12 * HOUR_MS)
  await writeHistory(join(mesh.folder, 'source', '.reedbase'), {
    untilWallMs: Date.now() - HOUR_MS,
    days: 7,
    databases: [],
    cpuAt: (wallMs) => (hourOf(wallMs) === quiet ? 5 : 50),
  })
  const source = await mesh.start('source')
  const { tcpMultiaddrs: seeds } = await source.ready()
  const fresh = await mesh.start('fresh', { seeds, databaseArgs: [] })
  await fresh.ready()
  const ask = (database: string | null): Promise<QuietHourView> =>
    fresh.ask({ method: 'quiet-hour', nodes: [], database })
  await until('the source', async () => (await fresh.members()).length === 2)
  // A busy source may answer too late at first.
  const hour = await until('its history', async () => (await ask('numbers')).hour)
  expect(hour.isReliable).toBe(true)
  expect(hourOf(hour.fromWallMs)).toBe(quiet)
  expect(await ask(null)).toMatchObject({ hour: null, nodes: [{ name: 'fresh' }] })
})
