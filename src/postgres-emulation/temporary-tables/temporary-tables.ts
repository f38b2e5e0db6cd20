/**
 * The temporary tables of one session. They are ordinary tables in a hidden schema, so they share
 * the database's transactions and copies. The session holds an advisory lock with the schema's
 * name. Losing that lock ends the session, and `sweeper.ts` drops each schema whose lock is free.
 */
import { randomBytes } from 'node:crypto'
import { refuseHiddenSchemas } from '../../sql/hidden-schemas.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import type { ListedObjects } from '../catalog/engine-objects.ts'
import type { Lock } from '../advisory-locks/core/lock-table.ts'
import { withClientPosition } from '../dialect/client-text.ts'
import { rewriteTemporary } from './rewrite.ts'

export interface TemporaryTablesDeps {
  /** Other engines keep temporary tables in their own way. */
  readonly isDuckDb: () => Promise<boolean>
  readonly lock: (lock: Lock) => Promise<unknown>
  readonly unlock: (lock: Lock) => Promise<void>
  /** Runs a statement, within the session's transaction if one is open. */
  readonly run: (sql: string) => Promise<ListedObjects>
  readonly isInTransaction: () => boolean
}

const MAY_CONCERN = /\bpg_temp|\btemp(?:orary)?\s+(?:table\b|\/\*|--)/i

export class TemporaryTables {
  readonly #deps: TemporaryTablesDeps
  #name = newName()
  #isLocked = false

  constructor(deps: TemporaryTablesDeps) {
    this.#deps = deps
  }

  /** Undefined until the session creates its first temporary table. */
  get schema(): string | undefined {
    return this.#isLocked ? this.#name : undefined
  }

  isOwn(schema: string): boolean {
    return schema === this.#name
  }

  /** Passes a client's statement on with the schema's real name. @throws MeshError, SessionError */
  async withSchema<T>(sql: string, use: (sql: string) => Promise<T>): Promise<T> {
    const { isDuckDb, lock, run } = this.#deps
    if (!MAY_CONCERN.test(sql)) return await use(sql)
    refuseHiddenSchemas(sql, (schema) => this.isOwn(schema))
    const { text, createsTable } = rewriteTemporary(sql, this.#name)
    if (!text.isChanged || (createsTable && !(await isDuckDb()))) return await use(sql)
    if (createsTable) {
      if (!this.#isLocked) await lock({ key: this.#name, isShared: false })
      this.#isLocked = true
      // A rollback may have undone the schema.
      await run(`CREATE SCHEMA IF NOT EXISTS ${this.#name}`)
    }
    try {
      return await use(text.toString())
    } catch (error) {
      if (createsTable) await this.releaseIfEmpty()
      throw withClientPosition(error, { originOf: text.origins() })
    }
  }

  /** Gives the lock up if no table is left, because it holds a handover back. Never rejects. */
  async releaseIfEmpty(): Promise<void> {
    if (!this.#isLocked || this.#deps.isInTransaction()) return
    // The client's statement has ended, so a failure here only keeps the lock.
    const tables = await this.#tables().catch(() => null)
    if (tables?.length === 0) await this.#release()
  }

  /** Removes all tables. Within a transaction, a rollback brings them back. @throws MeshError */
  async discard(): Promise<void> {
    if (!this.#isLocked) return
    if (!this.#deps.isInTransaction()) return await this.#release()
    for (const table of await this.#tables())
      await this.#deps.run(`DROP TABLE ${this.#name}.${sqlIdentifier(table)}`)
  }

  async #tables(): Promise<string[]> {
    const query = `SELECT table_name FROM duckdb_tables() WHERE schema_name = '${this.#name}'`
    return (await this.#deps.run(query)).flat()
  }

  /** Leaves the schema to the sweeper. Later tables get another one. */
  async #release(): Promise<void> {
    const key = this.#name
    this.#name = newName()
    this.#isLocked = false
    await this.#deps.unlock({ key, isShared: false })
  }
}

function newName(): string {
  return `pg_temp_${randomBytes(8).toString('hex')}`
}
