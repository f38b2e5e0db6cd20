/** The errors of real damage, and the list of codes that PostgreSQL installs. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { toMeshError } from '../../../src/base/errors.ts'
import { faultOf, faultOfSqlState, POSTGRES_FAULTS } from '../../../src/engines/copy-faults.ts'
import type { DuckDbOptions } from '../../../src/engines/duckdb/duckdb-options.ts'
import { openDuckDb } from '../../../src/engines/duckdb/open-duckdb.ts'
import { readFailure, sqlError } from '../../../src/engines/duckdb/sql-error.ts'
import type { QueryEngine } from '../../../src/engines/engine.ts'
import { cacheError } from '../../../src/engines/files/tables/table-errors.ts'
import { doubtError } from '../../../src/query-protocol/core/warnings.ts'
import { collect, run } from '../../support/contracts/query-engine.ts'
import { postgresBin } from '../../support/processes/postgres.ts'
import { prepareFile, silentLog } from './duckdb/fixtures.ts'

it.skipIf(postgresBin === null)(
  "classifies each of PostgreSQL's codes for resources and files",
  () => {
    const bin = postgresBin as string
    // Debian keeps the shared files of a version apart from its programs.
    const folders = [join(bin, '../share'), join(bin, '..').replace('/lib/', '/share/')]
    const folder =
      folders.find((each) => existsSync(join(each, 'errcodes.txt'))) ??
      String(execFileSync(join(bin, 'pg_config'), ['--sharedir'])).trim()
    const codes = readFileSync(join(folder, 'errcodes.txt'), 'utf8').match(
      /^(?:53|58|XX|F0)\w{3}/gm,
    )
    expect(codes).toContain('XX001')
    expect(codes?.filter((code) => !POSTGRES_FAULTS.has(code))).toEqual([])
  },
)

const SCAN = 'SELECT max(v), sum(id) FROM t'
const folder = await mkdtemp(join(tmpdir(), 'reedbase-faults-'))
beforeAll(() =>
  prepareFile(join(folder, 'whole.duckdb'), [
    'CREATE TABLE t AS SELECT range AS id, md5(range::TEXT) AS v FROM range(100000)',
    ...['snappy', 'uncompressed'].map(
      (codec) => `COPY t TO '${join(folder, codec)}.parquet' (COMPRESSION ${codec})`,
    ),
  ]),
)
afterAll(() => rm(folder, { recursive: true }))

async function open(path: string, options: Partial<DuckDbOptions> = {}): Promise<QueryEngine> {
  const limits = { memoryLimitBytes: 2 ** 28, threads: 1, tempDir: null, concurrentQueriesMax: 2 }
  const engine = await openDuckDb({
    database: 'd',
    path,
    role: 'replica',
    log: silentLog,
    ...limits,
    ...options,
  })
  onTestFinished(() => engine.close())
  return engine
}

const faultIn = (engine: QueryEngine, sql: string): Promise<unknown> =>
  run(engine, sql)
    .then(collect)
    .then(() => 'answered', faultOf)

async function overwrite(path: string): Promise<void> {
  const bytes = await readFile(path)
  const [from, to] = [bytes.length >> 3, bytes.length >> 1]
  await writeFile(path, bytes.fill(0x77, from, to), { flag: 'r+' })
}

it.each([
  ['overwritten', overwrite],
  ['cut', (path: string) => truncate(path, 300_000)],
])('takes a file that is %s for damaged', async (name, damage) => {
  const path = join(folder, `${name}.duckdb`)
  await copyFile(join(folder, 'whole.duckdb'), path)
  const followed = await open(path, { isFollowed: true })
  expect(await faultIn(followed, 'SELECT 1')).toBe('answered')
  await damage(path)
  expect(await faultIn(followed, SCAN)).toBe('damaged')
  for (const codec of ['snappy', 'uncompressed']) {
    const files = join(folder, `${name}-${codec}`)
    await mkdir(files)
    await copyFile(join(folder, `${codec}.parquet`), join(files, 't.parquet'))
    await damage(join(files, 't.parquet'))
    expect(await faultIn(await open(files), SCAN)).toBe('damaged')
  }
})

it('knows a lack of memory', async () => {
  const engine = await open(join(folder, 'whole.duckdb'), { memoryLimitBytes: 30e6 })
  const sql = 'SELECT list(md5(range::TEXT)) FROM range(5000000)'
  expect(await faultIn(engine, sql)).toBe('no-memory')
})

it('knows the errors of a full disk, a full cache and an invalidated database', () => {
  const full = new Error('IO Error: Could not write file "a.tmp": No space left on device')
  const memory = new Error('Out of Memory Error: failed to allocate data of size 16.0 MiB')
  const fatal = new Error('FATAL Error: Failed: database has been invalidated')
  const errors = [full, memory, fatal].map((error) => sqlError(readFailure(error), ''))
  expect(errors.map(faultOf)).toEqual(['no-disk', 'no-memory', 'damaged'])
  expect(faultOf(cacheError('t', full))).toBe('no-disk')
})

it('tells a file that the server may not open from a missing GRANT', () => {
  const faults = ['md.c', 'aclchk.c', 'genfile.c'].map((file) => faultOfSqlState('42501', file))
  expect(faults).toEqual(['damaged', null, null])
})

it("knows an engine's unexpected exception, also as a peer reports it", () => {
  const error = new Error('EIO: i/o error, read')
  expect([error, toMeshError(error)].map(faultOf)).toEqual(['failing', 'failing'])
})

it("does not count a statement's own errors", async () => {
  const engine = await open(join(folder, 'whole.duckdb'))
  for (const sql of [
    'SELECT * FROM nowhere',
    'SELECT nothing FROM t',
    'SELECT v::INTEGER FROM t',
    'SELEC 1',
    'SELECT 2147483647 + id::INTEGER FROM t',
    "SELECT error('IO Error: No space left')",
    "SELECT regexp_matches(v, '(') FROM t",
    "SELECT strptime(v, '%Y') FROM t",
    'SELECT v::JSON FROM t',
    "SELECT * FROM 'missing.parquet'",
  ])
    expect([sql, await faultIn(engine, sql)]).toEqual([sql, null])
  const doubt = { table: 't', kind: 'skipped-line', file: 't.csv', message: 'a line is skipped' }
  expect(faultOf(doubtError({ ...doubt, nextStep: null, line: 2, column: null }, []))).toBeNull()
})
