/** Which queries of data files a doubt fails. */
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type {
  DuckDbEngine,
  DuckDbOptions,
} from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { openDuckDb } from '../../../../../src/engines/duckdb/open-duckdb.ts'
import type { QueryEngine } from '../../../../../src/engines/engine.ts'
import { toDescription } from '../../../../../src/query-protocol/description.ts'
import { readToEnd } from '../../../../../src/query-protocol/results/encoded-result.ts'
import { silentLog } from '../../../../support/log.ts'

const DAMAGED = 'id,name,amount\n1,Ann,10\n2,Berg, Bo,20\n3,Cy,30\n4,Di,40\n'
const CLEAN = 'id,name,amount\n1,Ann,10\n3,Cy,30\n'
const { signal } = new AbortController()
let folder: string
let engine: DuckDbEngine

async function put(name: string, content: string): Promise<void> {
  await writeFile(join(folder, 'new'), content)
  await rename(join(folder, 'new'), join(folder, 'shop', name))
}

function open(tables: DuckDbOptions['tables'] = {}): Promise<DuckDbEngine> {
  return openDuckDb({
    database: 'shop',
    path: join(folder, 'shop'),
    role: 'replica',
    memoryLimitBytes: 256 * 2 ** 20,
    threads: 1,
    tempDir: null,
    cacheDir: join(folder, 'cache'),
    concurrentQueriesMax: 4,
    tables,
    log: silentLog,
  })
}

/** Returns the error of a query; null if it has an answer. */
async function refusalOf(
  sql: string,
  executor: Pick<QueryEngine, 'execute'> = engine,
): Promise<unknown> {
  try {
    await readToEnd((await executor.execute({ sql, parameters: [], signal })).batches)
    return null
  } catch (error) {
    return error
  }
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-warnings-'))
  await mkdir(join(folder, 'shop'))
  await put('bad.csv', DAMAGED)
  await put('good.csv', CLEAN)
  engine = await open()
})
afterAll(async () => {
  await engine.close()
  await rm(folder, { recursive: true })
})

describe('a query of data files', () => {
  it.each([
    'SELECT sum(amount) FROM BAD',
    'FROM good JOIN main.bad USING (id), bad AS again WHERE false',
    'SELECT (SELECT max(id) FROM bad)',
    'WITH bad AS (FROM bad) FROM bad',
    'WITH bad AS (SELECT 1) FROM main.bad',
    'WITH a AS (FROM bad), bad AS (SELECT 1) FROM a',
    'FROM (WITH bad AS (SELECT 1 AS x) FROM bad), bad',
    "FROM query_table(['good', 'bad'])",
    `FROM query_table('"Bad"')`,
    'FROM histogram(bad, amount)',
    "FROM histogram_values(col_name := amount, source := 'bad')",
    'SUMMARIZE bad',
    "SUMMARIZE 'bad'",
    `FROM "query_table"(list_value('good', 'bad'))`,
    'PIVOT bad ON id IN (1, 3) USING sum(amount)',
    'SELECT * FROM (DESCRIBE good), bad',
  ])('is refused: %s', async (sql) => {
    expect(await refusalOf(sql)).toMatchObject({
      code: 'ERR_TABLE_FILE',
      nextStep: expect.stringMatching(/accept: \[line-too-long\].*databases\.shop\.tables\.bad/),
      details: { table: 'bad', kind: 'line-too-long', file: 'bad.csv', line: 3 },
    })
  })

  it.each([
    'FROM good',
    'SELECT histogram(bad) FROM (SELECT id AS bad FROM good)',
    'SHOW TABLES',
    'FROM information_schema.columns',
    'WITH bad AS (FROM good), b AS (FROM bad) FROM bad, b',
    'WITH RECURSIVE bad AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM bad WHERE n < 3) FROM bad',
    toDescription('FROM bad'),
    'DESCRIBE bad',
  ])('is answered: %s', async (sql) => {
    expect(await refusalOf(sql)).toBeNull()
  })

  it('is refused for a column only if it may use that column', async () => {
    await put('b.csv', 'd,e,m\n1,1,9\n2,2,lots\n3,3,120\n')
    for (const sql of ['SELECT count(*) FROM b', 'SELECT x.d + 1 FROM b x'])
      expect.soft(await refusalOf(sql), sql).toBeNull()
    for (const sql of [
      'FROM b',
      'SELECT sum(m) FROM b',
      'SELECT m.lower() FROM b',
      'SELECT x FROM b x',
      'SELECT #3 FROM b',
      'SELECT k FROM b x(i, j, k)',
      'SELECT 1 FROM b JOIN b x USING (m)',
      'SELECT 1 FROM b NATURAL JOIN b x',
    ])
      expect.soft(await refusalOf(sql), sql).toMatchObject({ details: { column: 'm' } })
  })

  it('has the doubts of the state that its transaction sees', async () => {
    const transaction = await engine.begin?.({ access: 'read', signal })
    await put('bad.csv', CLEAN)
    await put('good.csv', DAMAGED)
    expect(await refusalOf('FROM bad, good')).toMatchObject({ details: { table: 'good' } })
    expect(await refusalOf('FROM good', transaction)).toBeNull()
    expect(await refusalOf('FROM bad, good', transaction)).toMatchObject({
      details: { table: 'bad' },
    })
    await transaction?.rollback()
  })

  it('is answered once the doubt is accepted, which stays in the report', async () => {
    await put('Later.csv', DAMAGED)
    await engine.close()
    engine = await open({ Later: { accept: ['line-too-long'], strict: true } })
    expect(await refusalOf('FROM later')).toBeNull()
    expect((await engine.tables()).find(({ name }) => name === 'later')).toMatchObject({
      notices: [{ kind: 'line-too-long', isDoubt: false }],
    })
  })
})
