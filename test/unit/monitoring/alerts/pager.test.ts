import { describe, expect, it } from 'vitest'
import { receiverMark } from '../../../../src/monitoring/alerts/receiver-option.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import type { NodeInspection } from '../../../../src/monitoring/inspection.ts'
import { Pager } from '../../../../src/monitoring/alerts/pager.ts'
import type { IncidentsByReceiver } from '../../../../src/monitoring/alerts/incidents-file.ts'
import type { AlertView } from '../../../../src/monitoring/alerts/views.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

const slack = { format: 'slack', url: 'http://slack.test/' } as const
const alertmanager = { format: 'alertmanager', url: 'http://am.test/' } as const

const alert = (rule: string, more: Partial<AlertView> = {}): AlertView => ({
  rule,
  severity: 'critical',
  subject: '',
  node: null,
  isDrill: false,
  state: 'firing',
  value: null,
  threshold: null,
  unit: '',
  summary: rule,
  sinceWallMs: 0,
  firedAtWallMs: 0,
  resolvedAtWallMs: null,
  ...more,
})

/** A mesh in which every node posts to the same receiver. The local node started at `startedMs`. */
function mesh(receiver: typeof slack | typeof alertmanager, startedMs = 5) {
  const clock = new VirtualClock()
  const got: string[] = []
  const peers = [
    { name: 'older', incarnation: 1, state: 'alive' },
    { name: 'younger', incarnation: 9, state: 'alive' },
  ]
  const view = (name: string, incarnation: number, state: string, local = false) => ({
    local,
    state,
    denied: false,
    record: { peerId: name, incarnation, alertReceivers: [receiverMark(receiver)] },
  })
  const inspection = {
    clock,
    log: createRecordingLog(),
    peerId: 'self',
    name: 'self',
    options: parseNodeOptions(
      { alerts: { receivers: [`${receiver.format}=${receiver.url}`] } },
      '/',
    ),
    members: () => [
      view('self', startedMs, 'alive', true),
      ...peers.map(({ name, incarnation, state }) => view(name, incarnation, state)),
    ],
  } as unknown as NodeInspection
  const post = (async (_url: string, { body }: { readonly body: string }) => {
    got.push(
      ...[...body.matchAll(/\b(?:cpu|memberFailed|noPrimary|lastCopy)\b(?="|\\n)/g)].map(String),
    )
    return new Response(null, { status: 200 })
  }) as unknown as typeof fetch
  return { clock, got, peers, pager: new Pager(inspection, post) }
}

describe('Pager', () => {
  it('leaves alerts of the mesh to the node that runs longest, and posts its own', async () => {
    const { pager, got } = mesh(slack)
    const changes = [alert('memberFailed'), alert('cpu')]
    pager.handle(changes, changes)
    await settle()
    expect(got).toEqual(['cpu'])
  })

  it('takes over when that node is gone, with what it may not have posted', async () => {
    const { pager, got, peers, clock } = mesh(slack)
    const old = alert('lastCopy')
    pager.handle([old], [old])
    clock.advance(600_000)
    const fresh = alert('noPrimary', { firedAtWallMs: clock.wallMs() })
    pager.handle([fresh], [old, fresh])
    await settle()
    expect(got).toEqual([])
    peers[0]!.state = 'failed'
    clock.advance(10_000)
    const last = alert('memberFailed', { firedAtWallMs: clock.wallMs() })
    pager.handle([last], [old, fresh, last])
    await settle()
    expect(got).toEqual(['noPrimary', 'memberFailed'])
  })

  it('posts no fire drill', async () => {
    const { pager, got } = mesh(slack, 0)
    const drill = alert('cpu', { isDrill: true })
    pager.handle([drill], [drill])
    await settle()
    expect(got).toEqual([])
  })

  it('repeats firing alerts for Alertmanager each minute', async () => {
    const { pager, got, clock } = mesh(alertmanager, 0)
    const firing = [alert('memberFailed', { summary: '' })]
    pager.handle(firing, firing)
    for (let i = 0; i < 12; i++) {
      clock.advance(10_000)
      pager.handle([], firing)
      await settle()
    }
    expect(got).toEqual(['memberFailed', 'memberFailed', 'memberFailed'])
  })

  it('repeats an alert for Alertmanager while another one comes and goes', async () => {
    const { pager, got, clock } = mesh(alertmanager, 0)
    const lasting = alert('noPrimary', { summary: '' })
    pager.handle([lasting], [lasting])
    for (let step = 1; step <= 60; step++) {
      await settle()
      clock.advance(10_000)
      const other = alert('cpu', { summary: '', state: step % 2 === 0 ? 'firing' : 'resolved' })
      pager.handle(step % 5 === 0 ? [other] : [], [lasting])
    }
    await settle()
    expect(got.filter((rule) => rule === 'noPrimary')).toHaveLength(11)
  })
})

describe('incidents at PagerDuty', () => {
  const receiver = { format: 'pagerduty', url: 'http://key@pd.test/' } as const

  /** A host whose node can be started several times, beside one peer. */
  function host() {
    const clock = new VirtualClock()
    const events: string[] = []
    const world = { status: 202, isPeerOlder: false, stored: {} as IncidentsByReceiver }
    const post = (async (_url: string, { body }: { readonly body: string }) => {
      const event = JSON.parse(body) as { event_action: string; dedup_key: string }
      if (world.status === 202) events.push(`${event.event_action} ${event.dedup_key}`)
      return new Response(null, { status: world.status })
    }) as unknown as typeof fetch
    const member = (peerId: string, incarnation: number) => ({
      local: peerId === 'self',
      state: 'alive',
      denied: false,
      record: { peerId, incarnation, alertReceivers: [receiverMark(receiver)] },
    })
    const start = (name = 'n1') => {
      const inspection = {
        clock,
        log: createRecordingLog(),
        peerId: 'self',
        name,
        options: { cluster: 'c', alerts: { receivers: [receiver] } },
        members: () => [member('self', 5), member('peer', world.isPeerOlder ? 1 : 9)],
      } as unknown as NodeInspection
      const pager = new Pager(inspection, post, {
        restored: world.stored,
        save: async (current) => {
          world.stored = structuredClone(current())
        },
      })
      const after = async (ms: number, changes: AlertView[] = [], open = changes) => {
        clock.advance(ms)
        pager.handle(changes, open)
        await settle()
      }
      return { after, stop: () => pager.stop() }
    }
    return { events, world, start }
  }

  it('are resolved after a restart, also under another name', async () => {
    const { events, world, start } = host()
    const first = start()
    await first.after(0, [alert('cpu')])
    await first.stop()
    const second = start('renamed')
    await second.after(10_000)
    expect(events).toEqual(['trigger c/cpu/n1'])
    await second.after(20_000)
    await second.after(10_000)
    expect(events).toEqual(['trigger c/cpu/n1', 'resolve c/cpu/n1'])
    expect(Object.values(world.stored).flat()).toEqual([])
  })

  it('stay open after a restart while their condition is pending', async () => {
    const { events, start } = host()
    const first = start()
    await first.after(0, [alert('cpu')])
    await first.stop()
    const second = start()
    await second.after(60_000, [], [alert('cpu', { state: 'pending' })])
    expect(events).toHaveLength(1)
    await second.after(10_000)
    expect(events.at(-1)).toBe('resolve c/cpu/n1')
  })

  it('are resolved after an outage of PagerDuty that outlasts the queue and the node', async () => {
    const { events, world, start } = host()
    const first = start()
    await first.after(0, [alert('cpu')])
    world.status = 503
    await first.after(10_000, [alert('cpu', { state: 'resolved' })], [])
    await first.after(4_000_000)
    await first.stop()
    world.status = 202
    await start().after(30_000)
    expect(events).toEqual(['trigger c/cpu/n1', 'resolve c/cpu/n1'])
  })

  it('are resolved by the node that triggered them, although an older one is back', async () => {
    const { events, world, start } = host()
    const node = start()
    await node.after(0, [alert('quorum')])
    world.isPeerOlder = true
    await node.after(10_000, [alert('quorum', { state: 'resolved' })], [])
    expect(events).toEqual(['trigger c/quorum', 'resolve c/quorum'])
  })

  it('are resolved by the next node if they end during a takeover', async () => {
    const { events, world, start } = host()
    world.isPeerOlder = true
    const node = start()
    await node.after(0, [alert('quorum')])
    await node.after(10_000, [alert('quorum', { state: 'resolved' })], [])
    expect(events).toEqual([])
    world.isPeerOlder = false
    await node.after(10_000)
    expect(events).toEqual(['resolve c/quorum'])
  })

  it('of the mesh are left to an older member after a restart', async () => {
    const { events, world, start } = host()
    const first = start()
    await first.after(0, [alert('quorum')])
    await first.stop()
    world.isPeerOlder = true
    await start().after(600_000)
    expect(events).toEqual(['trigger c/quorum'])
  })
})
