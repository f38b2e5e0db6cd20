import { describe, expect, it } from 'vitest'
import { AlertSignals } from '../../../../src/monitoring/alerts/signals.ts'
import {
  findObstacle,
  OBSTACLES,
  type Obstacle,
} from '../../../../src/queries/routing/core/obstacles.ts'
import type { LocalView, RouteRequest } from '../../../../src/queries/routing/core/types.ts'
import { inspected } from './inspected.ts'

function signals(problem: string | null = null) {
  const node = inspected()
  const source = new AlertSignals({
    inspection: node.inspection,
    recording: {
      problem: () =>
        problem === null ? null : { code: 'disk-full', message: problem, sinceWallMs: 0 },
    },
    certificates: () => [],
  })
  node.listeners.add(source)
  const read = () =>
    Object.fromEntries(
      source
        .read()
        .map(({ rule, subject = '', value, detail = '', isDrill = false }) => [
          [rule, subject, isDrill ? 'drill' : ''].filter((part) => part !== '').join(' '),
          detail === '' ? value : [value, detail],
        ]),
    )
  return { ...node, read }
}

describe('AlertSignals', () => {
  it('averages CPU and memory over ten seconds, and returns null without a reading', () => {
    const { reading, read, clock } = signals()
    reading(80, 20)
    reading(100, 40)
    expect(read()).toMatchObject({ cpu: 90, memory: 30 })
    clock.advance(10_001)
    expect(read()).toMatchObject({ cpu: null, memory: null })
  })

  it('computes the share of forwarded client queries over a minute', () => {
    const { query, read, clock } = signals()
    for (let i = 0; i < 19; i++) query({ decision: 'forward' })
    expect(read()).toMatchObject({ forwardRate: null })
    query({ decision: 'local' })
    for (let i = 0; i < 100; i++) query({ decision: 'local', sentBy: 'another' })
    expect(read()).toMatchObject({ forwardRate: 95 })
    clock.advance(60_001)
    expect(read()).toMatchObject({ forwardRate: 0 })
  })

  it('ignores queries that could not run elsewhere or locally', () => {
    const { query, read } = signals()
    for (let i = 0; i < 30; i++) query({ decision: 'forward' })
    for (let i = 0; i < 100; i++) query({ database: 'reedbase' })
    for (let i = 0; i < 100; i++) query({ database: 'elsewhere', decision: 'forward' })
    expect(read()).toMatchObject({ forwardRate: 100 })
  })

  it.each([
    ['write', {}, { overloaded: true }, 0],
    ['read', { maxStalenessMs: 0 }, { overloaded: true }, 0],
    ['read', { pinnedTo: 'other' }, {}, 0],
    ['read', { preferRemote: true }, {}, 0],
    ['read', {}, { role: null }, 0],
    ['read', {}, { overloaded: true }, 100],
    ['read', {}, { trouble: { code: 'damaged' } }, 100],
    ['read', {}, { ready: false }, 100],
    ['read', {}, { isOrphaned: true }, 100],
    ['read', {}, { trouble: { code: 'slow' } }, 100],
  ])('rates a %s with %j at a replica with %j as %i', (access, hints, local, forwardRate) => {
    const none = { pinnedTo: null, stickTo: null, zone: null, labels: null, maxStalenessMs: null }
    const replica = { role: 'replica', ready: true, lagMs: 5, inFlight: 0 }
    const { code } = findObstacle(
      { database: 'users', access, hints: { ...none, ...hints } } as RouteRequest,
      { ...replica, ...local } as LocalView,
    ) as Obstacle
    const { isShortage } = OBSTACLES[code]
    const { query, read } = signals()
    for (let i = 0; i < 20; i++) query({ decision: 'forward', isShortage } as never)
    expect(read()).toMatchObject({ forwardRate })
  })

  it('returns the p99 of routing decisions in milliseconds', () => {
    const { query, read } = signals()
    for (let i = 1; i <= 200; i++) query({ decisionUs: i > 197 ? 5_000 : 20 })
    expect(read()).toMatchObject({ decisionTime: 5 })
  })

  it('counts measurements that were lost', () => {
    const { listeners, read } = signals()
    for (let i = 0; i < 15; i++)
      listeners.notify((listener) => listener.handleRtt?.('a', 1, 'ping'))
    for (let i = 0; i < 5; i++) listeners.notify((listener) => listener.handleLost?.('b', 'ping'))
    expect(read()).toMatchObject({ measurementErrors: 25 })
  })

  it('names the peer that most lost measurements concern, and expects none of a failed one', () => {
    const { listeners, read, figures } = signals()
    figures.peers = [{ name: 'b', p99Ms: null }]
    for (let i = 0; i < 15; i++)
      listeners.notify((listener) => listener.handleRtt?.('a', 1, 'ping'))
    for (let i = 0; i < 15; i++) listeners.notify((listener) => listener.handleLost?.('b', 'ping'))
    expect(read()).toMatchObject({ measurementErrors: [50, 'self sent them, mostly to b'] })
    figures.peers = [{ name: 'b', p99Ms: null, state: 'failed' }]
    expect(read()).toMatchObject({ measurementErrors: null })
  })

  it('keeps queries that a fire drill sent away apart', () => {
    const { query, figures, read } = signals()
    for (let i = 0; i < 20; i++) query({ decision: 'local' })
    figures.drill = { cpuPercent: 99, memoryPercent: 10 }
    for (let i = 0; i < 30; i++) query({ decision: 'forward' })
    expect(read()).toMatchObject({ forwardRate: 0, 'forwardRate drill': 100, 'cpu drill': 99 })
  })

  it('describes quorum, partition and disk problems', () => {
    const { read, figures } = signals('no room')
    figures.hasQuorum = false
    figures.partition = { away: 3, reachable: 2 }
    expect(read()).toMatchObject({
      quorum: [1, '2 of 5 members are reachable, 3 are needed'],
      partition: [1, '3 members are missing, 2 are reachable'],
      disk: [1, 'no room'],
    })
  })

  it('reports that the nodes cannot agree, through etcd or a group', () => {
    const { read, figures } = signals()
    expect(read()).toMatchObject({ noLeader: 0 })
    figures.etcd = { server: 'etcd1:2379', problem: null }
    expect(read()).toMatchObject({ noLeader: 0 })
    figures.etcd = { server: 'etcd1:2379', problem: 'etcd1:2379: connect ECONNREFUSED' }
    expect(read()).toMatchObject({
      noLeader: [1, 'etcd fails (etcd1:2379: connect ECONNREFUSED)'],
    })
    figures.etcd = null
    const voter = { peerId: 'a', name: 'a', isUp: true, isLeader: true, isLocal: true }
    const other = { peerId: 'b', name: 'b', isUp: false, isLeader: false, isLocal: false }
    const group = { group: 'f', term: 1, voters: [voter, other], spareVoters: 0 }
    figures.coordination = { ...group, leader: voter }
    expect(read()).toMatchObject({ noLeader: 0 })
    figures.coordination = { ...group, leader: null }
    expect(read()).toMatchObject({
      noLeader: [1, 'the coordination group has no leader, and its voter b is down'],
    })
  })

  it('includes round trips of living peers', () => {
    const { read, figures } = signals()
    figures.peers = [
      { name: 'a', p99Ms: 250 },
      { name: 'b', p99Ms: null },
      { name: 'c', p99Ms: 900, state: 'failed' },
    ]
    const values = read()
    expect(values).toMatchObject({ 'peerLatency a': 250, 'peerLatency b': null })
    expect(values).not.toHaveProperty('peerLatency c')
  })

  it('compares the clock with the majority of peers', () => {
    const { read, figures } = signals()
    figures.offsetsMs = [20, 90_000, 35]
    expect(read()).toMatchObject({ clock: [35, expect.stringContaining('ahead of')] })
    figures.offsetsMs = [-5_000, -4_000, 10]
    expect(read()).toMatchObject({
      clock: [4_000, 'its clock is behind most of its 3 peers'],
    })
  })
})
