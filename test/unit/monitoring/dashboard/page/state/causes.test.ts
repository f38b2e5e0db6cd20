import { beforeEach, describe, expect, it } from 'vitest'
import {
  type Cause,
  causesOf,
  countCauses,
} from '../../../../../../src/monitoring/dashboard/page/state/causes.ts'
import {
  alertsCame,
  eventsCame,
  INITIAL_STATE,
  liveStateCame,
} from '../../../../../../src/monitoring/dashboard/page/state/dashboard-state.ts'
import { tabTitle } from '../../../../../../src/monitoring/dashboard/page/views/summaries.ts'
import type { AlertView } from '../../../../../../src/monitoring/alerts/views.ts'
import { failoverEvent } from '../../../../../../src/monitoring/failovers/views.ts'
import { avoidedCopy } from '../../../../../support/avoided-copy.ts'
import { SimulatedMesh } from '../../../../../support/browser/simulated-mesh.ts'

const atWallMs = 1_000_000_000
const failed = { state: 'failed', status: 'unhealthy', stateSinceWallMs: atWallMs - 5_000 } as const

function alert(rule: string, more: Partial<AlertView> = {}): AlertView {
  return {
    rule,
    severity: 'critical',
    subject: '',
    node: null,
    isDrill: false,
    state: 'firing',
    value: null,
    threshold: null,
    unit: '',
    summary: `${rule} is wrong.`,
    sinceWallMs: atWallMs - 9_000,
    firedAtWallMs: atWallMs - 9_000,
    resolvedAtWallMs: null,
    ...more,
  }
}

describe('the causes of trouble', () => {
  let mesh: SimulatedMesh
  beforeEach(() => {
    mesh = new SimulatedMesh({ nodes: 5, seed: 1, isCalm: true })
  })
  const causes = (...alerts: AlertView[]): Cause[] => {
    mesh.alerts = alerts
    return causesOf(liveStateCame(mesh.state(atWallMs))(INITIAL_STATE))
  }

  it('are none in a healthy mesh, nor for alerts that are pending or over', () => {
    expect(causes()).toEqual([])
    expect(
      causes(alert('cpu', { state: 'pending' }), alert('disk', { state: 'resolved' })),
    ).toEqual([])
  })

  it('name an avoided copy once, before its alert fires and after', () => {
    for (const alerts of [[], [alert('copyAvoided', { subject: 'shop at b' })]]) {
      const live = { ...mesh.state(atWallMs), alerts, avoidedCopies: [avoidedCopy()] }
      expect(causesOf(liveStateCame(live)(INITIAL_STATE))).toMatchObject([
        {
          subjectPage: { page: 'database', name: 'shop' },
          detail: 'The copy at b is damaged (error 58P01), so reads go to c. Rebuild it.',
        },
      ])
    }
  })

  it('count a failed node once, with what it causes, before other alerts', () => {
    mesh.change('milan-2', failed)
    const found = causes(
      alert('cpu'),
      alert('lastCopy', { subject: 'crm', node: 'milan-2', summary: 'crm has one copy.' }),
      alert('memberFailed', { subject: 'milan-2', node: 'milan-2' }),
      alert('peerLatency', { subject: 'milan-2' }),
    )
    expect(found).toMatchObject([
      {
        subjectPage: { page: 'node', name: 'milan-2' },
        title: 'failed',
        consequences: [{ title: 'One copy left', databases: ['crm'] }],
        sinceWallMs: failed.stateSinceWallMs,
      },
      { subjectPage: { page: 'node', name: 'lyon-1' }, detail: 'cpu is wrong.' },
    ])
  })

  const moves = [{ title: 'Writes now go to lyon-1', databases: ['crm'] }]

  it('say where the writes of a failed node went, once a node takes them', () => {
    mesh.change('milan-2', failed)
    expect(causes()).toMatchObject([{ consequences: [] }])
    mesh.change('lyon-1', { databases: ['crm', 'shop'].map((name) => ({ name, role: 'primary' })) })
    expect(causes()).toMatchObject([{ consequences: moves }])
    expect(causes(alert('noPrimary', { subject: 'crm', node: 'milan-2' }))).toMatchObject([
      { consequences: [{ title: 'No primary' }] },
    ])
  })

  it('keep a failover for five minutes if its node is up', () => {
    mesh.change('milan-2', { databases: [{ name: 'crm', role: 'replica' }] })
    mesh.change('lyon-1', { databases: [{ name: 'crm', role: 'primary' }] })
    const parts = [{ kind: 'writes', name: 'crm', to: ['lyon-1'], afterMs: 1, why: null }] as const
    const account = { peerId: mesh.members[1]?.peerId ?? '', hasFailed: false, parts }
    const state = eventsCame([failoverEvent(account, { atWallMs, seenBy: '' }, String)])(
      INITIAL_STATE,
    )
    const after = (ms: number) => causesOf(liveStateCame(mesh.state(atWallMs + ms))(state))
    expect(after(1_000)).toMatchObject([{ weight: 'plain', consequences: moves }])
    expect([countCauses(after(1_000)), after(300_000)]).toEqual([0, []])
  })

  it('do not blame an earlier failover on the failure of a follower', () => {
    mesh.change('milan-2', { ...failed, databases: [{ name: 'crm', role: 'replica' }] })
    mesh.change('lyon-1', { databases: [{ name: 'crm', role: 'primary' }] })
    const parts = [{ kind: 'writes', name: 'crm', to: ['lyon-1'], afterMs: 1, why: null }] as const
    const account = { peerId: mesh.members[1]?.peerId ?? '', hasFailed: true, parts }
    const withFailover = (agoMs: number) => {
      const event = failoverEvent(account, { atWallMs: atWallMs - agoMs, seenBy: '' }, String)
      return causesOf(liveStateCame(mesh.state(atWallMs))(eventsCame([event])(INITIAL_STATE)))
    }
    expect(withFailover(60_000)).toMatchObject([{ consequences: [] }])
    expect(withFailover(1_000)).toMatchObject([{ consequences: moves }])
  })

  it('group the databases of a failed node by their trouble, however many they are', () => {
    mesh.change('milan-2', failed)
    const lost = Array.from({ length: 150 }, (_, index) =>
      alert(index < 30 ? 'lastCopy' : 'noPrimary', { subject: `d${index}`, node: 'milan-2' }),
    )
    const found = causes(...lost).flatMap(({ consequences = [] }) => consequences)
    expect(found.map(({ title, databases }) => [title, databases.length])).toEqual([
      ['No primary', 120],
      ['One copy left', 30],
    ])
  })

  it('say why a node failed, from its event', () => {
    mesh.change('milan-2', failed)
    const event = mesh.event(atWallMs, 'milan-2', 'member-failed', 'no ack within 500 ms')
    const state = eventsCame([event])(liveStateCame(mesh.state(atWallMs))(INITIAL_STATE))
    expect(causesOf(state)[0]?.detail).toBe('No ack within 500 ms.')
  })

  it('count a partition once, with the lost quorum and the nodes beyond it', () => {
    for (const name of ['milan-2', 'oslo-3', 'ohio-4']) mesh.change(name, failed)
    mesh.change('tokyo-5', { ...failed, stateSinceWallMs: atWallMs - 86_400_000 })
    mesh.partition = { reachable: 1, away: 3, sinceWallMs: atWallMs - 4_000 }
    mesh.hasQuorum = false
    const found = causes(alert('quorum'), alert('partition'))
    expect(found.map(({ title }) => title)).toEqual(['No quorum, partition', 'failed'])
    expect(found[0]?.detail).toContain(
      '3 nodes became unreachable together (milan-2, oslo-3, ohio-4)',
    )
    expect(found[1]?.subjectPage?.name).toBe('tokyo-5')
  })

  it('link an alert to its database', () => {
    expect(causes(alert('noPrimary', { subject: 'crm' }))[0]?.subjectPage).toEqual({
      page: 'database',
      name: 'crm',
    })
  })

  it('show drills last, and do not count them', () => {
    const found = causes(alert('cpu', { isDrill: true }), alert('cpu'))
    expect(found.map(({ isDrill }) => isDrill)).toEqual([false, true])
    expect(countCauses(found)).toBe(1)
  })

  it('are counted in the title of the tab', () => {
    const live = liveStateCame(mesh.state(atWallMs))(INITIAL_STATE)
    const state = { ...live, connection: { phase: 'live' } as const }
    expect(tabTitle(state, 3)).toBe('(3) lyon-1')
    expect(tabTitle(state, 0)).toBe('lyon-1')
    expect(tabTitle({ ...state, route: { page: 'database', name: 'crm', query: '' } }, 1)).toBe(
      '(1) lyon-1: crm',
    )
    expect(tabTitle(live, 3)).toBe('(not connected) lyon-1')
    expect(tabTitle(INITIAL_STATE, 0)).toBe('ReedBase Mesh')
    expect(alertsCame([alert('cpu', { isDrill: true }), alert('cpu')])(state).alerts).toHaveLength(
      2,
    )
  })
})
