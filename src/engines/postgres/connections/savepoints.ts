import type { SavepointStep } from '../statements/statement-facts.ts'

/** The savepoints of a transaction, oldest first. */
export class Savepoints {
  readonly #names: string[] = []

  get latest(): string | null {
    return this.#names.at(-1) ?? null
  }

  /** Records a savepoint step that the server has run. Names may repeat; the latest counts. */
  handle({ step, name }: SavepointStep): void {
    if (step === 'set') this.#names.push(name)
    else this.#names.length = this.#names.lastIndexOf(name) + (step === 'release' ? 0 : 1)
  }
}
