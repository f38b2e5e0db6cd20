import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const source = new URL('../../../../src/base/process/heap-growth.ts', import.meta.url).href
const program = `
  import { getHeapSpaceStatistics } from 'node:v8'
  import { boundHeapGrowth } from '${source}'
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

/** Returns V8's trace of `work`, which runs beside so many live megabytes. */
async function traceOf(liveMegabytes: number, work: string): Promise<string> {
  const script = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { boundHeapGrowth } from '${source}'
    boundHeapGrowth()
    const alive = []
    const grow = async (megabytes) => {
      for (let made = 0; made < megabytes; made++) {
        alive.push(Array.from({ length: 128 }, () => Array(1024).fill(0)))
        await sleep(1)
      }
    }
    await grow(${liveMegabytes})
    gc()
    await sleep(20)
    gc()
    ${work}
  `
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...['--expose-gc', '--trace-gc', '--trace-incremental-marking', '--trace-memory-reducer'],
    ...['--gc-memory-reducer-start-delay-ms=1000', '--input-type=module', '--no-warnings'],
    ...['--eval', script],
  ])
  // V8 gives "testing" as the reason for a collection that the script has requested.
  return stdout.slice(stdout.lastIndexOf('testing'))
}

const MAJOR = /Mark-Compact|\[IncrementalMarking\] Start/

it('lets the heap of an ordinary node double without collecting it', async () => {
  expect(await traceOf(35, 'await grow(45)')).not.toMatch(MAJOR)
})

it('collects a large heap before it has doubled', async () => {
  expect(await traceOf(150, 'await grow(150)')).toMatch(MAJOR)
})

it('schedules no collection by the clock', async () => {
  expect(await traceOf(15, 'await sleep(1_500)')).not.toMatch(/Memory reducer: (waiting|started)/)
})
