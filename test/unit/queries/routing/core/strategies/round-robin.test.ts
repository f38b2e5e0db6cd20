import { describe, expect, it } from 'vitest'
import { parseRoutingOptions } from '../../../../../../src/queries/routing/core/options.ts'
import { createRoundRobin } from '../../../../../../src/queries/routing/core/strategies/round-robin.ts'
import type { PeerView } from '../../../../../../src/queries/routing/core/types.ts'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import { feedback, peerView, strategyContract } from '../../../../../support/contracts/strategy.ts'

strategyContract(() => createRoundRobin(), { isLoadAware: false })

const context = {
  nowMs: 0,
  site: { datacenter: '', rack: '' },
  options: parseRoutingOptions(),
  random: createRandom(1),
}

function peersOf(...names: readonly string[]): PeerView[] {
  return names.map((peerId) => peerView({ peerId }))
}

describe('round robin', () => {
  it('takes turns, with the next candidates as fallbacks', () => {
    const strategy = createRoundRobin()
    const peers = peersOf('a', 'b', 'c')
    expect(
      Array.from({ length: 5 }, () => strategy.rank(peers, { ...context, places: 3 }).order),
    ).toEqual([
      [0, 1, 2],
      [1, 2, 0],
      [2, 0, 1],
      [0, 1, 2],
      [1, 2, 0],
    ])
  })

  it('starts at a random candidate, so that nodes are not in step', () => {
    const peers = peersOf('a', 'b', 'c', 'd')
    const starts = new Set(
      Array.from(
        { length: 40 },
        (_, seed) =>
          createRoundRobin(createRandom(seed)).rank(peers, { ...context, places: 1 }).order[0],
      ),
    )
    expect(starts.size).toBe(4)
  })

  it('continues when candidates come and go', () => {
    const strategy = createRoundRobin()
    strategy.rank(peersOf('a', 'b', 'c'), { ...context, places: 1 })
    strategy.rank(peersOf('a', 'b', 'c'), { ...context, places: 1 })
    expect(strategy.rank(peersOf('a', 'b'), { ...context, places: 2 }).order).toEqual([0, 1])
    expect(strategy.rank(peersOf('a', 'b', 'c', 'd'), { ...context, places: 1 }).order).toEqual([1])
  })

  it('uses the number of turns to wait as score', () => {
    const strategy = createRoundRobin()
    const peers = peersOf('a', 'b', 'c')
    strategy.rank(peers, { ...context, places: 1 })
    for (let i = 0; i < 3; i++)
      expect(Array.from(strategy.score(peers, context))).toEqual([2, 0, 1])
  })

  it('gives the turn of a cold candidate to the next one', () => {
    const strategy = createRoundRobin()
    const peers = [
      peerView({ peerId: 'a' }),
      peerView({ peerId: 'new', feedback: feedback({ warmth: 0 }) }),
      peerView({ peerId: 'b' }),
      peerView({ peerId: 'c' }),
    ]
    expect(
      Array.from({ length: 6 }, () => strategy.rank(peers, { ...context, places: 1 }).order[0]),
    ).toEqual([0, 2, 3, 0, 2, 3])
  })
})
