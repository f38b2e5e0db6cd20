/** The files that a change of roles writes, and what a power cut leaves of them. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { symlink } from 'node:fs/promises'
import { expect, it } from 'vitest'
import { PrimaryFile, statOf } from '../../../src/databases/replication/handover/primary-file.ts'
import {
  readSavedRole,
  writeSavedRole,
} from '../../../src/databases/replication/handover/saved-role.ts'
import { keepAside } from '../../../src/databases/replication/takeover/keep-aside.ts'
import { fake, NEVER } from '../../support/drivers.ts'
import { createRecordingLog } from '../../support/log.ts'

function setUp() {
  const [disk, log] = [new LoneDisk(), createRecordingLog()]
  const { store, state, contents } = fakeStore()
  const path = `${disk.path}/shop.duckdb`
  const build = async () => {
    const file = await PrimaryFile.at(path, state.description)
    await file.build(state, fake(store), NEVER)
    return { file, inode: await file.sync() }
  }
  const keep = () => keepAside(fake({ folder: disk.path, closing: NEVER }), fake({ store }), log)
  return { disk, log, store, state, contents, path, build, keep }
}

it.each(['', ' and commits'])(
  'has the placed file and its log%s after a power cut',
  async (commits) => {
    const { disk, state, build } = setUp()
    const { file, inode } = await build()
    expect([
      await file.hasWork(state.digest, NEVER),
      await file.hasWork('other', NEVER),
      await file.isPlaced(inode),
    ]).toEqual([true, false, false])
    expect(await file.place(false)).toBeNull()
    await file.appendLog(Buffer.from(commits))
    await file.syncPlace()
    disk.cutPower()
    expect([
      disk.text('shop.duckdb'),
      disk.text('shop.duckdb.wal'),
      await file.isPlaced(inode),
    ]).toEqual(['data', `log${commits}`, true])
  },
)

it('makes no log for no commits', async () => {
  const { disk, build } = setUp()
  await (await build()).file.appendLog(Buffer.alloc(0))
  expect(disk.text('shop.duckdb.wal')).toBeUndefined()
})

it('watches and replaces the target of a symbolic link', async () => {
  const { disk, path, build } = setUp()
  disk.put('real.duckdb', 'old')
  await symlink('real.duckdb', path)
  const before = await statOf(path)
  disk.put('real.duckdb.wal', 'old')
  expect(await statOf(path)).not.toBe(before)
  await (await build()).file.place(true)
  expect([disk.text('real.duckdb'), disk.text('real.duckdb.wal')]).toEqual(['data', 'log'])
})

it.each([
  [null, 0],
  ['shop.duckdb', 1],
])('keeps an unknown file only at a configured path: %s', async (ownPath, kept) => {
  const { disk, log, build } = setUp()
  disk.put('shop.duckdb', 'old')
  await (await build()).file.placeFor(fake({ ownPath, savedRole: null, log }))
  expect([
    disk.list(disk.path).filter((name) => name.includes('replaced')).length,
    log.lines.length,
  ]).toEqual([kept, kept])
})

it('keeps a state aside once', async () => {
  const { log, keep } = setUp()
  await keep()
  await keep()
  expect(log.lines.length).toBe(1)
})

it('keeps nothing aside from a damaged copy', async () => {
  const { store, contents, keep } = setUp()
  contents.delete('shop.duckdb')
  await expect(keep()).rejects.toThrow('the copy is damaged')
  store.served = null
  await expect(keep()).rejects.toThrow('the copy is damaged')
})

it('has the last saved role after a power cut, or its removal', async () => {
  const { disk } = setUp()
  for (const role of [null, { part: 'follower', grant: null, offer: null } as const, null]) {
    await writeSavedRole(disk.path, role)
    disk.cutPower()
    expect(await readSavedRole(disk.path)).toEqual(role)
  }
})
