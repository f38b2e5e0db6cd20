/**
 * Bounds a translation, which holds the node's thread. Each `*, *` doubles the columns of a query,
 * so the length of a statement says little about its work. Wide tables and files raise the bounds.
 */
import { MeshError } from '../../../base/errors.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'

/** PostgreSQL allows 1,664 columns. */
const COLUMNS = { start: 20_000, forEachStored: 4 }
/** A step writes one column or one expression. Each character of the statement allows one more. */
const STEPS = { start: 300_000, forEachStored: 10 }
const COMPARISONS_IN_STEP = 64
/** No data file has more columns. */
const STORED_MAX = 100_000

export class WorkLimits {
  readonly #characters: number
  /** The number of columns of the widest table or view that the statement reads. */
  #stored = 0
  #steps = 0

  constructor(characters: number) {
    this.#characters = characters
  }

  allowForStored(columns: number): void {
    this.#stored = Math.max(this.#stored, Math.min(columns, STORED_MAX))
  }

  /** @throws SessionError */
  checkWidth(columns: number): void {
    const max = COLUMNS.start + COLUMNS.forEachStored * this.#stored
    if (columns > max)
      throw new SessionError('54011', `target lists can have at most ${max} entries`, {
        hint: 'Name the columns that you need in place of *.',
      })
  }

  /** @throws MeshError ERR_QUERY_TOO_LARGE, upon which the planner does without a translation */
  spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > STEPS.start + STEPS.forEachStored * this.#stored + this.#characters)
      throw new MeshError('ERR_QUERY_TOO_LARGE', 'the statement takes too long to translate')
  }

  /** Counts a search among so many names, or a copy of so many references. @throws as `spend` */
  search(items: number): void {
    this.spend(items / COMPARISONS_IN_STEP)
  }
}
