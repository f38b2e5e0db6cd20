/** The tables of a query or transaction, from their refresh until its snapshot is taken. */
import { boundWarnings, type QueryWarning } from '../../../query-protocol/core/warnings.ts'
import type { TableReferences } from '../../duckdb/statements/table-references.ts'
import type { TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { concerns } from '../doubts/doubt-reach.ts'
import type { TableState } from '../doubts/judged-table.ts'
import type { TextNotices } from '../doubts/text-doubts.ts'
import { isReadInPlace } from './table-files.ts'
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

  /** The states of the named tables, for a connection that has the snapshot or will take it. */
  states(names: readonly string[]): TableState[] {
    return names.flatMap((name) => {
      const held = this.#held.get(name)
      const [record = null] = held?.states.keys() ?? []
      if (held === undefined || record === null) return []
      const { table, states } = held
      const isSeen = (): boolean =>
        this.#isReleased ? states.size === 1 : table.record === record && table.incoming === null
      return { name, record, isInPlace: isReadInPlace(table.files?.format), isSeen }
    })
  }

  /** The open doubts in the snapshot that can change a query; undefined without any. */
  warnings(
    { read, columns }: TableReferences,
    ofText?: TextNotices,
  ): readonly QueryWarning[] | undefined {
    const all = read.flatMap((name) => [
      ...this.#warningsOf(name).filter((warning) => concerns(warning, columns)),
      ...this.#doubts.warnings(name, ofText?.get(name) ?? []),
    ])
    return all.length === 0 ? undefined : boundWarnings(all)
  }

  #warningsOf(name: string): QueryWarning[] {
    const states = [...(this.#held.get(name)?.states.values() ?? [])]
    const all = states.flatMap((notices) => this.#doubts.warnings(name, notices))
    if (states.length <= 1) return all
    return [...new Map(all.map((warning) => [JSON.stringify(warning), warning])).values()]
  }
}
