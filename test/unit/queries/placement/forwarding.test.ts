import { describe, expect, it } from 'vitest'
import type { HedgingOptions } from '../../../../src/queries/routing/core/hedging.ts'
import { MeshError, type ErrorCode } from '../../../../src/base/errors.ts'
import type { QueryServiceDeps } from '../../../../src/queries/query-service.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
import { settle } from '../../../support/clock.ts'
import {
  answer,
  batch,
  from,
  overloaded,
  setUp as setUpNode,
  type Setup,
} from '../../../support/query-service.ts'

/** Peers that answer when the test says so. */
function setUp(hedging: Partial<HedgingOptions> = {}, more: Setup = { engine: null }) {
  const asked: string[] = []
  const sent: string[] = []
  const resorts: boolean[] = []
  const delivered: object[] = []
  const routes = new Map<string, { via: string }>()
  const outcomes: string[] = []
  const reported: object[] = []
  const aborted: string[] = []
  const pings: string[] = []
  /** Peers that answer no ping before they are resumed. */
  const hung = new Set<string>()
  const resumed = Promise.withResolvers<void>()
  const pingMs = new Map<string, number>()
  const settlers = new Map<
    string,
    { resolve: (response: QueryResponse) => void; reject: (error: MeshError) => void }
  >()
  const deps: Partial<QueryServiceDeps> = {
    latencyTo: () => 1,
    ping: (peerId) => {
      pings.push(peerId)
      if (hung.has(peerId)) return resumed.promise
      return new Promise((resolve) => {
        clock.setTimer(pingMs.get(peerId) ?? 0, () => {
          resolve(null)
        })
      })
    },
    routeTo: (peerId) => routes.get(peerId) ?? null,
    onDelivered: (peerId, traffic) => {
      delivered.push({ peerId, ...traffic })
    },
    onDispatch: (peerId) => {
      asked.push(peerId)
    },
    onOutcome: (peerId, { outcome, firstRowMs, ...attempt }) => {
      outcomes.push(`${peerId} ${outcome} ${firstRowMs}`)
      reported.push({ peerId, outcome, ...attempt })
    },
    forward: (peerId, { finalPeerId, lastResort }, { signal }) =>
      new Promise((resolve, reject) => {
        resorts.push(lastResort)
        sent.push(finalPeerId === '' ? peerId : `${finalPeerId} via ${peerId}`)
        settlers.set(peerId, { resolve, reject })
        signal.addEventListener('abort', () => {
          aborted.push(peerId)
          reject(signal.reason as MeshError)
        })
      }),
  }
  const peers: Array<{ peerId: string; role: 'primary' }> = []
  const node = setUpNode({ peers, hedging, deps, ...more })
  const { clock, service } = node
  const along = async ({
    chain = ['a', 'b', 'c'],
    request = {} as Partial<QueryRequest>,
    signal = new AbortController().signal,
  } = {}) => {
    peers.splice(0, Infinity, ...chain.map((peerId) => ({ peerId, role: 'primary' as const })))
    const response = await node.ask(request, signal)
    const { executedBy, failedAttempts: failed, reason } = response.route!
    return { peerId: executedBy.peerId, failed, isHedge: reason.includes('was slow'), response }
  }
  const at = (peerId: string) => {
    const settler = settlers.get(peerId)
    if (settler === undefined) throw new Error(`${peerId} was not asked`)
    return {
      answers: () => {
        settler.resolve(answer(from([batch(peerId)])))
      },
      fails: (code: ErrorCode, details: MeshError['details'] = { started: 'no' }) => {
        settler.reject(new MeshError(code, code, { details }))
      },
    }
  }
  return {
    clock,
    asked,
    sent,
    resorts,
    delivered,
    routes,
    outcomes,
    reported,
    aborted,
    pings,
    hung,
    resumed,
    pingMs,
    service,
    node,
    along,
    at,
  }
}

describe('a peer that hangs', () => {
  it('is left by a read within a second, and avoided until it answers', async () => {
    const { clock, asked, aborted, hung, resumed, service, along, at } = setUp()
    hung.add('a')
    const outcome = along()
    await settle()
    await clock.pass(999)
    expect(asked).toEqual(['a', 'b'])
    at('b').answers()
    expect(await outcome).toMatchObject({
      peerId: 'b',
      isHedge: false,
      failed: [{ peerId: 'a', message: 'a does not answer pings' }],
    })
    expect(aborted).toEqual(['a'])
    const second = along()
    await settle()
    expect(asked).toEqual(['a', 'b', 'b'])
    at('b').answers()
    await second
    resumed.resolve()
    await settle()
    void along()
    await settle()
    expect(asked).toEqual(['a', 'b', 'b', 'a'])
    expect(service.counters).toMatchObject({ silences: 1, hedges: 0 })
  })

  it('may still answer first', async () => {
    const { clock, asked, hung, along, at } = setUp()
    hung.add('a')
    const outcome = along()
    await settle()
    await clock.pass(999)
    expect(asked).toEqual(['a', 'b'])
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', failed: [] })
  })

  it('is waited for when there is no other', async () => {
    const { clock, asked, hung, along, at } = setUp()
    hung.add('a')
    const waiting = along({ chain: ['a'] })
    await settle()
    await clock.pass(5_000)
    expect(asked).toEqual(['a'])
    at('a').answers()
    expect(await waiting).toMatchObject({ peerId: 'a', failed: [] })
  })

  it('is left for the local copy', async () => {
    const { clock, hung, along } = setUp({}, { local: overloaded })
    hung.add('a')
    const staying = along({ chain: ['a'] })
    await settle()
    await clock.pass(999)
    expect(await staying).toMatchObject({ peerId: 'self', failed: [{ peerId: 'a' }] })
  })

  it('does not keep a read from the third peer, after the second has refused', async () => {
    const { clock, asked, hung, along, at } = setUp()
    hung.add('a')
    const outcome = along()
    await settle()
    await clock.pass(999)
    at('b').fails('ERR_OVERLOADED')
    await settle()
    expect(asked).toEqual(['a', 'b', 'c'])
    at('c').answers()
    expect(await outcome).toMatchObject({ peerId: 'c' })
  })

  it('keeps its writes', async () => {
    const { clock, asked, pings, hung, along } = setUp()
    hung.add('a')
    void along({ request: { sql: 'INSERT', access: 'write' } })
    await settle()
    await clock.pass(5_000)
    expect([asked, pings]).toEqual([['a'], []])
  })
})

describe('a peer with a slow query', () => {
  it('keeps it while it answers pings', async () => {
    const { clock, asked, pings, along, at } = setUp()
    const outcome = along()
    await settle()
    await clock.pass(9_000)
    expect(asked).toEqual(['a'])
    expect(pings.length).toBeGreaterThan(10)
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', failed: [] })
    const { length } = pings
    await clock.pass(9_000)
    expect(pings).toHaveLength(length)
  })

  it('is given more time once it has answered pings late', async () => {
    const { clock, asked, pingMs, along, at } = setUp()
    pingMs.set('a', 1_000)
    const first = along()
    await settle()
    await clock.pass(5_000)
    expect(asked).toEqual(['a', 'b'])
    at('a').answers()
    await first
    const second = along()
    await settle()
    await clock.pass(5_000)
    expect(asked).toEqual(['a', 'b', 'a'])
    at('a').answers()
    await second
  })
})

describe('hedged reads', () => {
  it('sends no second request while hedging is off', async () => {
    const { clock, asked, along, at } = setUp()
    const outcome = along()
    await settle()
    await clock.pass(9_000)
    await settle()
    expect(asked).toEqual(['a'])
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', isHedge: false })
  })

  it('asks the next peer when the first is slow, and cancels the slower one', async () => {
    const { clock, asked, outcomes, aborted, service, along, at } = setUp({ afterMs: 100 })
    const outcome = along()
    await settle()
    clock.advance(99)
    await settle()
    expect(asked).toEqual(['a'])
    clock.advance(1)
    await settle()
    expect(asked).toEqual(['a', 'b'])
    clock.advance(20)
    at('b').answers()
    expect(await outcome).toMatchObject({
      peerId: 'b',
      isHedge: true,
      failed: [],
    })
    await settle()
    expect(aborted).toEqual(['a'])
    expect(outcomes).toEqual(['b answered 20', 'a cancelled 120'])
    expect(service.counters).toMatchObject({ hedges: 1, hedgesWon: 1, failovers: 0 })
  })

  it('keeps the first attempt, which may still win', async () => {
    const { clock, aborted, service, along, at } = setUp({ afterMs: 100 })
    const outcome = along()
    await settle()
    clock.advance(100)
    await settle()
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', isHedge: false })
    expect(aborted).toEqual(['b'])
    expect(service.counters).toMatchObject({ hedges: 1, hedgesWon: 0 })
  })

  it('waits for the other attempt when one fails, and then fails over', async () => {
    const { clock, asked, along, at } = setUp({ afterMs: 100 })
    const outcome = along()
    await settle()
    clock.advance(100)
    await settle()
    at('a').fails('ERR_OVERLOADED')
    await settle()
    expect(asked).toEqual(['a', 'b'])
    at('b').fails('ERR_DRAINING')
    await settle()
    expect(asked).toEqual(['a', 'b', 'c'])
    at('c').answers()
    expect(await outcome).toMatchObject({
      peerId: 'c',
      failed: [
        { peerId: 'a', code: 'ERR_OVERLOADED' },
        { peerId: 'b', code: 'ERR_DRAINING' },
      ],
    })
  })

  it('blames the copy that has failed, and not the one that was asked last', async () => {
    const { clock, along, at, node } = setUp({ afterMs: 100 }, { engine: null, rescues: true })
    for (const peerId of ['a', 'b', 'c'])
      node.setMember(peerId, [{ name: 'db', role: 'replica', engine: 'test' }])
    const outcome = along({ request: { hints: { consistency: 'eventual' } } })
    await settle()
    await clock.pass(100)
    at('a').fails('ERR_SQL', { kind: 'XX001' })
    await settle()
    at('b').answers()
    expect(await outcome).toMatchObject({ peerId: 'b' })
    const troubleAt = (peerId: string) =>
      node.readTimes.troubleAt(node.databases.get('db'), peerId, clock.nowMs())?.code
    expect([troubleAt('a'), troubleAt('b')]).toEqual(['damaged', undefined])
  })

  it('stays within its budget, and counts the refused ones', async () => {
    const { clock, asked, service, along, at } = setUp({ afterMs: 100, requestRatio: 0 })
    for (const peer of ['first', 'second']) {
      const outcome = along({ chain: [peer, `${peer} hedge`] })
      await settle()
      clock.advance(100)
      await settle()
      at(peer).answers()
      await outcome
    }
    expect(asked).toEqual(['first', 'first hedge', 'second'])
    expect(service.counters).toMatchObject({ hedges: 1, hedgesThrottled: 1 })
  })

  it.each(['write', 'unknown'] as const)(
    'never sends a query twice that may write (%s)',
    async (access) => {
      const { clock, asked, along, at } = setUp({ afterMs: 100 })
      const outcome = along({ request: { sql: 'INSERT', access } })
      await settle()
      clock.advance(5_000)
      await settle()
      expect(asked).toEqual(['a'])
      at('a').answers()
      await outcome
    },
  )

  it('cancels all attempts when the caller cancels', async () => {
    const { clock, aborted, along } = setUp({ afterMs: 100 })
    const caller = new AbortController()
    const outcome = along({ signal: caller.signal })
    await settle()
    clock.advance(100)
    await settle()
    caller.abort(new MeshError('ERR_QUERY_CANCELLED', 'gone'))
    await expect(outcome).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(aborted.sort()).toEqual(['a', 'b'])
  })

  it('leaves no timer behind', async () => {
    const { clock, along, at } = setUp({ afterMs: 100 })
    const outcome = along()
    await settle()
    at('a').answers()
    await outcome
    // The check for peers that hang looks once more.
    clock.advance(150)
    expect(clock.pending).toBe(0)
  })
})

describe('a query without a better node', () => {
  it('runs at an overloaded peer as a last resort', async () => {
    const { resorts, along, at } = setUp()
    for (const chain of [['a'], ['a', 'b']]) {
      const outcome = along({ chain })
      await settle()
      at('a').answers()
      await outcome
    }
    expect(resorts).toEqual([true, false])
  })
})

describe('a two-hop route', () => {
  it('sends the query to the relay, and attributes the outcome to the final node', async () => {
    const { sent, routes, outcomes, service, along, at } = setUp()
    routes.set('a', { via: 'r' })
    const outcome = along()
    await settle()
    expect(sent).toEqual(['a via r'])
    at('r').answers()
    expect(await outcome).toMatchObject({ peerId: 'a' })
    expect(outcomes).toEqual(['a answered 0'])
    expect(service.counters.twoHop).toBe(1)
  })
})

describe('feedback of an attempt', () => {
  it('contains time and size once the result has been read', async () => {
    const { clock, delivered, along, at } = setUp()
    const outcome = along()
    await settle()
    clock.advance(7)
    at('a').answers()
    const { response } = await outcome
    expect(delivered).toEqual([])
    clock.advance(3)
    for await (const batch of response.batches) expect(batch.rows).toBe(1)
    expect(delivered).toEqual([{ peerId: 'a', roundTripMs: 7, bytes: 1, durationMs: 10 }])
  })

  it.each([
    ['ERR_OVERLOADED', 'refused'],
    ['ERR_NOT_SERVING', 'refused'],
    ['ERR_PEER_UNREACHABLE', 'broken'],
    ['ERR_INTERNAL', 'broken'],
  ] as const)('%s is %s', async (code, expected) => {
    const { clock, outcomes, along, at } = setUp()
    const outcome = along({ chain: ['a'] })
    await settle()
    clock.advance(7)
    at('a').fails(code)
    await expect(outcome).rejects.toThrow(code)
    expect(outcomes).toEqual([`a ${expected} 7`])
  })

  it('counts an SQL error as a response', async () => {
    const { outcomes, along, at } = setUp()
    const outcome = along()
    await settle()
    at('a').fails('ERR_SQL')
    await expect(outcome).rejects.toMatchObject({ code: 'ERR_SQL' })
    expect(outcomes).toEqual(['a answered 0'])
  })

  it('names the database', async () => {
    const { reported, along, at } = setUp()
    const first = along({ chain: ['a'] })
    await settle()
    at('a').fails('ERR_SQL')
    await expect(first).rejects.toMatchObject({ code: 'ERR_SQL' })
    const second = along({ chain: ['b'], request: { database: 'users', access: 'write' } })
    await settle()
    at('b').answers()
    await second
    expect(reported).toEqual([
      { peerId: 'a', database: 'db', outcome: 'answered' },
      { peerId: 'b', database: 'users', outcome: 'answered' },
    ])
  })
})

describe('a node without a copy', () => {
  it('returns to a peer that refused for overload when no retries are left', async () => {
    const { asked, resorts, along, at } = setUp()
    const spend = async (): Promise<void> => {
      for (let query = 0; query < 10; query++) {
        const outcome = along({ chain: ['x', 'y'] }).catch(() => 'no retry is left')
        await settle()
        at('x').fails('ERR_DRAINING')
        await settle()
        at('y').answers()
        await outcome
      }
    }
    await spend()
    await spend()
    asked.length = 0
    resorts.length = 0
    const outcome = along()
    for (let refusal = 0; refusal < 3 && !resorts.includes(true); refusal++) {
      await settle()
      at(asked.at(-1) ?? '').fails('ERR_OVERLOADED')
      await settle()
    }
    expect(resorts.at(-1)).toBe(true)
    expect(asked.length).toBeLessThan(4)
    at(asked.at(-1) ?? '').answers()
    expect(await outcome).toMatchObject({ peerId: 'a' })
  })
})
