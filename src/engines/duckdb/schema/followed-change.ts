/**
 * Lets records, owned sequences and foreign keys follow a statement in DuckDB's own SQL, within
 * its transaction. DuckDB runs the statement as it is written. What has been dropped or renamed is
 * then read from the tables before and after it, so that CASCADE needs no rules of its own.
 */
import { MeshError } from '../../../base/errors.ts'
import { schemaWarning } from '../../../query-protocol/core/schema-warning.ts'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import { unindexedWarning } from '../../../sql/schema/foreign-keys.ts'
import { usesSequence } from '../../../sql/schema/left-sequences.ts'
import {
  type Constraint,
  isSameTable,
  qualified,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import type { ChangeTarget } from './change-target.ts'
import { type KeyTriggers, withKeys } from './key-triggers.ts'
import { markOrphans, type OwnedSequence, ownedSequences } from './left-sequences.ts'
import {
  dropKeys,
  followColumns,
  keepKeyNames,
  keysOnIndex,
  keysTo,
  type LostKey,
  referencesTo,
  renameTable,
} from './record-edits.ts'
import type { StoredColumn, StoredSchema, StoredTable } from './stored-schema.ts'

/** The table of an ALTER TABLE, before the statement. */
interface AlteredTable {
  readonly table: StoredTable
  readonly columns: readonly StoredColumn[]
}

interface Before {
  /** All tables. Their records are edited in place. */
  readonly tables: readonly StoredTable[]
  /** The unedited records as JSON. */
  readonly records: ReadonlyMap<StoredTable, string>
  readonly sequences: readonly OwnedSequence[]
  readonly enforcedKeys: ReadonlySet<Constraint>
  readonly keyedTables: readonly Table[]
  /** The table whose triggers have been dropped. */
  readonly lifted: StoredTable | undefined
  readonly altered: AlteredTable | undefined
  /** The tables that lose a key with the index that the statement drops. */
  readonly unkeyed: readonly TableName[]
  /** The keys that stay, although the statement drops their unique index. */
  readonly unindexed: readonly LostKey[]
}

export interface FollowUp {
  /** Call it after the statement has succeeded. Returns the warnings for the client. */
  finish(): Promise<QueryWarning[]>
}

export class FollowedChange implements FollowUp {
  readonly #stored: StoredSchema
  readonly #triggers: KeyTriggers
  readonly #target: ChangeTarget
  readonly #before: Before

  private constructor(
    stored: StoredSchema,
    triggers: KeyTriggers,
    target: ChangeTarget,
    before: Before,
  ) {
    this.#stored = stored
    this.#triggers = triggers
    this.#target = target
    this.#before = before
  }

  /**
   * Call it before the statement. Returns null if it cannot concern a record.
   * @throws MeshError ERR_SQL if the statement would undo an enforced key without saying so
   */
  static async begin(
    stored: StoredSchema,
    triggers: KeyTriggers,
    target: ChangeTarget,
  ): Promise<FollowedChange | null> {
    if (!(await mayConcernRecord(stored, target))) return null
    const tables = await stored.tables()
    if (tables.every(({ record }) => record === null)) return null
    const table =
      target.kind === 'TABLE' ? tables.find((each) => stored.isNamed(each, target.path)) : undefined
    const isPlain = table?.record === null && referencesTo(tables, table).length === 0
    if (isPlain && !target.isCascade) return null
    const records = new Map(tables.map((table) => [table, JSON.stringify(table.record)]))
    const enforcedKeys = await triggers.enforcedKeys(stored, tables)
    if (target.isReplace && table !== undefined) checkReplaceable(table, enforcedKeys)
    const keyedTables = withKeys(tables, enforcedKeys)
    const dropsIndex = target.kind === 'INDEX' && !target.isAlter
    const onIndex = dropsIndex ? await keysOnIndex(stored, tables, target.path) : []
    const [lostKeys, unindexed] = target.isCascade ? [onIndex, []] : [[], onIndex]
    dropKeys(lostKeys)
    const unkeyed = lostKeys.map((key) => key.table)
    const lifted = target.removesName ? table : undefined
    if (lifted !== undefined) await triggers.lift(stored, keyedTables, lifted)
    const altered =
      target.isAlter && table !== undefined
        ? { table, columns: await stored.columns(table) }
        : undefined
    if (target.isRename && table?.record) keepKeyNames(table.record, await stored.uniqueKeys(table))
    const sequences = ownedSequences(tables)
    const before = { tables, records, sequences, enforcedKeys, keyedTables, lifted, altered }
    return new FollowedChange(stored, triggers, target, { ...before, unkeyed, unindexed })
  }

  /**
   * Call it after the statement has succeeded.
   * @throws MeshError ERR_SQL if an enforced key refers to a table that was dropped without CASCADE
   */
  async finish(): Promise<QueryWarning[]> {
    const { tables, sequences, enforcedKeys, keyedTables, lifted, unkeyed, unindexed } =
      this.#before
    const successors = await this.#findSuccessors()
    const remaining = [...successors.values()]
    const dropped = tables.filter((table) => !successors.has(table))
    const lostKeys = dropped.flatMap((table) => keysTo(remaining, table))
    dropKeys(lostKeys)
    const needed = lostKeys.find(({ constraint }) => enforcedKeys.has(constraint))
    if (needed !== undefined && !this.#target.isCascade) throw stillReferenced(needed)
    await this.#followAlter(successors)
    this.#forgetTarget(remaining)
    await this.#writeRecords(successors)
    const touched = [lifted, lifted && successors.get(lifted), ...dropped].filter((each) => !!each)
    const keyed = withKeys(remaining, enforcedKeys)
    await this.#triggers.restore(this.#stored, keyedTables, keyed, [...touched, ...unkeyed])
    // The new table may hold the old rows, so nothing may take the place of its sequences.
    if (this.#target.isReplace) return []
    const stillOwned = new Set(ownedSequences(remaining).map(qualified))
    const orphans = sequences.filter(
      (sequence) => !stillOwned.has(qualified(sequence)) && !this.#isTarget('SEQUENCE', sequence),
    )
    await markOrphans(this.#stored, orphans)
    return unindexed.map(({ table, constraint }) =>
      schemaWarning(
        unindexedWarning(table, constraint),
        'Create the unique index again, or drop the foreign key.',
      ),
    )
  }

  #isTarget(kind: string, object: TableName): boolean {
    return this.#target.kind === kind && this.#stored.isNamed(object, this.#target.path)
  }

  /** Maps each table that still exists to its present state, which takes over its record. */
  async #findSuccessors(): Promise<Map<StoredTable, StoredTable>> {
    const { tables } = this.#before
    const now = new Map((await this.#stored.tables()).map((table) => [qualified(table), table]))
    const oldNames = new Set(tables.map(qualified))
    const [, renamed] = [...now].find(([name]) => !oldNames.has(name)) ?? []
    const successors = new Map<StoredTable, StoredTable>()
    for (const table of tables) {
      const namesake = now.get(qualified(table))
      const sameTable = namesake?.id === table.id ? namesake : undefined
      const successor = this.#target.isAlter ? (namesake ?? renamed) : sameTable
      if (successor !== undefined) successors.set(table, { ...successor, record: table.record })
    }
    return successors
  }

  async #followAlter(successors: ReadonlyMap<StoredTable, StoredTable>): Promise<void> {
    const { tables, altered } = this.#before
    const table = altered && successors.get(altered.table)
    if (altered === undefined || table === undefined) return
    if (table.name !== altered.table.name) renameTable(tables, altered.table, table.name)
    const columns = await this.#stored.columns(table)
    followColumns(tables, table, altered.columns, columns)
    // A column is an identity only as long as its default draws from its sequence.
    for (const notes of table.record?.columns ?? []) {
      const value = columns.find(({ name }) => name === notes.name)?.default ?? ''
      const sequence = { schema: table.schema, name: notes.sequence?.name ?? '' }
      const user = { schema: table.schema, sql: value }
      if (!usesSequence(this.#stored.database, user, sequence)) notes.identity = undefined
    }
  }

  /** Removes a dropped or replaced index or sequence from the records. */
  #forgetTarget(tables: readonly StoredTable[]): void {
    if (this.#target.isAlter) return
    for (const { schema, record } of tables) {
      if (record === null) continue
      record.indexes = record.indexes.filter(
        ({ name }) => !this.#isTarget('INDEX', { schema, name }),
      )
      for (const notes of record.columns)
        if (notes.sequence && this.#isTarget('SEQUENCE', { schema, name: notes.sequence.name }))
          notes.sequence = notes.identity = undefined
    }
  }

  async #writeRecords(successors: ReadonlyMap<StoredTable, StoredTable>): Promise<void> {
    for (const [old, table] of successors) {
      if (JSON.stringify(table.record) === this.#before.records.get(old)) continue
      await this.#stored.writeRecord(table, table.record)
    }
  }
}

/** A key of a table to itself goes with the table, as its primary key does. */
function checkReplaceable(table: StoredTable, enforcedKeys: ReadonlySet<Constraint>): void {
  const key = table.record?.constraints.find(
    (each) => enforcedKeys.has(each) && !isSameTable(each.reference?.table ?? table, table),
  )
  if (key === undefined) return
  throw dependencyError(
    `Cannot replace table "${table.name}", because it would lose its foreign key "${key.name}".`,
    'To keep the key, delete the rows and insert the new ones (rdb db:import --append). ' +
      'To give it up, use DROP TABLE first.',
  )
}

function stillReferenced({ table, constraint }: LostKey): MeshError {
  const key = `the foreign key "${constraint.name}" of table "${table.name}"`
  const parent = constraint.reference?.table.name
  return dependencyError(
    `Cannot drop table "${parent}", because ${key} refers to it.`,
    'Use DROP TABLE … CASCADE, which drops the foreign key too.',
  )
}

/** Listing all tables is slow if there are many, so a cheaper query rules most statements out. */
async function mayConcernRecord(stored: StoredSchema, target: ChangeTarget): Promise<boolean> {
  if (target.kind !== 'TABLE' || target.isCascade) return true
  const name = target.path.at(-1) ?? ''
  // A replaced table loses its record by itself and keeps its sequences, so only its keys matter.
  return target.isReplace ? await stored.hasTriggers(name) : await stored.isRecorded(name)
}

function dependencyError(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_SQL', `Dependency Error: ${message}`, {
    details: { kind: 'Dependency' },
    nextStep,
  })
}
