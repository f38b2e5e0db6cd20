/** A statement that its connection keeps answers like one that is prepared anew. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openWritable, type Writable } from './conflicts/writable.ts'

let database: Writable
beforeAll(async () => {
  database = await openWritable([
    'CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (1); CREATE SEQUENCE ids',
    'CREATE MACRO bonus() AS 1; CREATE VIEW v AS SELECT 1 AS n',
  ])
})
afterAll(() => database.close())

it.each([
  ['SELECT count(*), max(n), $1::INT FROM t', 'INSERT INTO t VALUES (2)'],
  ['SELECT $1::INT FROM t WHERE n > 50 OR n IS NULL', 'INSERT INTO t VALUES (99), (NULL)'],
  ['SELECT bonus() + $1::INT FROM t', 'CREATE OR REPLACE MACRO bonus() AS 2'],
  ['SELECT abs($1::INT) FROM t', 'CREATE MACRO abs(n) AS 7'],
  ['SELECT n + $1::INT FROM v', 'CREATE OR REPLACE VIEW v AS SELECT 5 AS n'],
  ['SELECT *, $1::INT FROM t', 'ALTER TABLE t ADD m INTEGER'],
])('%s shows %s', async (sql, change) => {
  await database.run(sql, [1])
  const before = await database.run(sql, [1])
  await database.run(change)
  const after = await database.run(sql, [1])
  expect(after).not.toEqual(before)
  expect(after).toEqual(await database.run(sql.replace('$1', '1')))
})

it.each(['now()', 'localtimestamp', 'current_time', 'random()', 'uuid()', 'txid_current()'])(
  'computes %s each time',
  async (call) => {
    await database.run(`CREATE OR REPLACE TABLE d (n INTEGER, made TEXT DEFAULT (${call})::TEXT)`)
    for (const sql of [
      `SELECT (${call})::TEXT, $1::INT`,
      `SELECT (${call})::TEXT, $1::INT FROM v`,
      `SELECT (${call})::TEXT FROM t WHERE n = $1`,
      'INSERT INTO d (n) VALUES ($1) RETURNING made',
      'UPDATE d SET made = DEFAULT WHERE n = $1 RETURNING made',
    ]) {
      const values = new Set()
      for (let run = 0; run < 4; run++) {
        values.add(String(await database.run(sql, [1])))
        await sleep(2)
      }
      expect(values.size, sql).toBe(4)
    }
  },
)

it('inserts each new value, and computes each default', async () => {
  await database.run("CREATE TABLE plain (id INT DEFAULT nextval('ids'), v TEXT)")
  await database.run('CREATE TABLE timed (v TEXT, made TIMESTAMP DEFAULT localtimestamp)')
  for (const value of ['a', 'b', 1, null, 'c']) {
    for (const table of ['plain', 'timed'])
      await database.run(`INSERT INTO ${table} (v) VALUES (CAST($1 AS TEXT))`, [value])
    await database.run('CHECKPOINT')
    await sleep(2)
  }
  expect(String(await database.run('FROM plain'))).toBe('1,a,2,b,3,1,4,,5,c')
  expect(await database.run('SELECT count(DISTINCT made) FROM timed')).toEqual([[5n]])
})

it('takes the type of each new value', async () => {
  for (const [value, type] of [
    [1, 'INTEGER'],
    ['a', 'VARCHAR'],
    [1.5, 'DOUBLE'],
  ] as const)
    expect(await database.run('SELECT typeof($1) FROM t LIMIT 1', [value])).toEqual([[type]])
})

it.each([
  ['id = 7', 1],
  ['a = 1 AND k.b = 3', 1],
  ['id = -1', 0],
  ['a = 1', 5000],
  ['id = 7 OR a = 0', 5001],
])('answers a lookup by %s alike each time', async (condition, count) => {
  await database.run('CREATE OR REPLACE TABLE k (id INT PRIMARY KEY, a INT, b INT, UNIQUE (a, b))')
  await database.run('INSERT INTO k SELECT i, i % 2, i // 2 FROM range(10000) t(i)')
  for (let run = 0; run < 3; run++)
    expect(await database.run(`SELECT id FROM k WHERE ${condition}`)).toHaveLength(count)
})

it('still refuses a read whose view has begun to write', async () => {
  for (let run = 0; run < 2; run++) await database.run('FROM v')
  await database.run("CREATE OR REPLACE VIEW v AS SELECT nextval('ids') AS n")
  await expect(database.run('FROM v')).rejects.toThrow()
})
