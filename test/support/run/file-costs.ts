/**
 * Records the wall and CPU time of each test file, for the list with which `.ci/run` ends. A
 * control group for each file counts the CPU time of all that it starts, also of detached servers.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'

/** Returns null outside of `.ci/run`, and on a system without control groups. */
function controlGroupOf(testPath: string): string | null {
  const parent = process.env['CI_CONTROL_GROUP']
  return parent ? join(parent, relative('.', testPath).replaceAll('/', ':')) : null
}

/** Moves this process into the control group of a test file. */
export function enterControlGroup(testPath: string): void {
  const group = controlGroupOf(testPath)
  if (group === null) return
  mkdirSync(group, { recursive: true })
  writeFileSync(join(group, 'cgroup.procs'), String(process.pid))
}

function cpuSecondsOf(testPath: string): number {
  const group = controlGroupOf(testPath)
  if (group === null || !existsSync(group)) return 0
  return Number(/usage_usec (\d+)/.exec(readFileSync(join(group, 'cpu.stat'), 'utf8'))?.[1]) / 1e6
}

/** Appends a line for each file to the file `CI_FILE_COSTS`: CPU seconds, wall seconds and path. */
export class FileCostReporter implements Reporter {
  onTestModuleEnd(file: TestModule): void {
    const list = process.env['CI_FILE_COSTS']
    if (!list) return
    const { setupDuration, collectDuration, duration } = file.diagnostic()
    const wallSeconds = (setupDuration + collectDuration + duration) / 1000
    const times = [cpuSecondsOf(file.moduleId), wallSeconds].map((seconds) => seconds.toFixed(1))
    appendFileSync(list, `${times.join(' ')} ${file.relativeModuleId}\n`)
  }
}
