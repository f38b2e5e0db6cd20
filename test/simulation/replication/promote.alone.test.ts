/** A follower that the record names makes a primary's file of its copy. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { expect, it } from 'vitest'
import { Slot } from '../../../src/databases/replication/follower/slot.ts'
import { promote } from '../../../src/databases/replication/takeover/promote.ts'
import { done, fake, NEVER } from '../../support/drivers.ts'
import { switchPointOf } from '../../unit/databases/replication/takeover/core/fixtures.ts'

async function setUp() {
  const disk = new LoneDisk()
  const { store, state } = fakeStore()
  const spare = new Slot(`${disk.path}/spare`, state.description)
  await spare.build(state.files, {
    beside: null,
    fetch: store.read,
    onBytes: () => undefined,
    signal: NEVER,
  })
  const path = `${disk.path}/primary/shop.duckdb`
  const replica = {
    folder: disk.path,
    closing: NEVER,
    untilSettled: done,
    becomeSource: done,
    exclusively: (_: unknown, work: () => Promise<void>) => work(),
    primaryPathOf: () => path,
  }
  const follower = {
    close: done,
    store: Object.assign(store, { takeSpare: () => Promise.resolve(spare) }),
  }
  const receiver = { logAfter: () => Promise.resolve(Buffer.from(' and commits')) }
  const run = () => promote(fake({ replica, follower, receiver, switchPoint: switchPointOf() }))
  return { disk, store, spare, path, run }
}

it('moves its spare file into place, and syncs the confirmed commits', async () => {
  const { disk, spare, path, run } = await setUp()
  const inode = disk.get(spare.pathOf('shop.duckdb')).number
  await run()
  disk.cutPower()
  expect([
    disk.get(path).number,
    disk.text('primary/shop.duckdb'),
    disk.text('primary/shop.duckdb.wal'),
  ]).toEqual([inode, 'data', 'log and commits'])
})

it('refuses a copy without a state', async () => {
  const { store, run } = await setUp()
  store.served = null
  await expect(run()).rejects.toThrow('the copy is damaged')
})
