/** Runs transactions across databases under many seeds, and prints the broken rules. */
import { runTwoPhase } from '../../test/simulation/two-phase/scenario.ts'

/** Returns the exit code: 1 if a seed broke a rule. */
export async function checkTransactions(first: number, seeds: number): Promise<number> {
  const sums = { seeds, failures: 0, committed: 0, rolledBack: 0, unanswered: 0, kills: 0 }
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      const figures = await runTwoPhase(seed)
      for (const name of ['committed', 'rolledBack', 'unanswered', 'kills'] as const)
        sums[name] += figures[name]
    } catch (error) {
      sums.failures++
      process.stdout.write(`seed ${seed}: ${(error as Error).message}\n`)
    }
  }
  for (const [what, count] of Object.entries(sums))
    process.stdout.write(`${what.padEnd(32)}${count}\n`)
  return sums.failures > 0 ? 1 : 0
}
