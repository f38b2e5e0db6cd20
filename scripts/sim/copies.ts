/** Runs followers and their source under many seeds, and prints the broken rules. */
import { runCopies } from '../../test/simulation/copies.ts'

/** Returns the exit code: 1 if a seed broke a rule. */
export function checkCopies(first: number, seeds: number): number {
  const sums = { seeds, failures: 0, switches: 0, refusals: 0 }
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      const { switches, refusals } = runCopies(seed)
      sums.switches += switches
      sums.refusals += refusals
    } catch (error) {
      sums.failures++
      process.stdout.write(`seed ${seed}: ${(error as Error).message}\n`)
    }
  }
  for (const [what, count] of Object.entries(sums))
    process.stdout.write(`${what.padEnd(32)}${count}\n`)
  return sums.failures > 0 ? 1 : 0
}
