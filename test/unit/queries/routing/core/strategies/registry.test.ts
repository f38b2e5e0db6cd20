import { describe, expect, it } from 'vitest'
import { parseRoutingOptions } from '../../../../../../src/queries/routing/core/options.ts'
import { nearest } from '../../../../../../src/queries/routing/core/strategies/nearest.ts'
import {
  createStrategy,
  StrategySet,
} from '../../../../../../src/queries/routing/core/strategies/registry.ts'
import { STRATEGY_NAMES } from '../../../../../../src/query-protocol/core/strategy-names.ts'
import type { RoutingStrategy } from '../../../../../../src/queries/routing/core/strategies/strategy.ts'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import { peerView } from '../../../../../support/contracts/strategy.ts'

const peers = ['a', 'b', 'c'].map((peerId) => peerView({ peerId }))

function first(strategy: RoutingStrategy): number | undefined {
  return strategy.rank(peers, {
    nowMs: 0,
    site: { datacenter: '', rack: '' },
    options: parseRoutingOptions(),
    random: createRandom(1),
    places: 1,
  }).order[0]
}

describe('createStrategy', () => {
  it('creates each strategy by name', () => {
    for (const name of STRATEGY_NAMES) expect(createStrategy(name).name).toBe(name)
  })

  it.each(['fastest', '', 'toString', '__proto__'])(
    'refuses %j and lists the known names',
    (name) => {
      expect(() => createStrategy(name)).toThrow(
        expect.objectContaining({
          code: 'ERR_OPTION_INVALID',
          nextStep: expect.stringContaining('peak-ewma'),
        }),
      )
      expect(() => new StrategySet().get(name)).toThrow(
        expect.objectContaining({ code: 'ERR_OPTION_INVALID' }),
      )
    },
  )

  it('creates independent cursors', () => {
    expect([createStrategy('round-robin'), createStrategy('round-robin')].map(first)).toEqual([
      0, 0,
    ])
  })
})

describe('strategy set', () => {
  it('keeps the cursor of a strategy', () => {
    const set = new StrategySet()
    expect([0, 1, 2, 3].map(() => first(set.get('round-robin')))).toEqual([0, 1, 2, 0])
  })

  it('adds custom strategies, which may replace built-in ones', () => {
    const last: RoutingStrategy = {
      name: 'last',
      score: nearest.score,
      rank: (candidates, context) => ({
        ...nearest.rank(candidates, context),
        order: [candidates.length - 1],
      }),
    }
    const set = new StrategySet({ custom: { last: () => last, 'round-robin': () => last } })
    expect(first(set.get('last'))).toBe(2)
    expect(first(set.get('round-robin'))).toBe(2)
    expect(set.get('nearest')).toBe(nearest)
    expect(set.names).toHaveLength(STRATEGY_NAMES.length + 1)
  })
})
