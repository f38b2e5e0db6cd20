import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { compactFile } from '../../../../src/engines/duckdb/file/compact-file.ts'

const FILL = `CREATE TABLE big (id int, a ubigint, b ubigint, c ubigint, d ubigint);
  INSERT INTO big SELECT n, hash(n), hash(n, 1), hash(n, 2), hash(n, 3) FROM range(300000) AS r(n);
  CHECKPOINT; CREATE TABLE kept AS SELECT hash(range) AS h FROM range(70000); CHECKPOINT`

let folder: string
let path: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-compact-'))
  path = join(folder, 'shop.duckdb')
})
afterEach(() => rm(folder, { recursive: true }))

async function run(sql: string, version?: string): Promise<string> {
  const settings = version === undefined ? {} : { storage_compatibility_version: version }
  const instance = await DuckDBInstance.create(path, settings)
  const connection = await instance.connect()
  try {
    return (await connection.runAndReadAll(sql)).getRows().join()
  } finally {
    connection.closeSync()
    instance.closeSync()
  }
}

describe('the compaction of a file', () => {
  it('frees the space of a dropped table, and keeps every other object', async () => {
    await run(
      `${FILL}; CREATE SCHEMA s; CREATE TYPE mood AS ENUM ('ok'); CREATE SEQUENCE ids;
      CREATE TABLE s.t (id int PRIMARY KEY DEFAULT nextval('ids'), m mood, twice AS (2 * id), n int CHECK (n > 0));
      CREATE UNIQUE INDEX by_n ON s.t (n); CREATE TABLE log (n int);
      CREATE TRIGGER logs AFTER INSERT ON s.t FOR EACH STATEMENT INSERT INTO log VALUES (1);
      INSERT INTO s.t (n) VALUES (1), (2); CREATE VIEW v AS FROM s.t; CREATE VIEW stale AS FROM big;
      CREATE MACRO logged() AS (SELECT count(*) FROM shop.log); COMMENT ON TABLE s.t IS 'record';
      COMMENT ON COLUMN s.t.n IS 'column'; CREATE TABLE all_types AS FROM test_all_types();
      CREATE TABLE z (id int PRIMARY KEY); CREATE TABLE a (id int REFERENCES z (id));
      INSERT INTO z VALUES (1); INSERT INTO a VALUES (1); DROP TABLE big`,
      'v2.0.0',
    )
    const { size } = await stat(path)
    expect(await compactFile(path)).toBeNull()
    expect((await stat(path)).size).toBeLessThan(size / 2)
    expect(await readdir(folder)).toEqual(['shop.duckdb'])
    await run('INSERT INTO s.t (n) VALUES (3)')
    expect(
      await run(`SELECT max(twice), logged(), (SELECT max(comment) FROM duckdb_tables()) FROM v`),
    ).toBe('6,2,record')
    await expect(run('INSERT INTO s.t (n) VALUES (3)')).rejects.toThrow('Duplicate key')
  })

  it('frees deleted rows, and keeps an old storage version', async () => {
    await run(`${FILL}; CREATE INDEX by_id ON big (id)`, 'v1.2.0')
    await run('DELETE FROM big WHERE id % 100 > 0')
    expect(await compactFile(path)).toBeNull()
    expect(await run('SELECT count(*) FROM big')).toBe('3000')
    expect(await run('SELECT tags FROM duckdb_databases()')).toContain('v1.2.0')
  })

  it('leaves no byte of deleted rows and temporary tables in a small file', async () => {
    await run(`CREATE TABLE staff (id int PRIMARY KEY, boss int REFERENCES staff (id), name text,
        luck AS (random()));
      INSERT INTO staff VALUES (1, NULL, 'stays'); INSERT INTO staff VALUES (2, 1, 'stays');
      INSERT INTO staff VALUES (3, 2, 'stays'), (4, 2, 'forget.me');
      CREATE SCHEMA pg_temp_0123456789abcdef;
      CREATE TABLE pg_temp_0123456789abcdef.t AS SELECT 'temporary.row'; CHECKPOINT`)
    await run('DELETE FROM staff WHERE id = 4')
    const found = async () => (await readFile(path, 'latin1')).match(/forget\.me|temporary\.row/g)
    expect(new Set(await found()).size).toBe(2)
    expect(await compactFile(path)).toBeNull()
    expect(await found()).toBeNull()
    expect(await run('SELECT id, boss FROM staff ORDER BY id')).toBe('1,,2,1,3,2')
  })

  it('keeps a file that cannot be rewritten, and says why', async () => {
    await run(`CREATE TABLE t (n int CHECK (current_setting('threads') = n));
      SET threads = 3; INSERT INTO t VALUES (3)`)
    const before = await readFile(path)
    expect(await compactFile(path)).toContain('CHECK constraint failed')
    expect(before.equals(await readFile(path))).toBe(true)
    expect(await readdir(folder)).toEqual(['shop.duckdb'])
  })
})
