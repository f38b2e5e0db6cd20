/** The tables that transactions have used, and how. */
import { ANY, type Change } from '../statements/table-uses.ts'

/**
 * `in place`: updates of the table, and those of its triggers, may keep the rows where they are.
 * `lock all` locks the rows that exist, and `lock table` keeps out new ones too.
 */
export type Use = Change | 'in place' | 'lock rows' | 'lock all' | 'lock table'
export type TableUse = readonly [table: string, use: Use]

/** Further tables count as all. */
const TABLES_MAX = 4_096

export class Footprint {
  readonly #uses = new Map<string, Set<Use>>()

  constructor(...parts: ReadonlyArray<Iterable<TableUse>>) {
    for (const part of parts) this.add(part)
  }

  get tables(): string[] {
    return [...this.#uses.keys()]
  }

  /** Returns whether any of the uses is new. */
  add(uses: Iterable<TableUse>): boolean {
    let isNew = false
    for (const [name, use] of uses) {
      const table = this.#uses.size < TABLES_MAX || this.#uses.has(name) ? name : ANY
      const known = this.#uses.get(table) ?? new Set()
      isNew ||= !known.has(use)
      this.#uses.set(table, known.add(use))
    }
    return isNew
  }

  /** Whether the table has one of these uses. */
  has(table: string, ...uses: readonly Use[]): boolean {
    const tables = table === ANY ? this.tables : [table, ANY]
    return tables.some((one) => uses.some((use) => this.#uses.get(one)?.has(use)))
  }

  changes(table: string): boolean {
    return this.has(table, 'insert', 'update', 'delete', 'alter')
  }

  /** Whether existing rows of the table are changed or locked. */
  takesRows(table: string): boolean {
    return this.has(table, 'update', 'delete', 'alter', 'lock rows', 'lock all', 'lock table')
  }

  *[Symbol.iterator](): Generator<TableUse> {
    for (const [table, uses] of this.#uses) for (const use of uses) yield [table, use]
  }
}
