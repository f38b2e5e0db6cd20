/** A frequent insert runs without BEGIN and COMMIT, and keeps the guarantees that they give. */
import { copyFile } from 'node:fs/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import duckdb from '@duckdb/node-bindings'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Writer } from '../../../../src/engines/duckdb/conflicts/writer.ts'
import { Writers } from '../../../../src/engines/duckdb/conflicts/writers.ts'
import { EngineConnection } from '../../../../src/engines/duckdb/connections/engine-connection.ts'
import { ResultEncoder } from '../../../../src/engines/duckdb/results/result-encoder.ts'
import { RUNS_BEFORE_QUICK } from '../../../../src/engines/duckdb/statements/quick-insert.ts'
import {
  COLUMNS_CHANGED,
  columnsMark,
  SCHEMA_VERSION_QUERY,
} from '../../../../src/sql/column-marks.ts'
import { SERIALIZABLE_MARK } from '../../../../src/sql/isolation-marks.ts'
import { openWritable, type Writable } from './conflicts/writable.ts'

// The functions of the native module cannot be replaced, so spies need a copy of it.
vi.mock('@duckdb/node-bindings', async (load) => {
  const { default: native } = await load<{ default: Record<string, unknown> }>()
  const entries = Object.getOwnPropertyNames(native).map((name) => [name, native[name]] as const)
  return { default: Object.fromEntries(entries) }
})

const INSERT = 'INSERT INTO t VALUES (1)'
const SCHEMA = `CREATE TABLE t (n INT); CREATE TABLE other (n INT); CREATE SEQUENCE ids;
  CREATE TABLE users (id INT PRIMARY KEY DEFAULT nextval('ids'), name TEXT CHECK (length(name) < 5),
    made TIMESTAMPTZ DEFAULT current_timestamp, seen TIMESTAMP);
  CREATE TABLE parent (id INT PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
  CREATE TABLE child (id INT REFERENCES parent)`

let database: Writable
beforeEach(async () => {
  database = await openWritable([SCHEMA], { waits: false })
  await repeat(INSERT)
  await database.run('DELETE FROM t')
})
afterEach(async () => {
  vi.restoreAllMocks()
  await database.close()
})

async function repeat(sql: string, values?: string[]): Promise<void> {
  for (let run = 0; run < RUNS_BEFORE_QUICK; run++) await database.run(sql, values)
}

async function runsQuickly(sql: string, values?: string[]): Promise<boolean> {
  using frame = vi.spyOn(EngineConnection.prototype, 'frame')
  await database.run(sql, values)
  return !frame.mock.calls.flat().includes('beginWrite')
}

/** Runs a step when the engine has made its call for `INSERT`, before DuckDB gets it. */
function duringInsert(step: () => unknown): void {
  const { query } = duckdb
  vi.spyOn(duckdb, 'query').mockImplementation(async (connection, sql) => {
    if (sql === INSERT) await step()
    return await query(connection, sql)
  })
}

it('is in the log and the version of the data when it answers', async () => {
  const [before] = await database.run(SCHEMA_VERSION_QUERY)
  expect(await runsQuickly('INSERT INTO t VALUES (7), (8)')).toBe(true)
  for (const end of ['', '.wal']) await copyFile(database.path + end, `${database.path}2${end}`)
  expect(await database.run(SCHEMA_VERSION_QUERY)).not.toEqual([before])
  const copy = await DuckDBInstance.create(`${database.path}2`)
  const connection = await copy.connect()
  expect((await connection.runAndReadAll('FROM t')).getRows()).toEqual([[7], [8]])
  connection.closeSync()
  copy.closeSync()
})

it('computes defaults from one clock, returns rows, and fails as a whole', async () => {
  const sql = "INSERT INTO users (name, seen) VALUES ('a', now()), ($1, now()) RETURNING id"
  await repeat(sql, ['b'])
  await database.run('DELETE FROM users')
  expect(await database.run(sql, ['b'])).toHaveLength(2)
  await expect(database.run(sql, ['too long'])).rejects.toThrow('CHECK')
  expect(await runsQuickly(sql, ['b'])).toBe(true)
  const counts = 'SELECT count(*), count(DISTINCT made), bool_and(made = seen) FROM users'
  expect(await database.run(counts)).toEqual([[4n, 2n, true]])
})

it('acknowledges only one of several inserts of a key', async () => {
  const sql = 'INSERT INTO parent VALUES ($1) RETURNING id'
  for (let id = 3; id < 3 * RUNS_BEFORE_QUICK; id++) {
    const outcomes = await Promise.allSettled([1, 2, 3].map(() => database.run(sql, [id])))
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
    for (const { reason } of outcomes.filter((outcome) => outcome.status === 'rejected'))
      expect(reason).toHaveProperty('details.kind', expect.stringMatching(/Constraint|Transaction/))
  }
})

it.each([
  ['a query', 'INSERT INTO t SELECT 1'],
  ['another table', 'INSERT INTO t TABLE other'],
  ['a call', 'INSERT INTO t VALUES (sleep_ms(0))'],
  ['a local clock', 'INSERT INTO users (seen) VALUES (localtimestamp)'],
  ['an upsert', 'INSERT INTO parent VALUES (1) ON CONFLICT DO NOTHING'],
  ['OR IGNORE', 'INSERT OR IGNORE INTO parent VALUES (1)'],
  ['a long text', `${INSERT} -- ${'long'.repeat(3_000)}`],
  ['a serializable insert', `${INSERT} ${SERIALIZABLE_MARK}`],
])('keeps the transaction for %s', async (_, sql) => {
  await repeat(sql)
  expect(await runsQuickly(sql)).toBe(false)
})

it.each([
  'CREATE TRIGGER noted AFTER INSERT ON t FOR EACH STATEMENT DELETE FROM other',
  'ALTER TABLE t ALTER n SET DEFAULT sleep_ms(0)',
  'CREATE MACRO now() AS sleep_ms(0)',
])('returns to transactions after %s', async (change) => {
  await database.run(change)
  expect(await runsQuickly(INSERT)).toBe(false)
  await repeat(INSERT)
  expect(await runsQuickly(INSERT)).toBe(false)
})

it('checks the marks of each statement', async () => {
  const marked = INSERT + columnsMark({ relation: 't', digest: 'stale' })
  await expect(database.run(marked)).rejects.toHaveProperty('details.kind', COLUMNS_CHANGED)
  expect(await database.run('FROM t')).toEqual([])
})

it('conflicts with the removal of its parent, in either order', async () => {
  const [add, remove] = ['INSERT INTO child VALUES (2)', 'DELETE FROM parent WHERE id = 2']
  await repeat('INSERT INTO child VALUES (1)')
  const first = await database.begin(remove)
  await expect(database.run(add)).rejects.toHaveProperty('code', 'ERR_TRANSACTION_CONFLICT')
  await first.rollback()
  const second = await database.begin('SELECT 1')
  expect(await runsQuickly(add)).toBe(true)
  expect(await second.run(remove)).toBeNull()
})

it('stores nothing if it is cancelled before its call', async () => {
  const cancel = new AbortController()
  vi.spyOn(Writer.prototype, 'claim').mockImplementationOnce(() => Promise.resolve(cancel.abort()))
  const inserting = database.run(INSERT, [], cancel.signal)
  await expect(inserting).rejects.toHaveProperty('code', 'ERR_QUERY_CANCELLED')
  expect(await database.run('FROM t')).toEqual([])
})

it('reports its commit if it is cancelled during its call', async () => {
  const [cancel, interrupt] = [new AbortController(), vi.spyOn(duckdb, 'interrupt')]
  duringInsert(() => cancel.abort())
  expect(await database.run(INSERT, [], cancel.signal)).toEqual([[1n]])
  expect(interrupt).not.toHaveBeenCalled()
  expect(await database.run('FROM t')).toEqual([[1]])
})

it('reports no rollback if its result cannot be read', async () => {
  vi.spyOn(ResultEncoder.prototype, 'start').mockRejectedValueOnce(new RangeError('no memory'))
  await expect(database.run(INSERT)).rejects.toHaveProperty('code', 'ERR_QUERY_AMBIGUOUS')
})

const COMMIT_ALONE = ['CREATE MACRO m() AS 1', `INSERT INTO other VALUES (1) ${SERIALIZABLE_MARK}`]

it.each(COMMIT_ALONE)('holds back the commit of %s', async (sql) => {
  const transaction = await database.begin(sql)
  const asked = vi.spyOn(Writers.prototype, 'commit')
  const begun = vi.spyOn(Writer.prototype, 'prepareCommit')
  let committing: Promise<boolean> | undefined
  duringInsert(async () => {
    committing = transaction.commit()
    await expect.poll(() => asked).toHaveBeenCalled()
    await database.run('SELECT 1')
    expect(begun).not.toHaveBeenCalled()
  })
  await database.run(INSERT)
  expect(await committing).toBe(true)
})

it.each(COMMIT_ALONE)('begins a transaction during the commit of %s', async (sql) => {
  const transaction = await database.begin(sql)
  const begin = vi.spyOn(Writers.prototype, 'begin')
  let inserting: Promise<unknown> | undefined
  vi.spyOn(Writer.prototype, 'prepareCommit').mockImplementationOnce(async () => {
    let hasEnded = false
    inserting = database.run(INSERT).finally(() => (hasEnded = true))
    await expect.poll(() => hasEnded || begin.mock.calls.length > 0).toBe(true)
  })
  await transaction.commit()
  await inserting
  expect(begin).toHaveBeenCalled()
})

it('begins a transaction if the schema changes while it waits for a thread', async () => {
  const autocommit = vi.spyOn(Writers.prototype, 'autocommit')
  autocommit.mockImplementationOnce(async function (this: Writers, ...all) {
    await database.run('CREATE MACRO m() AS 1')
    return await this.autocommit(...all)
  })
  await database.run(INSERT)
  expect(autocommit).toHaveLastResolvedWith(null)
  expect(await database.run('FROM t')).toEqual([[1]])
})
