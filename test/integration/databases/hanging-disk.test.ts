import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Source } from '../../../src/databases/replication/source/source.ts'
import { FaultWatch } from '../../../src/databases/replication/takeover/fault-watch.ts'
import { VirtualClock } from '../../support/clock.ts'

it('a busy primary has a fault while its disk hangs', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-hanging-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const [path, probe] = [join(folder, 'sales.duckdb'), join(folder, '.sales.duckdb.probe')]
  await writeFile(path, '')
  // Opening a pipe hangs until somebody reads it.
  execFileSync('mkfifo', [probe])
  const clock = new VirtualClock()
  const onChange = vi.fn()
  const watch = new FaultWatch({
    database: 'sales',
    source: { path, isBusy: true, state: null, fault: null, failure: null } as Source,
    engine: () => null,
    hasSuccessor: () => true,
    onChange,
    signal: new AbortController().signal,
    clock,
  })
  for (let seconds = 0; seconds < 15; seconds++) {
    watch.refresh()
    expect(watch.fault).toBeNull()
    await clock.pass(1_000)
  }
  expect(watch.fault?.message).toContain('its disk has not answered for 10 s')
  expect(onChange).toHaveBeenCalledOnce()
  await readFile(probe)
  await vi.waitUntil(() => watch.fault === null, 10_000)
})
