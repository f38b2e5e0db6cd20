import { describe, expect, it } from 'vitest'
import { Hedging, type HedgingOptions } from '../../../../src/queries/routing/core/hedging.ts'
import { RetryBudget } from '../../../../src/queries/routing/core/retry-budget.ts'
import { MeshError, type ErrorCode } from '../../../../src/base/errors.ts'
import {
  type ForwardInput,
  Forwarding,
  type ForwardingDeps,
} from '../../../../src/queries/placement/forwarding.ts'
import type { EngineBatch } from '../../../../src/query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { request } from '../../../support/query-plane.ts'
import { askPeer, type PeerAttemptDeps } from '../../../../src/queries/placement/peer-attempt.ts'

async function* one(text: string): AsyncGenerator<EngineBatch, void, void> {
  yield { bytes: Buffer.from(text), rows: 1 }
}

const answer = (text: string): QueryResponse => ({
  format: 'raw',
  header: Buffer.from('h'),
  route: null,
  batches: one(text),
  trailer: () => null,
})

/** Peers that answer when the test says so. */
function setUp(hedging: Partial<HedgingOptions> = {}) {
  const clock = new VirtualClock()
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
  const deps: ForwardingDeps & PeerAttemptDeps = {
    self: { peerId: 'self' },
    peerName: (peerId) => peerId,
    clock,
    retryBudget: new RetryBudget(),
    hedging: new Hedging(hedging),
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
  const forwarding = new Forwarding(deps)
  const along = (input: Partial<ForwardInput<ReturnType<typeof request>, QueryResponse>> = {}) =>
    forwarding.along({
      ask: (...attempt) => askPeer(deps, ...attempt),
      chain: ['a', 'b', 'c'],
      request: request({ access: 'read' }),
      signal: new AbortController().signal,
      deadlineMs: 10_000,
      asksAgain: false,
      hasNoBetter: false,
      mayStay: false,
      ...input,
    })
  const at = (peerId: string) => {
    const settler = settlers.get(peerId)
    if (settler === undefined) throw new Error(`${peerId} was not asked`)
    return {
      answers: () => {
        settler.resolve(answer(peerId))
      },
      fails: (code: ErrorCode, started: 'no' | 'unknown' = 'no', message: string = code) => {
        settler.reject(new MeshError(code, message, { details: { started } }))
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
    forwarding,
    along,
    at,
  }
}

describe('a peer that hangs', () => {
  it('is left by a read within a second, and avoided until it answers', async () => {
    const { clock, asked, aborted, hung, resumed, forwarding, along, at } = setUp()
    hung.add('a')
    const outcome = along()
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
    expect(asked).toEqual(['a', 'b', 'b', 'a'])
    expect(forwarding.counters).toMatchObject({ silences: 1, hedges: 0 })
  })

  it('may still answer first', async () => {
    const { clock, asked, hung, along, at } = setUp()
    hung.add('a')
    const outcome = along()
    await clock.pass(999)
    expect(asked).toEqual(['a', 'b'])
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', failed: [] })
  })

  it('is waited for when there is no other, unless the query can run here', async () => {
    const { clock, asked, hung, along, at } = setUp()
    hung.add('a')
    const staying = along({ chain: ['a'], mayStay: true })
    await clock.pass(999)
    expect(await staying).toMatchObject({ kind: 'exhausted', failed: [{ peerId: 'a' }] })
    const waiting = along({ chain: ['a'] })
    await clock.pass(5_000)
    expect(asked).toEqual(['a', 'a'])
    at('a').answers()
    expect(await waiting).toMatchObject({ peerId: 'a', failed: [] })
  })

  it('keeps its writes', async () => {
    const { clock, asked, pings, hung, along } = setUp()
    hung.add('a')
    void along({ request: request({ access: 'write' }) })
    await clock.pass(5_000)
    expect([asked, pings]).toEqual([['a'], []])
  })
})

describe('a peer with a slow query', () => {
  it('keeps it while it answers pings', async () => {
    const { clock, asked, pings, along, at } = setUp()
    const outcome = along()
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
    await clock.pass(5_000)
    expect(asked).toEqual(['a', 'b'])
    at('a').answers()
    await first
    const second = along()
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
    await clock.pass(9_000)
    await settle()
    expect(asked).toEqual(['a'])
    at('a').answers()
    expect(await outcome).toMatchObject({ kind: 'answered', peerId: 'a', isHedge: false })
  })

  it('asks the next peer when the first is slow, and cancels the slower one', async () => {
    const { clock, asked, outcomes, aborted, forwarding, along, at } = setUp({ afterMs: 100 })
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
      kind: 'answered',
      peerId: 'b',
      isHedge: true,
      failed: [],
    })
    await settle()
    expect(aborted).toEqual(['a'])
    expect(outcomes).toEqual(['b answered 20', 'a cancelled 120'])
    expect(forwarding.counters).toMatchObject({ hedges: 1, hedgesWon: 1, failovers: 0 })
  })

  it('keeps the first attempt, which may still win', async () => {
    const { clock, aborted, forwarding, along, at } = setUp({ afterMs: 100 })
    const outcome = along()
    await settle()
    clock.advance(100)
    await settle()
    at('a').answers()
    expect(await outcome).toMatchObject({ peerId: 'a', isHedge: false })
    expect(aborted).toEqual(['b'])
    expect(forwarding.counters).toMatchObject({ hedges: 1, hedgesWon: 0 })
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

  it('stays within its budget, and counts the refused ones', async () => {
    const { clock, asked, forwarding, along, at } = setUp({ afterMs: 100, requestRatio: 0 })
    for (const peer of ['first', 'second']) {
      const outcome = along({ chain: [peer, `${peer} hedge`] })
      await settle()
      clock.advance(100)
      await settle()
      at(peer).answers()
      await outcome
    }
    expect(asked).toEqual(['first', 'first hedge', 'second'])
    expect(forwarding.counters).toMatchObject({ hedges: 1, hedgesThrottled: 1 })
  })

  it.each(['write', 'unknown'] as const)(
    'never sends a query twice that may write (%s)',
    async (access) => {
      const { clock, asked, along, at } = setUp({ afterMs: 100 })
      const outcome = along({ request: request({ access }) })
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
    for (const hasNoBetter of [true, false]) {
      const outcome = along({ chain: ['a'], hasNoBetter })
      await settle()
      at('a').answers()
      await outcome
    }
    expect(resorts).toEqual([true, false])
  })
})

describe('a two-hop route', () => {
  it('sends the query to the relay, and attributes the outcome to the final node', async () => {
    const { sent, routes, outcomes, forwarding, along, at } = setUp()
    routes.set('a', { via: 'r' })
    const outcome = along()
    await settle()
    expect(sent).toEqual(['a via r'])
    at('r').answers()
    expect(await outcome).toMatchObject({ kind: 'answered', peerId: 'a' })
    expect(outcomes).toEqual(['a answered 0'])
    expect(forwarding.counters.twoHop).toBe(1)
  })
})

describe('feedback of an attempt', () => {
  it('contains time and size once the result has been read', async () => {
    const { clock, delivered, along, at } = setUp()
    const outcome = along()
    await settle()
    clock.advance(7)
    at('a').answers()
    const { response } = (await outcome) as { response: QueryResponse }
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
    expect(await outcome).toMatchObject({ kind: 'exhausted' })
    expect(outcomes).toEqual([`a ${expected} 7`])
  })

  it('takes a strict query from a released peer to the next, whose refusal is final', async () => {
    const { asked, along, at } = setUp()
    const outcome = along({ request: request({ access: 'read', hints: { strict: true } }) })
    await settle()
    at('a').fails('ERR_OPTION_INVALID', 'no', '"strict" is no hint')
    await settle()
    at('b').fails('ERR_TABLE_FILE', 'unknown')
    await expect(outcome).rejects.toMatchObject({ code: 'ERR_TABLE_FILE' })
    expect(asked).toEqual(['a', 'b'])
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
    const second = along({ chain: ['b'], request: request({ database: 'users', access: 'write' }) })
    await settle()
    at('b').answers()
    await second
    expect(reported).toEqual([
      { peerId: 'a', database: 'd', outcome: 'answered' },
      { peerId: 'b', database: 'users', outcome: 'answered' },
    ])
  })
})

describe('a node without a copy', () => {
  it('returns to a peer that refused for overload when no retries are left', async () => {
    const { asked, resorts, along, at } = setUp()
    const spend = async (): Promise<void> => {
      for (let query = 0; query < 10; query++) {
        const outcome = along({ chain: ['x', 'y'] })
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
    const outcome = along({ asksAgain: true })
    for (let refusal = 0; refusal < 3 && !resorts.includes(true); refusal++) {
      await settle()
      at(asked.at(-1) ?? '').fails('ERR_OVERLOADED')
      await settle()
    }
    expect(resorts.at(-1)).toBe(true)
    expect(asked.length).toBeLessThan(4)
    at(asked.at(-1) ?? '').answers()
    expect(await outcome).toMatchObject({ kind: 'answered' })
  })
})
