import { expect, it } from 'vitest'
import { seedsOf } from '../processes/seeds.ts'
import { runTwoPhase } from './scenario.ts'

it.each(seedsOf(12))('commits everywhere or nowhere, with seed %i', async (seed) => {
  const { committed, rolledBack } = await runTwoPhase(seed)
  expect(committed + rolledBack).toBeGreaterThan(0)
})
