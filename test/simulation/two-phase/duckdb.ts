/**
 * A DuckDB database, as far as the statements about its table of decisions go. Transactions read a
 * snapshot. An update conflicts with a concurrent update of its row; a deletion does not.
 */
import { MeshError, notStarted } from '../../../src/base/errors.ts'
import type { Clock } from '../../../src/base/time/clock.ts'
import type { EngineTransaction, QueryEngine } from '../../../src/engines/engine.ts'
import type { StoredRegister } from '../../../src/queries/two-phase/core/registers.ts'
import { createRowsResult } from '../../../src/query-protocol/results/rows-result.ts'
import { type Call, Store, transferOf } from './store.ts'

type Rows = ReadonlyArray<readonly string[]>

const TABLE = String.raw`\S+\.decisions`
const ROW = String.raw`key = '([^']*)' AND version = (\d+)`

export class DuckDbStore extends Store {
  /** Null until the table exists. Each commit replaces the map. */
  rows: ReadonlyMap<string, StoredRegister> | null = null
  /** The last update of each row, also of a deleted one. */
  readonly updates = new Map<string, StoredRegister>()
  /** The file was replaced or restored, and takes no further transfers. */
  isDamaged = false

  engineAt(_: Clock, call: Call): QueryEngine {
    const locks = new Map<string, Transaction>()
    const adapt = (transaction: Transaction): EngineTransaction => ({
      execute: async ({ sql }) => {
        const rows = await call(() => transaction.run(sql))
        const columns = (rows[0] ?? ['']).map((_, at) => ({
          name: `c${at}`,
          type: 'text' as const,
        }))
        return createRowsResult(columns, rows)
      },
      commit: () => call(() => transaction.commit()).finally(() => transaction.end()),
      rollback: () => Promise.resolve(transaction.end()),
    })
    return {
      ...this.commonEngine('duckdb'),
      begin: () => call(() => adapt(new Transaction(this, locks))),
      execute: (request) => adapt(new Transaction(this, locks)).execute(request),
    }
  }

  /** Loses all registers. `committed` stays, as the record of what was decided. */
  damage(how: 'replaced' | 'restored'): void {
    const identity = this.rows?.get('')
    this.isDamaged = true
    if (identity === undefined) return
    const other = { key: '', version: 1_000, value: 'e'.repeat(12) }
    this.rows = new Map([['', how === 'replaced' ? other : { ...identity, version: 0 }]])
  }
}

class Transaction {
  readonly #store: DuckDbStore
  readonly #locks: Map<string, Transaction>
  readonly #wasDamaged: boolean
  readonly #changes = new Map<string, StoredRegister | null>()
  readonly #updated = new Map<string, StoredRegister>()
  #rows: Map<string, StoredRegister> | null
  #transfer: number | null = null
  #isOpen = true

  constructor(store: DuckDbStore, locks: Map<string, Transaction>) {
    this.#store = store
    this.#locks = locks
    this.#wasDamaged = store.isDamaged
    this.#rows = store.rows && new Map(store.rows)
  }

  run(sql: string): Rows {
    this.#checkOpen()
    this.#transfer = transferOf(sql) ?? this.#transfer
    if (this.#transfer !== null && this.#wasDamaged) throw lostError()
    if (/^(TRANSFER|SET|CREATE SCHEMA)/.test(sql)) return []
    if (sql.includes('duckdb_tables()')) return this.#rows === null ? [] : [['1']]
    if (sql.startsWith('CREATE TABLE')) {
      this.#rows ??= new Map()
      return []
    }
    const rows = this.#rows
    if (rows === null)
      throw new MeshError('ERR_SQL', 'the table does not exist', { details: { kind: 'Catalog' } })
    const match = (form: string): string[] | undefined =>
      new RegExp(`^${form}$`).exec(sql)?.slice(1)
    const find = (key = '', version = ''): StoredRegister[] =>
      [...rows.values()].filter((row) => row.key === key && row.version === Number(version))
    let found
    if (match(`SELECT key, version, value FROM ${TABLE}`))
      return [...rows.values()].map(({ key, version, value }) => [key, String(version), value])
    if ((found = match(`SELECT 1 FROM ${TABLE} WHERE ${ROW}`)))
      return find(...found).map(() => ['1'])
    if ((found = match(String.raw`INSERT INTO ${TABLE} VALUES \('(.*)', (\d+), '(.*)'\)`))) {
      const [key = '', version, value = ''] = found
      return this.#set(key, { key, version: Number(version), value })
    }
    if ((found = match(`DELETE FROM ${TABLE} WHERE key = '(.*)'`)))
      return this.#set(found[0] ?? '', null)
    if (
      (found = match(`UPDATE ${TABLE} SET version = version \\+ 1, value = '(.*)' WHERE ${ROW}`))
    ) {
      const [value = '', ...row] = found
      return this.#update(find(...row), (old) => ({ ...old, version: old.version + 1, value }))
    }
    if ((found = match(`UPDATE ${TABLE} SET version = (\\d+) WHERE key = '' AND version < \\1`))) {
      const version = Number(found[0])
      const lower = [...rows.values()].filter((row) => row.key === '' && row.version < version)
      return this.#update(lower, (old) => ({ ...old, version }))
    }
    throw new TypeError(`this statement is not simulated: ${sql}`)
  }

  commit(): void {
    this.#checkOpen()
    const store = this.#store
    if (this.#transfer !== null) store.committed.add(this.#transfer)
    if (this.#changes.size === 0) return
    const rows = new Map(store.rows)
    for (const [key, row] of this.#changes)
      if (row === null) rows.delete(key)
      else rows.set(key, row)
    store.rows = rows
    for (const [key, row] of this.#updated) store.updates.set(key, row)
  }

  end(): void {
    this.#isOpen = false
    for (const key of this.#updated.keys())
      if (this.#locks.get(key) === this) this.#locks.delete(key)
  }

  #checkOpen(): void {
    if (!this.#isOpen || this.#wasDamaged !== this.#store.isDamaged) throw lostError()
  }

  #update(rows: StoredRegister[], change: (old: StoredRegister) => StoredRegister): Rows {
    for (const old of rows) {
      const { key } = old
      const isStale = (this.#store.updates.get(key)?.version ?? 0) > old.version
      if ((isStale && !this.#wasDamaged) || (this.#locks.get(key) ?? this) !== this)
        throw new MeshError('ERR_TRANSACTION_CONFLICT', 'another transaction has updated the row')
      this.#locks.set(key, this)
      this.#updated.set(key, change(old))
      this.#set(key, change(old))
    }
    return [[String(rows.length)]]
  }

  #set(key: string, row: StoredRegister | null): Rows {
    this.#changes.set(key, row)
    if (row === null) this.#rows?.delete(key)
    else this.#rows?.set(key, row)
    return []
  }
}

function lostError(): MeshError {
  return notStarted('ERR_TRANSACTION_LOST', 'the transaction has ended')
}
