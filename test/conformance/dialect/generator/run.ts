/** Runs generated statements in rounds. Each round has its own seed and begins with new tables. */
import { Chance } from '../../differential/chance.ts'
import type { Judge, Verdict } from '../judge.ts'
import { Statements } from './statements.ts'

const ROUND_STATEMENTS = 200

/** Reports `count` verdicts, each with the seed whose first round replays it. */
export async function runGenerated(
  judge: Judge,
  { seed, count }: { readonly seed: number; readonly count: number },
  report: (verdict: Verdict, seed: number) => void,
): Promise<void> {
  for (let round = seed, left = count; left > 0; round++) {
    const statements = new Statements(new Chance(round))
    for (const sql of statements.setUp()) await judge.prepare(sql)
    for (let step = 0; step < ROUND_STATEMENTS && left > 0; step++) {
      report(await judge.run(statements.next()), round)
      left--
      // Later statements would only repeat the difference.
      if (judge.hasOtherTables) break
    }
  }
}
