import { describe, expect, it } from 'vitest'
import {
  LIVE_TABLES,
  type LiveSources,
  type LiveValue,
} from '../../../../src/monitoring/mesh-tables/live-tables.ts'
import type { AlertView } from '../../../../src/monitoring/alerts/views.ts'
import type { EventView } from '../../../../src/monitoring/events/views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { differingOrders } from '../../../support/differing-copies.ts'
import { memberView } from '../history/recording/measured-node.ts'
import { queryRecord } from './query-record.ts'

const clock = new VirtualClock()
clock.advance(10_000)

function rowsOf(
  name: string,
  {
    alerts = null,
    leases = [],
    ...inspection
  }: Partial<LiveSources['inspection']> & Partial<Pick<LiveSources, 'alerts' | 'leases'>>,
): Array<Record<string, LiveValue>> {
  const table = LIVE_TABLES.find((one) => one.name === name)
  const sources: LiveSources = {
    alerts,
    leases,
    inspection: {
      clock,
      members: () => [],
      databases: () => [],
      recentEvents: () => [],
      statementCosts: { list: () => [], costliest: () => ({}) },
      recentQueries: () => [],
      slowQueries: () => [],
      status: () => ({ coordination: null }),
      ...inspection,
    },
  }
  return (table?.rows(sources) ?? []).map((row) =>
    Object.fromEntries(row.map((value, index) => [table?.columns[index]?.name ?? '', value])),
  )
}

describe('tables of the running node', () => {
  it('the tables voters and leases show the leader and the holder of each lease', () => {
    const voter = { peerId: 'a', name: 'db1', isUp: true, isLeader: true, isLocal: true }
    const coordination = { group: 'f', leader: voter, term: 3, voters: [voter], spareVoters: 0 }
    expect(rowsOf('voters', { status: () => ({ coordination }) })).toEqual([
      { node: 'db1', peer_id: 'a', is_up: true, is_leader: true, problem: null },
    ])
    const holder = { peerId: 'a', name: 'db1', purpose: 'report.sh' }
    const waiting = [{ ...holder, name: 'db2' }]
    const lease = { name: 'nightly', token: 7, holder, ttlMs: 30_000, sinceWallMs: 1_000, waiting }
    expect(rowsOf('leases', { leases: [lease] })).toEqual([
      {
        name: 'nightly',
        node: 'db1',
        peer_id: 'a',
        purpose: 'report.sh',
        token: 7,
        since: 1_000,
        ttl_ms: 30_000,
        waiting: ['db2'],
      },
    ])
  })

  it('nodes: the measurements of each member', () => {
    const far = memberView('far', { status: 'degraded' })
    const [near, measured] = rowsOf('nodes', {
      members: () => [
        memberView('near', { local: true, load: null }),
        { ...far, latency: far.latency === null ? null : { ...far.latency, lastCheckMs: 9_000 } },
      ],
    })
    expect(near).toMatchObject({
      name: 'near',
      is_local: true,
      latency_ms: null,
      cpu_percent: null,
      in_flight: null,
      is_overloaded: null,
      last_check: null,
      databases: ['users', 'numbers'],
    })
    expect(measured).toMatchObject({
      name: 'far',
      peer_id: 'peer-far',
      is_local: false,
      status: 'degraded',
      latency_ms: 1.235,
      latency_p99_ms: 9,
      loss_ratio: 0.25,
      cpu_percent: 12.35,
      in_flight: 2,
      datacenter: 'eu',
      last_check: 9_000,
    })
  })

  it('databases: each copy, and where it differs from others', () => {
    const copy = { role: 'replica', engine: 'duckdb', ready: true }
    const rows = rowsOf('databases', {
      databases: () => [
        {
          name: 'users',
          path: '/srv/users',
          copies: [
            { ...copy, peerId: '1', node: 'near', isLocal: true },
            { ...copy, peerId: '2', node: 'third', isLocal: false },
          ],
          differences: [differingOrders],
        },
      ],
    })
    expect(rows).toMatchObject([
      { node: 'near', path: '/srv/users', differing_tables: ['orders'], differs_from: ['far'] },
      { node: 'third', path: null, differing_tables: [], differs_from: [] },
    ])
  })

  it('members: what membership knows', () => {
    expect(
      rowsOf('members', {
        members: () => [
          memberView('far', {
            state: 'suspect',
            suspectedBy: ['near'],
            path: 'direct',
            removedBy: 'near',
          }),
        ],
      })[0],
    ).toMatchObject({
      name: 'far',
      state: 'suspect',
      suspected_by: ['near'],
      udp: '10.0.0.1:7400',
      tcp_multiaddrs: ['/ip4/10.0.0.1/tcp/7400'],
      path: 'direct',
      removed_by: 'near',
      incarnation: 1,
    })
  })

  it('events: of members, of peers and of the mesh', () => {
    const { record, name } = memberView('far')
    const events: EventView[] = [
      {
        type: 'member-left',
        atWallMs: 5,
        record,
        name,
        from: name,
        reason: 'left the mesh',
        sinceProbeMs: null,
        evidence: null,
        suspectedBy: null,
        confirmedBy: [],
        probeMs: null,
        suspicionMs: null,
      },
      {
        type: 'peer-ejected',
        atWallMs: 6,
        reason: 'too many errors',
        peerId: 'peer-far',
        database: null,
        table: null,
      },
      { type: 'quorum-lost', atWallMs: 7, reason: 'alone', reachable: 1, known: 3, needed: 2 },
    ]
    const rows = rowsOf('events', { recentEvents: () => events })
    expect(
      rows.map(({ occurred_at: at, type, node, peer_id: peerId, description }) => [
        at,
        type,
        node,
        peerId,
        description,
      ]),
    ).toEqual([
      [5, 'member-left', 'far', 'peer-far', 'far left the mesh'],
      [6, 'peer-ejected', null, 'peer-far', 'too many errors'],
      [7, 'quorum-lost', null, null, 'alone'],
    ])
    expect(JSON.parse(rows[2]?.['details'] as string)).toEqual(events[2])
  })

  it('queries, and their summary as routes', () => {
    const recentQueries = (): ReturnType<typeof queryRecord>[] => [
      queryRecord(),
      queryRecord({
        id: 2,
        executedBy: null,
        decision: 'refused',
        outcome: 'error',
        code: 'ERR_OVERLOADED',
        failedAttempts: [
          { peerId: 'peer-far', name: 'far', code: 'ERR_PEER_UNREACHABLE', message: 'gone' },
        ],
      }),
    ]
    expect(rowsOf('queries', { recentQueries })[1]).toMatchObject({
      id: 2,
      executed_by: null,
      decision: 'refused',
      code: 'ERR_OVERLOADED',
      failed_attempts: ['far: ERR_PEER_UNREACHABLE'],
      row_count: 1,
    })
    expect(
      rowsOf('routes', { recentQueries }).map(({ decision, target, share }) => [
        decision,
        target,
        share,
      ]),
    ).toEqual([
      ['local', 'near', 0.5],
      ['refused', null, 0.5],
    ])
  })

  it('databases: a row for each copy, with the path of its own alone', () => {
    const copy = {
      peerId: 'peer-near',
      node: 'near',
      isLocal: true,
      role: 'primary',
      engine: 'duckdb',
      ready: true,
    }
    const databases = (): ReturnType<LiveSources['inspection']['databases']> => [
      {
        differences: [],
        name: 'users',
        path: '/data/users',
        copies: [copy, { ...copy, peerId: 'peer-far', node: 'far', isLocal: false }],
      },
    ]
    expect(
      rowsOf('databases', { databases }).map(({ name, node, path }) => [name, node, path]),
    ).toEqual([
      ['users', 'near', '/data/users'],
      ['users', 'far', null],
    ])
  })

  it('alerts: those of their source, and none without one', () => {
    const alert: AlertView = {
      rule: 'cpu',
      severity: 'critical',
      subject: '',
      node: null,
      isDrill: false,
      state: 'firing',
      value: 95,
      threshold: 90,
      unit: 'percent',
      summary: 'busy',
      sinceWallMs: 1,
      firedAtWallMs: 2,
      resolvedAtWallMs: null,
    }
    expect(rowsOf('alerts', { alerts: { list: () => [alert] } })).toMatchObject([
      { rule: 'cpu', value: 95, since: 1, fired_at: 2, resolved_at: null },
    ])
    expect(rowsOf('alerts', {})).toEqual([])
  })
})
