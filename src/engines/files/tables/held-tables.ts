/** The tables of a query or transaction, from their refresh until its snapshot is taken. */
import type { TableReferences } from '../../duckdb/statements/table-references.ts'
import type { TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import type { LiveTable } from './live-table.ts'
import type { TableDoubts } from './table-doubts.ts'

interface Held {
  readonly table: LiveTable
  readonly release: () => void
  /** The states that the snapshot may have: one, unless a new state came while it was taken. */
  readonly states: Map<TableRecord | null, readonly TableNotice[]>
}

export class HeldTables {
  readonly #held = new Map<string, Held>()
  readonly #doubts: TableDoubts
  #isReleased = false

  constructor(tables: readonly LiveTable[], doubts: TableDoubts) {
    this.#doubts = doubts
    const usedAtMs = Date.now()
    for (const table of tables) {
      table.usedAtMs = usedAtMs
      const states = new Map([[table.record, table.noticesOf(table.record)]])
      this.#held.set(table.name, { table, release: table.hold(), states })
    }
  }

  /** Lets the tables change again. Idempotent. */
  readonly release = (): void => {
    if (this.#isReleased) return
    this.#isReleased = true
    for (const { table, release, states } of this.#held.values()) {
      for (const record of [table.record, table.incoming])
        if (record !== null && !states.has(record)) states.set(record, table.noticesOf(record))
      release()
    }
  }

  /** @throws MeshError ERR_TABLE_FILE if a doubt about the snapshot can change the answer */
  check({ read, columns, isOutline }: TableReferences): void {
    for (const name of isOutline ? [] : read)
      for (const [record, notices] of this.#held.get(name)?.states ?? []) {
        const [only, other] = record?.files ?? []
        this.#doubts.check(name, other === undefined ? only?.name : undefined, notices, columns)
      }
  }
}
