import { spawn } from 'node:child_process'
import { expect, it, onTestFinished } from 'vitest'
import { readCpuUse } from '../../../src/base/process/cpu-use.ts'
import { hasProc } from '../../support/system.ts'

it.runIf(hasProc)('tells sleeping, working and stopped apart', async () => {
  const child = spawn('sh', ['-c', 'read line; while :; do :; done'])
  onTestFinished(() => void child.kill('SIGKILL'))
  const use = () => expect.poll(() => readCpuUse(child.pid ?? 0), { timeout: 20_000 })
  await use().toMatchObject({ state: 'asleep' })
  child.stdin.write('\n')
  await use().toMatchObject({ state: 'runnable' })
  await use().not.toMatchObject({ usedMs: 0 })
  child.kill('SIGSTOP')
  await use().toMatchObject({ state: 'held' })
})
