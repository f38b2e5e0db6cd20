/** Decides which statements of a write transaction the records must follow, and commits them. */
import { UNTRANSLATED_MARK } from '../../../sql/table-record.ts'
import type { EngineRequest } from '../../engine.ts'
import type { Query } from '../schema-version.ts'
import { readChangeTarget } from './change-target.ts'
import { FollowedChange, type FollowUp } from './followed-change.ts'
import { followComment } from './followed-comment.ts'
import { KeyTriggers } from './key-triggers.ts'
import { dropLeftInSchema, freeSequenceName } from './left-sequences.ts'
import { StoredSchema } from './stored-schema.ts'

export class ChangeFollower {
  readonly #query: Query
  readonly #triggers = new KeyTriggers()
  #database: string | null = null

  constructor(query: Query) {
    this.#query = query
  }

  /**
   * Call it before a statement that changes the schema. Returns null if nothing must follow it.
   * @param run runs a further change, after it has claimed its tables
   */
  async begin(
    { sql, dividesIntegers }: Pick<EngineRequest, 'sql' | 'dividesIntegers'>,
    run: (sql: string) => Promise<unknown>,
  ): Promise<FollowUp | null> {
    // The PostgreSQL port rebuilds a table by dropping it, and its sequences must outlive that.
    const isStepOfPort = dividesIntegers === true && !sql.includes(UNTRANSLATED_MARK)
    const target = isStepOfPort ? null : readChangeTarget(sql)
    if (target === null) return null
    this.#database ??= String(await this.#query('SELECT system.main.current_database()'))
    const stored = new StoredSchema(this.#database, this.#query, run)
    if (target.isComment) return await followComment(stored, target.path)
    if (target.isCreate) {
      const warnings = await freeSequenceName(stored, target)
      return { finish: () => Promise.resolve(warnings) }
    }
    if (target.kind === 'SCHEMA' && !target.isCascade) {
      await dropLeftInSchema(stored, target)
      return null
    }
    return await FollowedChange.begin(stored, this.#triggers, target)
  }

  /** Needs no further claims: it changes only triggers that the transaction has created. */
  async beforeCommit(): Promise<void> {
    if (this.#database === null) return
    await this.#triggers.beforeCommit(new StoredSchema(this.#database, this.#query, this.#query))
  }
}
