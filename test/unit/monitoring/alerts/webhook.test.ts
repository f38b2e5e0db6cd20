import { describe, expect, it } from 'vitest'
import { Webhook } from '../../../../src/monitoring/alerts/webhook.ts'
import type { AlertView } from '../../../../src/monitoring/alerts/views.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

const alert = (rule: string) => [{ rule, state: 'firing' } as AlertView]

function receiver(
  answer: (request: { readonly rule: string; readonly id: string }) => number | Response | Error,
) {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const got: Array<{ readonly rule: string; readonly id: string; readonly atMs: number }> = []
  const post = (async (_url: string, { body }: { readonly body: string }) => {
    const {
      alert: { rule },
      id,
    } = JSON.parse(body) as { alert: { rule: string }; id: string }
    got.push({ rule, id, atMs: clock.nowMs() })
    const outcome = answer({ rule, id })
    if (outcome instanceof Error) throw outcome
    return outcome instanceof Response ? outcome : new Response(null, { status: outcome })
  }) as unknown as typeof fetch
  return {
    clock,
    log,
    got,
    webhook: new Webhook({
      receiver: { format: 'json', url: 'http://127.0.0.1/hook' },
      node: { peerId: 'p', name: 'n' },
      cluster: 'c',
      clock,
      log,
      post,
    }),
  }
}

describe('Webhook', () => {
  it('posts in order, one at a time', async () => {
    const { webhook, got } = receiver(() => 204)
    for (const rule of ['a', 'b', 'c']) webhook.send(alert(rule))
    await settle()
    expect(got.map(({ rule }) => rule)).toEqual(['a', 'b', 'c'])
    expect(new Set(got.map(({ id }) => id)).size).toBe(3)
    expect(webhook.counters).toEqual({ delivered: 3, failures: 0, dropped: 0 })
  })

  it('retries with growing pauses and the same id, before later alerts', async () => {
    let refusals = 3
    const { webhook, got, clock, log } = receiver(() => (refusals-- > 0 ? 503 : 200))
    webhook.send(alert('a'))
    webhook.send(alert('b'))
    for (let second = 0; second < 10; second++) {
      await settle(5)
      clock.advance(1_000)
    }
    await settle()
    expect(got.map(({ rule, atMs }) => [rule, atMs])).toEqual([
      ['a', 0],
      ['a', 1_000],
      ['a', 3_000],
      ['a', 7_000],
      ['b', 7_000],
    ])
    expect(new Set(got.filter(({ rule }) => rule === 'a').map(({ id }) => id)).size).toBe(1)
    expect(log.lines).toEqual([
      'warn could not deliver an alert to the webhook at 127.0.0.1; retrying: HTTP status 503',
    ])
  })

  it('logs why a receiver refuses an alert, and goes on with the next one', async () => {
    const { webhook, got, log } = receiver(({ rule }) =>
      rule === 'a'
        ? new Response(`invalid\u001b[31m\n token ${'x'.repeat(10_000)}`, { status: 403 })
        : 200,
    )
    webhook.send(alert('a'))
    webhook.send(alert('b'))
    await settle()
    expect(got.map(({ rule }) => rule)).toEqual(['a', 'b'])
    expect(webhook.counters).toEqual({ delivered: 1, failures: 1, dropped: 1 })
    expect(log.lines).toEqual([
      expect.stringMatching(
        /^error the webhook at 127\.0\.0\.1 refused an alert \(HTTP status 403: invalid \[31m token x{280,290}\); check/,
      ),
    ])
  })

  it.each([408, 429])('repeats an alert after HTTP status %i', async (status) => {
    let refusals = 1
    const { webhook, got, clock } = receiver(() => (refusals-- > 0 ? status : 200))
    webhook.send(alert('a'))
    await settle()
    clock.advance(1_000)
    await settle()
    expect(got).toHaveLength(2)
  })

  it('drops alerts after an hour', async () => {
    const { webhook, clock, log } = receiver(() => new Error('refused'))
    webhook.send(alert('a'))
    for (let minute = 0; minute < 70; minute++) {
      await settle(5)
      clock.advance(60_000)
    }
    await settle()
    expect(webhook.waiting).toBe(0)
    expect(webhook.counters).toMatchObject({ delivered: 0, dropped: 1 })
    expect(log.lines.at(-1)).toContain('did not accept for an hour: refused')
  })

  it('keeps a limited number of the latest alerts', async () => {
    let isUp = false
    const { webhook, got, clock } = receiver(() => (isUp ? 200 : 500))
    for (let i = 0; i < 150; i++) webhook.send(alert(String(i)))
    expect(webhook.waiting).toBe(100)
    expect(webhook.counters.dropped).toBe(50)
    await settle()
    isUp = true
    clock.advance(10_000)
    await settle(500)
    expect(got.at(-1)?.rule).toBe('149')
    expect(webhook.waiting).toBe(0)
  })

  it('drops waiting alerts when it stops', async () => {
    const { webhook, clock } = receiver(() => 500)
    webhook.send(alert('a'))
    await settle()
    webhook.stop()
    webhook.send(alert('b'))
    expect([webhook.waiting, clock.pending]).toEqual([0, 0])
  })

  it.each([
    [{ 'retry-after': '4' }, 4_000],
    [
      { 'retry-after': 'Fri, 01 May 2026 10:00:07 GMT', date: 'Fri, 01 May 2026 10:00:00 GMT' },
      7_000,
    ],
    [{ 'retry-after': '99999999' }, 3_600_000],
    [{ 'retry-after': 'soon' }, 1_000],
  ])('waits as %j asks', async (headers, waitMs) => {
    const { webhook, got, clock } = receiver(() => new Response(null, { status: 429, headers }))
    webhook.send(alert('a'))
    await settle()
    clock.advance(waitMs - 1)
    webhook.send(alert('b'))
    expect(got).toHaveLength(1)
    clock.advance(1)
    expect(got).toHaveLength(2)
  })

  it('gives Slack every alert, in messages that fit, one a second', async () => {
    const clock = new VirtualClock()
    const messages: Array<{ readonly text: string; readonly atMs: number }> = []
    const webhook = new Webhook({
      receiver: { format: 'slack', url: 'http://127.0.0.1/hook' },
      node: { peerId: 'p', name: 'n' },
      cluster: 'c',
      clock,
      log: createRecordingLog(),
      post: (async (_url: string, { body }: { readonly body: string }) => {
        messages.push({ ...(JSON.parse(body) as { text: string }), atMs: clock.nowMs() })
        return new Response(null)
      }) as unknown as typeof fetch,
    })
    const names = Array.from({ length: 300 }, (_, at) => `shop_${at}`)
    for (const name of names) {
      const summary = `${name} ${'&'.repeat(name === 'shop_7' ? 2_000 : 40)}`
      webhook.send([{ state: 'firing', severity: 'critical', summary } as AlertView])
    }
    for (let second = 0; second < 30; second++) {
      await settle()
      clock.advance(1_000)
    }
    expect(messages.flatMap(({ text }) => text.match(/shop_\d+/g))).toEqual(names)
    expect(Math.max(...messages.map(({ text }) => text.length))).toBeLessThanOrEqual(4_000)
    expect(messages.map(({ atMs }) => atMs)).toEqual(messages.map((_, at) => at * 1_000))
  })
})
