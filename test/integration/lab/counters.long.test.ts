import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import type { Report } from '../../../scripts/lab/report.ts'

const LAB = fileURLToPath(new URL('../../../scripts/lab/main.ts', import.meta.url))
/** The lab waits for conditions, which take many times longer on a busy machine. */
const TIMEOUT_MS = 400_000
/** The lab finds the engine processes that it kills in /proc. */
const listsChildren = existsSync(`/proc/${process.pid}/task/${process.pid}/children`)

it.skipIf(!listsChildren)(
  'keeps exact totals while 16 clients change the same rows through a takeover',
  { timeout: TIMEOUT_MS },
  async ({ signal }) => {
    const args = [LAB, 'counters', '--short', '--json']
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { signal })
    const { figures, violations } = JSON.parse(stdout) as Report
    expect(violations, stderr).toEqual([])
    expect(figures['takeovers']).toBe(1)
  },
)
