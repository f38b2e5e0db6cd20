/** Replays the decisions that the router, prices and balance of 0.5.0 made together. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { PriceRouting } from '../../../../../src/queries/routing/price-routing.ts'
import { CONNECTION, READ, testRouter } from '../../../../support/routing.ts'
import { lineOf, situation } from './situations.ts'

it('only short reads that must ask a far, idle primary are planned otherwise', () => {
  const recorded = readFileSync(new URL('0.5.0.txt', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const changed = recorded.flatMap((line, seed) => {
    const given = situation(seed)
    const { local, peers, hints, isHot, isCheap, isSession } = given
    const { router, balance } = testRouter({ ...given, pricing: new PriceRouting(20, () => 80) })
    for (const [peerId, queue] of given.queues) Object.assign(balance.at(peerId), queue)
    const [request, costMs] = [isSession ? CONNECTION : READ, isCheap ? 0 : Infinity]
    const plan = router.plan({ request, hints, tables: [], isHot, costMs }, local)
    if (lineOf(plan) === line) return []
    expect([seed, lineOf(plan)[0], local.role, isCheap]).toEqual([seed, 'a', null, true])
    expect([plan.level, peers[0]?.cpuPercent]).toEqual(['latest', 10])
    expect(peers[0]?.latencyMs).toBeGreaterThan(1)
    return [plan.rule]
  })
  expect(new Set(changed)).toEqual(new Set(['question']))
})
