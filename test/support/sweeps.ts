/**
 * Sizes the sweeps over many inputs. `npm test` runs a seeded tenth of each, and CI runs them whole
 * with `EVERY_TEST=1`.
 */
import { createRandom, randomInteger } from '../../src/base/core/random.ts'

const STEP = process.env['EVERY_TEST'] === '1' ? 1 : 10

/** Returns how many runs to make of a sweep over generated inputs. */
export function runsOf(wholeRuns: number): number {
  return Math.ceil(wholeRuns / STEP)
}

/** Returns the cases to run of a sweep over listed inputs: one of each ten in a row. */
export function sampleOf<T>(cases: readonly T[], seed = 1): T[] {
  const random = createRandom(seed)
  return Array.from({ length: runsOf(cases.length) }, (_, group) => {
    const first = group * STEP
    return cases[first + randomInteger(random, Math.min(STEP, cases.length - first))] as T
  })
}
