/** A followed file answers as its writer does, whether a state is attached or opened. */
import { existsSync, linkSync, mkdirSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { expect, it, onTestFinished } from 'vitest'
import type { EngineRequest, QueryEngine } from '../../../../src/engines/engine.ts'
import { collect } from '../../../support/contracts/query-engine.ts'
import { openEngine, temporaryFolder } from './fixtures.ts'

const { signal } = new AbortController()
const SCHEMA = `CREATE SEQUENCE ids; CREATE TABLE a (id INT PRIMARY KEY DEFAULT nextval('ids'), n INT);
  CREATE TABLE child (id INT REFERENCES a); CREATE TABLE b AS FROM range(200000) r(n);
  CREATE MACRO pick(name) AS TABLE FROM query_table(coalesce(name, 'b'));
  CREATE MACRO either(x) AS TABLE FROM pick(if(x > 1, 'a', 'b'));
  CREATE VIEW v AS FROM a; CREATE MACRO total() AS (SELECT count(*) FROM "my shop".a); CHECKPOINT`
const INSERT = 'INSERT INTO a (n) VALUES (1)'

const asText = (sql: string): string => `SELECT list(r::VARCHAR)::VARCHAR FROM (${sql}) r`

async function ask(
  engine: Pick<QueryEngine, 'execute'>,
  sql: string,
  parameters: EngineRequest['parameters'] = [],
): Promise<string> {
  const { rows } = await collect(await engine.execute({ sql, parameters, signal }))
  return String(Object.values(rows[0] ?? [])[0])
}

async function follow(format = 'latest') {
  const folder = await temporaryFolder()
  const [path, tempDir] = [join(folder.path, 'my shop.duckdb'), join(folder.path, 'spill')]
  const instance = await DuckDBInstance.create(path, { storage_compatibility_version: format })
  const writer = await instance.connect()
  await writer.run(SCHEMA)
  const stateDir = (number: number): string => join(tempDir, 'test', `state-${number}`)
  mkdirSync(stateDir(9), { recursive: true })
  linkSync(path, join(stateDir(9), '100.duckdb'))
  const engine = await openEngine(path, { isFollowed: true, tempDir })
  await engine.classify('SELECT 1')
  onTestFinished(async () => {
    await engine.close()
    writer.closeSync()
    instance.closeSync()
    await folder.remove()
  })
  const commit = async (sql: string): Promise<void> => {
    await writer.run(sql)
    engine.advance?.()
  }
  return { path, engine, writer, commit, hasAttached: () => existsSync(stateDir(1)) }
}

it.each(['v1.0.0', 'latest'])('attaches the states of a file in the format %s', async (format) => {
  const { path, engine, writer, commit, hasAttached } = await follow(format)
  const compare = async (sql: string): Promise<void> => {
    const expected = (await writer.runAndReadAll(asText(sql))).getRows()[0]?.[0]
    expect(await ask(engine, asText(sql))).toBe(String(expected))
  }
  for (const sql of [
    `${INSERT}; INSERT INTO child VALUES (1); ${`${INSERT};`.repeat(55)}`,
    'UPDATE a SET n = 7 WHERE id > 50',
    `${INSERT}; DELETE FROM a WHERE id IN (3, 57); INSERT INTO a VALUES (3, 3); ${INSERT}`,
    'INSERT OR REPLACE INTO a VALUES (3, 4), (99, 9)',
  ]) {
    await commit(sql)
    await compare('SELECT rowid, *, total() FROM a ORDER BY id')
  }
  // Each of these gets a new connection.
  await Promise.all(
    [
      'FROM v WHERE id = 3',
      "SELECT current_database(), current_schemas(true) AS s, current_setting('search_path')",
      'SELECT database_name FROM duckdb_databases() ORDER BY ALL',
      'SELECT table_catalog, table_name FROM information_schema.tables ORDER BY ALL',
    ].map(compare),
  )
  expect((await engine.tables())[0]).toMatchObject({ name: 'a', rows: 58 })
  await expect(ask(engine, INSERT)).rejects.toMatchObject({ code: 'ERR_NOT_PRIMARY' })
  await expect(ask(engine, `FROM '${path}.csv'`)).rejects.toThrow(/disabled/)
  expect([hasAttached(), statSync(path).nlink]).toEqual([true, 1])
})

it('attaches only for a read that the new commits may change', async () => {
  const { engine, commit, hasAttached } = await follow()
  await commit(INSERT)
  for (let n = 0; n < 10; n++) await ask(engine, 'SELECT count(*) FROM b WHERE n < $1', [n])
  expect(hasAttached()).toBe(false)
  expect(await ask(engine, 'SELECT count(*) FROM query_table($1)', ['b'])).toBe('200000')
  expect(hasAttached()).toBe(true)
  expect(await ask(engine, 'SELECT count(*) FROM query_table($1)', ['v'])).toBe('1')
  await commit(INSERT)
  expect(await ask(engine, 'SELECT $1 + total()', [1])).toBe('3')
  await commit(INSERT)
  expect(await ask(engine, 'SELECT count(*) FROM pick($1::VARCHAR)', ['a'])).toBe('3')
  await commit(INSERT)
  expect(await ask(engine, 'SELECT count(*) FROM either($1)', [7.5])).toBe('4')
  await commit('CREATE OR REPLACE MACRO total() AS 7')
  expect(await ask(engine, 'SELECT $1 + total()', [1])).toBe('8')
})

it('takes a read of row ids for one of all tables', async () => {
  const { engine, commit } = await follow()
  await commit(`CREATE VIEW numbered AS SELECT rowid AS id FROM b;
    CREATE SCHEMA api; CREATE VIEW api.child AS SELECT rowid AS id FROM main.child`)
  const reads = [
    'SELECT count(*) FROM b',
    'FROM b WHERE "RowId" = 0',
    'FROM numbered',
    'FROM api.child',
  ]
  const tables = await Promise.all(reads.map(async (sql) => await engine.tablesRead?.(sql)))
  expect(tables).toEqual([['b'], null, null, null])
})

it.each(['(SELECT count(*) FROM v)', 'total()'])(
  'shows commits to %s where a plan may drop it',
  async (count) => {
    const { engine, commit } = await follow()
    for (const expected of ['1', '2']) {
      await commit(INSERT)
      expect(await ask(engine, `SELECT ${count} * ($1)[2]`, [[5, 1]])).toBe(expected)
    }
    expect(await engine.tablesRead?.(`SELECT ${count} * nullif(0, 0)`)).toContain('a')
  },
)

it('closes a released file, and shows the next schema in the same instance', async () => {
  const { path, engine, commit } = await follow()
  const { ino, dev } = statSync(path)
  const handles = () =>
    readdirSync('/dev/fd')
      .map((fd) => statSync(`/dev/fd/${fd}`, { throwIfNoEntry: false }))
      .filter((found) => found?.ino === ino && found.dev === dev).length
  for (const n of [1, 2, 3]) {
    await ask(engine, 'SELECT sum(n) + total() FROM b WHERE n > $1', [n])
    expect(handles()).toBe(2)
    await engine.untilReleased?.(dirname(realpathSync(path)))
    expect(handles()).toBe(1)
    await commit(`UPDATE b SET n = ${n}; CREATE OR REPLACE MACRO total() AS ${n}; CHECKPOINT`)
    await commit(INSERT)
    const sql = 'SELECT concat(max(n), total(), (SELECT count(*) FROM v)) FROM b'
    expect(await ask(engine, sql)).toBe(`${n}${n}${n}`)
  }
  expect(await ask(engine, 'SELECT max(path) FROM duckdb_databases()')).toMatch(/state-1\b/)
  const names = 'SELECT current_database() || count(*) FROM duckdb_databases() WHERE NOT internal'
  expect(await ask(engine, names)).toBe('my shop1')
  await expect(ask(engine, `FROM '${path}.csv'`)).rejects.toThrow(/disabled/)
})

it('leaves a transaction its state and its catalog', async () => {
  const { engine, commit } = await follow()
  await commit(INSERT)
  const transaction = await engine.begin?.({ access: 'read', signal })
  if (transaction === undefined) throw new Error('the engine has no transactions')
  await commit(INSERT)
  expect(await ask(engine, 'SELECT total()')).toBe('2')
  expect(await ask(transaction, 'SELECT total() || count(*) FROM duckdb_tables()')).toBe('13')
  await transaction.commit()
})

it('gives each running read one state, with all commits before it', async () => {
  const { engine, commit } = await follow()
  const stream = await engine.execute({ sql: 'FROM b', parameters: [], signal })
  await commit('DELETE FROM b WHERE n > 199990')
  let committed = 0
  const read = async (): Promise<void> => {
    while (committed < 20) {
      const before = committed
      const sql = 'SELECT if(count(*) = total(), count(*), -1) FROM a WHERE id > $1'
      expect(Number(await ask(engine, sql, [0]))).toBeGreaterThanOrEqual(before)
    }
  }
  const write = async (): Promise<void> => {
    for (; committed < 20; committed++) await commit(INSERT).then(() => ask(engine, 'FROM v'))
  }
  await Promise.all([read(), read(), read(), write()])
  expect((await collect(stream)).rows).toHaveLength(200000)
  expect(await ask(engine, 'SELECT max(path) FROM duckdb_databases()')).toMatch(/state-1\b/)
})
