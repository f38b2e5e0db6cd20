import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const program = `
  import { getHeapSpaceStatistics } from 'node:v8'
  import { boundHeapGrowth } from '${new URL('../../../../src/base/process/heap-growth.ts', import.meta.url).href}'
  if (process.argv[1] === 'bound') boundHeapGrowth()
  const alive = []
  for (let turn = 0; turn < 100; turn++) {
    for (let item = 0; item < 50_000; item++) alive[item % 40_000] = { item, more: [item] }
    await new Promise(setImmediate)
  }
  const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')
  console.log(JSON.stringify({ young: young.space_size, pool: Buffer.poolSize }))
`

/** Bytes of the young generation and of a block of small buffers, after much garbage. */
async function sizes(mode: 'bound' | 'free'): Promise<{ young: number; pool: number }> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '--no-warnings',
    '--eval',
    program,
    mode,
  ])
  return JSON.parse(stdout)
}

it('keeps the young generation of the heap and the blocks of small buffers small', async () => {
  expect((await sizes('free')).young).toBeGreaterThan(30e6)
  const { young, pool } = await sizes('bound')
  expect(young).toBeLessThan(20e6)
  expect(pool).toBe(8192)
})
