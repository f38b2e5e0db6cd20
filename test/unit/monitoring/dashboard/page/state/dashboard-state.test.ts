import { describe, expect, it } from 'vitest'
import { announcement } from '../../../../../../src/monitoring/dashboard/page/views/announcer.ts'
import {
  alertsCame,
  type Change,
  connectionChanged,
  EVENTS_MAX,
  eventsCame,
  INITIAL_STATE,
  liveStateCame,
  memberStatesReported,
  QUERIES_MAX,
  queriesCame,
  routeChanged,
} from '../../../../../../src/monitoring/dashboard/page/state/dashboard-state.ts'
import type { AlertView } from '../../../../../../src/monitoring/alerts/views.ts'
import { SimulatedMesh } from '../../../../../support/browser/simulated-mesh.ts'

const mesh = new SimulatedMesh({ nodes: 3, seed: 1, isCalm: true })
const after = (...changes: Change[]): typeof INITIAL_STATE =>
  changes.reduce((state, change) => change(state), INITIAL_STATE)
const alert = (
  rule: string,
  state: AlertView['state'],
  atWallMs = 1,
  severity: AlertView['severity'] = 'warning',
): AlertView => ({
  rule,
  severity,
  subject: '',
  node: null,
  isDrill: false,
  state,
  value: null,
  threshold: null,
  unit: '',
  summary: '',
  sinceWallMs: atWallMs,
  firedAtWallMs: atWallMs,
  resolvedAtWallMs: atWallMs,
})

describe('the state of the page', () => {
  it('keeps a bounded list of distinct events, latest first', () => {
    const event = (atWallMs: number): ReturnType<SimulatedMesh['event']> =>
      mesh.event(atWallMs, 'lyon-1', 'member-joined', 'joined the mesh')
    const state = after(eventsCame([event(5), event(7)]), eventsCame([event(1), event(5)]))
    expect(state.events.map(({ event }) => event.atWallMs)).toEqual([7, 5, 1])
    expect(new Set(state.events.map(({ key }) => key)).size).toBe(3)
    expect(eventsCame([event(7)])(state)).toBe(state)
    expect(
      after(eventsCame(Array.from({ length: 500 }, (_, index) => event(index)))).events,
    ).toHaveLength(EVENTS_MAX)
  })

  it('applies an event to its member before the next live state', () => {
    const state = after(liveStateCame(mesh.state(0)))
    const [, peer] = mesh.members
    const reported = (type: Parameters<SimulatedMesh['event']>[2], from = state): unknown[] =>
      memberStatesReported([mesh.event(1, peer?.name ?? '', type, '')])(from).live?.members.map(
        (member) => member.state,
      ) ?? []
    expect(reported('member-failed')).toEqual(['alive', 'failed', 'alive'])
    expect(
      memberStatesReported([mesh.event(1, peer?.name ?? '', 'member-joined', '')])(state),
    ).toBe(state)
    const failed = memberStatesReported([mesh.event(1, peer?.name ?? '', 'member-failed', '')])(
      state,
    )
    expect(reported('member-refuted', failed)).toEqual(['alive', 'failed', 'alive'])
    expect(
      reported(
        'member-refuted',
        memberStatesReported([mesh.event(1, peer?.name ?? '', 'member-suspected', '')])(state),
      ),
    ).toEqual(['alive', 'alive', 'alive'])
  })

  it('keeps distinct queries by their end, also after a restart of the node', () => {
    const query = { ...mesh.query(1000), id: 1, durationMs: 10 }
    const state = after(
      queriesCame([{ ...query, startedWallMs: 100 }]),
      queriesCame([
        { ...query, startedWallMs: 100 },
        { ...query, startedWallMs: 900 },
        { ...query, startedWallMs: 500, durationMs: 800 },
      ]),
    )
    expect(state.queries.map(({ query }) => query.startedWallMs)).toEqual([500, 900, 100])
    expect(
      after(queriesCame(Array.from({ length: 300 }, (_, id) => ({ ...query, id })))).queries,
    ).toHaveLength(QUERIES_MAX)
  })

  it("shows a query of the node's own only if it was slow", () => {
    const own = { ...mesh.query(1000), isInternal: true as const }
    const state = after(
      queriesCame([
        { ...own, id: 1, isSlow: false },
        { ...own, id: 2, isSlow: true },
      ]),
    )
    expect(state.queries.map(({ query }) => query.id)).toEqual([2])
  })

  it('lists firing alerts first, and critical ones before warnings', () => {
    const state = after(
      alertsCame([
        alert('a', 'resolved', 9),
        alert('b', 'pending', 8),
        alert('c', 'firing', 2),
        alert('d', 'firing', 1, 'critical'),
        alert('e', 'firing', 3),
      ]),
    )
    expect(state.alerts.map(({ rule }) => rule)).toEqual(['d', 'e', 'c', 'b', 'a'])
    expect(
      alertsCame([alert('d', 'resolved', 10, 'critical')])(state).alerts.map(({ rule }) => rule),
    ).toEqual(['e', 'c', 'b', 'd', 'a'])
  })

  it('finds the member whose page is open by its name or PeerId', () => {
    const [, peer] = mesh.members
    const opened = (name: string): string | null =>
      after(routeChanged({ page: 'node', name, query: '' }), liveStateCame(mesh.state(0))).selected
    expect(opened(peer?.name ?? '')).toBe(peer?.peerId)
    expect(opened(peer?.peerId ?? '')).toBe(peer?.peerId)
    expect(opened('nobody')).toBeNull()
    expect(after(liveStateCame(mesh.state(0))).selected).toBeNull()
  })
})

describe('the screen reader announcement', () => {
  const live = after(connectionChanged({ phase: 'live' }), liveStateCame(mesh.state(0)))

  it('is empty while only figures change', () => {
    mesh.advance()
    expect(announcement(liveStateCame(mesh.state(1000))(live), live)).toBe('')
    expect(
      announcement(eventsCame([mesh.event(1, 'lyon-1', 'member-failed', 'no ack')])(live), live),
    ).toBe('')
  })

  it('says "Connected" for the first connection, even if it came with the first state', () => {
    const first = after(connectionChanged({ phase: 'live' }))
    expect([
      announcement(first, INITIAL_STATE),
      announcement(live, INITIAL_STATE),
      announcement(live, null),
      announcement(live, first),
    ]).toEqual(['Connected.', 'Connected.', 'Connected.', ''])
  })

  it('names a lost and a restored connection once each', () => {
    const waiting = connectionChanged({ phase: 'waiting', attempt: 1, retryAtMs: 0, problem: '' })(
      live,
    )
    const again = connectionChanged({ phase: 'connecting', attempt: 1 })(waiting)
    expect(announcement(waiting, live)).toBe('Connection lost; trying again.')
    expect(announcement(again, waiting)).toBe('')
    expect(
      announcement(
        connectionChanged({ phase: 'waiting', attempt: 2, retryAtMs: 0, problem: '' })(again),
        again,
      ),
    ).toBe('')
    expect(announcement(live, again)).toBe('Connected again.')
  })

  it('names quorum losses, partitions and changes of alerts', () => {
    expect(
      announcement(
        liveStateCame({
          ...mesh.state(1),
          hasQuorum: false,
          partition: { reachable: 1, away: 2, sinceWallMs: 0 },
        })(live),
        live,
      ),
    ).toBe('Quorum lost. The mesh is partitioned.')
    const fired = alertsCame(['a', 'b', 'c', 'd'].map((rule) => alert(rule, 'firing')))(live)
    expect(announcement(fired, live)).toBe('Alert: a, b, c and 1 more.')
    expect(announcement(alertsCame([alert('a', 'resolved')])(fired), fired)).toBe(
      'No longer firing: a.',
    )
    expect(announcement(alertsCame([alert('x', 'pending')])(live), live)).toBe('')
  })
})
