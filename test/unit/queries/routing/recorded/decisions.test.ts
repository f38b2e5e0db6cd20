/** Replays the decisions of 0.5.0 in which the estimate has no part. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { PriceRouting } from '../../../../../src/queries/routing/price-routing.ts'
import { CONNECTION, READ, testRouter } from '../../../../support/routing.ts'
import { lineOf, situation } from './situations.ts'

it('local-only and other strategies choose the same copies', () => {
  const recorded = readFileSync(new URL('0.5.0.txt', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const compared = recorded.filter((line, seed) => {
    const given = situation(seed)
    const { local, hints, isHot, isCheap, isSession } = given
    if (!hints.localOnly && hints.strategy === null) return false
    const { router, balance } = testRouter({ ...given, pricing: new PriceRouting(20, () => 80) })
    for (const [peerId, queue] of given.queues) Object.assign(balance.at(peerId), queue)
    const [request, costMs] = [isSession ? CONNECTION : READ, isCheap ? 0 : Infinity]
    const plan = router.plan({ request, hints, tables: [], isHot, costMs }, local)
    expect([seed, lineOf(plan)]).toEqual([seed, line])
    return true
  })
  expect(compared.length).toBeGreaterThan(200)
})
