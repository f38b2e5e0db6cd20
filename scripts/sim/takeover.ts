/** Runs the takeover of writes under many seeds, and prints the broken rules. */
import { runTakeover } from '../../test/simulation/takeover/scenario.ts'

/** Returns the exit code: 1 if a seed broke a rule. */
export function checkTakeover(first: number, seeds: number): number {
  const sums = new Map<string, number>()
  let failures = 0
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      for (const [what, count] of Object.entries(runTakeover(seed)))
        sums.set(what, (sums.get(what) ?? 0) + count)
    } catch (error) {
      failures++
      process.stdout.write(`seed ${seed}: ${(error as Error).message}\n`)
    }
  }
  for (const [what, count] of [...Object.entries({ seeds, failures }), ...sums])
    process.stdout.write(`${what.padEnd(32)}${count}\n`)
  return failures > 0 ? 1 : 0
}
