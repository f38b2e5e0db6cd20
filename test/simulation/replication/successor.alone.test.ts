/** The driver of a follower's takeover, among fakes. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { describe, expect, it } from 'vitest'
import { placeOf } from '../../../src/databases/replication/takeover/core/log-tail.ts'
import {
  NO_POLICY,
  type WriterRecord,
} from '../../../src/databases/replication/takeover/core/record.ts'
import { Successor } from '../../../src/databases/replication/takeover/successor.ts'
import { done, failure, fake, hangs, like, NEVER } from '../../support/drivers.ts'
import {
  A,
  ASYNC,
  B,
  C,
  HELD,
  recordOf,
  switchPointOf,
  SYNC,
} from '../../unit/databases/replication/takeover/core/fixtures.ts'
import { FakeMesh } from '../../unit/databases/replication/takeover/fake-mesh.ts'

const LISTED = recordOf({ follower: B })
const GRANTED = recordOf({ epoch: 3, writer: B, cuts: [switchPointOf()] })
const RIVAL = { type: 'rival', epoch: 2, sequence: 50, capacity: 1, roundTripMs: 1 } as const

async function setUp(record: WriterRecord | null, ofFollower = {}, ofReplica = {}) {
  const [disk, mesh] = [new LoneDisk(), new FakeMesh(B)]
  const { clock, log } = mesh
  const { store, state } = fakeStore()
  const calls: string[] = []
  const call =
    (name: string) =>
    (...given: number[]) =>
      void calls.push([name, ...given].join(' '))
  const follower = {
    store,
    served: HELD,
    stalenessMs: 0,
    judgedEpoch: 0,
    isSynchronous: false,
    isRefusing: false,
    seedSpare: done,
    yieldTo: call('yieldTo'),
    ...ofFollower,
  }
  const replica = {
    database: 'shop',
    folder: disk.path,
    closing: NEVER,
    note: null,
    source: null,
    untilSettled: done,
    exclusively: hangs,
    warmUp: call('warmUp'),
    ...ofReplica,
  }
  if (record !== null) mesh.put(record)
  const successor = new Successor(fake({ replica, follower, identity: '1', mesh }))
  const see = (status: string, of = 'a') => {
    mesh.statusOf = (peerId) => (peerId === of ? status : 'up')
    successor.refresh()
    return clock.pass(0)
  }
  await see('up')
  const bytes = Buffer.from('commit')
  const round = (from = 'a') =>
    successor.answer(from, {
      message: { type: 'log', database: 'shop', place: placeOf(state) },
      bytes,
    })
  const poll = () => successor.answer('c', { message: { type: 'poll', database: 'shop' }, bytes })
  return { disk, mesh, clock, log, calls, follower, successor, see, round, poll }
}

describe('a round', () => {
  it.each([LISTED, null])(
    'is taken only from the writer or the source in use: %#',
    async (record) => {
      const { mesh, calls, follower, round } = await setUp(record)
      await expect(round('c')).rejects.toThrow('follows another primary')
      mesh.sourceInUse = () => 'c'
      await round('c')
      expect([calls, follower.isSynchronous]).toEqual([['warmUp'], record !== null])
    },
  )

  it.each([
    ['a', false],
    ['c', true],
  ])('from %s leaves the writer challenged: %s', async (from, isChallenged) => {
    const { mesh, clock, round } = await setUp(LISTED)
    mesh.sourceInUse = () => 'c'
    await clock.pass(1_000)
    await round(from)
    await clock.pass(600)
    expect(mesh.get()?.isChallenged).toBe(isChallenged)
  })

  it('waits a second for the spare copy, which is made once at a time', async () => {
    const { clock, calls, follower, round } = await setUp(recordOf())
    follower.store.hasSpare = false
    follower.seedSpare = () => (calls.push('spare') === 1 ? done() : hangs())
    await round()
    for (let tries = 0; tries < 2; tries++)
      expect(await clock.timed(round())).toEqual(failure(1_000, /still making its spare/))
    expect(calls).toEqual(['spare', 'warmUp', 'spare'])
  })

  it('is not written if the copy refuses the states of its primary', async () => {
    const { disk, follower, round } = await setUp(LISTED)
    follower.isRefusing = true
    await expect(round()).rejects.toThrow('taking over')
    expect(disk.list(disk.path)).toEqual([])
  })

  it('is not confirmed if a takeover begins while it is written', async () => {
    const { disk, mesh, successor, round } = await setUp(LISTED)
    disk.onWrite = () => {
      mesh.statusOf = () => 'dead'
      successor.refresh()
    }
    await expect(round()).rejects.toThrow('taking over')
  })

  it('counts in the position from which the copy takes over', async () => {
    const { mesh, see, round } = await setUp(LISTED)
    await round()
    await see('dead')
    expect(mesh.get()?.cuts).toEqual([switchPointOf({ mark: { checkpoints: 3, logBytes: 9 } })])
  })

  it('is refused after a stop, which leaves no timer', async () => {
    const { clock, successor, round } = await setUp(LISTED)
    await successor.close()
    successor.refresh()
    expect(clock.pending).toBe(0)
    await expect(round()).rejects.toThrow('stopped following')
  })
})

describe('without sync=1', () => {
  it.each([
    { served: null },
    { served: { ...HELD, identity: '2' } },
    { served: { ...HELD, mark: null } },
    { stalenessMs: null },
    { mayTakeOver: false },
  ])('a copy with %j does not compete', async (fields) => {
    const { mesh, see, poll } = await setUp(recordOf({ policy: ASYNC }), fields)
    await see('dead')
    await expect(poll()).rejects.toThrow('cannot take over')
    expect(mesh.get()?.isChallenged).toBe(false)
  })

  it('a copy without the record does not compete', async () => {
    await expect((await setUp(null)).poll()).rejects.toThrow('cannot take over')
  })

  it.each([
    ['is behind', { ...RIVAL, sequence: 49 }, B],
    ['refuses', { type: 'refused', reason: '' }, B],
    ['is ahead', { ...RIVAL, sequence: 51 }, A],
  ] as const)('only a better follower goes first: the other %s', async (_, answer, writer) => {
    const { mesh, clock, see, poll } = await setUp(recordOf({ policy: ASYNC }))
    expect(await poll()).toMatchObject(RIVAL)
    mesh.others = [C]
    mesh.answer = () => Promise.resolve(answer)
    await see('dead')
    await clock.pass(5_100)
    await clock.pass(0)
    expect([mesh.get()?.writer, mesh.openStreams]).toEqual([writer, 0])
    await clock.pass(2_000)
    expect(mesh.get()?.writer).toEqual(B)
  })
})

it.each([
  [B, HELD, 'absent', true],
  [B, HELD, 'up', false],
  [B, { ...HELD, epoch: 1 }, 'absent', false],
  [B, null, 'absent', false],
  [C, HELD, 'absent', false],
  [null, HELD, 'absent', false],
])(
  'may replace only an absent writer whose commits it has: %j, %j, %s',
  async (follower, served, status, may) => {
    const { successor, see } = await setUp(recordOf({ follower }), { served })
    await see(status)
    expect(successor.mayReplaceWriter).toBe(may)
  },
)

it.each([
  [SYNC, true],
  [NO_POLICY, false],
])('is forced with %j: %s', async (policy, isForced) => {
  const { mesh, clock, successor } = await setUp(recordOf({ policy }))
  successor.force(true)
  expect(successor.isForced).toBe(isForced)
  await clock.pass(0)
  successor.force(false)
  await clock.pass(6_000)
  expect(mesh.get()).toEqual(recordOf({ policy, isChallenged: isForced }))
})

it.each([
  [{ isAgreed: true }, 3],
  [{}, 2],
  [null, 2],
])(
  'takes the writes back from a dead taker only if that needs the record: %j',
  async (history, epoch) => {
    const savedRole = history && { part: 'follower', grant: { ...C, history } }
    const { mesh, see } = await setUp(recordOf({ writer: B }), {}, { savedRole })
    await see('dead', 'c')
    expect(mesh.get()?.epoch).toBe(epoch)
  },
)

it.each([
  [{ source: {} }, [like(/in epoch 3\.$/)]],
  [{ source: {}, note: 'A note.' }, [like(/in epoch 3\. A note\.$/)]],
  [{}, []],
])('logs a promotion only if it has made a primary: %j', async (fields, lines) => {
  const { log, round } = await setUp(GRANTED, {}, { exclusively: done, ...fields })
  expect(log.lines).toEqual(lines)
  await expect(round('b')).rejects.toThrow('stopped following')
})

it.each([
  ['a handover', [], [], undefined],
  ['a takeover', [switchPointOf()], ['yieldTo 3 false'], undefined],
  [
    'a takeover that lacks its commits',
    [switchPointOf({ sequence: 49, isLossless: false })],
    ['yieldTo 3 true'],
    'data',
  ],
])('follows the next epoch after %s', async (_, cuts, steps, keptAside) => {
  const { disk, calls, follower } = await setUp(recordOf({ epoch: 3, writer: C, cuts }))
  disk.cutPower()
  expect([calls, follower.judgedEpoch, disk.text('unmerged/shop.1-epoch-2.duckdb')]).toEqual([
    steps,
    3,
    keptAside,
  ])
})
