import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { silentLog } from '../../../../../src/base/log.ts'
import { systemClock } from '../../../../../src/base/time/system-clock.ts'
import {
  NoStateError,
  PreventedCheckpoint,
} from '../../../../../src/databases/replication/follow-error.ts'
import { Source } from '../../../../../src/databases/replication/source/source.ts'

let folder: string
let source: Source
let isWriting: boolean
const whileTaking = vi.fn<() => void>()

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-source-'))
  const path = join(folder, 'shop.duckdb')
  await writeFile(path, Buffer.alloc(3 * 4096))
  isWriting = false
  source = await Source.open({
    database: 'shop',
    folder,
    path,
    description: {
      kind: 'duckdb',
      root: 'shop.duckdb',
      duckdb: '2.0.0',
      tables: {},
      strict: false,
    },
    isWritable: true,
    capture: () => ({
      take: async () => {
        await Promise.resolve().then(whileTaking)
        return { files: new Map(), origin: null }
      },
      read: () => Promise.resolve(null),
    }),
    engine: () => null,
    isWriting: () => isWriting,
    clock: systemClock,
    log: silentLog,
  })
  await source.latest()
  whileTaking.mockReset()
})
afterEach(async () => {
  await source.close()
  await rm(folder, { recursive: true, force: true })
})

it.each([
  ['nothing else happens', 1, () => undefined],
  ['a write ends', 2, () => source.handleWrite()],
  ['a write runs', 2, () => (isWriting = true)],
])('while a state is taken and %s, a read needs %i states', async (_, states, happen) => {
  let needed = NaN
  whileTaking.mockImplementationOnce(() => {
    happen()
    needed = source.position().sequence
  })
  source.handleWrite()
  const taken = await source.latest()
  expect(needed).toBe(taken.stamp.sequence + states - 1)
  expect((await source.latest()).stamp.sequence).toBe(needed)
  expect(whileTaking).toHaveBeenCalledTimes(states)
})

it.each([
  [new PreventedCheckpoint('shop'), true],
  [new NoStateError('the file is being rewritten', 'Wait.'), false],
])('after %s, awaitsCheckpoint is %s until the next state', async (error, awaits) => {
  whileTaking.mockImplementationOnce(() => {
    throw error
  })
  await source.check()
  expect(source.awaitsCheckpoint).toBe(awaits)
  await source.check()
  expect(source.awaitsCheckpoint).toBe(false)
})
