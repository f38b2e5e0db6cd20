/**
 * Asks DuckDB's binder for the columns of the tables and views that a statement names, and its
 * catalogue for the names of all objects.
 *
 * The sessions of a node share the answers. A statement carries marks by which the engine refuses
 * it if an answer was stale. Only a transaction that has changed tables keeps answers of its own.
 */
import type { Cache } from '../../base/core/cache.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import {
  cannotDescribe,
  columnsDigest,
  decodeDescription,
  definitionDigest,
  recordDigest,
  toDescription,
} from '../../query-protocol/description.ts'
import { readToEnd } from '../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import { columnsMark, columnsQuery } from '../../sql/column-marks.ts'
import { NAMES_QUERY, readNames, type StoredNames } from '../../sql/stored-names.ts'
import {
  parseTableRecord,
  recordParameters,
  TABLE_DEFINITION_QUERY,
  VIEW_DEFINITION_QUERY,
} from '../../sql/table-record.ts'
import { notesOfView, viewDigest } from '../../sql/view-notes.ts'
import { textRows } from '../catalog/engine-objects.ts'
import { changesRows, userTriggersQuery } from '../../sql/schema/foreign-keys.ts'
import { numberedColumns } from './schema/sequence-draws.ts'
import type { TableRecord } from '../../sql/schema/table.ts'
import type { Relation } from './typed/context.ts'
import { asQuotient } from './typed/declared-types.ts'
import { typeOfColumn } from './typed/types.ts'

/** A node without a copy asks again after this time whether the engine has become DuckDB. */
const OTHER_ENGINE_CACHED_MS = 10_000

export interface KnownRelation extends Relation {
  /** The comment by which the engine checks that all this still holds. */
  readonly mark: string
}

export interface KnownNames {
  /** Null for an engine that is not DuckDB. */
  readonly names: StoredNames | null
  readonly expiresAtMs: number
}

/** Runs one of the session's own queries where its statement would run. */
export type Ask = (sql: string, parameters: readonly QueryValue[]) => Promise<QueryResponse>

/** A table or a view, or else a type, by its name in DuckDB's SQL. */
export interface Subject {
  readonly kind: 'relation' | 'type'
  readonly name: string
}

export interface ColumnTypesDeps {
  readonly shared: Cache<KnownRelation>
  /** The key is the database. */
  readonly sharedNames: Cache<KnownNames>
  /** Counts the changes of both. */
  readonly changes: { count: number }
  readonly database: string
  readonly clock: Clock
}

export class ColumnTypes {
  readonly #deps: ColumnTypesDeps
  /** The answers in the open transaction; null while the shared ones serve. */
  #own: Map<string, KnownRelation> | null = null
  #ownNames: KnownNames | undefined
  #isInTransaction = false
  #hasChangedTables = false

  constructor(deps: ColumnTypesDeps) {
    this.#deps = deps
  }

  /** Whether the answers may be stale, so that a statement needs marks. */
  get areShared(): boolean {
    return this.#own === null
  }

  /** Stays the same while the answers do. Null if they are the session's own. */
  get version(): number | null {
    return this.#own === null ? this.#deps.changes.count : null
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction
  }

  handleTransaction(isOpen: boolean): void {
    if (this.#hasChangedTables) this.handleStale()
    this.#isInTransaction = isOpen
    this.#ownNames = undefined
    this.#own = null
    this.#hasChangedTables = false
  }

  /** Forgets the answers, because the session has changed tables. */
  forget(): void {
    this.#ownNames = undefined
    this.#hasChangedTables = this.#isInTransaction
    if (this.#isInTransaction) this.#own = new Map()
    else this.handleStale()
  }

  /** Forgets the shared answers. */
  handleStale(): void {
    this.#deps.changes.count++
    this.#deps.shared.clear()
    this.#deps.sharedNames.delete(this.#deps.database)
  }

  /** Returns the cached columns, or undefined if this caller must fetch them with `learn`. */
  known(subject: Subject): KnownRelation | undefined {
    return (this.#own ?? this.#deps.shared).get(this.#keyOf(subject))
  }

  /** Returns the cached names, or undefined if this caller must fetch them with `learnNames`. */
  knownNames(): KnownNames | undefined {
    if (!this.areShared) return this.#ownNames
    const { sharedNames, database, clock } = this.#deps
    const known = sharedNames.get(database)
    return known !== undefined && clock.nowMs() <= known.expiresAtMs ? known : undefined
  }

  /**
   * @param isRemote whether the node has no copy, and so does not know the engine
   * @throws MeshError
   */
  async learnNames(ask: Ask, isRemote: boolean): Promise<KnownNames> {
    const { sharedNames, database, clock } = this.#deps
    let names: StoredNames | null = null
    try {
      if (isRemote) await readToEnd((await ask(toDescription('SELECT 1'), [])).batches)
      names = readNames(await textRows(await ask(NAMES_QUERY, [])))
    } catch (error) {
      if (!isRemote || !cannotDescribe(error)) throw error
    }
    const expiresAtMs = names === null ? clock.nowMs() + OTHER_ENGINE_CACHED_MS : Infinity
    const known = { names, expiresAtMs }
    this.#deps.changes.count++
    if (this.areShared) sharedNames.set(database, known)
    else this.#ownNames = known
    return known
  }

  /**
   * @param name the subject's name for the engine, if that needs the database's name before it
   * @param marks the marks of the names that have led to the subject
   * @throws MeshError
   */
  async learn(subject: Subject, ask: Ask, name = subject.name, marks = ''): Promise<KnownRelation> {
    const isType = subject.kind === 'type'
    const response = await ask(toDescription(columnsQuery(name, isType) + marks), [])
    const { columns: fields } = decodeDescription(response)
    await readToEnd(response.batches)
    const [row] = isType
      ? []
      : await textRows(await ask(TABLE_DEFINITION_QUERY, recordParameters(name)))
    const [comment = null, sql] = row ?? []
    const record = parseTableRecord<TableRecord>(comment)
    const notes = record?.columns ?? []
    const noted = new Map(notes.map((each) => [each.name, each]))
    const mayHaveNotes =
      !isType &&
      row === undefined &&
      fields.some(({ sqlType }) => /^(?:DOUBLE|VARCHAR|JSON)/.test(sqlType))
    const [view] = mayHaveNotes
      ? (await textRows(await ask(VIEW_DEFINITION_QUERY, recordParameters(name)))).flat()
      : []
    const viewMark = mayHaveNotes
      ? columnsMark({ kind: 'view', relation: name, digest: viewDigest(view) })
      : ''
    const ofView = notesOfView(view)
    const assumed = { relation: name, digest: columnsDigest(fields) }
    const lacksCheck = sql?.includes('value too long for type') === false
    const definition = definitionDigest(sql)
    const relation: KnownRelation = {
      columns: fields.map((each, at) => {
        const { declared, hasAsciiCase, isQuotient } =
          noted.get(each.name) ?? ofView.get(at + 1) ?? {}
        const type = { ...typeOfColumn(each.sqlType, declared), hasAsciiCase, lacksCheck }
        return {
          name: each.name,
          type: isQuotient ? asQuotient(type) : type,
          quoted: record?.quoted,
        }
      }),
      isTable: row !== undefined,
      hasActions:
        record?.constraints.some(({ reference }) => changesRows(reference?.onDelete ?? 'a')) ??
        false,
      alwaysGenerated: notes.filter(({ identity }) => identity === 'a').map((each) => each.name),
      numbered: await numberedIn(name, sql ?? '', ask),
      mark:
        columnsMark(
          isType
            ? { ...assumed, kind: 'type' }
            : { ...assumed, record: recordDigest(comment), definition },
        ) + viewMark,
    }
    this.#deps.changes.count++
    ;(this.#own ?? this.#deps.shared).set(this.#keyOf(subject), relation)
    return relation
  }

  #keyOf({ kind, name }: Subject): string {
    return `${this.#deps.database}\0${kind}\0${name}`
  }
}

/** A user's trigger may call any sequence, and DuckDB refuses RETURNING beside some triggers. */
async function numberedIn(name: string, sql: string, ask: Ask): Promise<Relation['numbered']> {
  const numbered = numberedColumns(sql)
  if (numbered === null || numbered.length === 0) return numbered
  const [schema, table] = recordParameters(name)
  const triggers = await textRows(await ask(userTriggersQuery([{ schema, name: table }]), []))
  return triggers.length === 0 ? numbered : null
}
