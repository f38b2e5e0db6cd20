/** Runs replication under faults, and shows that the removal of each safeguard breaks a rule. */
import { runReplication } from './scenario.ts'
import { expect, it } from 'vitest'
import { firstBrokenRule, seedsOf } from '../processes/seeds.ts'
import { type Fault, FAULTS } from './faults.ts'
import { SAFEGUARDS } from './safeguards.ts'
import { runsOf, sampleOf } from '../../support/sweeps.ts'

it.each(seedsOf(runsOf(6)))('keeps its promises and recovers, with seed %i', async (seed) => {
  const { counts } = await runReplication(seed)
  expect(counts.writes).toBeGreaterThan(0)
})

it.each(sampleOf(Object.keys(FAULTS) as Fault[]))(
  'loses no write with sync=1 after: %s',
  async (fault) => {
    const plan = { policy: 'sync=1, failover=auto', faults: [fault], faultsMax: 2 } as const
    const { counts } = await runReplication(fault.length, plan)
    expect(counts.writes).toBeGreaterThan(0)
  },
)

it('replays a run from its seed', async () => {
  const plan = { faults: ['crash in a handover', 'failing disk in a takeover'] } as const
  const { trace } = await runReplication(1, plan)
  expect((await runReplication(1, plan)).trace).toEqual(trace)
})

it.each(sampleOf(SAFEGUARDS))('fails without $name', async ({ plan, rule, remove }) => {
  const restores = remove()
  const broken = await firstBrokenRule((seed) => runReplication(seed, plan)).finally(() => {
    for (const restore of restores) restore()
  })
  expect(broken.rule).toMatch(rule)
  // The same faults do no harm with the safeguard, unless the product has lost it.
  await runReplication(broken.seed, plan)
})
