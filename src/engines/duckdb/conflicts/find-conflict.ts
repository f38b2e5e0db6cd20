/**
 * Finds the conflicts between concurrent transactions that DuckDB misses. DuckDB compares two
 * changes of a row only if both are done in the same way: by a delete, or in place on the same
 * column without a NULL. It has no row locks, and checks a foreign key against one snapshot only.
 *
 * The footprints say where a conflict is possible. Only there are rows compared, so transactions
 * on different rows do not disturb each other.
 */
import type { LockMode } from '../../../sql/isolation-marks.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { Catalog, ForeignKey, KeyEnd, Query } from './catalog.ts'
import {
  ChangedRows,
  type Comparison,
  hashable,
  listedRows,
  meet,
  ROW_BUCKET_BITS,
  type RowSet,
} from './changed-rows.ts'
import { BY_DELETE, type Footprint } from './footprint.ts'

/** The database as one open transaction sees it. */
export interface View {
  readonly query: Query
  readonly catalog: Catalog
}

type Claim = readonly [use: 'change' | LockMode, rows: RowSet | 'all']

/** Hashes of keys have 64 bits, so there are 256 buckets. */
const KEY_BUCKET_BITS = 56

/** The work of one transaction, or of all commits since a snapshot. */
export class Changes {
  readonly footprint: Footprint
  readonly before: View
  readonly after: View
  readonly #rows = new Map<string, RowSet>()

  constructor(footprint: Footprint, before: View, after: View) {
    this.footprint = footprint
    this.before = before
    this.after = after
  }

  /** Whether the table was dropped, replaced, given a computed column, or renamed for a while. */
  replaces(table: string): boolean {
    const { fillsColumn, names } = this.footprint
    const [old, now] = [this.before, this.after].map(({ catalog }) => catalog.tables.get(table))
    if (old === undefined) return false
    if (old.id !== now?.id) return true
    if (fillsColumn && [...now.types.keys()].some((column) => !old.types.has(column))) return true
    return [...(names.get(old.id) ?? [])].some((name) => name !== table)
  }

  /**
   * The rows that were deleted, or updated in these columns (null: in any); `all` where they cannot
   * be told apart.
   */
  rowsOf(table: string, updated: readonly string[] | null): RowSet | 'all' {
    const types = this.before.catalog.tables.get(table)?.types
    const later = this.after.catalog.tables.get(table)?.types
    if (types === undefined || later === undefined || this.replaces(table)) return 'all'
    // A column of that name hides DuckDB's own row ids.
    if (types.has('rowid') || later.has('rowid')) return 'all'
    const columns = updated ?? [...types.keys()]
    if (columns.some((name) => !types.has(name) || later.get(name) !== types.get(name)))
      return 'all'
    const values = columns.map((name) => hashable(sqlIdentifier(name), types.get(name) ?? ''))
    const content = values.join(', ') || '0'
    const comparison = { id: 'rowid', content, bucketBits: ROW_BUCKET_BITS, countsAdded: false }
    return this.#compare({ table, ...comparison }, [])
  }

  /**
   * The values of a key that have left its parent, or whose rows in the child have changed. Values
   * that may be equal have the same id.
   */
  keysOf(key: ForeignKey, end: keyof ForeignKey, { tables }: Catalog): RowSet {
    const { table, columns } = key[end]
    const [parent, child] = [tables.get(key.parent.table), tables.get(key.child.table)]
    const isCollated = parent?.hasCollation === true || child?.hasCollation === true
    const ids = columns.map((name, at) => {
      const type = parent?.types.get(key.parent.columns[at] ?? '') ?? 'VARCHAR'
      const value = `TRY_CAST(${sqlIdentifier(name)} AS ${type})`
      if (!isCollated || type !== 'VARCHAR') return value
      return `system.main.lower(system.main.strip_accents(system.main.nfc_normalize(${value})))`
    })
    const id = `system.main.hash(system.main.hash(${ids.join(', ')}))`
    const values = columns.map((name) =>
      hashable(sqlIdentifier(name), tables.get(table)?.types.get(name) ?? ''),
    )
    const countsAdded = end === 'child'
    const content = [...values, ...(countsAdded ? ['rowid'] : [])].join(', ')
    return this.#compare({ table, id, content, bucketBits: KEY_BUCKET_BITS, countsAdded }, columns)
  }

  /** Whether a value may have left these columns, or with `isAdding` come into them. */
  moves(end: KeyEnd, isAdding: boolean): boolean {
    if (this.replaces(end.table)) return true
    if (!has(this.before, end)) return isAdding && has(this.after, end)
    const use = this.footprint.tables.get(end.table)
    if (use === undefined) return false
    const isMoved = isAdding ? use.isAddedTo : use.ways.has(BY_DELETE)
    return isMoved || use.columns.some((name) => end.columns.includes(name))
  }

  #compare(comparison: Comparison, columns: readonly string[]): RowSet {
    const queryOf = (view: View): Query | null =>
      has(view, { table: comparison.table, columns }) ? view.query : null
    const name = JSON.stringify(comparison)
    const rows =
      this.#rows.get(name) ?? new ChangedRows(comparison, queryOf(this.before), queryOf(this.after))
    this.#rows.set(name, rows)
    return rows
  }
}

/** Says how the other changes conflict with those that are to be committed; null if they do not. */
export async function findConflict(own: Changes, other: Changes): Promise<string | null> {
  for (const table of new Set([...own.footprint.tables.keys(), ...other.footprint.tables.keys()]))
    if (await useSameRow(own, other, table)) return `has changed or locked the same row of ${table}`
  for (const [name, key] of new Map([...own.after.catalog.keys, ...other.after.catalog.keys]))
    if (await breakKey(own, other, name, key))
      return `has changed rows that the foreign key from ${key.child.table} to ${key.parent.table} depends on`
  return null
}

async function useSameRow(own: Changes, other: Changes, table: string): Promise<boolean> {
  // An ALTER TABLE may change or remove any row, without a trace in the footprint.
  for (const [locker, alterer] of bothWays(own, other))
    for (const [, rows] of alterer.footprint.changesSchema ? locksOn(locker, table) : [])
      if (hasTable(alterer, table) && (await meet(rows, alterer.rowsOf(table, null)))) return true
  if (own.replaces(table) || other.replaces(table))
    return (own.replaces(table) ? other : own).footprint.changes(table)
  // A table that one side has created is unknown to the other.
  if (!hasTable(own, table) || !hasTable(other, table))
    if (own.footprint.changesSchema || other.footprint.changesSchema) return false
  const uses = [own, other].flatMap(({ footprint }) => footprint.tables.get(table) ?? [])
  const isOneWay = new Set(uses.flatMap(({ ways }) => [...ways])).size === 1
  const isCheckedByDuckDb = isOneWay && !uses.some(({ mayWriteNull }) => mayWriteNull)
  for (const [ownUse, ownRows] of claimsOn(own, table))
    for (const [otherUse, otherRows] of claimsOn(other, table)) {
      const isSafe =
        ownUse === otherUse && (ownUse === 'change' ? isCheckedByDuckDb : ownUse === 'share')
      if (!isSafe && (await meet(ownRows, otherRows))) return true
    }
  return false
}

/** The rows of a table that are changed, and those that are locked in each mode. */
function claimsOn(changes: Changes, table: string): Claim[] {
  const use = changes.footprint.tables.get(table)
  const locks = locksOn(changes, table)
  if (use === undefined || use.ways.size === 0) return locks
  return [['change', changes.rowsOf(table, use.columns)], ...locks]
}

function locksOn({ footprint, before }: Changes, table: string): Claim[] {
  const hasRowIds = !has(before, { table, columns: ['rowid'] })
  return [...(footprint.tables.get(table)?.locks ?? [])].map(([mode, rows]) => [
    mode,
    rows === 'all' || !hasRowIds ? 'all' : listedRows(rows),
  ])
}

function bothWays(one: Changes, other: Changes): Array<readonly [Changes, Changes]> {
  return [
    [one, other],
    [other, one],
  ]
}

async function breakKey(
  own: Changes,
  other: Changes,
  name: string,
  key: ForeignKey,
): Promise<boolean> {
  const { child, parent } = key
  const mayBreak = (changes: Changes): boolean =>
    changes.moves(child, true) || changes.moves(parent, false)
  const drops = ({ before, after }: Changes): boolean =>
    before.catalog.keys.has(name) && !after.catalog.keys.has(name)
  if (drops(own) || drops(other)) return false
  // One side adds the key, and the other has not checked it.
  if (!own.after.catalog.keys.has(name)) return mayBreak(own)
  if (!other.after.catalog.keys.has(name)) {
    if (!has(other.after, child) || !has(other.after, parent)) {
      if (other.footprint.changes(child.table)) return true
    } else if (mayBreak(other) && (await hasOrphans(other.after, key))) return true
  }
  // DuckDB accepts a parent that is newer than the snapshot, and another may have deleted it since.
  const isPassing = other.moves(parent, true) && other.moves(parent, false)
  if (isPassing && own.moves(child, true) && (await hasOrphans(own.after, key))) return true
  const { catalog } = own.after
  for (const [remover, adder] of bothWays(own, other))
    if (remover.moves(parent, false) && adder.moves(child, true))
      if (await meet(remover.keysOf(key, 'parent', catalog), adder.keysOf(key, 'child', catalog)))
        return true
  return false
}

async function hasOrphans({ query }: View, { child, parent }: ForeignKey): Promise<boolean> {
  const from = child.columns.map((name) => `c.${sqlIdentifier(name)}`)
  const equal = parent.columns.map((name, at) => `p.${sqlIdentifier(name)} = ${from[at]}`)
  const filled = from.map((column) => `${column} IS NOT NULL`)
  const rows = await query(`SELECT 1 FROM ${child.table} c ANTI JOIN ${parent.table} p
    ON ${equal.join(' AND ')} WHERE ${filled.join(' AND ')} LIMIT 1`)
  return rows.length > 0
}

function hasTable({ before }: Changes, table: string): boolean {
  return before.catalog.tables.has(table)
}

function has({ catalog }: View, { table, columns }: KeyEnd): boolean {
  const types = catalog.tables.get(table)?.types
  return types !== undefined && columns.every((name) => types.has(name))
}
