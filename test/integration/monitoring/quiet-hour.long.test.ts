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
  // At first the database is unknown, and a busy source answers too late or packs its files.
  const { hour, nodes } = await until('a reliable hour', async () => {
    const request = { method: 'quiet-hour', nodes: [], database: 'numbers' } as const
    const view = await fresh.ask<QuietHourView>(request).catch(() => null)
    return view?.hour?.isReliable === true ? view : null
  })
  expect(hourOf(hour?.fromWallMs ?? NaN)).toBe(quiet)
  expect(nodes).toEqual([{ name: 'source', problem: null }])
})
