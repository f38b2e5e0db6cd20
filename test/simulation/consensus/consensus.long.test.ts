/**
 * Runs a few seeds. `npm run sim -- consensus --seeds 10000` runs more, and `--seed N` repeats one.
 */
import { describe, expect, it } from 'vitest'
import { runScenario } from './scenario.ts'

const SEEDS = 200

describe('leases and values while hosts, disks and the network fail', () => {
  it(`are linearizable under ${SEEDS} seeds`, async () => {
    let operations = 0
    let elections = 0
    for (let seed = 1; seed <= SEEDS; seed++)
      try {
        const report = await runScenario(seed)
        operations += report.operations
        elections += report.terms
      } catch (error) {
        throw new Error(`npm run sim -- consensus --seed ${seed} repeats this`, { cause: error })
      }
    // The run proves nothing unless clients got answers and leaders failed.
    expect(operations).toBeGreaterThan(100 * SEEDS)
    expect(elections).toBeGreaterThan(1.5 * SEEDS)
  })
})
