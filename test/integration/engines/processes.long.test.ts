import { readFileSync } from 'node:fs'
import { access, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { socketPathBeside, socketPathFor } from '../../../src/base/local/runtime-file.ts'
import { systemClock as clock } from '../../../src/base/time/system-clock.ts'
import { EngineProcesses } from '../../../src/engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../../src/engines/processes/remote-engine.ts'
import type { DatabaseRole } from '../../../src/engines/engine.ts'
import { createRecordingLog } from '../../support/log.ts'
import { describeEngineTransactions } from '../../support/contracts/engine-transaction.ts'
import { collect, describeQueryEngine, run } from '../../support/contracts/query-engine.ts'
import { prepareFile, silentLog } from './duckdb/fixtures.ts'
import { hasProc } from '../../support/system.ts'

const NUMBERS = 'CREATE TABLE numbers AS SELECT range::INTEGER AS n FROM range(100000)'
const LONG_SQL = 'SELECT a.n + b.n AS n FROM numbers a, numbers b'

const folder = await mkdtemp(join(tmpdir(), 'reedbase-engines-'))
const log = createRecordingLog()
const processes = new EngineProcesses({
  nodeSocketPath: join(folder, 'node.sock'),
  clock,
  log,
})
afterAll(async () => {
  await processes.stop()
  await rm(folder, { recursive: true })
})

async function open(database: string, role: DatabaseRole, sql = [NUMBERS]): Promise<RemoteEngine> {
  const path = join(folder, `${database}.duckdb`)
  await prepareFile(path, sql)
  const options = {
    database,
    path,
    role,
    memoryLimitBytes: 512 * 2 ** 20,
    threads: 2,
    tempDir: null,
    concurrentQueriesMax: 8,
  }
  return new RemoteEngine(
    { database, role, isReadOnly: false, bytes: 1, options: () => options },
    { processes, clock },
  )
}

describeQueryEngine('DuckDB in an engine process', async () => {
  const engine = await open('read', 'replica')
  const writable = await open('written', 'primary', [])
  return {
    engine,
    writable,
    longSql: LONG_SQL,
    close: async () => {
      await engine.close()
      await writable.close()
    },
  }
})

describeEngineTransactions('DuckDB in an engine process', async () => {
  const engine = await open('transactions', 'primary', [])
  return { engine, longSql: LONG_SQL, numbersSql: NUMBERS, close: () => engine.close() }
})

it('classifies a statement again after a change of a macro, but not of rows', async () => {
  const engine = await open('macros', 'primary', [
    'CREATE TABLE t (n INTEGER)',
    'CREATE SEQUENCE ids',
    'CREATE MACRO pick() AS 1',
  ])
  const sql = 'SELECT pick() FROM t'
  expect(await engine.classify(sql)).toBe('read')
  await run(engine, 'INSERT INTO t VALUES (1)').then(collect)
  expect(engine.tablesOf(sql)).toEqual(['t'])
  await run(engine, "CREATE OR REPLACE MACRO pick() AS nextval('ids')").then(collect)
  expect(await engine.classify(sql)).toBe('write')
  await engine.close()
})

/** Processor time of the engine processes, in hundredths of a second. */
function ticks(): number {
  return processes.pids
    .map((pid) => readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]?.split(' ') ?? [])
    .reduce((sum, fields) => sum + Number(fields[11]), 0)
}

/** Starts the query in a process that runs already, and ends that in the middle of the query. */
async function killDuring(
  engine: RemoteEngine,
  sql: string,
): Promise<{ answer: Promise<unknown[][]> }> {
  await run(engine, 'SELECT 1 AS one').then(collect)
  const answer = run(engine, sql)
    .then(collect)
    .then(({ rows }) => rows)
  answer.catch(() => undefined)
  const before = ticks()
  await expect.poll(ticks, { timeout: 20_000 }).toBeGreaterThan(before + 30)
  for (const pid of processes.pids) process.kill(pid, 'SIGKILL')
  return { answer }
}

const SLOW_SQL =
  'SELECT count(*) AS c FROM numbers a, numbers b WHERE a.n < 14000 AND b.n < 14000 AND (a.n + b.n) % 2 = 0'

describe('a query that ends its engine process', () => {
  const DEEP = `SELECT json_transform('1', repeat('[', 100000) || repeat(']', 100000)) AS shape`

  it('is refused after a second attempt, and harms no other query', async () => {
    const engine = await open('crashed', 'replica')
    await run(engine, 'SELECT 1 AS one').then(collect)
    const others = Array.from({ length: 2 }, () => run(engine, SLOW_SQL).then(collect))
    await expect(run(engine, DEEP).then(collect)).rejects.toMatchObject({
      code: 'ERR_ENGINE_CRASHED',
    })
    const processesBefore = processes.pids
    await expect(run(engine, DEEP)).rejects.toMatchObject({
      code: 'ERR_ENGINE_CRASHED',
      details: { started: 'no' },
    })
    for (const { rows } of await Promise.all(others)) expect(rows).toEqual([[98_000_000n]])
    expect(processes.pids).toEqual(processesBefore)
    await engine.close()
  })
})

describe('a long statement', () => {
  it.each([
    ['of 16 MiB', `SELECT length('${'x'.repeat(16 << 20)}') AS n`, BigInt(16 << 20)],
    [
      'with a list of 100,000 values',
      `SELECT count(*) AS n FROM numbers WHERE n IN (${Array.from({ length: 100_000 }, (_, n) => n * 2).join()})`,
      50_000n,
    ],
    [
      'with 1,000 set operations',
      `SELECT count(*) AS n FROM (SELECT 1${' UNION ALL SELECT 1'.repeat(1000)})`,
      1001n,
    ],
  ])('runs %s', async (name, sql, expected) => {
    const engine = await open(name.replaceAll(/\W/g, '_'), 'replica')
    expect((await run(engine, sql).then(collect)).rows).toEqual([[expected]])
    await engine.close()
  })
})

describe('an engine process that dies', () => {
  it.runIf(hasProc)('gives its reads to a new one', async () => {
    const engine = await open('reading', 'replica')
    const { answer } = await killDuring(engine, SLOW_SQL)
    expect(await answer).toEqual([[98_000_000n]])
    await engine.close()
    expect(log.lines.join('\n')).toMatch(
      /warn The engine process \d+ has ended: it was ended by SIGKILL/,
    )
  })

  it.runIf(hasProc)('leaves the outcome of a write unknown', async () => {
    const engine = await open('writing', 'primary')
    const { answer } = await killDuring(engine, `CREATE TABLE t AS ${SLOW_SQL}`)
    await expect(answer).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
    expect((await run(engine, 'SELECT 1 AS one').then(collect)).rows).toEqual([[1]])
    await engine.close()
  })

  it('loses its transactions', async () => {
    const engine = await open('changing', 'primary')
    const lost = Promise.withResolvers<{ readonly code: string }>()
    const transaction = await engine.begin({
      access: 'write',
      signal: new AbortController().signal,
      onLost: lost.resolve,
    })
    for (const pid of processes.pids) process.kill(pid, 'SIGKILL')
    expect((await lost.promise).code).toBe('ERR_TRANSACTION_LOST')
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_LOST' })
    await engine.close()
  })
})

it('has its socket elsewhere when the path of the data folder is too long, and removes it', async () => {
  const dataDir = join(folder, 'a'.repeat(100))
  await mkdir(dataDir)
  const nodeSocketPath = await socketPathFor(dataDir)
  const ofLongPath = new EngineProcesses({ nodeSocketPath, clock, log: silentLog })
  expect(await ofLongPath.classifier.classify('SELECT 1')).toBe('read')
  const socketPath = socketPathBeside(nodeSocketPath, 'e1')
  await access(socketPath)
  await ofLongPath.stop()
  await vi.waitFor(
    () => expect(access(socketPath)).rejects.toMatchObject({ code: 'ENOENT' }),
    30_000,
  )
})

describe('a warm-up', () => {
  it('opens a database, but closes no other to make room for it', async () => {
    const engines: RemoteEngine[] = []
    while (processes.hasRoom) {
      const engine = await open(`warm${engines.length}`, 'replica', [])
      engines.push(engine)
      await engine.warmUp()
      expect(processes.openIn(engine.database)).not.toBeNull()
    }
    const late = await open('late', 'replica', [])
    await late.warmUp()
    expect(processes.openIn('late')).toBeNull()
    await Promise.all([...engines, late].map((engine) => engine.close()))
  })
})
