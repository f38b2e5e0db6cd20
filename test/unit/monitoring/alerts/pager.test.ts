import { describe, expect, it } from 'vitest'
import { receiverMark } from '../../../../src/monitoring/alerts/receiver-option.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import type { NodeInspection } from '../../../../src/monitoring/inspection.ts'
import { Pager } from '../../../../src/monitoring/alerts/pager.ts'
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
})
