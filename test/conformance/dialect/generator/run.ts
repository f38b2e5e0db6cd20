/** Runs generated statements in rounds. Each has its own seed, language of names, and tables. */
import { Chance } from '../../differential/chance.ts'
import type { Judge, Verdict } from '../judge.ts'
import { inLanguage, LANGUAGES } from './languages.ts'
import { Statements } from './statements.ts'

const ROUND_STATEMENTS = 200
/** So many statements come between two of COPY. */
const COPY_STEPS = 20

/** Reports `count` verdicts, each with the seed whose first round replays it. */
export async function runGenerated(
  judge: Judge,
  { seed, count }: { readonly seed: number; readonly count: number },
  report: (verdict: Verdict, seed: number) => void,
): Promise<void> {
  for (let round = seed, left = count; left > 0; round++) {
    const statements = new Statements(new Chance(round))
    const language = LANGUAGES[round % LANGUAGES.length] ?? 'english'
    for (const sql of statements.setUp()) await judge.prepare(inLanguage(sql, language))
    for (let step = 0; step < ROUND_STATEMENTS && left > 0; step++) {
      const sql = step % COPY_STEPS === 0 ? statements.nextCopy() : statements.next()
      report(await judge.run(inLanguage(sql, language)), round)
      left--
      // Later statements would only repeat the difference.
      if (judge.hasOtherTables) break
    }
    for (const sql of statements.cleanUp()) await judge.prepare(inLanguage(sql, language))
  }
}
