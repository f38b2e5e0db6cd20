/** Changes the records of tables (sql/table-record.ts) as DuckDB has changed the tables. */
import {
  dropUsesOfColumn,
  renameUsesOfColumn,
  withNameChanged,
} from '../../../sql/schema/column-uses.ts'
import {
  type Constraint,
  isSameList,
  isSameName,
  isSameSet,
  isSameTable,
  type Reference,
  type TableName,
} from '../../../sql/schema/table.ts'
import type { EditedRecord, StoredColumn, StoredSchema, StoredTable } from './stored-schema.ts'

/** A foreign key that has lost the table or the unique index that it refers to. */
export interface LostKey {
  readonly table: StoredTable
  readonly constraint: Constraint
}

/** Returns the foreign keys to a table, or only those to its `columns`. */
export function keysTo(
  tables: readonly StoredTable[],
  parent: TableName,
  columns?: readonly string[],
): LostKey[] {
  const isWanted = (key: Constraint): boolean =>
    refersTo(key, parent) && (!columns || isSameSet(columns, key.reference?.columns ?? []))
  return tables.flatMap((table) =>
    (table.record?.constraints ?? []).filter(isWanted).map((constraint) => ({ table, constraint })),
  )
}

export function dropKeys(keys: readonly LostKey[]): void {
  for (const { table, constraint } of keys)
    if (table.record !== null)
      table.record.constraints = table.record.constraints.filter((each) => each !== constraint)
}

/** Returns the foreign keys that need a unique index which is about to go. */
export async function keysOnIndex(
  stored: StoredSchema,
  tables: readonly StoredTable[],
  path: readonly string[],
): Promise<LostKey[]> {
  const indexes = await stored.uniqueIndexes()
  const index = indexes.find((each) => stored.isNamed(each, path))
  if (index === undefined) return []
  const parent = { schema: index.schema, name: index.table }
  const others = [
    ...(await stored.uniqueKeys(parent)),
    ...indexes.filter(
      (each) => each !== index && isSameTable({ schema: each.schema, name: each.table }, parent),
    ),
  ]
  if (others.some(({ columns }) => isSameSet(columns, index.columns))) return []
  return keysTo(tables, parent, index.columns)
}

export function renameTable(tables: readonly StoredTable[], from: TableName, to: string): void {
  for (const reference of referencesTo(tables, from))
    reference.table = { schema: from.schema, name: to }
}

/** Compares the columns before and after an ALTER TABLE, which has only one action in DuckDB. */
export function followColumns(
  tables: readonly StoredTable[],
  table: StoredTable,
  before: readonly StoredColumn[],
  after: readonly StoredColumn[],
): void {
  const missingIn = (others: readonly StoredColumn[]) => (column: StoredColumn) =>
    !others.some(({ name }) => name === column.name)
  const from = before.find(missingIn(after))?.name
  const to = after.find(missingIn(before))?.name
  if (from === undefined) return
  const { record } = table
  if (to === undefined) {
    if (record === null) return
    record.columns = record.columns.filter(({ name }) => !isSameName(name, from))
    return dropUsesOfColumn(record, from)
  }
  for (const reference of referencesTo(tables, table))
    reference.columns = withNameChanged(reference.columns, from, to)
  if (record === null) return
  for (const column of record.columns) if (isSameName(column.name, from)) column.name = to
  renameUsesOfColumn(record, from, to)
}

/** Records the derived names of keys. PostgreSQL keeps them when a table or column is renamed. */
export function keepKeyNames(record: EditedRecord, keys: readonly Constraint[]): void {
  const isRecorded = (key: Constraint): boolean =>
    record.constraints.some(
      ({ kind, columns }) => kind === key.kind && isSameList(columns, key.columns),
    )
  record.constraints.push(...keys.filter((key) => !isRecorded(key)))
}

function refersTo({ reference }: Constraint, table: TableName): boolean {
  return reference !== undefined && isSameTable(reference.table, table)
}

export function referencesTo(tables: readonly StoredTable[], table: TableName): Reference[] {
  return tables
    .flatMap(({ record }) => record?.constraints ?? [])
    .flatMap((key) => (key.reference !== undefined && refersTo(key, table) ? key.reference : []))
}
