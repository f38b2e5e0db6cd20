/**
 * Asks DuckDB's binder for the columns of the tables and views that a statement names.
 *
 * A transaction asks once for each. Other statements share a cache, and carry marks by which the
 * engine refuses them if the cache was stale.
 */
import type { LruMap } from '../../../base/core/lru-map.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import {
  columnsDigest,
  decodeDescription,
  recordDigest,
  toDescription,
} from '../../../query-protocol/description.ts'
import { readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import {
  parseTableRecord,
  recordParameters,
  TABLE_RECORD_QUERY,
} from '../../../sql/table-record.ts'
import { textRows } from '../catalog/engine-objects.ts'
import { changesRows } from './schema/foreign-keys.ts'
import type { TableRecord } from './schema/tables.ts'
import type { Relation } from './typed/context.ts'
import { typeOfColumn } from './typed/types.ts'

/** Only writes have their table's record checked, and engines of older versions ignore marks. */
const CACHED_MS = 10_000
/** One statement refreshes cached columns of this age, so that not all wait when they expire. */
const RENEWED_MS = 9_000
/** Types whose values depend on the record: `jsonb` is normalized, and `time(0)` rounded. */
const SET_BY_RECORD = /^(?:JSON|TIME|INTERVAL)/

export interface KnownRelation extends Relation {
  readonly digest: string
  readonly record: string
  readonly atMs: number
  isBeingRenewed?: true
}

/** Runs one of the session's own queries where its statement would run. */
export type Ask = (sql: string, parameters: readonly QueryValue[]) => Promise<QueryResponse>

/** A table or a view, or else a type, by its name in DuckDB's SQL. */
export interface Subject {
  readonly kind: 'relation' | 'type'
  readonly name: string
}

export class ColumnTypes {
  readonly #shared: LruMap<KnownRelation>
  readonly #database: string
  readonly #clock: Clock
  /** The answers in the open transaction; null outside of one. */
  #own: Map<string, KnownRelation> | null = null
  #hasChangedTables = false

  constructor(shared: LruMap<KnownRelation>, database: string, clock: Clock) {
    this.#shared = shared
    this.#database = database
    this.#clock = clock
  }

  /** Whether the answers may be stale, so that a statement needs marks. */
  get areShared(): boolean {
    return this.#own === null
  }

  handleTransaction(isOpen: boolean): void {
    if (this.#hasChangedTables) this.#shared.clear()
    this.#own = isOpen ? new Map() : null
    this.#hasChangedTables = false
  }

  /** Forgets the answers, because tables have changed. */
  forget(): void {
    this.#hasChangedTables = this.#own !== null
    ;(this.#own ?? this.#shared).clear()
  }

  /** Returns the cached columns, or undefined if this caller must fetch them with `learn`. */
  known(subject: Subject): KnownRelation | undefined {
    if (this.#own !== null) return this.#own.get(this.#keyOf(subject))
    const found = this.#recent(subject, CACHED_MS)
    if (found === undefined || found.isBeingRenewed || this.#ageMs(found) <= RENEWED_MS)
      return found
    found.isBeingRenewed = true
    return undefined
  }

  /** @throws MeshError */
  async learn(subject: Subject, ask: Ask): Promise<KnownRelation> {
    const { kind, name } = subject
    const query = kind === 'type' ? `SELECT CAST(NULL AS ${name}) AS v` : `SELECT * FROM ${name}`
    const response = await ask(toDescription(query), [])
    const { columns: fields } = decodeDescription(response)
    await readToEnd(response.batches)
    const digest = columnsDigest(fields)
    let relation = this.#hasChangedTables ? undefined : this.#recent(subject, RENEWED_MS)
    if (relation?.digest !== digest || fields.some(({ sqlType }) => SET_BY_RECORD.test(sqlType))) {
      const [row] =
        kind === 'type' ? [] : await textRows(await ask(TABLE_RECORD_QUERY, recordParameters(name)))
      const record = parseTableRecord<TableRecord>(row?.[0] ?? null)
      const declared = new Map(record?.columns.map((each) => [each.name, each.declared]))
      relation = {
        columns: fields.map((each) => ({
          name: each.name,
          type: typeOfColumn(each.sqlType, declared.get(each.name)),
        })),
        isTable: row !== undefined,
        hasActions:
          record?.constraints.some(({ reference }) => changesRows(reference?.onDelete ?? 'a')) ??
          false,
        digest,
        record: recordDigest(row?.[0] ?? null),
        atMs: this.#clock.nowMs(),
      }
      if (!this.#hasChangedTables) this.#shared.set(this.#keyOf(subject), relation)
    }
    this.#own?.set(this.#keyOf(subject), relation)
    return relation
  }

  #recent(subject: Subject, ageMsMax: number): KnownRelation | undefined {
    const found = this.#shared.get(this.#keyOf(subject))
    return found !== undefined && this.#ageMs(found) <= ageMsMax ? found : undefined
  }

  #ageMs({ atMs }: KnownRelation): number {
    return this.#clock.nowMs() - atMs
  }

  #keyOf({ kind, name }: Subject): string {
    return `${this.#database}\0${kind}\0${name}`
  }
}
