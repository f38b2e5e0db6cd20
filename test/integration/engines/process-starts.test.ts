import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { silentLog as log } from '../../../src/base/log.ts'
import { EngineProcess } from '../../../src/engines/processes/engine-process.ts'
import { EngineProcesses } from '../../../src/engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../../src/engines/processes/remote-engine.ts'
import { VirtualClock } from '../../support/clock.ts'

describe('the start of engine processes', () => {
  const clock = new VirtualClock()
  let folder: string
  let processes: EngineProcesses
  const classify = () => processes.classifier.classify('SELECT 1')

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-starts-'))
    processes = new EngineProcesses({ nodeSocketPath: join(folder, 'node.sock'), clock, log })
  })
  afterEach(async () => {
    vi.unstubAllEnvs()
    await processes.stop()
    await rm(folder, { recursive: true })
  })

  it.runIf(process.platform === 'linux')('puts them first for the OOM killer', async () => {
    await classify()
    const scores = processes.pids.map((pid) => readFile(`/proc/${pid}/oom_score_adj`, 'utf8'))
    expect(await Promise.all(scores)).toEqual(['1000\n'])
  })

  it('pauses longer after each failure, up to 2 s', async () => {
    const forksAfter = async (ms: number): Promise<boolean> => {
      clock.advance(ms)
      const attempt = classify()
      const hasForked = processes.pids.length > 0
      await expect(attempt).rejects.toThrow('did not start')
      return hasForked
    }
    vi.stubEnv('NODE_OPTIONS', '--no-such-flag')
    for (let count = 0; count < 3; count++) expect(await forksAfter(0)).toBe(true)
    for (const pauseMs of [250, 500, 1_000, 2_000, 2_000])
      expect([await forksAfter(pauseMs - 1), await forksAfter(1)]).toEqual([false, true])
    vi.unstubAllEnvs()
    clock.advance(2_000)
    expect(await classify()).toBe('read')
  })

  it('does not hold up the next state of a follower', async () => {
    const served = {
      database: 'sales',
      path: join(folder, 'sales.duckdb'),
      role: 'replica',
    } as const
    const limits = { memoryLimitBytes: 2 ** 29, threads: 1, tempDir: null, concurrentQueriesMax: 1 }
    const spec = {
      ...served,
      isReadOnly: false,
      bytes: 1,
      options: () => ({ ...served, ...limits }),
    }
    const engine = new RemoteEngine(spec, { processes, clock })
    const opening = Promise.allSettled([engine.open()])
    const started = processes.openIn('sales')?.started.then(() => 'started')
    const advanced = Promise.all([engine.untilReleased(folder), engine.advance(null)])
    expect(await Promise.race([started, advanced.then(() => 'advanced')])).toBe('advanced')
    await engine.close()
    await opening
  })

  it('may take longer than a running process may be silent', async () => {
    const socketPath = join(folder, 'slow.sock')
    const slow = new EngineProcess({ socketPath, onReopened: () => undefined, clock, log })
    slow.enter()
    clock.advance(29_000)
    const { isEnded } = slow
    await slow.stop()
    expect(isEnded).toBe(false)
  })

  it('gets more time after a timeout', async () => {
    for (const seconds of [30, 60, 120]) {
      const attempt = classify()
      clock.advance(seconds * 1000)
      await expect(attempt).rejects.toThrow(`did not start within ${seconds} s`)
    }
  })

  it('uses the process that was started ahead', async () => {
    processes.startAhead()
    processes.startAhead()
    const { pids } = processes
    expect(pids).toHaveLength(1)
    await classify()
    expect(processes.pids).toEqual(pids)
  })
})
