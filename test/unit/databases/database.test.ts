import { describe, expect, it } from 'vitest'
import type { DatabasesDeps } from '../../../src/databases/databases.ts'
import type { DatabaseOffer, PrimaryInUse } from '../../../src/mesh/membership/core/types.ts'
import { VirtualClock } from '../../support/clock.ts'
import { testDatabases } from '../../support/databases.ts'
import { fakeEngine } from '../../support/fake-engine.ts'

const replica = { name: 'shop', role: 'replica', engine: 'duckdb' } as const
const primary = { ...replica, role: 'primary' } as const

function inUseAt(peerId: string, timeline: number): PrimaryInUse {
  return { system: '7', timeline, peerId, name: peerId, sinceMs: 0, foundedMs: 0, term: 0 }
}

/** A PostgreSQL server that calls itself a primary, and whose node believes it. */
function serverAt(peerId: string, timeline: number): DatabaseOffer {
  const report = { state: 'primary', system: '7', timeline, startedUs: timeline } as const
  const server = { report, isOrphaned: false, inUse: inUseAt(peerId, timeline) }
  return { ...primary, engine: 'postgres', server }
}

function setUp(deps: Partial<DatabasesDeps> = {}) {
  const clock = new VirtualClock()
  const mesh = testDatabases({ clock, ...deps })
  const names = (): string[] => mesh.databases.all().map(({ name }) => name)
  return { ...mesh, clock, names, shop: () => mesh.databases.get('shop') }
}

describe('the owners of a node', () => {
  it('are one for each database, with or without a local copy', () => {
    const { setMember, shop, names } = setUp({ engines: [fakeEngine({ database: 'own' })] })
    setMember('a', [replica])
    const first = shop()
    setMember('b', [primary])
    expect(shop()).toBe(first)
    expect([names(), first.local]).toEqual([['own', 'shop'], null])
  })

  it('do not grow with the names that clients ask for, or that load reports carry', () => {
    const { databases, names } = setUp()
    expect(databases.get('typo').candidates()).toEqual([])
    databases.handleTableReports('a', [{ database: 'other', tables: [], isWhole: true }])
    expect(names()).toEqual([])
  })

  it('go with the last copy, unless they remember a primary', () => {
    const engine = fakeEngine({ database: 'own' })
    const { databases, setMember, forgetMember, names } = setUp({ engines: [engine] })
    setMember('a', [
      { ...replica, name: 'dropped' },
      { ...replica, name: 'files' },
      serverAt('a', 1),
    ])
    setMember('a', [{ ...replica, name: 'files' }, serverAt('a', 1)])
    expect(names()).toEqual(['own', 'files', 'shop'])
    forgetMember('a')
    databases.handleRemoved(engine)
    expect(names()).toEqual(['shop'])
  })

  it('save nothing after they have stopped', async () => {
    const { databases, setMember, saved, clock } = setUp()
    await databases.stop()
    setMember('a', [serverAt('a', 1)])
    await clock.pass(1)
    expect(saved).toEqual([])
  })
})

describe('the copies of a database', () => {
  it('are candidates for routing unless their member has left or is denied', () => {
    const { setMember, shop } = setUp({ isAllowed: (peerId) => peerId !== 'denied' })
    setMember('alive', [replica])
    setMember('failed', [replica], { state: 'failed' })
    setMember('left', [replica], { state: 'left' })
    setMember('denied', [replica])
    setMember('other', [{ ...replica, name: 'users' }])
    expect(
      shop()
        .candidates()
        .map(({ peerId }) => peerId),
    ).toEqual(['alive', 'failed'])
    expect(shop().remoteCopies()).toHaveLength(4)
  })

  it('are asked why they are not ready at most once a second', async () => {
    const load = { readyDatabases: [], lagsMs: {}, expected: null, epoch: 1, serviceTimesMs: {} }
    const figures = {
      cpuPercent: 0,
      memoryPercent: 0,
      inFlight: 0,
      overloaded: false,
      drill: false,
    }
    const { setMember, shop, clock } = setUp({
      loads: {
        get: (peerId) =>
          peerId === 'ready' ? null : { ...figures, ...load, sequence: 1, reportedAtMs: 0 },
      },
    })
    for (const peerId of ['ready', 'mute', 'locked']) setMember(peerId, [replica])
    const asked: string[] = []
    const ask = (peerId: string): Promise<string | null> => {
      asked.push(peerId)
      return Promise.resolve(peerId === 'locked' ? 'wrong password' : null)
    }
    expect(await shop().unreadyReasons(ask)).toEqual(['wrong password'])
    await shop().unreadyReasons(ask)
    expect(asked).toEqual(['mute', 'locked'])
    clock.advance(1_001)
    await shop().unreadyReasons(ask)
    expect(asked).toHaveLength(4)
  })
})

describe('a read that cannot leave its replica', () => {
  it('waits for the position of the new primary after a failover', async () => {
    const { setMember, shop, clock } = setUp({
      askCommitted: (peerId) => Promise.resolve(peerId === 'old' ? '7/1/0/50' : '7/2/0/60'),
      askReached: (_peerId, _database, position) => Promise.resolve(position === '7/2/0/60'),
    })
    const report = { state: 'standby', system: '7', timeline: 1, startedUs: 9 } as const
    const server = { report, isOrphaned: false, inUse: null }
    setMember('old', [serverAt('old', 1)])
    setMember('copy', [{ ...replica, engine: 'postgres', server }])
    const signal = new AbortController().signal
    const demand = { peerId: 'copy', level: 'strong', maxStalenessMs: null, after: '' } as const
    const readable = shop().reads.gate.until(demand, { withinMs: 500, signal })
    for (let step = 0; step < 10; step++) {
      await clock.pass(50)
      if (step === 2) setMember('new', [serverAt('new', 2)])
    }
    expect((await readable)?.position).toBe('7/2/0/60')
  })
})

describe('the writer of a database', () => {
  it('is the newer primary after a failover, and the old one counts as an orphaned replica', () => {
    const { setMember, shop } = setUp()
    setMember('old', [serverAt('old', 1)])
    setMember('new', [serverAt('new', 2)])
    expect(shop().primary).toMatchObject({ peerId: 'new', timeline: 2 })
    expect(shop().candidates()).toMatchObject([
      { peerId: 'old', role: 'replica', isOrphaned: true, offer: { role: 'primary' } },
      { peerId: 'new', role: 'primary', isOrphaned: false },
    ])
    setMember('new', [serverAt('new', 2)], { state: 'failed' })
    expect(shop().hasWriter()).toBe(false)
  })

  it.each([
    ['healthy', true],
    ['degraded', true],
    ['unhealthy', false],
  ] as const)('at a peer that is %s takes writes: %s', (status, expected) => {
    const { setMember, shop } = setUp({ statusOf: () => status })
    setMember('a', [primary])
    expect(shop().hasWriter()).toBe(expected)
  })

  it('is asked for its position, unless it is the local server', async () => {
    const askPosition: DatabasesDeps['askPosition'] = ({ peerId }, database) =>
      Promise.resolve({ position: `${database} at ${peerId}`, ageMs: 0 })
    const remembering = (peerId: string) =>
      setUp({
        askPosition,
        memories: new Map([['shop', { inUse: inUseAt(peerId, 1), replicas: [], companions: [] }]]),
      }).shop()
    expect(await remembering('a').questions.position()).toMatchObject({ position: 'shop at a' })
    expect(await remembering('self').questions.position()).toBeNull()
  })

  it('is awaited by at most 10,000 writes of all databases together', async () => {
    const { databases, setMember, shop } = setUp()
    setMember('a', [replica, { ...replica, name: 'users' }])
    const wait = (name: string): Promise<void> =>
      databases.get(name).untilWriter(Infinity, new AbortController().signal)
    const waiting = Array.from({ length: 10_000 }, () => wait(shop().name))
    await expect(wait('users')).rejects.toMatchObject({ code: 'ERR_NO_PRIMARY' })
    await databases.stop()
    await Promise.all(waiting)
  })
})
