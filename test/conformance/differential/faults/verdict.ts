/** Compares what a client was told about each transaction with the rows that the server kept. */
import { CLOSED, NO_ANSWER } from '../connection.ts'
import type { LedgerStatement, Script } from './scripts.ts'

type Told = 'committed' | 'undone' | 'unknown'

const NOTHING_KEPT = 'ErrorResponse 40001'
const OUTCOME_UNKNOWN = 'ErrorResponse 08007'

/** Returns each statement's tag, or else the error or the end that came in its place. */
function outcomesOf(script: Script, answers: readonly string[][]): Map<LedgerStatement, string> {
  const outcomes = new Map<LedgerStatement, string>()
  for (const [index, { statements }] of script.requests.entries()) {
    const lines = answers[index] ?? []
    const tags = lines.filter((line) => line.startsWith('CommandComplete'))
    const error = lines.find((line) => line.startsWith('ErrorResponse'))
    // An error that ends the connection says nothing about a commit, unless it is 40001.
    const failure = lines.at(-1) === CLOSED && error !== NOTHING_KEPT ? CLOSED : error
    for (const [position, statement] of statements.entries()) {
      // An implicit transaction commits at the end of its request, so it can fail after its tag.
      const tag = statement.ends === 'implicit' ? (failure ?? tags[position]) : tags[position]
      outcomes.set(statement, tag ?? failure ?? NO_ANSWER)
    }
  }
  return outcomes
}

function toldOf(last: LedgerStatement, outcome: string): Told {
  if (last.ends === 'rollback' || outcome === 'CommandComplete ROLLBACK') return 'undone'
  if (outcome.startsWith('CommandComplete')) return 'committed'
  return outcome === CLOSED || outcome === OUTCOME_UNKNOWN ? 'unknown' : 'undone'
}

/** Returns the broken promise, or null. `mustCommit` is for runs in which nothing was lost. */
export function judge(
  script: Script,
  answers: readonly string[][],
  rows: readonly number[],
  mustCommit: boolean,
): string | null {
  const outcomes = outcomesOf(script, answers)
  if (answers.flat().includes(NO_ANSWER) || [...outcomes.values()].includes(NO_ANSWER))
    return 'a request got no answer'
  if (new Set(rows).size < rows.length) return 'a write was kept twice'
  for (const [last, outcome] of outcomes) {
    if (last.ends === undefined) continue
    const own = [...outcomes.keys()].filter(({ transaction }) => transaction === last.transaction)
    const whole = last.ends === 'rollback' ? [] : own.flatMap(({ keeps }) => keeps ?? [])
    const kept = rows.filter((row) => Math.floor(row / 10) === last.transaction)
    const isWhole = kept.join() === whole.join()
    const told = toldOf(last, outcome)
    const heardOfLoss = own.some((statement) => outcomes.get(statement) === NOTHING_KEPT)
    if (kept.length > 0 && !isWhole) return 'a part of a transaction was committed alone'
    if (kept.length > 0 && (told === 'undone' || heardOfLoss))
      return 'a transaction was kept, but reported as undone'
    if (told === 'committed' && !isWhole) return 'a transaction was lost, but reported as committed'
    if (mustCommit && last.ends !== 'rollback' && told !== 'committed')
      return 'a transaction failed although no connection was lost'
  }
  return null
}
