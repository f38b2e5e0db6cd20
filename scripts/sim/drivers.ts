/** Runs a simulation of the real drivers under many seeds, and prints the broken rules. */
import { BrokenRule } from '../../test/simulation/processes/cluster.ts'

type Run = (seed: number) => Promise<object>

/** Returns the exit code: 1 if a seed broke a rule. A single seed prints its whole trace. */
export async function checkDrivers(
  name: 'takeover' | 'transactions',
  first: number,
  seeds: number,
): Promise<number> {
  const run = await load(name)
  const sums = new Map<string, number>()
  let failures = 0
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      for (const [what, count] of Object.entries(await run(seed)))
        sums.set(what, (sums.get(what) ?? 0) + Number(count))
    } catch (error) {
      if (!(error instanceof BrokenRule)) throw error
      failures++
      if (seeds === 1) process.stdout.write(`${error.trace.join('\n')}\n`)
      process.stdout.write(`seed ${seed}: ${error.rule}\n`)
    }
  }
  for (const [what, count] of [...Object.entries({ seeds, failures }), ...sums])
    process.stdout.write(`${what.padEnd(32)}${count}\n`)
  return failures > 0 ? 1 : 0
}

/** The simulation of takeover replaces calls of `node:fs`, so it loads only on demand. */
async function load(name: 'takeover' | 'transactions'): Promise<Run> {
  if (name === 'transactions')
    return (await import('../../test/simulation/two-phase/scenario.ts')).runTwoPhase
  const { runReplication } = await import('../../test/simulation/replication/scenario.ts')
  return async (seed) => (await runReplication(seed)).counts
}
