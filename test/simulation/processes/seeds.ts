/** Chooses the seeds of a simulation. */
import { BrokenRule } from './cluster.ts'

/** The seeds of a simulation: 1 to `count`, or those in SIM_SEEDS, such as `17` or `1-5000`. */
export function seedsOf(count: number): number[] {
  const [first = 1, last = first] = (process.env['SIM_SEEDS'] ?? `1-${count}`)
    .split('-')
    .map(Number)
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}

/** Runs one seed after the other, and returns the first rule that breaks. */
export async function firstBrokenRule(
  run: (seed: number) => Promise<unknown>,
  seedsMax = 100,
): Promise<{ readonly seed: number; readonly rule: string }> {
  for (let seed = 1; seed <= seedsMax; seed++) {
    try {
      await run(seed)
    } catch (error) {
      if (error instanceof BrokenRule) return { seed, rule: error.rule }
      throw error
    }
  }
  throw new Error(`no rule breaks in ${seedsMax} seeds`)
}
