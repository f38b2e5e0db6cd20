/**
 * The router's view of this node and its peers, by the thresholds that hold for the database.
 */
import { describe, expect, it } from 'vitest'
import { PeerLatencies } from '../../../../src/mesh/latency/core/peer-latencies.ts'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { PeerLoads } from '../../../../src/mesh/load/core/peer-loads.ts'
import type { Membership } from '../../../../src/mesh/membership/core/membership.ts'
import type { MemberState } from '../../../../src/mesh/membership/core/types.ts'
import { NameRegistry } from '../../../../src/mesh/membership/core/members/names.ts'
import { createRandom } from '../../../../src/base/core/random.ts'
import { ServiceTimes } from '../../../../src/mesh/load/core/service-times.ts'
import { MemberViews } from '../../../../src/mesh/member-views.ts'
import { DatabaseViews } from '../../../../src/databases/database-views.ts'
import { PeerHealth } from '../../../../src/mesh/latency/peer-health.ts'
import { testDatabases } from '../../../support/databases.ts'
import { PeerDirectory } from '../../../../src/queries/routing/directory.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import { createTestRecord } from '../../../support/member-records.ts'
import { VirtualClock } from '../../../support/clock.ts'

const offers = (role: 'primary' | 'replica') =>
  ['signups', 'users', 'dashboards'].map((name) => ({ name, role, engine: 'duckdb' }))
const databases = offers('primary')
const thresholdsOf = new Map([
  ['signups', { cpuPercent: 50 }],
  ['dashboards', { cpuPercent: 95 }],
])
const figures = { memoryPercent: 20, memoryBytes: 1e9, processCpuPercent: 5, eventLoopDelayMs: 0.5 }

function setUp({
  ownCpu,
  peerCpu,
  isPeerOverloaded = peerCpu >= 80,
  peerState = 'alive',
  peerReady = databases.map(({ name }) => name),
  role = 'primary',
  lagMs = null,
}: {
  readonly ownCpu: number
  readonly peerCpu: number
  readonly isPeerOverloaded?: boolean
  readonly peerState?: MemberState
  readonly peerReady?: readonly string[]
  readonly role?: 'primary' | 'replica'
  readonly lagMs?: number | null
}) {
  const clock = new VirtualClock()
  const monitor = new LoadMonitor({ peerId: 'self', thresholdsOf })
  for (const atMs of [0, 1, 2]) monitor.handleReading(atMs, { ...figures, cpuPercent: ownCpu })
  const loads = new PeerLoads()
  loads.handleSnapshot(0, {
    ...figures,
    peerId: 'peer',
    atWallMs: 1,
    sequence: 1,
    cpuPercent: peerCpu,
    inFlight: 0,
    overloaded: isPeerOverloaded,
    drill: false,
    readyDatabases: peerReady,
    lagsMs: lagMs === null ? {} : { users: lagMs },
  })
  const member = {
    signed: {
      record: createTestRecord('peer', { name: 'peer', databases: offers(role) }),
      bytes: new Uint8Array(),
      signature: new Uint8Array(),
    },
    state: peerState,
    stateSinceMs: 0,
    suspectedBy: [],
    probationUntilMs: null,
    flapping: false,
    removedBy: null,
  }
  const membership = {
    self: { record: createTestRecord('self', { name: 'self', databases }) },
    selfState: 'alive',
    members: () => [member],
    member: () => member,
    paths: () => [],
    ownProbation: () => null,
    twinsOf: () => null,
  } as unknown as Membership
  const engines = new Map(
    offers(role).map(({ name }) => [
      name,
      {
        database: name,
        kind: 'fake',
        role,
        isReady: () => true,
        lagMs: () => lagMs,
      } as unknown as QueryEngine,
    ]),
  )
  const isAllowed = (): boolean => true
  const plane = {
    members: membership,
    names: new NameRegistry(),
    nameOf: (peerId: string) => peerId,
    addresses: { reached: <Given>(record: Given): Given => record },
    access: { isAllowed },
  }
  const latencies = new PeerLatencies({}, createRandom(1))
  const thresholds = { latencyMs: 200, failures: 3 }
  const health = new PeerHealth({ latencies, monitor, loads, isAllowed, thresholds })
  const { databases: owners } = testDatabases({
    engines: engines.values(),
    members: membership,
    loads,
    clock,
  })
  const directory = new PeerDirectory({
    membership: plane,
    databases: owners,
    health,
    monitor,
    loads,
    clock,
    admission: {
      running: 0,
      waitingTotal: 0,
      limit: 10,
      queueRatio: 0,
      services: new ServiceTimes(),
    },
    inFlightTo: () => 0,
    feedback: () => null,
    routeTo: () => null,
    refusals: { of: () => null },
  })
  const shared = {
    membership: plane,
    load: { monitor, peers: loads, driver: { lastReadingWallMs: 0 } },
    latency: { peers: latencies, health },
    clock,
  }
  const memberViews = new MemberViews({
    ...shared,
    clocks: { aheadMs: () => null },
    startedWallMs: 0,
  })
  const views = new DatabaseViews({
    ...shared,
    memberViews,
    databases: owners,
    copyWatch: { statusOf: () => null },
  })
  const kindsOf = (name: string): string[] => [...owners.get(name).remoteEngineKinds()]
  return { directory, views, memberViews, kindsOf }
}

describe('the lag of copies', () => {
  it('comes from their engines, and is 0 for a primary', () => {
    const lagging = (role: 'primary' | 'replica'): Array<number | null> =>
      setUp({ ownCpu: 0, peerCpu: 0, role, lagMs: 40.4 })
        .views.nodesView('users')
        .nodes.map(({ lagMs }) => lagMs)
    expect([lagging('replica'), lagging('primary')]).toEqual([
      [40, 40],
      [null, null],
    ])
    expect(
      setUp({ ownCpu: 0, peerCpu: 0, role: 'replica' })
        .views.nodesView('users')
        .nodes.map(({ lagMs }) => lagMs),
    ).toEqual([null, null])
  })
})

describe('the last check of a peer', () => {
  it.each([
    ['failed', { timedOut: true, lastCheckWallMs: expect.any(Number) as number }],
    ['alive', { timedOut: false, lastCheckWallMs: null }],
  ] as const)('is known when it is %s', (peerState, shown) => {
    const { views } = setUp({ ownCpu: 0, peerCpu: 0, peerState })
    expect(views.nodesView('users').nodes[1]).toMatchObject(shown)
  })
})

describe('the engines of a database', () => {
  it('exclude those of the local node', () => {
    const { kindsOf } = setUp({ ownCpu: 0, peerCpu: 0 })
    expect([kindsOf('users'), kindsOf('unheard-of')]).toEqual([['duckdb'], []])
  })

  it.each<[MemberState, string[]]>([
    ['alive', ['duckdb']],
    ['suspect', ['duckdb']],
    ['joining', []],
    ['failed', []],
    ['left', []],
  ])('are those of members that are %s: %j', (peerState, expected) => {
    expect(setUp({ ownCpu: 0, peerCpu: 0, peerState }).kindsOf('users')).toEqual(expected)
  })

  it('exclude copies that are not ready', () => {
    const { kindsOf } = setUp({ ownCpu: 0, peerCpu: 0, peerReady: ['users'] })
    expect(['users', 'signups'].map(kindsOf)).toEqual([['duckdb'], []])
  })
})

const names = databases.map(({ name }) => name)

describe('a database with thresholds of its own', () => {
  it.each([
    [40, [false, false, false]],
    [60, [true, false, false]],
    [85, [true, true, false]],
    [97, [true, true, true]],
  ])('at CPU %i%% here is overloaded: %j', (ownCpu, expected) => {
    const { directory, views } = setUp({ ownCpu, peerCpu: 0 })
    expect(names.map((name) => directory.localView(name).overloaded)).toEqual(expected)
    expect(names.map((name) => views.nodesView(name).nodes[0]?.status === 'degraded')).toEqual(
      expected,
    )
  })

  it('is overloaded with its own reason and excess', () => {
    const { overloadReason, excessRatio } = setUp({ ownCpu: 75, peerCpu: 0 }).directory.localView(
      'signups',
    )
    expect([overloadReason, excessRatio]).toEqual(['CPU 75% exceeds threshold 50%', 0.5])
    expect(setUp({ ownCpu: 75, peerCpu: 0 }).directory.localView('users').excessRatio).toBe(0)
  })

  it.each([
    [40, [false, false, false]],
    [60, [true, false, false]],
    [85, [true, true, false]],
    [97, [true, true, true]],
  ])('applies them to a peer at CPU %i%%: %j', (peerCpu, expected) => {
    const { directory, views } = setUp({ ownCpu: 0, peerCpu })
    const peers = names.map((name) => directory.peerViews(name)[0])
    expect(peers.map((peer) => peer?.overloaded)).toEqual(expected)
    expect(peers.map((peer) => peer?.status === 'degraded')).toEqual(expected)
    expect(names.map((name) => views.nodesView(name).nodes[1]?.status === 'degraded')).toEqual(
      expected,
    )
  })

  it('uses the overload state that a peer reports for other databases', () => {
    const { directory } = setUp({ ownCpu: 0, peerCpu: 10, isPeerOverloaded: true })
    expect(names.map((name) => directory.peerViews(name)[0]?.overloaded)).toEqual([
      false,
      true,
      false,
    ])
  })

  it('shows its thresholds', () => {
    const { views, memberViews } = setUp({ ownCpu: 75, peerCpu: 0 })
    expect(names.map((name) => views.nodesView(name).thresholds)).toEqual(
      [50, 80, 95].map((cpuPercent) => ({ cpuPercent, memoryPercent: 90, latencyMs: 200 })),
    )
    expect(views.nodesView('signups').nodes[0]?.statusReason).toBe('CPU 75% exceeds threshold 50%')
    // The node as a whole is not overloaded.
    expect(memberViews.list().map(({ status }) => status)).toEqual(['healthy', 'healthy'])
  })
})
