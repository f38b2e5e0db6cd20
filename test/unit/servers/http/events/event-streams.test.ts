import type { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import {
  EVENT_BYTES_MAX,
  type EventBody,
  EventStreams,
  type Subscription,
} from '../../../../../src/servers/http/events/event-streams.ts'
import {
  EventFeed,
  FEED_ITEMS_MAX,
  FEED_QUERIES_PER_SECOND,
} from '../../../../../src/servers/http/events/event-feed.ts'
import { QueryRates } from '../../../../../src/servers/http/events/live-state.ts'
import type { EventView } from '../../../../../src/monitoring/events/views.ts'
import type { LiveStateView } from '../../../../../src/monitoring/live-views.ts'
import type { AlertView } from '../../../../../src/monitoring/alerts/views.ts'
import { turn } from '../../../../support/clock.ts'
import { fakeApp, type FakeNode, fakeNode, queryRecord } from '../fake-node.ts'

const event = (reason: string): EventView => ({
  type: 'quorum-lost',
  atWallMs: 1,
  reason,
  reachable: 1,
  known: 3,
  needed: 2,
})
const state: LiveStateView = {
  atWallMs: 1,
  from: 'x',
  members: [],
  distances: [],
  rates: { queriesPerSecond: 0, forwardedPerSecond: 0, failedPerSecond: 0 },
  alerts: [],
  partition: null,
  hasQuorum: true,
}

interface SentEvent {
  readonly event: string
  readonly id: string | undefined
  readonly data: unknown
}

/** Takes the text written so far out of the body. */
function read(body: Readable): string {
  return (body.read() as Buffer | null)?.toString('utf8') ?? ''
}

function parse(text: string): SentEvent[] {
  return text
    .split('\n\n')
    .filter((block) => block.includes('event: '))
    .map((block) => {
      const field = (name: string): string | undefined =>
        block
          .split('\n')
          .find((line) => line.startsWith(`${name}: `))
          ?.slice(name.length + 2)
      return {
        event: field('event') ?? '',
        id: field('id'),
        data: JSON.parse(field('data') ?? 'null') as unknown,
      }
    })
}

interface SetUp {
  readonly node: FakeNode
  readonly feed: EventFeed
  readonly streams: EventStreams
  live: LiveStateView
  open(given?: Partial<Subscription>): EventBody
}

function setUp(): SetUp {
  const node = fakeNode()
  const feed = new EventFeed(node.inspection)
  const fixture: SetUp = {
    node,
    feed,
    live: state,
    streams: new EventStreams({
      feed,
      clock: node.clock,
      log: node.log,
      live: { view: () => fixture.live },
    }),
    open: (given: Partial<Subscription> = {}) =>
      fixture.streams.open({
        withState: false,
        lastId: null,
        recent: 0,
        rights: null,
        isAdmitted: () => true,
        ...given,
      }),
  }
  return fixture
}

describe('an event stream', () => {
  it('sends new events with their name and id', () => {
    const { node, open } = setUp()
    node.report.handleEvent(event('before'))
    const body = open()
    node.report.handleEvent(event('after'))
    node.report.handleQuery(queryRecord(7))
    expect(parse(read(body))).toEqual([
      { event: 'mesh', id: expect.stringMatching(/^[a-z0-9]+-2$/) as string, data: event('after') },
    ])
    node.clock.advance(250)
    expect(parse(read(body))).toEqual([
      { event: 'query', id: expect.stringMatching(/-3$/) as string, data: queryRecord(7) },
    ])
  })

  it('resumes after the last event that the client received', () => {
    const { node, open } = setUp()
    for (const reason of ['one', 'two', 'three']) node.report.handleEvent(event(reason))
    const [first] = parse(read(open({ recent: 3 })))
    expect(
      parse(read(open({ lastId: first?.id ?? '' }))).map(({ data }) => (data as EventView).reason),
    ).toEqual(['two', 'three'])
    const [, , last] = parse(read(open({ recent: 3 })))
    expect(parse(read(open({ lastId: last?.id ?? '' })))).toEqual([])
  })

  it('reports lost events, also after a restart of the node', () => {
    const { node, open } = setUp()
    node.report.handleEvent(event('first'))
    const [first] = parse(read(open({ recent: 1 })))
    for (let index = 0; index <= FEED_ITEMS_MAX; index++)
      node.report.handleEvent(event(String(index)))
    const resumed = parse(read(open({ lastId: first?.id ?? '' })))
    expect(resumed[0]).toEqual({ event: 'lost', id: undefined, data: {} })
    expect(resumed).toHaveLength(1 + FEED_ITEMS_MAX)
    for (const lastId of [
      'elsewhere-5',
      '',
      'nonsense',
      `${(first?.id ?? '').split('-')[0] ?? ''}-999999`,
    ])
      expect(parse(read(open({ lastId })))).toEqual([{ event: 'lost', id: undefined, data: {} }])
  })

  it('starts with recent events on request', () => {
    const { node, open } = setUp()
    for (const reason of ['one', 'two', 'three']) node.report.handleEvent(event(reason))
    expect(parse(read(open({ recent: 2 }))).map(({ data }) => (data as EventView).reason)).toEqual([
      'two',
      'three',
    ])
  })

  it('sends the live state at once, then in each second in which it changed', () => {
    const fixture = setUp()
    const body = fixture.open({ withState: true })
    const without = fixture.open()
    expect(parse(read(body))).toEqual([{ event: 'state', id: undefined, data: state }])
    fixture.live = { ...state, atWallMs: 2 }
    fixture.node.clock.advance(1_000)
    expect(parse(read(body))).toEqual([])
    fixture.live = { ...state, atWallMs: 3, hasQuorum: false }
    fixture.node.clock.advance(1_000)
    expect(parse(read(body))).toEqual([
      { event: 'state', id: undefined, data: { ...state, atWallMs: 3, hasQuorum: false } },
    ])
    expect(parse(read(without))).toEqual([])
  })

  it('sends a heartbeat every 15 s', () => {
    const { node, open } = setUp()
    const body = open()
    expect(read(body)).toBe(': open\n\n')
    node.clock.advance(14_000)
    expect(read(body)).toBe('')
    node.clock.advance(1_000)
    expect(read(body)).toBe(': \n\n')
    node.clock.advance(15_000)
    expect(read(body)).toBe(': \n\n')
  })

  it('closes when its client reads too slowly, while others stay open', async () => {
    const { node, open } = setUp()
    const slow = open()
    const other = open()
    const failed = new Promise<Error>((resolve) => {
      slow.once('error', resolve)
    })
    const large = event('x'.repeat(1 << 20))
    for (let sent = 0; sent <= EVENT_BYTES_MAX / (1 << 20); sent++) {
      node.report.handleEvent(large)
      read(other)
    }
    expect((await failed).message).toContain('too slowly')
    expect(node.log.lines).toEqual(['warn Closed an event stream: its client reads too slowly'])
    node.report.handleEvent(event('small'))
    expect(parse(read(other))).toHaveLength(1)
  })

  it('leaves no timer behind when it closes', async () => {
    const { node, open } = setUp()
    const bodies = [open({ withState: true }), open()]
    expect(node.clock.pending).toBe(1)
    for (const body of bodies) body.destroy()
    await turn()
    expect(node.clock.pending).toBe(0)
  })

  it('sends a last event when the node closes', () => {
    const { streams, open } = setUp()
    const body = open()
    streams.close()
    expect(parse(read(body)).at(-1)).toEqual({ event: 'end', id: undefined, data: {} })
    expect(read(body)).toBe('')
  })
})

describe('the event feed', () => {
  it('limits the queries per second, and counts the skipped ones', () => {
    const { node, feed } = setUp()
    for (let index = 0; index < FEED_QUERIES_PER_SECOND + 23; index++)
      node.report.handleQuery(queryRecord(index))
    expect(feed.last(FEED_ITEMS_MAX)).toHaveLength(FEED_QUERIES_PER_SECOND)
    node.clock.advance(1_000)
    node.report.handleQuery(queryRecord(500))
    expect(feed.last(2).map(({ kind, data }) => [kind, kind === 'skipped' ? data : null])).toEqual([
      ['skipped', { queries: 23 }],
      ['query', null],
    ])
  })

  it('includes changes of alerts', async () => {
    const node = fakeNode()
    const alert: AlertView = {
      rule: 'cpu',
      severity: 'critical',
      subject: '',
      node: null,
      isDrill: false,
      state: 'firing',
      value: 95,
      threshold: 90,
      unit: '%',
      summary: 'busy',
      sinceWallMs: 0,
      firedAtWallMs: 1,
      resolvedAtWallMs: null,
    }
    const feed = new EventFeed(node.inspection)
    await feed.followAlerts(
      {
        list: () => [],
        changes: () =>
          (async function* () {
            yield alert
          })(),
      },
      new AbortController().signal,
    )
    expect(feed.last(5)).toEqual([expect.objectContaining({ kind: 'alert', data: alert })])
  })
})

describe('GET /api/v1/events', () => {
  it('returns a stream, or a list to clients that accept JSON', async () => {
    const node = fakeNode()
    const { app, close } = await fakeApp(node)
    node.report.handleEvent(event('kept'))
    const stream = app.inject({
      url: '/api/v1/events?state=1&recent=5',
      headers: { host: 'localhost', 'last-event-id': '' },
    })
    const list = await app.inject({
      url: '/api/v1/events',
      headers: { accept: 'application/json' },
    })
    expect(list.json()).toEqual({ events: [] })
    await turn()
    await close()
    const { headers, body } = await stream
    expect(headers).toMatchObject({
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    })
    expect(parse(body).map((sent) => sent.event)).toEqual(['mesh', 'state', 'end'])
  })
})

describe('HEAD /api/v1/events', () => {
  it('leaves no stream open', async () => {
    const node = fakeNode()
    const { app, close } = await fakeApp(node)
    const before = node.clock.pending
    expect((await app.inject({ method: 'HEAD', url: '/api/v1/events?state=1' })).statusCode).toBe(
      200,
    )
    await turn()
    expect(node.clock.pending).toBe(before)
    await close()
  })
})

describe('query rates', () => {
  it('count the queries of local clients over ten seconds', () => {
    const rates = new QueryRates()
    for (let second = 0; second < 10; second++) {
      rates.handleQuery(second * 1_000, queryRecord(1))
      rates.handleQuery(second * 1_000, queryRecord(2, { decision: 'forward' }))
      rates.handleQuery(second * 1_000, queryRecord(3, { outcome: 'error', decision: 'refused' }))
      rates.handleQuery(second * 1_000, queryRecord(4, { sentBy: 'far' }))
      rates.handleQuery(second * 1_000, queryRecord(5, { database: 'reedbase' }))
    }
    expect(rates.view(9_999)).toEqual({
      queriesPerSecond: 3,
      forwardedPerSecond: 1,
      failedPerSecond: 1,
    })
    expect(rates.view(14_000)).toEqual({
      queriesPerSecond: 1.5,
      forwardedPerSecond: 0.5,
      failedPerSecond: 0.5,
    })
    expect(rates.view(60_000)).toEqual({
      queriesPerSecond: 0,
      forwardedPerSecond: 0,
      failedPerSecond: 0,
    })
  })
})
