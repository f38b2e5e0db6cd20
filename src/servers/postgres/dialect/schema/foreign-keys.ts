/**
 * Keeps foreign keys with triggers. DuckDB's own foreign keys cannot be added, dropped, deferred or
 * cascaded, and refuse most updates of a row that is referenced.
 *
 * A trigger must write, so each check inserts its violations into a table, and raises an error
 * while it computes the row. A transaction defers a key by a row in another table, which only it
 * sees. Its violations are then stored, and the session checks those keys again before the commit.
 */
import { sqlIdentifier, sqlString } from '../../../../sql/quoting.ts'
import { KEYS_SCHEMA } from '../../catalog/engine-objects.ts'
import { columnList } from './table-sql.ts'
import {
  type Constraint,
  isSameTable,
  qualified,
  type Reference,
  type Table,
  type TableName,
} from './tables.ts'

export const VIOLATIONS = `${KEYS_SCHEMA}.violations`
export const DEFERRED = `${KEYS_SCHEMA}.deferred`
/** Rows of `DEFERRED` that stand for several keys. Other rows are names of keys. */
export const DEFERS = { declared: '', all: '*' } as const
export const TRIGGER_PREFIX = 'reedbase_key '
/** DuckDB numbers the rows that a transaction has added, or given another key, from here on. */
const IS_UNCHANGED = 'parent_row.rowid < 36028797018960000'

export interface ForeignKey {
  readonly table: Table
  readonly constraint: Constraint
  readonly reference: Reference
}

export interface Trigger {
  /** The tables that the trigger depends on. */
  readonly tables: readonly TableName[]
  readonly create: string
  readonly drop: string
  /**
   * Creates a trigger on UPDATE anew, for the key's columns only. That must wait until the commit,
   * because DuckDB fails a transaction that alters a table after it created such a trigger.
   */
  readonly narrowed: string | null
}

export function foreignKeysOf(tables: readonly Table[]): ForeignKey[] {
  return tables.flatMap((table) =>
    table.constraints.flatMap((constraint) =>
      constraint.reference === undefined
        ? []
        : [{ table, constraint, reference: constraint.reference }],
    ),
  )
}

/** Returns the statements that create the tables which the key's triggers use. */
export function keyTables({ reference }: ForeignKey): string[] {
  return [
    `CREATE SCHEMA IF NOT EXISTS ${KEYS_SCHEMA}`,
    ...(reference.isDeferrable ? [VIOLATIONS, DEFERRED] : [VIOLATIONS]).map(
      (table) => `CREATE TABLE IF NOT EXISTS ${table} (name VARCHAR)`,
    ),
  ]
}

/** Returns a query that fails if a row has no row to refer to. */
export function checkKey(key: ForeignKey): string {
  return `SELECT ${failure(key, missingParent(key))} ${orphans(key)}`
}

/** Whether deleting runs in a circle of tables, which DuckDB's triggers cannot follow. */
export function isCircular(key: ForeignKey, keys: readonly ForeignKey[]): boolean {
  const reached: TableName[] = [key.table]
  for (const table of reached)
    for (const next of keys.filter(({ reference }) => changesRows(reference.onDelete)))
      if (isSameTable(next.reference.table, table) && !reached.includes(next.table))
        reached.push(next.table)
  return reached.some((table) => isSameTable(table, key.reference.table))
}

export function changesRows(action: string): boolean {
  return action !== 'a' && action !== 'r'
}

export function triggersOf(tables: readonly Table[]): Trigger[] {
  const keys = foreignKeysOf(tables).filter(({ reference }) => reference.keptBy === 'triggers')
  return keys.flatMap((key) => {
    const { table, constraint, reference } = key
    const parent = reference.table
    const trigger = (
      role: string,
      event: string,
      on: TableName,
      body: string,
      columns?: readonly string[],
      narrowedBody = body,
    ): Trigger => {
      const name = sqlIdentifier(`${TRIGGER_PREFIX}${role} ${qualified(table)} ${constraint.name}`)
      const rows = event === 'DELETE' ? ' REFERENCING OLD TABLE AS deleted_rows' : ''
      const create = (of: string, action: string): string =>
        `CREATE TRIGGER ${name} AFTER ${event}${of} ON ${qualified(on)}${rows} FOR EACH STATEMENT ${action}`
      return {
        tables: [table, parent],
        create: create('', body),
        narrowed: columns === undefined ? null : create(` OF ${columnList(columns)}`, narrowedBody),
        drop: `DROP TRIGGER IF EXISTS ${name} ON ${qualified(on)}`,
      }
    }
    // DuckDB refuses ON CONFLICT DO UPDATE where a trigger reads the new rows, so this reads all.
    const childCheck = check(key, missingParent(key), true)
    const acts = changesRows(reference.onDelete) && !isCircular(key, keys)
    const onDelete = acts ? deleteAction(key) : parentCheck(key, 'DELETE', reference.onDelete)
    const onUpdate = parentCheck(key, 'UPDATE', reference.onUpdate)
    // `SET id = id + 1` leaves no orphans, but gives most children another parent.
    const onKeyUpdate = changesRows(reference.onUpdate)
      ? parentCheck(key, 'UPDATE', reference.onUpdate, IS_UNCHANGED)
      : onUpdate
    return [
      trigger('child insert', 'INSERT', table, childCheck),
      trigger('child update', 'UPDATE', table, childCheck, constraint.columns),
      // Triggers run in the order of their names: actions come before checks.
      trigger(acts ? 'action' : 'parent delete', 'DELETE', parent, onDelete),
      trigger('parent update', 'UPDATE', parent, onUpdate, reference.columns, onKeyUpdate),
      // ON CONFLICT DO UPDATE can change the key, and runs only the triggers on INSERT.
      trigger('parent insert', 'INSERT', parent, parentCheck(key, 'UPDATE', 'a')),
    ]
  })
}

function matches({ constraint, reference }: ForeignKey, child: string): string {
  const pairs = constraint.columns.map((column, at) => {
    const referenced = sqlIdentifier(reference.columns[at] ?? '')
    return `parent_row.${referenced} = ${child}.${sqlIdentifier(column)}`
  })
  return pairs.join(' AND ')
}

/** @param parents a condition for the rows that count as parents */
function orphans(key: ForeignKey, parents?: string): string {
  const filled = key.constraint.columns.map(
    (name) => `child_row.${sqlIdentifier(name)} IS NOT NULL`,
  )
  const on = matches(key, 'child_row') + (parents === undefined ? '' : ` AND ${parents}`)
  const parent = `${qualified(key.reference.table)} parent_row ON ${on}`
  const rows = `${qualified(key.table)} child_row ANTI JOIN ${parent}`
  return `FROM (SELECT child_row.* FROM ${rows} WHERE ${filled.join(' AND ')} LIMIT 1) child_row`
}

/** An error's message, and the end of its detail. */
type Wording = readonly [message: string, detail: string]

function missingParent({ table, constraint, reference }: ForeignKey): Wording {
  return [
    `insert or update on table "${table.name}" violates foreign key constraint "${constraint.name}"`,
    `is not present in table "${reference.table.name}"`,
  ]
}

function parentCheck(key: ForeignKey, event: string, action: string, parents?: string): string {
  const { table, constraint, reference } = key
  const message = changesRows(action)
    ? `DuckDB cannot run the ON ${event} action of foreign key constraint "${constraint.name}"`
    : `update or delete on table "${reference.table.name}" violates foreign key constraint "${constraint.name}" on table "${table.name}"`
  return check(
    key,
    [message, `is still referenced from table "${table.name}"`],
    action === 'a',
    parents,
  )
}

function failure({ constraint }: ForeignKey, [message, detail]: Wording): string {
  const values = constraint.columns.map((name) => `child_row.${sqlIdentifier(name)}`).join(', ')
  const start = sqlString(`${message}\nKey (${constraint.columns.join(', ')})=(`)
  return `error(${start} || concat_ws(', ', ${values}) || ${sqlString(`) ${detail}.`)})`
}

function check(key: ForeignKey, wording: Wording, mayWait: boolean, parents?: string): string {
  const { constraint, reference } = key
  const names = [constraint.name, DEFERS.all, ...(reference.isDeferred ? [DEFERS.declared] : [])]
  const waits = `EXISTS (FROM ${DEFERRED} d WHERE d.name IN (${names.map(sqlString).join(', ')}))`
  const value =
    mayWait && reference.isDeferrable
      ? `CASE WHEN ${waits} THEN ${sqlString(constraint.name)} ELSE ${failure(key, wording)} END`
      : failure(key, wording)
  return `INSERT INTO ${VIOLATIONS} SELECT ${value} ${orphans(key, parents)}`
}

function deleteAction(key: ForeignKey): string {
  const { table, constraint, reference } = key
  const where = `WHERE EXISTS (FROM deleted_rows parent_row WHERE ${matches(key, 'child_row')})`
  if (reference.onDelete === 'c') return `DELETE FROM ${qualified(table)} AS child_row ${where}`
  const value = reference.onDelete === 'n' ? 'NULL' : 'DEFAULT'
  const changes = constraint.columns.map((column) => `${sqlIdentifier(column)} = ${value}`)
  return `UPDATE ${qualified(table)} AS child_row SET ${changes.join(', ')} ${where}`
}
