import { describe, expect, it } from 'vitest'
import { parseRoutingOptions } from '../../../../../../src/queries/routing/core/options.ts'
import { locality } from '../../../../../../src/queries/routing/core/strategies/locality.ts'
import type { PeerView } from '../../../../../../src/queries/routing/core/types.ts'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import { feedback, peerView, strategyContract } from '../../../../../support/contracts/strategy.ts'

strategyContract(() => locality, { isLoadAware: true })

const context = {
  nowMs: 0,
  site: { datacenter: 'north', rack: 'r1' },
  options: parseRoutingOptions(),
}
const sites = {
  rack: { datacenter: 'north', rack: 'r1' },
  datacenter: { datacenter: 'north', rack: 'r2' },
  elsewhere: { datacenter: 'south', rack: 'r1' },
} as const

function at(siteName: keyof typeof sites, fields: Partial<PeerView> = {}): PeerView {
  return peerView({
    peerId: siteName,
    site: sites[siteName],
    cpuPercent: 10,
    memoryPercent: 10,
    ...fields,
  })
}

/** The share of each candidate over many choices. */
function shares(
  peers: readonly PeerView[],
  here: Partial<typeof context> = {},
): Record<string, number> {
  const random = createRandom(4)
  const taken: Record<string, number> = Object.fromEntries(peers.map(({ peerId }) => [peerId, 0]))
  for (let i = 0; i < 10_000; i++) {
    const { peerId } = peers[
      locality.rank(peers, { ...context, ...here, random, places: 1 }).order[0] as number
    ] as PeerView
    taken[peerId] = (taken[peerId] as number) + 1 / 10_000
  }
  return taken
}

describe('locality', () => {
  it('stays in its rack while that has room', () => {
    expect(
      shares([
        at('elsewhere'),
        at('datacenter'),
        at('rack', { inFlightThere: 50, cpuPercent: 69 }),
      ]),
    ).toEqual({ rack: expect.closeTo(1), datacenter: 0, elsewhere: 0 })
  })

  it('stays in its datacenter when its rack is empty', () => {
    expect(shares([at('elsewhere'), at('datacenter')])).toEqual({
      datacenter: expect.closeTo(1),
      elsewhere: 0,
    })
  })

  it('forwards to the datacenter in proportion to the missing capacity of the rack', () => {
    // 15 % idle is half of the 30 % below which it begins to spill.
    const { rack, datacenter, elsewhere } = shares([
      at('rack', { cpuPercent: 85 }),
      at('datacenter'),
      at('elsewhere'),
    ])
    expect(rack).toBeGreaterThan(0.47)
    expect(rack).toBeLessThan(0.53)
    expect(datacenter).toBeCloseTo(1 - (rack ?? 0))
    expect(elsewhere).toBe(0)
  })

  it('weighs the idle share of a rack by capacity', () => {
    const full = at('rack', { peerId: 'full', cpuPercent: 100 })
    const { datacenter } = shares([
      full,
      at('rack', { peerId: 'idle', cpuPercent: 0, memoryPercent: 0, capacity: 3 }),
      at('datacenter'),
    ])
    expect(datacenter).toBe(0)
    expect(
      shares([
        { ...full, capacity: 100 },
        at('rack', { peerId: 'idle', cpuPercent: 0, memoryPercent: 0, capacity: 3 }),
        at('datacenter'),
      ])['datacenter'],
    ).toBeGreaterThan(0.85)
  })

  it('leaves the datacenter when that fills up, too', () => {
    const { rack, datacenter, elsewhere } = shares([
      at('rack', { cpuPercent: 100 }),
      at('datacenter', { memoryPercent: 85 }),
      at('elsewhere'),
    ])
    expect(rack).toBe(0)
    expect(datacenter).toBeGreaterThan(0.45)
    expect(elsewhere).toBeGreaterThan(0.45)
  })

  it('chooses the level with the most idle capacity when all fill up', () => {
    const { rack } = shares([
      at('rack', { cpuPercent: 99 }),
      at('datacenter', { cpuPercent: 100 }),
      at('elsewhere', { cpuPercent: 100 }),
    ])
    expect(rack).toBeCloseTo(1)
    expect(
      shares([
        at('rack', { cpuPercent: 100 }),
        at('datacenter', { cpuPercent: 100 }),
        at('elsewhere', { cpuPercent: 99 }),
      ])['elsewhere'],
    ).toBeCloseTo(1)
  })

  it('treats peers without a load report as full', () => {
    expect(shares([at('rack', { cpuPercent: null }), at('datacenter')])).toEqual({
      rack: 0,
      datacenter: expect.closeTo(1),
    })
  })

  it('ignores the capacity of cold peers', () => {
    const { rack } = shares([at('rack', { feedback: feedback({ warmth: 0.1 }) }), at('datacenter')])
    expect(rack).toBeGreaterThan(0.27)
    expect(rack).toBeLessThan(0.33)
  })

  it('has no preference when the local node has no location', () => {
    const { rack, elsewhere } = shares([at('rack'), at('elsewhere')], {
      site: { datacenter: '', rack: '' },
    })
    expect(rack).toBeGreaterThan(0.45)
    expect(elsewhere).toBeGreaterThan(0.45)
  })

  it('orders the fallbacks by distance, then by load', () => {
    const peers = [
      at('elsewhere'),
      at('rack', { peerId: 'busy', inFlightThere: 20 }),
      at('datacenter'),
      at('rack'),
    ]
    const { order } = locality.rank(peers, { ...context, random: createRandom(1), places: 4 })
    expect(order.map((index) => peers[index]?.peerId)).toEqual([
      'rack',
      'busy',
      'datacenter',
      'elsewhere',
    ])
  })
})
