import { describe, expect, it } from 'vitest'
import type { ByteStream } from '../../../../../src/base/streams/streams.ts'
import { ReplicatedEngine } from '../../../../../src/databases/replication/replicated-engine.ts'
import { NO_POLICY } from '../../../../../src/databases/replication/takeover/core/record.ts'
import { openTakeover } from '../../../../../src/databases/replication/takeover/open-takeover.ts'
import { SyncLink } from '../../../../../src/databases/replication/takeover/sync-link.ts'
import type { TakeoverMesh } from '../../../../../src/databases/replication/takeover/types.ts'
import { fake, hangs, like, NEVER } from '../../../../support/drivers.ts'
import { memoryStreamPair } from '../../../../support/memory-byte-stream.ts'
import { B, HELD, recordOf, SYNC } from './core/fixtures.ts'
import { FakeMesh } from './fake-mesh.ts'

const MANUAL = { ...SYNC, isAutomatic: false }
const POLL = { type: 'poll', database: 'shop' } as const
const memberWith = (record: object) => ({ signed: { record }, removedBy: null })
const following = () => ({ follower: { shown: HELD, served: HELD, stalenessMs: 0, store: {} } })
const copyAt = (peerId: string, state: string, system: string | null = '1') => ({
  peerId,
  offer: { engine: 'duckdb', server: { report: { state, system } } },
})
const COPIES = [
  copyAt('a', 'primary'),
  copyAt('c', 'standby'),
  copyAt('strong', 'standby'),
  copyAt('foreign', 'standby', '2'),
  copyAt('empty', 'standby', null),
  { ...copyAt('down', 'standby'), state: 'failed' },
]

interface Setting {
  readonly voters?: number
  readonly etcd?: object
  readonly others?: readonly object[]
  readonly hasSeeds?: boolean
}

async function setUp(
  copy: object | null,
  { voters = 3, etcd, others = [{}, {}], hasSeeds = false }: Setting = {},
) {
  const mesh = new FakeMesh(B)
  const { clock, log } = mesh
  /** The listeners of the plane, by the name of their event. */
  const events: Record<string, (stream?: ByteStream) => unknown> = {}
  const add = (listeners: object) => Object.assign(events, listeners)
  const replica = {
    database: 'shop',
    folder: '',
    closing: NEVER,
    policy: null,
    follower: null,
    successor: null,
    beforeClose: (beforeClose: unknown) => add({ beforeClose }),
    onChange: (onChange: unknown) => add({ onChange }),
    ...copy,
  }
  const engine: unknown = Object.setPrototypeOf({ replica }, ReplicatedEngine.prototype)
  const served = { local: copy && { engine }, remoteCopies: () => COPIES }
  const members = {
    self: { record: { capacity: 3 } },
    aliveCount: others.length,
    hasHeardOfMembers: others.length > 0,
    members: () => others.map(memberWith),
    member: (peerId: string) => (peerId === 'strong' ? memberWith({ capacity: 4 }) : undefined),
  }
  const takeover = await openTakeover(
    fake({
      membership: {
        self: B,
        members,
        nameOf: String,
        hasSeeds: () => hasSeeds,
        access: { isAllowed: () => true },
        listeners: { add },
        mesh: { handle: (_: string, onStream: unknown) => add({ onStream }) },
      },
      databases: { served: () => [served], get: () => served, listeners: { add } },
      coordination: {
        agreement: { ...mesh.agreement, isOpen: voters > 0 || etcd !== undefined, observe: add },
        etcd: etcd ?? null,
        group: { belonging: { group: voters === 0 ? null : { voters: Array(voters) } } },
      },
      latency: { health: { latencyTo: () => 7 } },
      clock,
      log,
    }),
  )
  const emit = (event: string) => {
    events[event]?.()
    return clock.pass(0)
  }
  // A command makes the plane load the rest of its code, which takes real time.
  await Promise.allSettled([takeover.force('shop', NEVER).next()])
  const start = () => {
    takeover.start()
    return clock.pass(0)
  }
  const openDirect = () => {
    const { a, b } = memoryStreamPair()
    events['onStream']?.(b)
    return Promise.resolve(a)
  }
  const link = () => new SyncLink('b', fake({ clock, streams: { openDirect } }))
  return { mesh, clock, replica, takeover, emit, start, link }
}

describe('voters', () => {
  it.each([
    [{}, SYNC, 0, null],
    [{ voters: 0, etcd: {} }, SYNC, 0, null],
    [{ voters: 2 }, MANUAL, 0, null],
    [{ voters: 2 }, SYNC, 20_000, /the group has 2/],
    [{ voters: 2, others: [{}] }, SYNC, 0, /the group has 2/],
    [{ voters: 0 }, SYNC, 0, /3 voters, .* no coordination group/],
    [{ voters: 0, others: [] }, MANUAL, 0, /shop: this mesh has no/],
    [{ voters: 0, others: [], hasSeeds: true }, MANUAL, 20_000, /shop: this mesh has no/],
    [{ voters: 0, others: [{}, { coordination: {} }] }, MANUAL, 20_000, /shop: this mesh has no/],
  ])('of %j are awaited for %j for %i ms', async (setting, policy, ms, refusal) => {
    const { clock, takeover, start } = await setUp(null, setting)
    await start()
    expect(await clock.timed(takeover.untilVoters(policy))).toEqual({ ms })
    const { error } = await clock.timed(
      Promise.resolve().then(() => takeover.check('shop', policy)),
    )
    if (refusal === null) expect(error).toBeUndefined()
    else
      expect(error).toMatchObject({ message: like(refusal), nextStep: like(/coordination:init/) })
  })
})

it('has nothing for a database without a local copy', async () => {
  const { takeover, start, link } = await setUp(null)
  await start()
  expect([takeover.recordOf('shop'), takeover.isRecorded('shop')]).toEqual([null, false])
  await expect(takeover.force('shop', NEVER).next()).rejects.toThrow('has no record')
  await expect(link().ask(POLL)).rejects.toThrow('has no copy')
  await expect(link().ask(fake({}))).rejects.toThrow('connection has ended')
  expect(takeover.counters).toEqual({ dropped: 1 })
})

describe('a follower', () => {
  it.each([
    ['without coordination', { ...following(), policy: SYNC }, 0],
    ['without a state', { follower: { shown: null } }, 3],
    ['of data files', { follower: { shown: { ...HELD, mark: null } } }, 3],
    ['that closes', { ...following(), closing: AbortSignal.abort() }, 3],
  ])('%s cannot take over', async (_, copy, voters) => {
    const { replica, takeover, start } = await setUp(copy, { voters })
    await start()
    expect([replica.successor, takeover.recordOf('shop'), takeover.isRecorded('shop')]).toEqual([
      null,
      null,
      false,
    ])
    await expect(takeover.force('shop', NEVER).next()).rejects.toThrow('has no record')
  })

  it.each([
    [SYNC, undefined, true],
    [NO_POLICY, undefined, false],
    [NO_POLICY, false, true],
  ])('learns of a record with %j; its primary says %s', async (policy, mayTakeOver, isRecorded) => {
    const { mesh, takeover, emit, start } = await setUp({
      follower: { ...following().follower, mayTakeOver },
    })
    await start()
    mesh.put(recordOf({ policy }))
    await emit('handleValuesChanged')
    expect([takeover.recordOf('shop'), takeover.isRecorded('shop')]).toEqual([
      mesh.get(),
      isRecorded,
    ])
  })

  it.each(['onChange', 'handleEvent', 'handleGone', 'handleOffers', 'handleValuesChanged'])(
    'gets a new driver at %s if it was reopened or has another database',
    async (event) => {
      const [first, second] = [following(), following()]
      const { replica, emit, start } = await setUp(first)
      await start()
      const drivers = new Set([replica.successor])
      for (const change of [
        () => null,
        () => Object.assign(replica, second),
        () => (second.follower.shown = { ...HELD, identity: '2' }),
      ]) {
        change()
        await emit(event)
        drivers.add(replica.successor)
      }
      await emit('beforeClose')
      expect([drivers.size, replica.successor]).toEqual([3, null])
    },
  )

  it.each([
    ['retire', /has no copy/],
    ['stop', /connection has ended/],
  ] as const)('answers polls from the start until %s', async (end, reason) => {
    const { mesh, replica, takeover, emit, start, link } = await setUp(following())
    mesh.put(recordOf())
    await emit('handleOffers')
    expect(replica.successor).toBeNull()
    await start()
    const rival = link()
    expect(await rival.ask(POLL)).toMatchObject({ capacity: 3, roundTripMs: 7 })
    await takeover[end]()
    await emit('handleOffers')
    expect(replica.successor).toBeNull()
    await expect(rival.ask(POLL)).rejects.toThrow(reason)
  })
})

describe('a primary', () => {
  async function startPrimary(deposedBy: object | null = null) {
    const calls: string[] = []
    const call = (name: string) => () => calls.push(name)
    const meshes: TakeoverMesh[] = []
    const lease = {
      deposedBy,
      start: (mesh: TakeoverMesh) => meshes.push(mesh),
      refresh: call('refresh'),
      handleNews: call('news'),
      close: call('close'),
    }
    const untilSettled = () => {
      calls.push('step down')
      return hangs()
    }
    const made = await setUp({ role: 'primary', policy: SYNC, source: {}, lease, untilSettled })
    await made.start()
    return { ...made, calls, meshes }
  }

  it('starts its lease once, steps down once, and hears no news after the stop', async () => {
    const { takeover, calls, meshes, emit } = await startPrimary(recordOf())
    await emit('handleValuesChanged')
    await takeover.stop()
    await emit('handleValuesChanged')
    expect([meshes.length, calls]).toEqual([
      1,
      ['refresh', 'step down', 'news', 'refresh', 'close'],
    ])
  })

  it('needs no force', async () => {
    const { takeover } = await startPrimary()
    expect(await takeover.force('shop', NEVER).next()).toEqual({ done: true })
  })

  it('sees the followers of its database that are up, and the status of each node', async () => {
    const [mesh] = (await startPrimary()).meshes
    expect(mesh?.followers('1')).toMatchObject([
      { name: 'c', capacity: 1 },
      { name: 'strong', capacity: 4 },
    ])
    expect(['a', 'c', 'down', 'empty', 'unknown'].map((peerId) => mesh?.statusOf(peerId))).toEqual([
      'up',
      'following',
      'dead',
      'absent',
      'absent',
    ])
  })
})
