import { chmod, mkdtemp, readFile, rm, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { CopyStore } from '../../../../src/databases/replication/follower/copy-store.ts'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'

const { signal } = new AbortController()
const root = 'd.duckdb'
const description = { kind: 'duckdb', root, tables: {}, strict: false, duckdb: '2.0.0' } as const

/** Opens the store of a synchronous follower whose queries never end. */
async function setUp() {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-spares-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const store = new CopyStore({
    database: 'd',
    folder,
    signal,
    clock: systemClock,
    untilReleased: () => new Promise(() => undefined),
    mayCancelReaders: () => true,
  })
  await store.open(null)
  const serve = (sequence: number, arrives = true) => {
    const bytes = Buffer.from(`state ${sequence}`)
    const files = new Map([[root, { size: bytes.length, hashes: [hashOf(bytes)] }]])
    const stamp = { identity: '1', epoch: 1, sequence, run: 'r', mark: null }
    const quiet = { onBytes: () => undefined, onShowing: () => undefined, mayAppend: false }
    return store.advance(
      { stamp, description, files, digest: digestOf(files) },
      { ...quiet, fetch: () => Promise.resolve(arrives ? bytes : null) },
    )
  }
  return { store, serve }
}

it('mends a spare that has rotted before it becomes the primary', async () => {
  const { store, serve } = await setUp()
  await serve(1)
  await store.tidy()
  const path = store.slots[1]?.pathOf(root) ?? ''
  await utimes(path, 1, 1)
  await store.slots[1]?.scan(signal)
  await chmod(path, 0o600)
  await writeFile(path, 'rotten!')
  await utimes(path, 1, 1)
  expect(await readFile((await store.takeSpare(signal)).pathOf(root), 'utf8')).toBe('state 1')
})

it('serves the next state although no reader of the earlier ones can be cancelled', async () => {
  const { store, serve } = await setUp()
  for (const sequence of [1, 2, 3, 4]) await serve(sequence)
  expect(await readFile(store.pathOf(description), 'utf8')).toBe('state 4')
  expect(store.slots).toHaveLength(3)
})

it('keeps the spare apart from the served files after a seeding was tried again', async () => {
  const { store, serve } = await setUp()
  expect(await serve(1, false)).toHaveLength(1)
  await store.open(null)
  await serve(2)
  await store.tidy()
  const served = store.served?.slot.pathOf(root) ?? ''
  await serve(3)
  expect(await readFile(served, 'utf8')).toBe('state 2')
})
