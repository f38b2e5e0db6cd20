import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

it.each([
  [['bogus'], 'error: bogus is none of these names'],
  [['postgres', 'bogus'], 'error: there is no run bogus'],
  [['postgres', '--reads', 'many'], 'error: --reads and --writes take a number up to 1000'],
])('names what does not exist: %j', (args, message) => {
  const path = fileURLToPath(new URL('../../../scripts/lab/main.ts', import.meta.url))
  const { status, stderr } = spawnSync(process.execPath, [path, ...args], { encoding: 'utf8' })
  expect(status).toBe(2)
  expect(stderr.split('\n')).toContain(message)
})
