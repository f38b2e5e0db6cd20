import { describe, expect, it } from 'vitest'
import { Alerts } from '../../../../src/monitoring/alerts/alerts.ts'
import { differingOrders } from '../../../support/differing-copies.ts'
import { inspected, plain } from './inspected.ts'

const minuteMs = 60_000

describe('Alerts', () => {
  it('fire, reach the log and listeners with a next step, and are resolved', async () => {
    const { inspection, clock, reading, log } = inspected({
      alerts: { rules: { cpu: { for: '1m' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    const stop = new AbortController()
    const changes = alerts.changes(stop.signal)
    const readFor = (cpuPercent: number, durationMs: number): void => {
      for (let ms = 0; ms < durationMs; ms += 1_000) {
        reading(cpuPercent)
        clock.advance(1_000)
      }
    }
    readFor(97, 2 * minuteMs)
    expect(alerts.list()).toMatchObject([
      {
        rule: 'cpu',
        state: 'firing',
        severity: 'critical',
        value: 97,
        threshold: 90,
        unit: 'percent',
        sinceWallMs: 10_000,
        firedAtWallMs: 70_000,
      },
    ])
    expect((await changes.next()).value).toMatchObject({
      rule: 'cpu',
      state: 'firing',
      summary: expect.stringMatching(/^The CPU usage of node self is 97 %, above 90 %\. Look at/),
    })
    readFor(20, 11_000)
    expect(alerts.list()).toMatchObject([
      {
        state: 'firing',
        summary: expect.stringMatching(
          /^The CPU usage of node self was above 90 % and is [0-9.]+ %\. Look at/,
        ),
      },
    ])
    readFor(20, minuteMs)
    expect((await changes.next()).value).toMatchObject({
      rule: 'cpu',
      state: 'resolved',
      summary: 'The CPU usage of node self is no longer above 90 %.',
    })
    expect(log.lines.map((line) => line.slice(0, 40))).toEqual([
      'error alert fired: The CPU usage of node',
      'info alert resolved: The CPU usage of no',
    ])
    await alerts.stop()
    expect((await changes.next()).done).toBe(true)
    expect(clock.pending).toBe(0)
  })

  it('report two DuckDB primaries of which neither steps back, until one is gone', async () => {
    const { inspection, figures, listeners, clock } = inspected()
    const alerts = new Alerts({ inspection, ...plain })
    const publish = (type: 'member-joined' | 'member-failed'): void => {
      listeners.notify((listener) => listener.handleEvent?.({ type } as never))
      clock.advance(1_000)
    }
    const primary = (name: string, state = 'alive') => ({
      name,
      state,
      p99Ms: null,
      databases: [{ name: 'w', role: 'primary', engine: 'duckdb' }],
    })
    figures.peers = [primary('w1')]
    publish('member-joined')
    expect(alerts.list()).toEqual([])
    figures.peers = [primary('w2'), primary('w1')]
    publish('member-joined')
    expect(alerts.list()).toMatchObject([{ state: 'pending' }])
    clock.advance(7_000)
    publish('member-joined')
    expect(alerts.list()).toMatchObject([
      {
        rule: 'primaries',
        subject: 'w',
        state: 'firing',
        severity: 'critical',
        summary: expect.stringMatching(
          /^w has more than one primary or source: w1 and w2 take writes, and their data drift apart\. .*rdb doctor/,
        ),
      },
    ])
    figures.peers = [primary('w1'), primary('w2', 'failed')]
    publish('member-failed')
    expect(alerts.list().find(({ rule }) => rule === 'primaries')?.state).toBe('resolved')
    await alerts.stop()
  })

  it('report a lost quorum at once', async () => {
    const { inspection, figures, listeners } = inspected()
    const alerts = new Alerts({ inspection, ...plain })
    figures.hasQuorum = false
    listeners.notify((listener) =>
      listener.handleEvent?.({
        type: 'quorum-lost',
        atWallMs: 0,
        reason: '',
        reachable: 2,
        known: 5,
        needed: 3,
      }),
    )
    expect(alerts.list()).toMatchObject([
      {
        rule: 'quorum',
        state: 'firing',
        value: null,
        threshold: null,
        summary: expect.stringMatching(
          /^The mesh has lost its quorum: 2 of 5 members are reachable, 3 are needed\. /,
        ),
      },
    ])
    figures.hasQuorum = true
    listeners.notify((listener) =>
      listener.handleEvent?.({
        type: 'quorum-regained',
        atWallMs: 0,
        reason: '',
        reachable: 5,
        known: 5,
        needed: 3,
      }),
    )
    expect(alerts.list()).toMatchObject([
      { rule: 'quorum', state: 'resolved', summary: 'The mesh has a quorum again.' },
    ])
    await alerts.stop()
  })

  it('name the database whose copies differ, and are resolved when they do not', async () => {
    const { inspection, figures, clock } = inspected({
      alerts: { rules: { copies: { for: '1m' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    figures.differences = [differingOrders, { ...differingOrders, table: 'prices' }]
    clock.advance(minuteMs)
    expect(alerts.list()).toMatchObject([{ subject: 'users', state: 'pending' }])
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([
      {
        rule: 'copies',
        subject: 'users',
        state: 'firing',
        severity: 'warning',
        summary: expect.stringMatching(
          /^The copies of users differ: orders has other rows or columns on far than on near, and 1 more table differs\. .*rdb db:tables users/,
        ) as string,
      },
    ])
    figures.differences = []
    clock.advance(minuteMs)
    expect(alerts.list()).toMatchObject([
      { state: 'resolved', summary: 'The copies of users no longer differ.' },
    ])
    await alerts.stop()
  })

  it('are resolved when their peer is gone', async () => {
    const { inspection, figures, clock } = inspected({
      alerts: { rules: { peerLatency: { for: '0s' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    figures.peers = [{ name: 'far', p99Ms: 900 }]
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([
      {
        subject: 'far',
        state: 'firing',
        summary: expect.stringContaining('The round trip (p99) to node far is 900 ms'),
      },
    ])
    figures.peers = []
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([{ subject: 'far', state: 'resolved' }])
    await alerts.stop()
  })

  it('report a member that stays failed beyond a restart, and the databases that it served', async () => {
    const { inspection, figures, listeners, clock } = inspected()
    const alerts = new Alerts({ inspection, ...plain })
    clock.advance(3_000)
    figures.peers = [
      {
        name: 'far',
        p99Ms: null,
        state: 'failed',
        sinceWallMs: 3_000,
        databases: [{ name: 'users', role: 'replica' }],
      },
    ]
    listeners.notify((listener) => listener.handleEvent?.({ type: 'member-failed' } as never))
    clock.advance(9_000)
    expect(alerts.list().map(({ state }) => state)).toEqual(['pending', 'pending'])
    clock.advance(1_000)
    expect(alerts.list()).toMatchObject([
      { rule: 'memberFailed', subject: 'far', node: 'far', state: 'firing', sinceWallMs: 3_000 },
      { rule: 'noReadyCopy', subject: 'users', node: 'far', state: 'firing' },
    ])
    figures.peers = []
    listeners.notify((listener) => listener.handleEvent?.({ type: 'member-recovered' } as never))
    clock.advance(100)
    expect(alerts.list()).toMatchObject([
      { state: 'resolved', summary: 'far is back, or was removed.' },
      { state: 'resolved', summary: 'Queries on users are answered again.' },
    ])
    await alerts.stop()
  })

  it('mark a fire drill, which hides no real load', async () => {
    const { inspection, figures, reading, clock } = inspected({
      alerts: { rules: { cpu: { for: '0s' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    figures.drill = { cpuPercent: 99, memoryPercent: 10 }
    reading(20)
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([
      {
        isDrill: true,
        state: 'firing',
        summary: expect.stringMatching(/^Fire drill: The CPU usage of node self is 99 %/) as string,
      },
    ])
    reading(95)
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([
      { isDrill: false, state: 'firing', value: 95 },
      { isDrill: true, state: 'resolved' },
    ])
    await alerts.stop()
  })

  it('follow a reload of their rules and receivers', async () => {
    const { inspection, figures, reading, clock } = inspected({
      alerts: { rules: { cpu: { for: '0s' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    reading(95)
    clock.advance(10_000)
    expect(alerts.list()).toMatchObject([{ rule: 'cpu', state: 'firing', threshold: 90 }])
    await figures.reload({ alerts: { rules: { cpu: { above: 94, severity: 'warning' } } } })
    expect(alerts.list()).toMatchObject([{ state: 'firing', threshold: 94, severity: 'warning' }])
    await figures.reload({
      alerts: { rules: { cpu: 'off' }, receivers: ['slack=http://127.0.0.1:1'] },
    })
    expect(alerts.list()).toMatchObject([{ rule: 'cpu', state: 'resolved' }])
    expect(figures.receivers).toHaveLength(1)
    await alerts.stop()
  })

  it('end the clock alert within seconds after the clock is right', async () => {
    const { inspection, figures, clock } = inspected({
      alerts: { rules: { clock: { for: '1s' } } },
    })
    const alerts = new Alerts({ inspection, ...plain })
    figures.offsetsMs = [-3_600_000]
    clock.advance(11_000)
    expect(alerts.list()).toMatchObject([{ rule: 'clock', state: 'firing' }])
    figures.offsetsMs = [0]
    clock.advance(5_250)
    expect(alerts.list()).toMatchObject([{ rule: 'clock', state: 'resolved' }])
    await alerts.stop()
  })
})
