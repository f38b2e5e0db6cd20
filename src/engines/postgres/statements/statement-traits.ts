/** The facts that a transaction needs about a statement before running it. */
import type { StatementFacts } from './statement-facts.ts'

export interface StatementTraits {
  readonly savepoint: {
    readonly step: 'set' | 'release' | 'return'
    readonly name: string
  } | null
}

const STEPS = {
  TRANS_STMT_SAVEPOINT: 'set',
  TRANS_STMT_RELEASE: 'release',
  TRANS_STMT_ROLLBACK_TO: 'return',
} as const

export function traitsOf(facts: StatementFacts): StatementTraits {
  const { transactionStep, savepoint } = facts
  const step = STEPS[transactionStep as keyof typeof STEPS] as
    (typeof STEPS)[keyof typeof STEPS] | undefined
  return {
    savepoint: step === undefined || savepoint === null ? null : { step, name: savepoint },
  }
}

/** The savepoints of a transaction, oldest first. */
export class Savepoints {
  readonly #names: string[] = []

  get latest(): string | null {
    return this.#names.at(-1) ?? null
  }

  /** Records a savepoint step that the server has run. Names may repeat; the latest counts. */
  handle({ step, name }: NonNullable<StatementTraits['savepoint']>): void {
    if (step === 'set') this.#names.push(name)
    else this.#names.length = this.#names.lastIndexOf(name) + (step === 'release' ? 0 : 1)
  }
}
