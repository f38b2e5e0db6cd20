/** A deposed primary becomes a follower, and leaves its file. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { expect, it } from 'vitest'
import { firstRun } from '../../../src/databases/replication/core/lineage.ts'
import type { State } from '../../../src/databases/replication/core/state.ts'
import { statOf } from '../../../src/databases/replication/handover/primary-file.ts'
import { grantOf, type SavedRole } from '../../../src/databases/replication/handover/saved-role.ts'
import { hashOf } from '../../../src/databases/replication/hashes.ts'
import type { Retirement } from '../../../src/databases/replication/replica.ts'
import { deposedIn, stepDown } from '../../../src/databases/replication/takeover/step-down.ts'
import { done, DriverClock, fake, like, NEVER } from '../../support/drivers.ts'
import { createRecordingLog } from '../../support/log.ts'
import { B, recordOf } from '../../unit/databases/replication/takeover/core/fixtures.ts'

function setUp({ isFaulty = false, hasOwnPath = true, epoch = 3 } = {}) {
  const [disk, clock, log] = [new LoneDisk(), new DriverClock(), createRecordingLog()]
  const { store, state, contents } = fakeStore()
  const path = disk.put('shop.duckdb')
  const calls: string[] = []
  const call =
    (name: string) =>
    (...given: number[]) =>
      Promise.resolve(calls.push([name, ...given].join(' ')))
  const seed = async ({ stamp }: State, fetch: (block: object) => Promise<unknown>) => {
    calls.push(`seed ${stamp.epoch}`)
    return (await fetch({ file: 'shop.duckdb', hash: hashOf(Buffer.from('data')) })) !== null
  }
  const follower = { store, seed, remove: call('remove'), yieldTo: call('yieldTo') }
  const source = {
    path,
    description: state.description,
    history: { ...firstRun('1', 'run', null), epoch: 2 },
    fault: isFaulty ? new Error('damaged') : null,
    latest: () => Promise.resolve(state),
    answerBlock: store.read,
    close: done,
  }
  const retirement = Promise.withResolvers<Retirement>()
  const replica = {
    database: 'shop',
    folder: disk.path,
    ownPath: hasOwnPath ? path : null,
    closing: NEVER,
    log,
    savedRole: null as SavedRole | null,
    untilSettled: done,
    exclusively: (_: unknown, work: () => Promise<void>) => work(),
    openFollower: () => Promise.resolve(follower),
    saveRole: (role: SavedRole) => Promise.resolve((replica.savedRole = role)),
    becomeFollower: (_: unknown, retire: Retirement) => retirement.resolve(retire),
  }
  const run = () =>
    clock.timed(
      stepDown(
        fake({ replica, source, lease: {}, record: recordOf({ epoch, writer: B }), clock, log }),
      ),
    )
  const change = () => Promise.resolve(disk.write(disk.get(path), Buffer.from('more')))
  const retire = async (closeEngine = done) => (await retirement.promise)(closeEngine)
  return { disk, clock, log, path, contents, calls, replica, run, change, retire }
}

it.each([
  [{ epoch: 5 }, ['seed 2', 'yieldTo 5 true']],
  [{ epoch: 2 }, ['seed 1', 'yieldTo 2 true']],
  [{ epoch: 3, isFaulty: true }, ['yieldTo 3 true']],
])('follows from an epoch before that of the record: %j', async (setting, steps) => {
  const { calls, replica, run } = setUp(setting)
  await run()
  expect([calls, deposedIn(fake(replica))]).toEqual([steps, setting.epoch])
})

it('does not count a handover as a takeover', () => {
  const grant = { id: 'a handover', history: { epoch: 3 } }
  expect(deposedIn(fake({ savedRole: { part: 'follower', grant } }))).toBe(0)
})

it.each(['changed', 'missing'])(
  'tries every 2 s while a block is %s, and says so once',
  async (kind) => {
    const { clock, log, contents, calls, run } = setUp()
    if (kind === 'changed') contents.set('shop.duckdb', Buffer.from('junk'))
    else contents.delete('shop.duckdb')
    clock.setTimer(3_000, () => contents.set('shop.duckdb', Buffer.from('data')))
    expect(await run()).toEqual({ ms: 4_000 })
    expect(calls.slice(0, 4)).toEqual(['seed 2', 'seed 2', 'seed 2', 'remove'])
    expect(log.lines).toEqual([
      like(/cannot follow yet/),
      like(/is kept as/),
      like(/This node follows/),
    ])
  },
)

it.each([false, true])(
  'notes how the engine has left the file, unless another has changed it: %s',
  async (isChanged) => {
    const { path, replica, run, change, retire } = setUp()
    await run()
    if (isChanged) await change()
    await retire(change)
    expect(grantOf(replica.savedRole)?.look === (await statOf(path))).toBe(!isChanged)
  },
)

it.each([
  [true, 'shop.duckdb'],
  [false, 'unmerged/shop.1-epoch-2-faulty.duckdb'],
])('keeps a faulty file and its log; the path is configured: %s', async (hasOwnPath, name) => {
  const { disk, log, run, retire } = setUp({ isFaulty: true, hasOwnPath })
  disk.put('shop.duckdb.wal', 'log')
  const content = disk.text('shop.duckdb')
  await run()
  await retire()
  expect([disk.text(name), disk.text(`${name}.wal`), log.lines.length]).toEqual([
    content,
    'log',
    hasOwnPath ? 1 : 2,
  ])
})

it('names no kept file if the faulty one is gone', async () => {
  const { disk, log, path, run, retire } = setUp({ isFaulty: true, hasOwnPath: false })
  disk.remove(path)
  await run()
  await retire()
  expect(log.lines).toEqual([like(/This node follows/)])
})
