import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { toRequest } from '../../../../src/client/request.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { entryOf } from '../../../../src/node/databases/database-routing.ts'
import { decide, READ, testRouter } from '../../../support/routing.ts'
import { parseRoutingOptions } from '../../../../src/queries/routing/core/options.ts'
import { GB_BYTES, type Prices } from '../../../../src/queries/routing/core/prices.ts'
import type {
  Decision,
  LocalView,
  PeerView,
  RouteRequest,
} from '../../../../src/queries/routing/core/types.ts'
import { forPeer } from '../../../../src/queries/routing/forwarded-hints.ts'
import { PriceRouting } from '../../../../src/queries/routing/price-routing.ts'
import { candidatePriceText } from '../../../../src/query-protocol/core/price-text.ts'
import { decodeRoute, encodeRoute } from '../../../../src/query-protocol/wire/routes.ts'
import type { RouteReport } from '../../../../src/query-protocol/wire/types.ts'
import { MeshSettings } from '../../../../src/postgres-protocol/settings/mesh-settings.ts'
import { readHints } from '../../../../src/sql/hint-comments.ts'
import { decodeHints, encodeHints, NO_HINTS, type RouteHints } from '../../../../src/sql/hints.ts'
import { feedback, peerView } from '../../../support/contracts/strategy.ts'

const prices = (perSecond: number | null, perGb: number | null = 0.02): Prices => ({
  perSecond,
  perGb,
  perGbTo: [],
})
const healthy: LocalView = {
  peerId: 'self',
  name: 'self',
  role: 'replica',
  ready: true,
  draining: false,
  overloaded: false,
  overloadReason: null,
  site: { datacenter: 'home', rack: '' },
  prices: prices(0.004),
  cpuPercent: 10,
  memoryPercent: 20,
  inFlight: 0,
  excessRatio: 0,
  lagMs: 0,
}
const absent: LocalView = { ...healthy, role: null, ready: false }
const near = peerView({ peerId: 'near', latencyMs: 5, site: healthy.site, prices: prices(0.004) })
const away = { datacenter: 'away', rack: '' }
const cheap = peerView({ peerId: 'cheap', latencyMs: 18, site: away, prices: prices(0.001) })
const options = parseRoutingOptions()

interface Asked {
  readonly local?: LocalView
  readonly peers?: readonly PeerView[]
  readonly hints?: Partial<RouteHints>
  readonly request?: Partial<RouteRequest>
  readonly sql?: string
  readonly nowMs?: number
}

class Router {
  readonly pricing = new PriceRouting(20, () => 80)
  readonly #random = createRandom(1)

  decide(asked: Asked = {}): { readonly usual: Decision; readonly priced: Decision } {
    const { local = absent, peers = [near, cheap], sql = 'SELECT 1', nowMs = 0 } = asked
    const request: RouteRequest = {
      database: 'users',
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: { ...NO_HINTS, ...asked.hints },
      ...asked.request,
    }
    const random = this.#random
    const input = { nowMs, request, local, peers: () => peers, random, options, explain: true }
    const usual = decide(input)
    const statement = { database: 'users', sql, parameters: [], access: request.access }
    const visited = request.forwarded ? ['entry'] : []
    const { router, clock } = testRouter({ local, peers, pricing: this.pricing })
    clock.advance(nowMs)
    const routed = { ...READ, ...statement, visited, explain: true }
    const question = { request: routed, hints: request.hints, tables: [], random }
    return { usual, priced: router.plan(question, local) }
  }

  target(asked: Asked = {}): string | undefined {
    const { priced } = this.decide(asked)
    return priced.kind === 'forward' ? priced.chain[0] : priced.kind
  }

  async run(sql: string, engineMs: number, bytes: number): Promise<void> {
    async function* result(): AsyncGenerator<{ bytes: Uint8Array; rows: number }> {
      yield await Promise.resolve({ bytes: new Uint8Array(bytes), rows: 1 })
    }
    const { batches } = this.pricing.learning({
      format: 'raw',
      header: new Uint8Array(0),
      route: reportOf(this.decide({ sql }).priced),
      batches: result(),
      trailer: () => ({ rows: 1, engineMs, load: null }),
    })
    for await (const batch of batches) expect(batch.bytes).toHaveLength(bytes)
  }
}

function reportOf({ explanation: { reason, strategy, candidates, price } }: Decision): RouteReport {
  return {
    decision: 'forward',
    executedBy: { peerId: 'cheap', name: 'cheap' },
    latencyMs: null,
    reason,
    strategy,
    failedAttempts: [],
    candidates,
    decisionUs: 0,
    ...(price && { price }),
  }
}

describe('a read that leaves its node', () => {
  it('goes to the cheapest copy, with the usual one as its fallback', () => {
    const { priced } = new Router().decide()
    expect(priced).toMatchObject({ kind: 'forward', chain: ['cheap', 'near'], ifNobody: null })
    expect(priced.explanation.reason).toContain('cheap is cheaper than near and within 20 ms')
  })

  it('is decided as before if nobody states a price', () => {
    const [local, ...peers] = [absent, near, cheap].map((node) => ({ ...node, prices: undefined }))
    const { usual, priced } = new Router().decide({ local, peers } as Asked)
    expect(priced).toMatchObject({
      ...usual,
      level: 'latest',
      explanation: { reason: usual.explanation.reason },
    })
    expect(priced.explanation.price).toBeUndefined()
  })

  it('measures the bound from the nearest copy; hints override the database, and 0 is off', () => {
    const router = new Router()
    router.pricing.setWishes('users', { withinMs: 12 })
    expect(router.target()).toBe('near')
    expect(router.target({ hints: { withinMs: 13 } })).toBe('cheap')
    expect(router.decide({ hints: { withinMs: 0 } }).priced.explanation.price).toBeUndefined()
  })

  it.each<[string, Partial<PeerView>, Partial<RouteHints>?]>([
    ['overloaded', { overloaded: true }],
    ['degraded', { status: 'degraded' }],
    ['ejected', { feedback: feedback({ ejectedForMs: 1_000 }) }],
    ['without a load report', { loadAgeMs: null }],
    ['not measured', { latencyMs: null }],
    ['without its primary', { isOrphaned: true }],
    ['busy with queries from here', { inFlightFromHere: 2 }],
    ['busy with queries of other nodes', { inFlightThere: 8 }],
    [
      'about to be overloaded',
      { expected: { cpuPercent: 90, lowPercent: 85, highPercent: 95, overloaded: true } },
    ],
    ['without a price', { prices: undefined }],
    ['too stale', { lagMs: 9_000 }, { maxStalenessMs: 100 }],
    ['in another zone', {}, { zone: 'home' }],
    ['not the copy of the session', {}, { stickTo: 'near' }],
  ])('passes over a cheap copy that is %s', (_name, change, hints = {}) => {
    const peers = [
      { ...near, lagMs: 0 },
      { ...cheap, ...change },
    ]
    expect(new Router().target({ peers, hints })).toBe('near')
  })

  it('says why it did not go to a cheaper copy that is near enough', () => {
    const { priced } = new Router().decide({ peers: [near, { ...cheap, inFlightFromHere: 2 }] })
    expect(priced.explanation.reason).toContain('; cheap is cheaper, but busy or still warming up')
  })

  it('is placed by the time and size that its kind of statement had', async () => {
    const router = new Router()
    await router.run('SELECT * FROM big WHERE id > 1', 10, 8 << 20)
    await router.run('SELECT sum(x) FROM big WHERE id > 1', 2_000, 100)
    expect(router.target({ sql: 'select * from big where id > 2' })).toBe('near')
    const { price } = router.decide({ sql: 'SELECT sum(x) FROM big WHERE id > 2' }).priced
      .explanation
    const expectedCost = 2 * 0.001 + (0.02 * 100) / GB_BYTES
    expect(price?.expectedCost).toBeCloseTo(expectedCost, 12)
    expect(price?.expectedSaving).toBeCloseTo(2 * 0.004 - expectedCost, 12)
  })

  it('tells repeated statements of one shape apart', async () => {
    const router = new Router()
    const [few, many] = ['FROM big LIMIT 1', 'FROM big LIMIT 1000000']
    for (let round = 0; round < 2; round++) {
      await router.run(few, 10, 100)
      await router.run(many, 10, 8 << 20)
    }
    expect([few, many].map((sql) => router.target({ sql }))).toEqual(['cheap', 'near'])
  })

  it('goes to a cheap copy ever less while its CPU nears the threshold, and returns', () => {
    const router = new Router()
    const shareAt = (nowMs: number, cpuPercent: number): number =>
      Array.from({ length: 200 }, () =>
        router.target({ nowMs, peers: [near, { ...cheap, cpuPercent }] }),
      ).filter((target) => target === 'cheap').length / 200
    expect(shareAt(0, 60)).toBe(1)
    expect(shareAt(20_000, 79)).toBeLessThan(0.7)
    expect(shareAt(80_000, 79)).toBeLessThan(0.2)
    expect(shareAt(120_000, 10)).toBe(1)
  })
})

describe('a healthy node', () => {
  it('keeps a read unless the query or the database asks for the cheapest', () => {
    const router = new Router()
    expect(router.target({ local: healthy })).toBe('local')
    expect(router.decide({ local: healthy, hints: { cheapest: true } }).priced).toMatchObject({
      chain: ['cheap'],
      ifNobody: 'local',
    })
    router.pricing.setWishes('users', { cheapest: true })
    expect(router.target({ local: healthy })).toBe('cheap')
  })

  it.each<[string, Asked]>([
    ['cheapest=off', { hints: { cheapest: false } }],
    ['local-only', { hints: { localOnly: true } }],
    ['a bound that is measured from here', { hints: { withinMs: 17 } }],
    ['a session that reads here', { hints: { stickTo: 'self' } }],
    ['a query of a peer', { request: { forwarded: true } }],
    ['a write', { request: { access: 'write' }, local: { ...healthy, role: 'primary' } }],
  ])('keeps %s', (_name, asked) => {
    const router = new Router()
    router.pricing.setWishes('users', { cheapest: true })
    expect(router.target({ local: healthy, ...asked })).toBe('local')
  })
})

describe('prices in explanations', () => {
  it('survive the wire, and say where a price is missing', () => {
    const peers = [near, cheap, peerView({ peerId: 'old', site: away })]
    const report = reportOf(new Router().decide({ peers }).priced)
    expect(decodeRoute(encodeRoute(report))).toEqual(report)
    expect(report.candidates.map(({ price }) => price && candidatePriceText(price))).toEqual(
      expect.arrayContaining([
        'expected cost 0.0000102 at 0.001 a second and 0.02 a GB',
        'expected cost 0.00004 at 0.004 a second and 0 a GB',
        'expected cost 0.0000402 at no price a second and no price a GB',
      ]),
    )
  })
})

describe('the wishes within and cheapest', () => {
  const wishes = { withinMs: 5, cheapest: true }

  it('come from hints, the library, PostgreSQL settings and the database', () => {
    expect(decodeHints('within=5ms, cheapest')).toEqual(wishes)
    expect(() => decodeHints('within=5')).toThrow('takes a duration')
    expect(encodeHints(toRequest('', { route: wishes }).hints)).toBe('within=5ms, cheapest')
    expect(new MeshSettings('a').hints('cheapest=off', '', '', '5ms', 'on')).toEqual(wishes)
    const users = { path: '/users.duckdb', within: '5ms', cheapest: 'true' }
    const { databases } = parseNodeOptions({ databases: { users } }, '/')
    expect(databases.map(({ price }) => price)).toEqual([wishes])
    expect(databases.map(entryOf)).toEqual([users])
  })

  it('do not reach peers, since the entry node has applied them', () => {
    const request = toRequest('/*+ rdb: cheapest */ SELECT 1', { route: 'within=5ms, zone=a' })
    const sent = forPeer(request, readHints(request.sql, request.hints))
    expect(encodeHints(readHints(sent.sql, sent.hints))).toBe('zone=a')
  })
})
