/**
 * Keeps foreign keys with triggers. DuckDB's own foreign keys cannot be added, dropped, deferred or
 * cascaded, and refuse most updates of a row that is referenced.
 *
 * A trigger must write, so each check inserts its violations into a table, and raises an error
 * while it computes the row. A transaction defers a key by a row in another table, which only it
 * sees. Its violations are then stored, and the session checks those keys again before the commit.
 */
import { sqlIdentifier, sqlString } from '../quoting.ts'
import { KEYS_SCHEMA } from '../table-record.ts'
import {
  columnList,
  type Constraint,
  isSameName,
  isSameTable,
  qualified,
  type Reference,
  type Table,
  tableKey,
  type TableName,
} from './table.ts'

export const VIOLATIONS = `${KEYS_SCHEMA}.violations`
export const DEFERRED = `${KEYS_SCHEMA}.deferred`
/** Rows of `DEFERRED` that stand for several keys. Other rows are names of keys. */
export const DEFERS = { declared: '', all: '*' } as const
const TRIGGER_PREFIX = 'reedbase_key '
/**
 * DuckDB numbers the rows that a transaction has added from here on. That includes the rows of an
 * update or an upsert that runs a trigger, if the table has an index: DuckDB then moves them.
 */
const FIRST_NEW_ROW = '36028797018960000'

/** The rows that a check compares, as items of FROM. The default is the whole table. */
interface CheckedRows {
  readonly children?: string
  readonly parents?: string
}

export interface ForeignKey {
  readonly table: Table
  readonly constraint: Constraint
  readonly reference: Reference
}

export interface Trigger {
  readonly name: string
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

/** Returns a query for the names of those tables that have other triggers than these. */
export function userTriggersQuery(tables: readonly TableName[]): string {
  const names = tables.map(({ schema, name }) => `lower(${sqlString(`${schema}.${name}`)})`)
  return `SELECT table_name FROM duckdb_triggers() WHERE database_name = current_database()
    AND lower(schema_name || '.' || table_name) IN (${names.join(', ')})
    AND NOT starts_with(trigger_name, '${TRIGGER_PREFIX}')`
}

/** Returns a query that fails if a row has no row to refer to. */
export function checkKey(key: ForeignKey): string {
  return `SELECT ${failure(key, missingParent(key))} ${orphans(key)}`
}

/** Whether deleting runs in a circle of tables, which DuckDB's triggers cannot follow. */
export function isCircular(key: ForeignKey, keys: readonly ForeignKey[]): boolean {
  const acting = keys.filter(({ reference }) => changesRows(reference.onDelete))
  const byParent = Map.groupBy(acting, ({ reference }) => tableKey(reference.table))
  const reached = new Set([tableKey(key.table)])
  for (const table of reached)
    for (const next of byParent.get(table) ?? []) reached.add(tableKey(next.table))
  return reached.has(tableKey(key.reference.table))
}

export function changesRows(action: string): boolean {
  return action !== 'a' && action !== 'r'
}

/** Returns the triggers to drop, and those to create, for a change of the `touched` tables. */
export function changedTriggers(
  before: readonly Table[],
  after: readonly Table[],
  touched: readonly TableName[],
): readonly [dropped: Trigger[], created: Trigger[]] {
  const keysOf = (tables: readonly Table[]): ForeignKey[] =>
    foreignKeysOf(tables).filter(({ reference }) => reference.keptBy === 'triggers')
  const [old, now] = [keysOf(before), keysOf(after)]
  const isTouched = ({ table, reference }: ForeignKey): boolean =>
    touched.some((each) => isSameTable(each, table) || isSameTable(each, reference.table))
  const inCircle = (key: ForeignKey, keys: readonly ForeignKey[]): boolean =>
    changesRows(key.reference.onDelete) &&
    !isSameTable(key.table, key.reference.table) &&
    isCircular(key, keys)
  // A key that opens or closes a circle changes the triggers of the other keys in it.
  const hasCircle = [old, now].some((keys) =>
    keys.some((key) => isTouched(key) && inCircle(key, keys)),
  )
  const isChanged = (key: ForeignKey): boolean =>
    isTouched(key) || (hasCircle && inCircle(key, old) !== inCircle(key, now))
  return [
    triggersOf(old.filter(isChanged), old, before),
    triggersOf(now.filter(isChanged), now, after),
  ]
}

/** Without an index, DuckDB updates rows in place, and the triggers cannot tell which changed. */
export function unindexedWarning(table: TableName, { name, reference }: Constraint): string {
  return (
    `foreign key "${name}" of table "${table.name}" has lost its unique index: ` +
    `"${reference?.table.name}" now accepts duplicates, and updates that swap its keys`
  )
}

/** Returns the name of a trigger that each enforced key has. */
export function insertTriggerName(table: TableName, constraint: Constraint): string {
  return triggerName('child insert', table, constraint)
}

function triggerName(role: string, table: TableName, constraint: Constraint): string {
  return `${TRIGGER_PREFIX}${role} ${qualified(table)} ${constraint.name}`
}

function triggersOf(
  wanted: readonly ForeignKey[],
  keys: readonly ForeignKey[],
  tables: readonly Table[],
): Trigger[] {
  return wanted.flatMap((key) => {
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
      const name = triggerName(role, table, constraint)
      const rows = event === 'DELETE' ? ' REFERENCING OLD TABLE AS deleted_rows' : ''
      const create = (of: string, action: string): string =>
        `CREATE TRIGGER ${sqlIdentifier(name)} AFTER ${event}${of} ON ${qualified(on)}${rows} FOR EACH STATEMENT ${action}`
      return {
        name,
        create: create('', body),
        narrowed: columns === undefined ? null : create(` OF ${columnList(columns)}`, narrowedBody),
        drop: `DROP TRIGGER IF EXISTS ${sqlIdentifier(name)} ON ${qualified(on)}`,
      }
    }
    const childCheck = check(key, missingParent(key), true, newChildren(key))
    const isIndexed = table.constraints.some(({ kind }) => kind === 'p')
    const updateCheck = isIndexed ? childCheck : check(key, missingParent(key), true)
    const acts = changesRows(reference.onDelete) && !isCircular(key, keys)
    const onDelete = acts
      ? deleteAction(key)
      : parentCheck(key, 'DELETE', reference.onDelete, deletedParents(key))
    // `SET id = id + 1` leaves no orphans, but gives most children another parent.
    const amongParents = (condition: string): string =>
      parentCheck(
        key,
        'UPDATE',
        reference.onUpdate,
        changesRows(reference.onUpdate)
          ? { parents: `(FROM ${qualified(parent)} WHERE ${condition})` }
          : {},
      )
    // Without their numbers, all rows count as changed.
    const isUnnumbered = tables.some((each) => isSameTable(each, parent) && hidesRowNumbers(each))
    const isUnchanged = isUnnumbered ? 'false' : `rowid < ${FIRST_NEW_ROW}`
    const onKeyUpdate = amongParents(isUnchanged)
    const onUpdate = amongParents(`${isUnchanged} OR NOT ${mayAssignKey(key, keys)}`)
    return [
      trigger('child insert', 'INSERT', table, childCheck),
      trigger('child update', 'UPDATE', table, updateCheck, constraint.columns),
      // Triggers run in the order of their names: actions come before checks.
      trigger(acts ? 'action' : 'parent delete', 'DELETE', parent, onDelete),
      trigger('parent update', 'UPDATE', parent, onUpdate, reference.columns, onKeyUpdate),
      // ON CONFLICT DO UPDATE can change the key, and runs only the triggers on INSERT.
      trigger(
        'parent insert',
        'INSERT',
        parent,
        parentCheck(key, 'UPDATE', 'a', allAfterUpsert(key)),
      ),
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

/**
 * Narrows a table to the rows whose columns have values of `source`. DuckDB takes a list for small,
 * and so looks its values up in the table's index, whatever the sizes of the tables are.
 */
function rowsWith(
  table: TableName,
  columns: readonly string[],
  source: string,
  sourceColumns: readonly string[],
): string {
  const joins = columns.map((column, at) => {
    const distinct = `SELECT DISTINCT ${sqlIdentifier(sourceColumns[at] ?? '')} AS v FROM ${source}`
    const values = `(SELECT unnest(list(v)) AS v FROM (${distinct})) wanted_${at}`
    return `SEMI JOIN ${values} ON stored_row.${sqlIdentifier(column)} = wanted_${at}.v`
  })
  return `(SELECT stored_row.* FROM ${qualified(table)} stored_row ${joins.join(' ')})`
}

/** A column named rowid hides DuckDB's numbers of the rows. */
function hidesRowNumbers({ columns, outline = '' }: Table): boolean {
  return columns.some(({ name }) => isSameName(name, 'rowid')) || /\browid\b/i.test(outline)
}

/** Finds new rows by their numbers: with REFERENCING NEW TABLE, DuckDB refuses upserts. */
function newChildren({ table, constraint, reference }: ForeignKey): CheckedRows {
  if (hidesRowNumbers(table)) return {}
  const children = `(FROM ${qualified(table)} WHERE rowid >= ${FIRST_NEW_ROW})`
  return {
    children,
    parents: rowsWith(reference.table, reference.columns, children, constraint.columns),
  }
}

function deletedParents({ table, constraint, reference }: ForeignKey): CheckedRows {
  return {
    children: rowsWith(table, constraint.columns, 'deleted_rows', reference.columns),
    parents: rowsWith(reference.table, reference.columns, 'deleted_rows', reference.columns),
  }
}

/**
 * Checks no rows if the text of the statement shows that it assigns nothing to the referenced
 * columns. A trigger has no other way to tell an insert from an upsert.
 */
function allAfterUpsert({ table, reference }: ForeignKey): CheckedRows {
  const column = String.raw`\W(?:${reference.columns.map(pattern).join('|')})"?`
  const assigns = String.raw`\bupdate\b.*\bset\b.*(?:${column}|\))\s*(?:(?:--|/\*).*)?=`
  const mayChange = statementHas(String.raw`${assigns}|\breplace\b.*\binto\b`)
  const condition = `EXISTS (SELECT 1 WHERE ${mayChange} OR ${isIndirect(reference.table)})`
  return {
    children: `(FROM ${qualified(table)} WHERE ${condition})`,
    parents: `(FROM ${qualified(reference.table)} WHERE ${condition})`,
  }
}

/**
 * Returns the condition that the text of an UPDATE may assign to a referenced column. A trigger
 * for all columns has no other way to tell. A comparison, as in `WHERE id = 1`, does not count.
 */
function mayAssignKey({ reference }: ForeignKey, keys: readonly ForeignKey[]): string {
  const comment = String.raw`(?:--|/\*).*`
  const gap = String.raw`(?:[^!-~]|"|${comment})*`
  const exactly = (name: string): string =>
    name.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`).replaceAll('"', '""')
  const column = `(?:${reference.columns.map(exactly).join('|')})`
  const others = `(?:[^()"=]|"[^"]*"|${comment})*`
  const list = String.raw`\((?:${others},)?${gap}${column}${gap}(?:,${others})?\)`
  const assigns = statementHas(String.raw`\bset\b(?:.*,)?${gap}(?:${column}|${list})${gap}=`)
  // ON DELETE SET NULL updates the table for a statement that does not name it.
  const isSetByKey = keys.some(
    (other) => isSameTable(other.table, reference.table) && 'nd'.includes(other.reference.onDelete),
  )
  const unlessDeleting = isSetByKey ? ` AND NOT ${statementHas(String.raw`\bdelete\b`)}` : ''
  return `EXISTS (SELECT 1 WHERE ${assigns} OR (${isIndirect(reference.table)}${unlessDeleting}))`
}

/** A statement that does not name the table has reached it through a trigger. */
function isIndirect({ name }: TableName): string {
  return `NOT ${statementHas(pattern(name))}`
}

function statementHas(expression: string): string {
  return `regexp_matches(system.main.current_query(), ${sqlString(`(?is)${expression}`)})`
}

/** Returns a regular expression that finds a name however it is quoted. */
function pattern(name: string): string {
  return name.replaceAll(/\W+/g, '.+')
}

function orphans(key: ForeignKey, checked: CheckedRows = {}): string {
  const { children = qualified(key.table), parents = qualified(key.reference.table) } = checked
  const filled = key.constraint.columns.map(
    (name) => `child_row.${sqlIdentifier(name)} IS NOT NULL`,
  )
  const rows = `${children} child_row ANTI JOIN ${parents} parent_row ON ${matches(key, 'child_row')}`
  return `FROM (SELECT child_row.* FROM ${rows} WHERE ${filled.join(' AND ')} LIMIT 1) child_row`
}

/** An error's message, and the end of its detail. */
type Wording = readonly [message: string, detail: string, columns?: readonly string[]]

function missingParent({ table, constraint, reference }: ForeignKey): Wording {
  return [
    `insert or update on table "${table.name}" violates foreign key constraint "${constraint.name}"`,
    `is not present in table "${reference.table.name}"`,
  ]
}

function parentCheck(key: ForeignKey, event: string, action: string, rows?: CheckedRows): string {
  const { table, constraint, reference } = key
  const message = changesRows(action)
    ? `DuckDB cannot run the ON ${event} action of foreign key constraint "${constraint.name}"`
    : `update or delete on table "${reference.table.name}" violates foreign key constraint "${constraint.name}" on table "${table.name}"`
  return check(
    key,
    [message, `is still referenced from table "${table.name}"`, reference.columns],
    action === 'a',
    rows,
  )
}

function failure({ constraint }: ForeignKey, wording: Wording): string {
  const [message, detail, shown = constraint.columns] = wording
  const values = constraint.columns.map((name) => `child_row.${sqlIdentifier(name)}`).join(', ')
  const start = sqlString(`${message}\nKey (${shown.join(', ')})=(`)
  return `error(${start} || concat_ws(', ', ${values}) || ${sqlString(`) ${detail}.`)})`
}

function check(key: ForeignKey, wording: Wording, mayWait: boolean, rows?: CheckedRows): string {
  const { constraint, reference } = key
  const names = [constraint.name, DEFERS.all, ...(reference.isDeferred ? [DEFERS.declared] : [])]
  const waits = `EXISTS (FROM ${DEFERRED} d WHERE d.name IN (${names.map(sqlString).join(', ')}))`
  const value =
    mayWait && reference.isDeferrable
      ? `CASE WHEN ${waits} THEN ${sqlString(constraint.name)} ELSE ${failure(key, wording)} END`
      : failure(key, wording)
  return `INSERT INTO ${VIOLATIONS} SELECT ${value} ${orphans(key, rows)}`
}

function deleteAction(key: ForeignKey): string {
  const { table, constraint, reference } = key
  const where = `WHERE EXISTS (FROM deleted_rows parent_row WHERE ${matches(key, 'child_row')})`
  if (reference.onDelete === 'c') return `DELETE FROM ${qualified(table)} AS child_row ${where}`
  const value = reference.onDelete === 'n' ? 'NULL' : 'DEFAULT'
  const changes = constraint.columns.map((column) => `${sqlIdentifier(column)} = ${value}`)
  return `UPDATE ${qualified(table)} AS child_row SET ${changes.join(', ')} ${where}`
}
