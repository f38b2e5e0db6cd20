import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openIncidentsFile } from '../../../src/monitoring/alerts/incidents-file.ts'
import type { Incident } from '../../../src/monitoring/alerts/incidents.ts'
import { createRecordingLog, silentLog } from '../../support/log.ts'

const incident = {
  isPosted: true,
  alert: {
    rule: 'cpu',
    dedupKey: 'c/cpu/n1',
    subject: '',
    severity: 'critical',
    summary: 'CPU of n1',
    sinceWallMs: 1,
  },
} as Incident

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-incidents-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

it('restores the incidents that were saved last', async () => {
  const store = await openIncidentsFile(folder, silentLog)
  await store.save(() => ({ 7: [] }))
  await store.save(() => ({ 7: [incident] }))
  expect((await openIncidentsFile(folder, silentLog)).restored).toEqual({ 7: [incident] })
})

it('warns of a damaged file and of a failed write, and goes on', async () => {
  await writeFile(join(folder, 'incidents.json'), '{"receivers":{"7":[{"alert":1}]}}')
  const log = createRecordingLog()
  const store = await openIncidentsFile(folder, log)
  expect(store.restored).toEqual({})
  await rm(folder, { recursive: true })
  await store.save(() => ({}))
  expect(log.lines).toEqual([
    expect.stringMatching(/^warn incidents\.json is ignored/),
    expect.stringMatching(/^warn incidents at PagerDuty may stay open/),
  ])
})
