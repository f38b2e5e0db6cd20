import { checkAnswers } from './answers/compare.ts'
import { generateProgram } from './answers/programs.ts'
import type { Cluster } from './cluster.ts'
import { generateScript } from './faults/scripts.ts'
import { checkFaults } from './faults/sweep.ts'
import type { Finding } from './finding.ts'
import { checkTransactions } from './transactions/compare.ts'
import { generatePlay } from './transactions/plays.ts'

export interface CheckOptions {
  /** Features that the generator does not use. */
  readonly leftOut: ReadonlySet<string>
  readonly shrinks: boolean
}

type Check = (cluster: Cluster, seed: number, options: CheckOptions) => Promise<Finding | null>

export const FORMS: Readonly<Record<'answers' | 'faults' | 'transactions', Check>> = {
  answers: (cluster, seed, { leftOut, shrinks }) =>
    checkAnswers(cluster, generateProgram(seed, leftOut), shrinks),
  faults: (cluster, seed, { leftOut, shrinks }) =>
    checkFaults(cluster, generateScript(seed, leftOut), shrinks),
  transactions: (cluster, seed) => checkTransactions(cluster, generatePlay(seed)),
}
