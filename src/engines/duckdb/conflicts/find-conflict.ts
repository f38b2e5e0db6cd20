/**
 * Finds, by table, the conflicts of overlapping writers that DuckDB misses. DuckDB finds those of a
 * row if both delete it, as an UPDATE does unless it works in place. It has no locks, and checks a
 * foreign key against one snapshot only.
 */
import { MeshError } from '../../../base/errors.ts'
import { isLockTimeout } from '../../engine-errors.ts'
import { NotAloneError } from '../file/checkpoints.ts'
import type { ForeignKey } from '../schema-version.ts'
import type { SchemaView } from '../statements/read-tables.ts'
import { ANY, type Change, triggerBody } from '../statements/table-uses.ts'
import { Footprint, type TableUse } from './footprint.ts'

export function conflictError(reason: string): MeshError {
  return new MeshError('ERR_TRANSACTION_CONFLICT', `a concurrent transaction ${reason}`, {
    details: { kind: 'TransactionContext' },
  })
}

/** Whether waiting may help. To repeat a commit that was not alone would hold all others back. */
export function isConflict(error: unknown): error is MeshError {
  if (error instanceof NotAloneError || isLockTimeout(error)) return false
  return error instanceof MeshError && error.code === 'ERR_TRANSACTION_CONFLICT'
}

/** Adds the changes that triggers make. @throws the engine's own error */
export async function withTriggers(
  uses: Iterable<TableUse>,
  { schema, query, classifier }: SchemaView,
): Promise<Footprint> {
  const footprint = new Footprint(uses)
  const triggers = await schema.list('triggers', query)
  const tables = footprint.tables.includes(ANY) ? [...triggers.keys()] : footprint.tables
  // The loop also visits the tables that it adds.
  for (const table of tables)
    for (const [, event = '', sql = ''] of triggers.get(table) ?? []) {
      // A table may get another name, and be changed under that.
      if (!footprint.has(table, event.toLowerCase() as Change, 'replace')) continue
      const { changes } = await classifier.uses.read(triggerBody(sql))
      if (footprint.add(footprint.has(table, 'in place') ? inPlace(changes) : changes))
        tables.push(...changes.map(([changed]) => changed))
    }
  return footprint
}

export function inPlace(uses: readonly TableUse[]): TableUse[] {
  return [...uses, ...uses.map(([table]) => [table, 'in place'] as const)]
}

/** Says how the others are in the way; null if they are not. Both include their triggers. */
export async function findConflict(
  own: Footprint,
  others: Footprint,
  { schema, query }: SchemaView,
): Promise<string | null> {
  const tables = await schema.list('tables', query)
  for (const table of own.tables.includes(ANY) ? tables.keys() : own.tables)
    if (tables.has(table) && (excludes(own, others, table) || excludes(others, own, table)))
      return `has changed or locked the table ${table}`
  for (const key of await schema.foreignKeys(query))
    if (mayBreak(own, others, key) || mayBreak(others, own, key))
      return `has changed rows that the foreign key from ${key.child} to ${key.parent} depends on`
  return null
}

function excludes(one: Footprint, other: Footprint, table: string): boolean {
  if (one.has(table, 'alter', 'lock table')) return other.changes(table) || other.takesRows(table)
  const isInPlace = one.has(table, 'update') && one.has(table, 'in place')
  return (isInPlace || one.has(table, 'lock all')) && other.takesRows(table)
}

function mayBreak(remover: Footprint, adder: Footprint, key: ForeignKey): boolean {
  return removesParents(remover, key) && addsChildren(adder, key)
}

export function removesParents(
  footprint: Footprint,
  { parent, parentColumns }: ForeignKey,
): boolean {
  return (
    footprint.takesRows(parent) &&
    footprint.has(parent, 'delete', 'alter', ...setting(parentColumns))
  )
}

export function addsChildren(footprint: Footprint, { child, childColumns }: ForeignKey): boolean {
  return footprint.has(child, 'insert', 'alter', ...setting(childColumns))
}

function setting(columns: readonly string[]): Change[] {
  return [ANY, ...columns].map((name) => `set ${name}` as const)
}
