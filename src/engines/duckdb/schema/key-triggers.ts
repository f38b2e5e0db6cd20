/**
 * Moves the triggers of foreign keys (sql/schema/foreign-keys.ts) with their tables. DuckDB refuses
 * to drop or rename what a trigger uses, so they are dropped before a change, and created after it.
 */
import {
  changedTriggers,
  insertTriggerName,
  type Trigger,
} from '../../../sql/schema/foreign-keys.ts'
import type { Constraint, Table, TableName } from '../../../sql/schema/table.ts'
import { IN_TOP_SCHEMA, type StoredSchema, type StoredTable } from './stored-schema.ts'

/** Stands for a table's primary key. The triggers depend only on whether there is one. */
const PRIMARY_KEY: Constraint = { name: '', kind: 'p', columns: [] }

/** The triggers of one transaction. */
export class KeyTriggers {
  /** The triggers to narrow at the commit, by name: see `Trigger.narrowed`. */
  readonly #wide = new Map<string, Trigger>()

  /**
   * Returns the keys that have triggers. A record may name others: the PostgreSQL port creates
   * triggers late in its transaction, and earlier releases kept the keys that CASCADE had dropped.
   */
  async enforcedKeys(
    stored: StoredSchema,
    tables: readonly StoredTable[],
  ): Promise<Set<Constraint>> {
    const keys = tables.flatMap((table) =>
      (table.record?.constraints ?? [])
        .filter(({ reference }) => reference?.keptBy === 'triggers')
        .map((constraint) => ({ table, constraint })),
    )
    const names = keys.length === 0 ? new Set() : await triggerNames(stored)
    const enforced = keys.filter((key) => names.has(insertTriggerName(key.table, key.constraint)))
    return new Set(enforced.map(({ constraint }) => constraint))
  }

  /** Drops the triggers of the keys from and to a table. */
  async lift(stored: StoredSchema, tables: readonly Table[], table: TableName): Promise<void> {
    const [triggers] = changedTriggers(tables, tables, [table])
    for (const { drop } of triggers) await stored.change(drop)
  }

  /** Gives the keys from and to the `touched` tables their triggers again. */
  async restore(
    stored: StoredSchema,
    before: readonly Table[],
    after: readonly Table[],
    touched: readonly TableName[],
  ): Promise<void> {
    const [outdated, created] = changedTriggers(before, after, touched)
    if (outdated.length === 0) return
    const names = await triggerNames(stored)
    for (const { name, drop } of outdated) if (names.has(name)) await stored.change(drop)
    for (const trigger of created) {
      await stored.change(trigger.create)
      if (trigger.narrowed !== null) this.#wide.set(trigger.name, trigger)
    }
  }

  /** Narrows the triggers that no later statement has dropped or narrowed. */
  async beforeCommit(stored: StoredSchema): Promise<void> {
    if (this.#wide.size === 0) return
    const names = await triggerNames(stored, 'system.main.len(columns) = 0')
    for (const { name, drop, narrowed } of this.#wide.values())
      if (names.has(name) && narrowed !== null)
        for (const sql of [drop, narrowed]) await stored.change(sql)
  }
}

/** Returns a copy of the tables in outline, with the given keys as their only foreign keys. */
export function withKeys(tables: readonly StoredTable[], keys: ReadonlySet<Constraint>): Table[] {
  return tables.map(({ schema, name, sql, hasPrimaryKey, record }) => ({
    schema,
    name,
    outline: sql,
    columns: [],
    constraints: [
      ...(hasPrimaryKey ? [PRIMARY_KEY] : []),
      ...(record?.constraints ?? []).flatMap((key) => (keys.has(key) ? structuredClone(key) : [])),
    ],
    indexes: [],
    comment: null,
    quoted: [],
    hasEngineOptions: false,
  }))
}

async function triggerNames(stored: StoredSchema, condition = 'true'): Promise<Set<string>> {
  const rows = await stored.query(`SELECT trigger_name FROM system.main.duckdb_triggers()
    WHERE ${IN_TOP_SCHEMA} AND ${condition}`)
  return new Set(rows.flat())
}
