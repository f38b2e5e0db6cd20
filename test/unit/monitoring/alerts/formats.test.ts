import { describe, expect, it } from 'vitest'
import { requestOf } from '../../../../src/monitoring/alerts/formats.ts'
import type { AlertView } from '../../../../src/monitoring/alerts/views.ts'

const alert: AlertView = {
  rule: 'noReadyCopy',
  severity: 'critical',
  subject: 'users',
  node: 'n2',
  isDrill: false,
  state: 'firing',
  value: null,
  threshold: null,
  unit: '',
  summary: 'No node can answer <!channel> & "users"',
  sinceWallMs: 1_000,
  firedAtWallMs: 11_000,
  resolvedAtWallMs: null,
}
const resolved: AlertView = { ...alert, state: 'resolved', resolvedAtWallMs: 30_000 }
const notice = (alerts: readonly AlertView[], name = 'n1') => ({
  id: 'id-1',
  alerts,
  node: { peerId: `id-${name}`, name },
  cluster: 'prod',
  atWallMs: 20_000,
})
const bodyOf = (request: { readonly body: string }): unknown => JSON.parse(request.body)

describe('requestOf', () => {
  it('keeps the JSON of the webhook, and sends credentials in a header', () => {
    const request = requestOf(
      { format: 'json', url: 'https://me:s%40d@h.test/x?y=1' },
      notice([alert]),
    )
    expect(request).toMatchObject({
      url: 'https://h.test/x?y=1',
      headers: { authorization: `Basic ${Buffer.from('me:s@d').toString('base64')}` },
    })
    expect(bodyOf(request)).toEqual({
      version: 1,
      id: 'id-1',
      node: { peerId: 'id-n1', name: 'n1' },
      alert,
    })
  })

  it('writes one message without markup for Slack', () => {
    const request = requestOf(
      { format: 'slack', url: 'https://h.test/T/B' },
      notice([alert, resolved]),
    )
    expect(bodyOf(request)).toEqual({
      text: [
        '[critical] prod: No node can answer &lt;!channel&gt; &amp; "users"',
        '[resolved] prod: No node can answer &lt;!channel&gt; &amp; "users"',
      ].join('\n'),
      mrkdwn: false,
    })
  })

  it('gives Alertmanager the same labels from every node, and an end', () => {
    const receiver = { format: 'alertmanager', url: 'http://am.test:9093/base/' } as const
    const request = requestOf(receiver, notice([alert, resolved]))
    expect(request.url).toBe('http://am.test:9093/base/api/v2/alerts')
    const labels = {
      alertname: 'ReedbaseNoReadyCopy',
      severity: 'critical',
      cluster: 'prod',
      rule: 'noReadyCopy',
      subject: 'users',
    }
    expect(bodyOf(request)).toEqual([
      {
        labels,
        annotations: { summary: alert.summary, node: 'n2' },
        startsAt: '1970-01-01T00:00:01.000Z',
        endsAt: '1970-01-01T00:04:20.000Z',
      },
      expect.objectContaining({ labels, endsAt: '1970-01-01T00:00:30.000Z' }),
    ])
    expect(requestOf(receiver, notice([alert, resolved], 'n3')).body).toBe(request.body)
  })

  it('labels alerts about a single node with its name', () => {
    const receiver = { format: 'alertmanager', url: 'http://am.test' } as const
    const cpu = { ...alert, rule: 'cpu', subject: '', node: 'n1' }
    expect(bodyOf(requestOf(receiver, notice([cpu])))).toMatchObject([
      { labels: { rule: 'cpu', instance: 'n1' } },
    ])
  })

  it('triggers and resolves the same incident at PagerDuty', () => {
    const receiver = { format: 'pagerduty', url: 'https://KEY@pd.test/v2/enqueue' } as const
    const request = requestOf(receiver, notice([alert]))
    expect(request.url).toBe('https://pd.test/v2/enqueue')
    expect(request.headers).not.toHaveProperty('authorization')
    expect(bodyOf(request)).toMatchObject({
      routing_key: 'KEY',
      event_action: 'trigger',
      dedup_key: 'prod/noReadyCopy/users',
      payload: { summary: alert.summary, source: 'n2', severity: 'critical', group: 'prod' },
    })
    expect(bodyOf(requestOf(receiver, notice([resolved], 'n3')))).toMatchObject({
      event_action: 'resolve',
      dedup_key: 'prod/noReadyCopy/users',
    })
    const long = { ...alert, subject: 'x'.repeat(300), summary: 'y'.repeat(2_000) }
    const { dedup_key: key, payload } = bodyOf(requestOf(receiver, notice([long]))) as {
      dedup_key: string
      payload: { summary: string }
    }
    expect([key.length, payload.summary.length]).toEqual([64, 1_024])
  })
})
