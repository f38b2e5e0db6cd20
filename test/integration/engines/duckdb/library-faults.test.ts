/** Faults that a version of DuckDB has had, and that an update must not bring back. */
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { expect, it, onTestFinished } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import type { EngineTransaction } from '../../../../src/engines/engine.ts'
import { ResultCursor } from '../../../../src/postgres-emulation/engine-session/mesh/result-cursor.ts'
import { valueAt } from '../../../../src/postgres-protocol/wire/message-fields.ts'
import { openEngine, temporaryFolder } from './fixtures.ts'

const { signal } = new AbortController()

/** Makes a file in the format of DuckDB 1.5, and returns its path. */
async function oldFile(sql: string): Promise<string> {
  const folder = await temporaryFolder()
  onTestFinished(() => folder.remove())
  const path = join(folder.path, 'shop.duckdb')
  const instance = await DuckDBInstance.create(path, { storage_compatibility_version: 'v1.5.0' })
  const connection = await instance.connect()
  await connection.run(sql)
  connection.closeSync()
  instance.closeSync()
  return path
}

async function withEngine<T>(path: string, work: (engine: DuckDbEngine) => Promise<T>): Promise<T> {
  const engine = await openEngine(path, { role: 'primary' })
  return await work(engine).finally(() => engine.close())
}

/** Returns the first value of the result. */
async function ask(engine: Pick<EngineTransaction, 'execute'>, sql: string): Promise<string> {
  const result = await engine.execute({ sql, parameters: [], signal })
  const cursor = new ResultCursor({ ...result, route: null, trailer: () => null })
  const { messages } = await cursor.fetch(Infinity, [])
  return messages.length === 0 ? '' : valueAt(messages, 0)
}

it('keeps the rows that follow a failed commit and a checkpoint', async () => {
  const tables = ['a', 'b']
  const path = await oldFile(
    tables.map((table) => `CREATE TABLE ${table} (id INT PRIMARY KEY, kind TEXT)`).join(';'),
  )
  await withEngine(path, async (engine) => {
    const inBoth = async (on: Pick<EngineTransaction, 'execute'>, sql: string): Promise<void> => {
      for (const table of tables) await ask(on, sql.replace('%', table))
    }
    await inBoth(engine, "INSERT INTO % SELECT range, 'old' FROM range(500)")
    await inBoth(engine, 'DELETE FROM % WHERE id = 7')
    // DuckDB chooses the order in which it commits the tables, so each of them gets a conflict.
    for (const [round, table] of tables.entries()) {
      const id = 1_000 * (round + 1)
      const transaction = (await engine.begin?.({ access: 'write', signal })) as EngineTransaction
      await inBoth(transaction, `INSERT INTO % SELECT ${id} + range, 'undone' FROM range(20)`)
      await ask(engine, `INSERT INTO ${table} VALUES (${id + 10}, 'rival')`)
      await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_CONFLICT' })
      await ask(engine, 'CHECKPOINT')
      await inBoth(engine, `INSERT INTO % SELECT ${id + 100} + range, 'new' FROM range(5)`)
    }
  })
  const count = "SELECT count(*) FROM (FROM a UNION ALL FROM b) WHERE kind = 'new'"
  expect(await withEngine(path, (engine) => ask(engine, count))).toBe('20')
})

it('joins once with a WITH query inside nested LATERAL joins', async () => {
  const path =
    await oldFile(`CREATE TABLE boxes AS SELECT range % 2 AS town, range % 5 AS size FROM range(60);
    CREATE TABLE carts AS SELECT range % 2 AS town, range AS room FROM range(6)`)
  const count = `SELECT count(*) FROM carts, LATERAL (FROM (SELECT carts.room) AS one, LATERAL (
    WITH sizes (size) AS (VALUES (1), (3))
    SELECT size FROM boxes
    WHERE size IN (SELECT size FROM sizes) AND boxes.town = carts.town AND size < one.room))`
  expect(await withEngine(path, (engine) => ask(engine, count))).toBe('36')
})
