/** The tables that a transaction has used, and how. The footprints of several can be added. */
import type { LockMode } from '../../../sql/isolation-marks.ts'

/** Row ids; `all` for every row of the table. */
export type LockedRows = Set<bigint> | 'all'

/**
 * The way of a DELETE, and of an UPDATE that DuckDB does as a delete and an insert. Every other way
 * is an UPDATE in place, named by the JSON list of its columns.
 */
export const BY_DELETE = '[]'

export function wayInPlace(columns: Iterable<string>): string {
  return JSON.stringify([...columns].sort())
}

/** More locked rows of one table count as all of its rows. */
const LOCKED_ROWS_MAX = 100_000

export class TableUse {
  isRead = false
  isAddedTo = false
  /** The ways in which rows were changed. */
  readonly ways = new Set<string>()
  /** DuckDB sees no conflict between a new value and a NULL that are both written in place. */
  mayWriteNull = false
  readonly locks = new Map<LockMode, LockedRows>()

  get isChanged(): boolean {
    return this.isAddedTo || this.ways.size > 0
  }

  /** The columns that were updated in place. */
  get columns(): string[] {
    return [...new Set([...this.ways].flatMap((way) => JSON.parse(way) as string[]))]
  }

  /** Records that rows may have been changed in any way. */
  addAllWays(columns: Iterable<string>): void {
    this.isAddedTo = true
    this.ways.add(BY_DELETE).add(wayInPlace(columns))
  }

  lock(mode: LockMode, rows: Iterable<bigint> | 'all'): void {
    const held = this.locks.get(mode) ?? new Set()
    if (held === 'all') return
    if (rows !== 'all') for (const row of rows) held.add(row)
    this.locks.set(mode, rows === 'all' || held.size > LOCKED_ROWS_MAX ? 'all' : held)
  }

  add(other: TableUse): void {
    this.isRead ||= other.isRead
    this.isAddedTo ||= other.isAddedTo
    this.mayWriteNull ||= other.mayWriteNull
    for (const way of other.ways) this.ways.add(way)
    for (const [mode, rows] of other.locks) this.lock(mode, rows)
  }
}

export class Footprint {
  /** By the table's name as SQL spells it (catalog.ts). */
  readonly tables = new Map<string, TableUse>()
  changesSchema = false
  /** DuckDB has filled a new column by an UPDATE of its own, which sees only the snapshot. */
  fillsColumn = false
  /** The names that each table has had after a RENAME, by the table's id. */
  readonly names = new Map<string, Set<string>>()
  /** The tables that a statement has read are not all known. */
  mayReadAny = false

  get isChange(): boolean {
    return this.changesSchema || this.#some(({ isChanged }) => isChanged)
  }

  get hasLocks(): boolean {
    return this.#some(({ locks }) => locks.size > 0)
  }

  of(table: string): TableUse {
    const use = this.tables.get(table) ?? new TableUse()
    this.tables.set(table, use)
    return use
  }

  addName(id: string, name: string): void {
    this.names.set(id, (this.names.get(id) ?? new Set<string>()).add(name))
  }

  changes(table: string): boolean {
    return this.tables.get(table)?.isChanged === true
  }

  /** Whether the other footprint may have changed something that this one has read. */
  readsChangeOf(other: Footprint): boolean {
    if (other.changesSchema) return true
    if (this.mayReadAny) return other.isChange
    return [...this.tables].some(([table, { isRead }]) => isRead && other.changes(table))
  }

  add(other: Footprint): this {
    this.changesSchema ||= other.changesSchema
    this.fillsColumn ||= other.fillsColumn
    for (const [id, names] of other.names) for (const name of names) this.addName(id, name)
    this.mayReadAny ||= other.mayReadAny
    for (const [table, use] of other.tables) this.of(table).add(use)
    return this
  }

  #some(holds: (use: TableUse) => boolean): boolean {
    return [...this.tables.values()].some(holds)
  }
}
