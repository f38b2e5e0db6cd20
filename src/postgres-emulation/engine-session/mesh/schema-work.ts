/** Changes tables and defers foreign keys within one transaction of the engine. */
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { MeshError } from '../../../base/errors.ts'
import { columnsMark, isStaleMark } from '../../../sql/column-marks.ts'
import { sqlString } from '../../../sql/quoting.ts'
import {
  type EngineObjects,
  type ListedObjects,
  objectsQuery,
  outlineQuery,
  readObjects,
  textRows,
} from '../../catalog/engine-objects.ts'
import { ownSchemaOf, qualifyOwnSchema } from '../../dialect/own-schema.ts'
import { type Fields, findAll, listOf, unwrap } from '../../dialect/syntax/syntax-tree.ts'
import { cannotRebuild, Draft, type Hold, type Step } from '../../dialect/schema/draft.ts'
import {
  checkKey,
  DEFERRED,
  DEFERS,
  foreignKeysOf,
  type Trigger,
  userTriggersQuery,
  VIOLATIONS,
} from '../../../sql/schema/foreign-keys.ts'
import { targetOf } from '../../dialect/schema/source.ts'
import { qualified, type Table } from '../../../sql/schema/table.ts'
import { readTables } from '../../dialect/schema/tables.ts'
import {
  namedTables,
  type SchemaChange,
  type SchemaStatement,
  translate,
} from '../../dialect/schema/translate.ts'
import { checkVacated } from '../../dialect/schema/views.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'

const RESTART_STAYS = 'RESTART takes effect at once in DuckDB, and a rollback does not undo it'

export interface SchemaWorkDeps {
  /** Runs a statement in the transaction. */
  readonly run: (sql: string) => Promise<QueryResponse>
  /** Runs a query on the primary's newest committed state, and returns its rows. */
  readonly readCommitted: (sql: string) => Promise<ListedObjects>
  /** Guesses whether the database has deferrable foreign keys. The engine checks the guess. */
  readonly mayDefer: () => Promise<boolean>
  readonly noteDeferring: (mayDefer: boolean) => void
}

interface NotedSum {
  readonly sum: string
  /** Whether the transaction had changed no rows at all, so that a difference is another's. */
  readonly isExact: boolean
}

export class SchemaWork {
  readonly #deps: SchemaWorkDeps
  /** Tables that no other transaction has changed since this one began, or can change now. */
  readonly #held = new Set<string>()
  /** Checksums of tables from before the transaction updated them, for a later hold. */
  readonly #sums = new Map<string, NotedSum>()
  /** Targets of updates, as written, that have been looked up for `#sums`. */
  readonly #updated = new Set<string>()
  /** New names of tables. The committed state does not know such a table, although it has rows. */
  readonly #renamed = new Set<unknown>()
  readonly #vacated: Draft['vacated'] = []
  /** Triggers wait until a write or the commit needs them. The key is the statement to drop one. */
  readonly #waiting = new Map<string, Trigger>()
  /** The triggers to create anew before the commit, by the statement that drops each. */
  readonly #narrowed = new Map<string, string>()
  /** Whether the next statement must confirm that the database has no deferrable keys. */
  #isGuessing = false
  /** The list of tables after the latest change; null if it must be read. */
  #listed: EngineObjects['tables'] | null = null
  #ownSchema: string | null = null
  /** Whether there are deferrable keys after the latest change; null before the first. */
  #mayDefer: boolean | null = null
  #hasChangedTables = false
  #hasChangedRows = false
  #hasUpdated = false
  /** Whether the transaction has rows in `DEFERRED`; null until it first changes rows. */
  #isDeferring: boolean | null = null

  constructor(deps: SchemaWorkDeps) {
    this.#deps = deps
  }

  /** Whether the transaction sees other tables than the rest of the mesh does. */
  get hasChangedTables(): boolean {
    return this.#hasChangedTables
  }

  /** Records a change of tables that the engine runs as it is. */
  handleChange(): void {
    this.#listed = null
    this.#hasChangedTables = true
  }

  /** Prepares for a statement that changes rows. @throws MeshError */
  async beforeWrite(sql: string): Promise<void> {
    if (this.#hasChangedTables && /^\s*update\b/i.test(sql)) await this.#noteSum(sql)
    if (!/^\s*(?:insert|update|delete)\b/i.test(sql)) this.#listed = null
    this.#hasChangedRows = true
    this.#hasUpdated ||= /\bupdate\b/i.test(sql)
    for (const { create, drop, narrowed } of this.#waiting.values()) {
      await this.#rows(create)
      if (narrowed !== null) this.#narrowed.set(drop, narrowed)
    }
    this.#waiting.clear()
    if (this.#isDeferring !== null) return
    this.#isDeferring = false
    const mayDefer = this.#mayDefer ?? (await this.#deps.mayDefer())
    const isGuess = this.#mayDefer === null
    this.#isGuessing = isGuess && !mayDefer
    try {
      if (mayDefer) await this.#defer([DEFERS.declared], isGuess ? deferredMark(true) : '')
    } catch (error) {
      if (!isStaleMark(error)) throw error
      this.#deps.noteDeferring(false)
    }
  }

  /** Sends a statement of the client. `dispatch` appends the mark to it. @throws MeshError */
  async send(dispatch: (mark: string) => Promise<QueryResponse>): Promise<QueryResponse> {
    if (!this.#isGuessing) return await dispatch('')
    try {
      const response = await dispatch(deferredMark(false))
      this.#isGuessing = false
      return response
    } catch (error) {
      if (!isStaleMark(error) || error.details['relation'] !== DEFERRED) throw error
      this.#deps.noteDeferring(true)
      await this.#defer([DEFERS.declared])
      return await dispatch('')
    }
  }

  /** Finishes the triggers, and checks views and deferred keys. @throws MeshError, SessionError */
  async beforeCommit(): Promise<void> {
    for (const name of this.#vacated) checkVacated(new Draft(await this.#outline()), name)
    for (const statement of [...this.#narrowed].flat()) await this.#rows(statement)
    for (const { create, narrowed } of this.#waiting.values()) await this.#rows(narrowed ?? create)
    if (this.#isDeferring !== true) return
    await this.#checkDeferred(null)
    await this.#rows(`DELETE FROM ${DEFERRED}`)
  }

  /**
   * Runs a statement, and returns its warnings. `isLast` says that the commit follows it.
   * @throws MeshError, SessionError
   */
  async change(statement: SchemaStatement, isLast: boolean): Promise<readonly string[]> {
    if (statement.kind === 'ConstraintsSetStmt') {
      await this.#setConstraints(statement.fields)
      return []
    }
    // A stored violation names its key, which the statement may rename.
    if (this.#isDeferring === true) await this.#checkDeferred(null)
    else this.#isDeferring = null
    if (statement.kind === 'RenameStmt') this.#renamed.add(statement.fields['newname'])
    const { steps, warnings, tables, listed, vacated } = await this.#translate(statement)
    this.#vacated.push(...vacated)
    this.#isGuessing = false
    this.#hasChangedTables = true
    this.#mayDefer = hasDeferrableKeys(tables)
    for (const step of steps) await this.#take(step, isLast)
    this.#listed = listed
    const restarts = findAll(statement.fields, 'DefElem').some(
      ({ defname }) => defname === 'restart',
    )
    return restarts && !isLast ? [...warnings, RESTART_STAYS] : warnings
  }

  /** Lists columns and constraints only for the tables that the statement turns out to need. */
  async #translate(statement: SchemaStatement): Promise<SchemaChange> {
    const outline = await this.#outline()
    let resolved: SchemaStatement | undefined
    for (const names = namedTables(statement, outline); ;) {
      const query = objectsQuery(['columns', 'constraints'], names)
      const { columns, constraints } = readObjects(names.length > 0 ? await this.#rows(query) : [])
      const detailed = new Set([...names, ...columns.map((each) => String(each['table_name']))])
      const objects = { ...outline, columns, constraints, detailed }
      resolved ??= (await statement.resolve?.(objects)) ?? statement
      const change = translate(resolved, objects, this.#hasUpdated)
      const { missing, rebuilt } = change
      names.push(...missing)
      if (missing.length > 0) continue
      if (!outline.hasTriggers || rebuilt.length === 0) return change
      const [triggered] = (await this.#rows(userTriggersQuery(rebuilt))).flat()
      if (triggered !== undefined) throw cannotRebuild(triggered)
      return change
    }
  }

  async #take(step: Step, isLast: boolean): Promise<void> {
    if (typeof step === 'string') {
      this.#narrowed.delete(step)
      if (!this.#waiting.delete(step)) await this.#rows(step)
    } else if ('create' in step) this.#waiting.set(step.drop, step)
    else if (step.alter === null) this.#held.add(qualified(step.table))
    else if (this.#held.has(qualified(step.table)) || (isLast && !step.isNeeded))
      await this.#rows(step.alter)
    else await this.#hold(step, step.alter)
  }

  /** Lets a migration update a table and rebuild it later. Other transactions skip this scan. */
  async #noteSum(update: string): Promise<void> {
    const target = targetOf(update)
    if (target === null || this.#updated.has(String(target))) return
    this.#updated.add(String(target))
    const draft = new Draft(await this.#outline())
    const table = draft.find(draft.dottedName(target))
    if (table === undefined) return
    const name = qualified(table)
    if (!this.#held.has(name) && !this.#sums.has(name))
      this.#sums.set(name, {
        sum: String(await this.#rows(checksumOf(name))),
        isExact: !this.#hasChangedRows,
      })
  }

  /** Compares the rows that the transaction sees with the committed ones, once those are final. */
  async #hold({ table, isNeeded }: Hold, alter: string): Promise<void> {
    const { readCommitted } = this.#deps
    const name = qualified(table)
    const sum = checksumOf(name)
    const isRenamed = this.#renamed.has(table.name)
    const noted = isRenamed ? undefined : this.#sums.get(name)
    const seen = noted?.sum ?? String(await this.#rows(sum))
    await this.#rows(alter)
    const isNew = async (): Promise<boolean> => {
      const committed = readObjects(await readCommitted(objectsQuery(['tables'], [table.name])))
      return !readTables(committed).some((each) => qualified(each) === name)
    }
    const committedSum = await readCommitted(qualifyOwnSchema(sum, this.#ownSchema)).catch(
      async (error: unknown) => {
        if (error instanceof MeshError && error.code === 'ERR_SQL' && (await isNew())) return null
        throw error
      },
    )
    const isSame = seen === String(committedSum) || (!isRenamed && (await isNew()))
    if (isSame) this.#held.add(name)
    else if (isNeeded)
      throw changedMeanwhile(
        table.name,
        isRenamed || (noted?.isExact !== true && this.#hasChangedRows),
      )
  }

  async #setConstraints(fields: Fields): Promise<void> {
    const names = listOf(fields['constraints']).map((each) => String(unwrap(each)[1]['relname']))
    if (!hasDeferrableKeys(readTables(await this.#outline()))) return
    if (this.#isDeferring !== true) await this.#defer([DEFERS.declared])
    if (fields['deferred'] === true)
      return await this.#defer(names.length > 0 ? names : [DEFERS.all])
    await this.#checkDeferred(names.length > 0 ? names : null)
    await this.#rows(`DELETE FROM ${DEFERRED}${whereNamed(names.length > 0 ? names : null)}`)
  }

  async #defer(names: readonly string[], mark = ''): Promise<void> {
    const rows = names.map((name) => `(${sqlString(name)})`)
    await this.#rows(`INSERT INTO ${DEFERRED} VALUES ${rows.join(', ')}${mark}`)
    this.#isGuessing = false
    this.#isDeferring = true
  }

  /** Checks the keys again that were violated on the way; null stands for all names. */
  async #checkDeferred(names: readonly string[] | null): Promise<void> {
    const rows = await this.#rows(`DELETE FROM ${VIOLATIONS}${whereNamed(names)} RETURNING name`)
    if (rows.length === 0) return
    const violated = new Set(rows.flat())
    for (const key of foreignKeysOf(readTables(await this.#outline())))
      if (violated.has(key.constraint.name)) await this.#rows(checkKey(key))
  }

  async #outline(): Promise<EngineObjects> {
    const objects = readObjects(await this.#rows(outlineQuery(this.#listed === null)))
    this.#ownSchema = ownSchemaOf(objects)
    return { ...objects, tables: this.#listed ?? objects.tables, detailed: new Set() }
  }

  async #rows(sql: string): Promise<ListedObjects> {
    return await textRows(await this.#deps.run(qualifyOwnSchema(sql, this.#ownSchema)))
  }
}

function deferredMark(exists: boolean): string {
  return `\n${columnsMark({ kind: 'exists', relation: DEFERRED, digest: String(exists) })}`
}

function checksumOf(table: string): string {
  return `SELECT count(*), sum(hash(row(*COLUMNS(*))))::VARCHAR FROM ${table}`
}

function hasDeferrableKeys(tables: readonly Table[]): boolean {
  return foreignKeysOf(tables).some(
    ({ reference }) => reference.isDeferrable && reference.keptBy === 'triggers',
  )
}

function whereNamed(names: readonly string[] | null): string {
  return names === null ? '' : ` WHERE name IN (${names.map(sqlString).join(', ')})`
}

function changedMeanwhile(table: string, mayBeOwn: boolean): SessionError {
  return mayBeOwn
    ? new SessionError(
        '0A000',
        `DuckDB cannot alter table "${table}" after its rows or its name changed`,
        {
          hint: 'Commit that change first, and alter the table in the next transaction.',
        },
      )
    : new SessionError('40001', `another transaction has changed the rows of table "${table}"`, {
        hint: 'Run the transaction again.',
      })
}
