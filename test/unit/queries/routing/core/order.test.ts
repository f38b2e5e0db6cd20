/** The default strategy has one ordering, in which penalties, prices and troubles all count. */
import { describe, expect, it } from 'vitest'
import { firstOf } from '../../../../../src/queries/routing/core/plan-route.ts'
import { PriceRouting } from '../../../../../src/queries/routing/price-routing.ts'
import { NO_HINTS } from '../../../../../src/sql/hints.ts'
import { feedback, peerView } from '../../../../support/contracts/strategy.ts'
import { GATEWAY, READ, type Surroundings, testRouter } from '../../../../support/routing.ts'

const primary = peerView({ peerId: 'primary', role: 'primary', latencyMs: 0.2 })
const near = peerView({ peerId: 'near', role: 'replica', latencyMs: 0.2 })
const far = peerView({ peerId: 'far', role: 'replica', latencyMs: 4 })

function firstAmong(peers: Surroundings['peers'], more: Partial<Surroundings> = {}, left = {}) {
  const { local = GATEWAY } = more
  const { router } = testRouter({ local, peers, ...more })
  return firstOf(
    router.plan({ request: READ, hints: NO_HINTS, tables: [], ...left }, local),
    'self',
  )
}

describe("a peer's penalty", () => {
  const refusing = { ...near, feedback: feedback({ penaltyMs: 500 }) }

  it('sends reads to another replica', () => {
    expect([firstAmong([near, far]), firstAmong([refusing, far])]).toEqual(['near', 'far'])
  })

  it('does not keep them at the primary', () => {
    expect(firstAmong([primary, refusing])).toBe('near')
  })
})

it('equal prices leave the choice to the estimate', () => {
  const prices = { perSecond: 0.004, perGb: 0.02, perGbTo: [] }
  const peers = [primary, { ...near, lagMs: 300 }, far].map((peer) => ({ ...peer, prices }))
  const priced = { local: { ...GATEWAY, prices }, pricing: new PriceRouting(20, () => 80) }
  expect(firstAmong(peers, priced)).toBe('primary')
})

describe('a sick copy', () => {
  const trouble = { code: 'damaged' } as const
  const sickHere = { local: { ...GATEWAY, role: 'replica', ready: true, trouble } } as const

  it('gives its reads to a replica rather than to the primary', () => {
    expect(firstAmong([primary, near], sickHere)).toBe('near')
  })

  it('comes after a far one, and answers when no other is left', () => {
    expect(firstAmong([{ ...near, trouble }, far])).toBe('far')
    expect([firstAmong([{ ...near, trouble }]), firstAmong([], sickHere)]).toEqual(['near', 'self'])
  })

  it('does not get back the read that has left it', () => {
    expect(firstAmong([near, far], {}, { left: [{ peerId: 'near', code: 'overdue' }] })).toBe('far')
  })
})

describe('a short read at an overloaded copy', () => {
  const local = {
    ...GATEWAY,
    role: 'replica',
    ready: true,
    overloaded: true,
    excessRatio: 1,
  } as const
  const distant = { ...far, latencyMs: 40 }

  it('leaves for a near peer, but stays if it is answered before it could reach the peer', () => {
    const firstFor = (peer: typeof near, costMs: number) =>
      firstAmong([peer], { local }, { costMs })
    expect([firstFor(near, 1), firstFor(distant, 1), firstFor(distant, 20)]).toEqual([
      'near',
      'self',
      'far',
    ])
  })
})
