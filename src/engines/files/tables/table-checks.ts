/** Hashes the rows of Parquet files in the background. That takes at most a tenth of the time. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isSameStat } from './file-stat.ts'
import type { LiveTable } from './live-table.ts'
import type { Store } from '../cache/table-store.ts'

const REST_RATIO = 9

export class TableChecks {
  readonly #store: Store
  readonly #closing = new AbortController()
  readonly #running = new Map<LiveTable, Promise<void>>()

  constructor(store: Store) {
    this.#store = store
  }

  /** Finds the digest of a table that is read in place. */
  hash(table: LiveTable): void {
    const { record } = table
    if (record === null || record.hashSum !== null || table.refreshing !== null) return
    this.#run(table, async (signal) => {
      const before = table.stats()
      const hashSum = await this.#store.hash(table.name, record.columns, signal)
      const isSame = table.stats().every((stat, index) => isSameStat(stat, before[index] ?? null))
      if (!isSame || table.record !== record) return
      table.record = { ...record, hashSum }
      await this.#store.note(table.name, table.record)
    })
  }

  #run(table: LiveTable, work: (signal: AbortSignal) => Promise<void>): void {
    if (this.#running.has(table)) return
    const { signal } = this.#closing
    const startMs = Date.now()
    const running = work(signal)
      .then(() => sleep((Date.now() - startMs) * REST_RATIO, undefined, { signal }))
      // The next query reports what is wrong with a file, and closing aborts all checks.
      .catch(() => undefined)
      .finally(() => this.#running.delete(table))
    this.#running.set(table, running)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all(this.#running.values())
  }
}
