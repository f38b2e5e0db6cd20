/** Counts verdicts, and writes them for a reader. */
import { rowEquality } from './compare.ts'
import { type Outcome, OUTCOMES, type Verdict } from './judge.ts'
import type { Answer, Row } from './session.ts'

const ANSWER_CHARACTERS_MAX = 400

/** Writes an answer without the rows that the other answer has too, unless it has all of them. */
function describeAnswer(answer: Answer | null, shared: (row: Row) => boolean): string {
  if (answer === null) return 'not sent'
  if (answer.code !== undefined) return `${answer.code} ${answer.message.split('\n')[0]}`
  const own = answer.rows.filter((row) => !shared(row))
  const names = answer.columns.map(({ name }) => name).join(', ')
  const rows = JSON.stringify(own.length > 0 ? own : answer.rows)
  const text = [...answer.warnings, `${answer.count ?? 0} rows (${names})`, rows].join(' ')
  return text.slice(0, ANSWER_CHARACTERS_MAX)
}

export function describeVerdict({ sql, outcome, difference, expected, actual }: Verdict): string {
  let [inActual, inExpected] = [(_: Row) => false, (_: Row) => false]
  if (expected.code === undefined && actual !== null && actual.code === undefined) {
    const isSame = rowEquality(expected, actual)
    inActual = (row) => actual.rows.some((other) => isSame(row, other))
    inExpected = (row) => expected.rows.some((other) => isSame(other, row))
  }
  return [
    `${outcome}${difference === undefined ? '' : ` (${difference})`}: ${sql.replace(/\(SELECT concat_ws.* AS one(.*)\) AS edge .*/s, '…$1')}`,
    `  PostgreSQL: ${describeAnswer(expected, inActual)}`,
    `  port:       ${describeAnswer(actual, inExpected)}`,
  ].join('\n')
}

export class Tally {
  readonly #counts = new Map<Outcome, number>()
  #otherTypes = 0

  add({ outcome, hasOtherTypes = false }: Verdict): void {
    this.#counts.set(outcome, this.count(outcome) + 1)
    if (hasOtherTypes) this.#otherTypes++
  }

  count(outcome: Outcome): number {
    return this.#counts.get(outcome) ?? 0
  }

  toString(): string {
    const counts = OUTCOMES.map((outcome) => `${this.count(outcome)} ${outcome}`)
    return `${counts.join(', ')}; ${this.#otherTypes} of the equal have other type ids`
  }
}
