/**
 * DuckDB files that are recovered, replaced and damaged. A copy of a file and its log, taken while
 * the engine has them open, is what a kill leaves. `logs/` holds such files of DuckDB 1.5.5.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { brotliDecompressSync } from 'node:zlib'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../../src/client/connect.ts'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { kindOfWrite } from '../../../../src/engines/duckdb/file/schema-changes.ts'
import { openDuckDb } from '../../../../src/engines/duckdb/open-duckdb.ts'
import type { DatabaseRole, EngineTransaction } from '../../../../src/engines/engine.ts'
import { valueAt } from '../../../../src/postgres-protocol/wire/message-fields.ts'
import { readToEnd } from '../../../../src/query-protocol/results/encoded-result.ts'
import { ResultCursor } from '../../../../src/postgres-emulation/engine-session/mesh/result-cursor.ts'
import { collect } from '../../../support/collect.ts'
import { silentLog } from '../../../support/log.ts'
import { hasEnded } from '../../../support/processes/has-ended.ts'
import { TestMesh, until } from '../../../support/processes/nodes.ts'

const { signal } = new AbortController()
const fixture = (name: string): Buffer => fs.readFileSync(new URL(`logs/${name}`, import.meta.url))
const OLD_FILE = brotliDecompressSync(fixture('orders.duckdb.br'))
const DAYS = "SELECT string_agg(day::TEXT, ',' ORDER BY day) FROM t"
const PATH_ERROR = { code: 'ERR_DATABASE_PATH' }

let folder: string
let path: string
let engines: DuckDbEngine[]

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'reedbase-file-'))
  path = join(folder, 'shop.duckdb')
  engines = []
})
afterEach(async () => {
  await Promise.all(engines.map((engine) => engine.close()))
  fs.rmSync(folder, { recursive: true })
})

async function open(role: DatabaseRole, at = path): Promise<DuckDbEngine> {
  const limits = { memoryLimitBytes: 256 << 20, threads: 1, concurrentQueriesMax: 4 }
  const options = { database: 'shop', path: at, role, tempDir: null, log: silentLog }
  const engine = await openDuckDb({ ...options, ...limits })
  engines.push(engine)
  return engine
}

/** Returns the first value of the result. */
async function ask(
  engine: Pick<EngineTransaction, 'execute'>,
  sql: string,
  timeZone?: string,
): Promise<string> {
  const result = await engine.execute({ sql, parameters: [], signal, timeZone })
  const cursor = new ResultCursor({ ...result, route: null, trailer: () => null })
  const { messages } = await cursor.fetch(Infinity, [])
  return messages.length === 0 ? '' : valueAt(messages, 0)
}

async function begin(engine: DuckDbEngine): Promise<EngineTransaction> {
  return (await engine.begin?.({ access: 'write', signal })) as EngineTransaction
}

/** Makes a file of a storage version whose logs do not name their file. */
async function make(name: string, day: number): Promise<string> {
  const file = join(folder, name)
  const instance = await DuckDBInstance.create(file, { storage_compatibility_version: 'v1.0.0' })
  const connection = await instance.connect()
  await connection.run(`CREATE TABLE t AS SELECT ${day} AS day`)
  connection.closeSync()
  instance.closeSync()
  return file
}

function copyAsKilled(from: string, name: string): string {
  const to = join(folder, name)
  for (const ending of ['', '.wal', '.wal.owner'])
    if (fs.existsSync(from + ending)) fs.copyFileSync(from + ending, to + ending)
  return to
}

const named = (part: string): string[] => fs.readdirSync(folder).filter((n) => n.includes(part))

describe('a log of DuckDB 1.5.5', () => {
  const ORDERS = "SELECT concat_ws(' ', count(*), count(note), sum(amount)::INTEGER) FROM orders"
  const leave = (log: Buffer): void => {
    fs.writeFileSync(path, OLD_FILE)
    fs.writeFileSync(`${path}.wal`, log)
  }

  it.each([
    ['added-column', '2 1 2'],
    ['computed-column', '3 1 13'],
  ])('is recovered, and the file keeps its storage version: %s', async (name, expected) => {
    leave(fixture(`${name}.log.bin`))
    const engine = await open('primary')
    expect(await ask(engine, ORDERS)).toBe(expected)
    await engine.close()
    expect(fs.readdirSync(folder)).toEqual(['shop.duckdb'])
    expect(fs.readFileSync(path).subarray(0, 4096)).toEqual(OLD_FILE.subarray(0, 4096))
  })

  it('gives a replica an answer or an error, and stays as it is', async () => {
    leave(fixture('added-column.log.bin'))
    const engine = await open('replica')
    expect(await ask(engine, ORDERS)).toBe('2 1 2')
    await engine.close()
    leave(fixture('computed-column.log.bin'))
    await expect(open('replica')).rejects.toMatchObject({
      ...PATH_ERROR,
      nextStep: expect.stringContaining('role=primary') as string,
    })
    expect(fs.readFileSync(path).equals(OLD_FILE)).toBe(true)
    expect(named('.wal')).toEqual(['shop.duckdb.wal'])
  })

  it('is kept as a copy if it is cut off', async () => {
    leave(fixture('added-column.log.bin').subarray(0, -5))
    expect(await ask(await open('primary'), ORDERS)).toBe('1 0 -5')
    expect(named('.kept-')).toHaveLength(1)
  })

  it.each([
    ['junk', Buffer.alloc(300, 'junk')],
    ['damaged', fixture('added-column.log.bin').fill(7, 26, 30)],
  ])('is refused and kept if it is %s', async (_, log) => {
    leave(log)
    await expect(open('primary')).rejects.toMatchObject(PATH_ERROR)
    await expect(open('primary')).rejects.toMatchObject(PATH_ERROR)
    expect(named('.wal').map((name) => fs.readFileSync(join(folder, name)))).toEqual([log, log])
  })
})

describe('a change of the schema', () => {
  it.each([
    ['INSERT INTO t VALUES (random())', 'rows'],
    ['/* c */ comment on table t is null', 'schema'],
    ['ALTER TABLE t ALTER a TYPE VARCHAR(9) USING CAST(a AS VARCHAR(9))', 'schema'],
    ['ALTER TABLE t ADD b TIMESTAMP DEFAULT now()', 'schema'],
    ['ALTER TABLE t ADD IF NOT EXISTS b TIMESTAMP DEFAULT current_timestamp', 'computed'],
    ['EXPLAIN ANALYZE ALTER TABLE t ALTER a TYPE INT USING "my macro"(a)', 'computed'],
  ])('is told from other writes: %s', (sql, kind) => {
    expect(kindOfWrite({ sql })).toBe(kind)
  })

  it('has the values that were seen after a kill', async () => {
    const engine = await open('primary', await make('shop.duckdb', 1))
    const ROW = 'SELECT t::TEXT FROM t'
    for (const [index, [sql = '', timeZone]] of [
      ['ALTER TABLE t ALTER day TYPE DOUBLE USING random()'],
      ['ALTER TABLE t ADD COLUMN IF NOT EXISTS a DOUBLE DEFAULT random()'],
      ["ALTER TABLE t ADD COLUMN b TIMESTAMPTZ DEFAULT '2020-01-01 10:00'", 'Asia/Tokyo'],
    ].entries()) {
      await ask(engine, sql, timeZone)
      expect(fs.existsSync(`${path}.wal`)).toBe(false)
      const killed = await open('replica', copyAsKilled(path, `${index}.duckdb`))
      expect(await ask(killed, ROW)).toBe(await ask(engine, ROW))
    }
  })

  it('goes to the log beside an open transaction, unless it computes a column', async () => {
    const engine = await open('primary', await make('shop.duckdb', 1))
    await ask(engine, 'CREATE TABLE other (n INTEGER)')
    const transaction = await begin(engine)
    await ask(transaction, 'INSERT INTO other VALUES (1)')
    await ask(engine, 'ALTER TABLE t ADD COLUMN a DOUBLE DEFAULT random() + 1')
    const killed = await open('replica', copyAsKilled(path, 'killed.duckdb'))
    expect(await ask(killed, 'SELECT a FROM t')).toBe(await ask(engine, 'SELECT a FROM t'))
    const computing = await begin(engine)
    await ask(computing, 'ALTER TABLE t ALTER day TYPE DOUBLE USING random()')
    await expect(computing.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_CONFLICT' })
    await transaction.commit()
    expect(await ask(engine, DAYS)).toBe('1')
    await until('the checkpoint', () => !fs.existsSync(`${path}.wal`))
  })
})

describe("a client's CHECKPOINT", () => {
  it('waits while the engine hashes the tables in the background', async () => {
    const engine = await open('primary', await make('shop.duckdb', 1))
    await ask(engine, 'CREATE TABLE wide AS SELECT range AS n FROM range(20000000)')
    const hashing = { hasEnded: false }
    const reports = engine.tables().finally(() => (hashing.hasEnded = true))
    // DuckDB refuses a checkpoint while a reader is older than an update.
    while (!hashing.hasEnded) {
      await ask(engine, 'UPDATE t SET day = day + 1')
      await ask(engine, 'CHECKPOINT')
    }
    await reports
  })
})

describe('a read that runs as a write', () => {
  it('does not make its own log look like that of another program', async () => {
    const engine = await open('primary', await make('shop.duckdb', 1))
    await ask(engine, 'CREATE SEQUENCE numbers')
    await ask(engine, "CREATE VIEW drawn AS SELECT nextval('numbers') AS n")
    const request = { sql: 'SELECT n FROM drawn', parameters: [], signal, isWrite: true }
    await readToEnd((await engine.execute(request)).batches)
    await ask(engine, 'INSERT INTO t VALUES (10)')
    expect(await ask(engine, DAYS)).toBe('1,10')
  })
})

describe('a replaced file', () => {
  it('is served without the old log, while reads end on the old file', async () => {
    const engine = await open('primary', await make('shop.duckdb', 1))
    await ask(engine, 'INSERT INTO t VALUES (10)')
    const version = await engine.dataVersion()
    const transaction = await begin(engine)
    await ask(transaction, 'INSERT INTO t VALUES (11)')
    const sql = 'SELECT day, range FROM t, range(100000)'
    const reading = await engine.execute({ sql, parameters: [], signal })
    fs.renameSync(await make('new.duckdb', 2), path)
    await ask(engine, 'INSERT INTO t VALUES (20)')
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_LOST' })
    let rows = 0
    for await (const batch of reading.batches) rows += batch.rows
    expect(rows).toBe(200_000)
    expect(await engine.dataVersion()).not.toBe(version)
    expect(named('.replaced-')).toHaveLength(1)
    await engine.close()
    expect(await ask(await open('replica'), DAYS)).toBe('2,20')
  })

  it.each(['primary', 'replica'] as const)('brings its own log to a %s', async (role) => {
    const source = await open('primary', await make('source.duckdb', 2))
    await ask(source, 'INSERT INTO t VALUES (20)')
    const copy = copyAsKilled(join(folder, 'source.duckdb'), 'copy.duckdb')
    const engine = await open(role, await make('shop.duckdb', 1))
    if (role === 'primary') await ask(engine, 'INSERT INTO t VALUES (10)')
    for (const ending of ['', '.wal']) fs.renameSync(copy + ending, path + ending)
    expect(await ask(engine, DAYS)).toBe('2,20')
  })

  it('is followed through a link, and the old target keeps its writes', async () => {
    fs.symlinkSync(await make('a.duckdb', 1), path)
    const engine = await open('primary')
    const point = (target: string): void => {
      fs.symlinkSync(target, `${path}.next`)
      fs.renameSync(`${path}.next`, path)
    }
    await ask(engine, 'INSERT INTO t VALUES (10)')
    point(await make('b.duckdb', 2))
    expect(await ask(engine, DAYS)).toBe('2')
    point('a.duckdb')
    expect(await ask(engine, DAYS)).toBe('1,10')
  })

  it.each(['primary', 'replica'] as const)('may be written in place under a %s', async (role) => {
    const engine = await open(role, await make('shop.duckdb', 1))
    const good = fs.readFileSync(await make('new.duckdb', 2))
    if (role === 'primary') await ask(engine, 'INSERT INTO t VALUES (10)')
    fs.utimesSync(path, 1, 1)
    expect(await ask(engine, DAYS)).toBe(role === 'primary' ? '1,10' : '1')
    fs.writeFileSync(path, good)
    expect(await ask(engine, DAYS)).toBe('2')
    for (const bad of [Buffer.alloc(0), Buffer.from('junk'), good.subarray(0, -100_000), null]) {
      if (bad === null) fs.rmSync(path)
      else fs.writeFileSync(path, bad)
      await expect(ask(engine, DAYS)).rejects.toMatchObject(PATH_ERROR)
      expect(engine.isReady()).toBe(false)
    }
    fs.writeFileSync(path, good)
    await readToEnd((await engine.execute({ sql: DAYS, parameters: [], signal })).batches)
    expect(engine.isReady()).toBe(true)
  })
})

describe('a node', () => {
  const hasPrlimit = spawnSync('prlimit', ['--version']).status === 0

  it.skipIf(!hasPrlimit)('follows its file through a kill, a rename and a full disk', async () => {
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const databaseArgs = ['--db', `shop=${await make('shop.duckdb', 1)},role=primary,threads=1`]
    const node = await mesh.start('one', { databaseArgs, args: ['--cache-size', '16MB'] })
    const { pid } = await node.ready()
    const client = await connect({ dataDir: node.dataDir })
    const query = async (sql: string): Promise<unknown> =>
      Object.values((await collect((await client.query(sql)).rows()))[0] ?? {})[0]
    const untilDays = (days: string): Promise<boolean> =>
      until(days, async () => (await query(DAYS).catch(String)) === days)
    const enginePid = (): string =>
      fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim()
    const limitFiles = (bytes: string): Buffer =>
      execFileSync('prlimit', ['--pid', enginePid(), `--fsize=${bytes}:`])
    try {
      await query('INSERT INTO t VALUES (10)')
      const next = await make('new.duckdb', 2)
      const killed = Number(enginePid())
      // A running node could start the next engine before the file is replaced.
      process.kill(pid, 'SIGSTOP')
      try {
        process.kill(killed, 'SIGKILL')
        await until('the end of the engine', () => hasEnded(killed))
        fs.renameSync(next, path)
      } finally {
        process.kill(pid, 'SIGCONT')
      }
      await untilDays('2')
      fs.renameSync(await make('new.duckdb', 3), path)
      await untilDays('3')
      fs.rmSync(path)
      await until('the refusal', async () =>
        /no such file/.test(String(await query(DAYS).catch(String))),
      )
      await expect(query(DAYS)).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
      fs.renameSync(await make('new.duckdb', 4), path)
      await untilDays('4')
      await query('INSERT INTO t VALUES (40)')
      limitFiles('10000')
      await expect(query('CHECKPOINT')).rejects.toThrow()
      await untilDays('4,40')
      expect(await node.log()).toContain('DuckDB has given up')
      limitFiles('unlimited')
      await query('INSERT INTO t VALUES (41)')
      await query('CHECKPOINT')
      await untilDays('4,40,41')
    } finally {
      await client.close()
    }
  })
})
