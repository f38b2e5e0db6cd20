/** The short form of `npm run bench -- layouts`, without the release. */
import { expect, it } from 'vitest'
import { layoutOf } from '../../scripts/bench/routing/layouts/layout.ts'
import { PLAIN_POLICIES } from '../../scripts/bench/routing/layouts/plain-policies.ts'
import { routerOf } from '../../scripts/bench/routing/layouts/router-policy.ts'
import { runLayout } from '../../scripts/bench/routing/layouts/run.ts'
import { runsOf } from '../support/sweeps.ts'

it('the router keeps up with the best plain policy on generated layouts', async () => {
  const router = await routerOf(process.cwd())
  const layouts = Array.from({ length: runsOf(20) }, (_, index) => {
    const layout = layoutOf(2 * index + 1)
    const plainMs = Object.values(PLAIN_POLICIES).map((policy) => runLayout(layout, policy).meanMs)
    return { seed: layout.seed, ratio: runLayout(layout, router).meanMs / Math.min(...plainMs) }
  })
  expect(layouts.filter(({ ratio }) => ratio > 1.5)).toEqual([])
  // The bench allows 10 of its 200 layouts over 1.15. Two of those are among these twenty.
  expect(layouts.filter(({ ratio }) => ratio > 1.15).length).toBeLessThanOrEqual(2)
})
