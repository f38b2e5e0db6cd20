/** Conflicts beyond a pair of statements: large changes, locks, schemas and foreign keys. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { typed } from '../../../../../src/query-protocol/core/query-value.ts'
import { CURRENT_MARK, lockMark } from '../../../../../src/sql/isolation-marks.ts'
import { openWritable, type Writable } from './writable.ts'

const SERIALIZABLE = 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'
const FOR_UPDATE = lockMark('update', [])
const FOR_SHARE = lockMark('share', [])

let database: Writable
beforeEach(async () => {
  database = await openWritable(
    [
      'CREATE TABLE t (id INTEGER PRIMARY KEY, twice INTEGER AS (2 * id), n INTEGER, span INTERVAL)',
      "INSERT INTO t SELECT i, 0, INTERVAL '1 month' FROM range(10) r(i)",
      'CREATE TABLE parent (id BIGINT PRIMARY KEY, n INTEGER); INSERT INTO parent VALUES (1, 0), (2, 0)',
      'CREATE TABLE child (parent BIGINT REFERENCES parent)',
      'CREATE TABLE log (n INTEGER); CREATE VIEW v AS FROM t',
    ],
    { waits: false },
  )
})
afterEach(() => database.close())

/** Runs two transactions side by side. Returns which have committed; the second tries first. */
async function race(first: string[], second: string[]): Promise<boolean[]> {
  const [one, two] = [await database.begin(), await database.begin()]
  for (const sql of first) await one.run(sql)
  for (const sql of second) await two.run(sql)
  return [await two.commit(), await one.commit()].reverse()
}

/** Whether the transaction commits although the statement has run after its steps. */
async function survives(steps: string[], between: string, after: string[] = []): Promise<boolean> {
  const open = await database.begin(...steps)
  await database.run(between)
  for (const sql of after) await open.run(sql)
  return await open.commit()
}

describe('changes of the same row', () => {
  it('are found among many changes of other rows', async () => {
    await database.run('CREATE TABLE big AS SELECT i AS id, 0 AS n FROM range(100000) r(i)')
    const evens = 'UPDATE big SET n = n + 1 WHERE id % 2 = 0'
    expect(await race(['DELETE FROM big WHERE id % 4 = 1'], [evens])).toEqual([true, true])
    const last = 'DELETE FROM big WHERE id % 4 = 3 OR id = 99998'
    expect(await race([evens], [last])).toEqual([true, false])
  })

  it.each([
    ['an interval of the same length', "UPDATE t SET span = INTERVAL '30 days' WHERE id = 1"],
    ['values that change places', 'UPDATE t SET n = 3 - n WHERE id IN (1, 2)'],
    ['a statement without a plan', 'EXPLAIN ANALYZE UPDATE t SET n = 9 WHERE id = 1'],
    ['an UPDATE in WITH', 'WITH u AS (UPDATE t SET n = 9 WHERE id = 1) SELECT 1'],
    ['a CREATE TABLE', 'CREATE TABLE c AS WITH u AS (UPDATE t SET n = 9 WHERE id = 1) SELECT 1'],
    ['a table named by a string', "UPDATE 't' SET n = 9 WHERE id = 1"],
    ['a long statement', `UPDATE t SET n = 9 WHERE id IN (${'1, '.repeat(9_000)}1)`],
  ])('are found for %s', async (_, sql) => {
    await database.run('UPDATE t SET n = id, span = span + INTERVAL (id % 2 - 1) DAY')
    await race(["UPDATE 'parent' SET n = 9 WHERE id = 1"], ['INSERT INTO log VALUES (1)'])
    expect(await race([sql], ['DELETE FROM t WHERE id = 1'])).toEqual([true, false])
  })

  it('are found for each type, and in the first row', async () => {
    const changes = [
      ['INTEGER', '0', '1'],
      ['HUGEINT', '0', '-1'],
      ['HUGEINT', '1', '18446744073709551616'],
      ['DECIMAL(20, 2)', '0', '-0.01'],
      ['UUID', `'${'0'.repeat(15)}1${'0'.repeat(15)}2'`, `'${'0'.repeat(15)}2${'0'.repeat(15)}1'`],
      ['STRUCT(x INTEGER)', 'NULL', '{x: NULL}'],
      ['STRUCT(x TIMESTAMPTZ)', 'NULL', '{x: NULL}'],
      ['VARCHAR', 'NULL', "''"],
    ]
    for (const [type, old, next] of changes) {
      await database.run(
        `CREATE OR REPLACE TABLE x AS SELECT i, (${old})::${type} v FROM range(3) r(i)`,
      )
      const update = `UPDATE x SET v = ${next} WHERE i = 0`
      expect(await race([update], ['DELETE FROM x WHERE i = 0']), type).toEqual([true, false])
    }
  })

  it('are told apart in nested schemas, and beside macros with the names of functions', async () => {
    for (const sql of ['SCHEMA s', 'SCHEMA s.n', 'TABLE s.n.t AS FROM log'])
      await database.run(`CREATE ${sql}`)
    for (const name of ['hash', 'bit_xor', 'to_json'])
      await database.run(`CREATE MACRO ${name}(a) AS 1, (a, b, c) AS 1`)
    const nested = 's.n.t'
    await database.run(`INSERT INTO ${nested} VALUES (1), (2), (3)`)
    const update = (n: number) => `UPDATE ${nested} SET n = 10 * n WHERE n = ${n}`
    const remove = (n: number) => `DELETE FROM ${nested} WHERE n = ${n}`
    expect(await race([update(1)], [remove(2)])).toEqual([true, true])
    expect(await race([update(3)], [remove(3)])).toEqual([true, false])
  })

  it('are found between a value and a NULL', async () => {
    const set = (value: string) => [`UPDATE t SET n = ${value} WHERE id = 1`]
    expect(await race(set('5'), set('NULL'))).toEqual([true, false])
  })

  it.each([
    ['DROP INDEX i', 'commit'],
    ['CREATE INDEX j ON log (m)', 'rollback'],
  ])('are found when %s has changed the way of an UPDATE', async (sql, end) => {
    for (const setUp of ['ALTER TABLE log ADD m INTEGER', 'INSERT INTO log VALUES (0, 0)'])
      await database.run(setUp)
    await database.run('CREATE INDEX i ON log (n)')
    const update = `UPDATE log SET ${end === 'commit' ? 'n' : 'm'} = 1`
    const [one, two] = [await database.begin(), await database.begin()]
    const indexing = await database.begin(sql)
    if (end === 'rollback') await one.run(update)
    await (end === 'commit' ? indexing.commit() : indexing.rollback())
    if (end === 'commit') await one.run(update)
    await two.run(end === 'commit' ? 'DELETE FROM log' : 'UPDATE log SET m = 2')
    expect([await one.commit(), await two.commit()].toSorted()).toEqual([false, true])
  })

  it('are found in a table that has a column called rowid', async () => {
    await database.run("CREATE TABLE r AS SELECT 'x' AS rowid, 0 AS n")
    expect(await race(['UPDATE r SET n = 1'], ['DELETE FROM r'])).toEqual([true, false])
  })

  it('are found after many statements', async () => {
    const many = Array.from({ length: 200 }, (_, n) => `INSERT INTO log VALUES (${n})`)
    const first = ['UPDATE t SET n = 1 WHERE id = 1', ...many]
    expect(await race(first, ['DELETE FROM t WHERE id = 1'])).toEqual([true, false])
  })

  it('are not suspected between long INSERTs, nor for any kind of parameter', async () => {
    const long = `INSERT INTO log VALUES ${'(1), '.repeat(10_000)}(2)`
    const [one, two] = [await database.begin(long), await database.begin(long)]
    const values = [1.5, 'a', new Date(), new Uint8Array(1), [1], { a: 1 }, typed('DATE', null)]
    for (const open of [one, two])
      await open.run(`INSERT INTO log SELECT len(concat(${values.map(() => '?::TEXT')}))`, values)
    expect([await two.commit(), await one.commit()]).toEqual([true, true])
  })

  it('fail an upsert of a key that its snapshot lacks', async () => {
    const upsert = 'INSERT INTO t (id, n) VALUES (50, 1) ON CONFLICT DO UPDATE SET n = t.n + 1'
    expect(await survives([], upsert, [upsert])).toBe(false)
  })

  it('include the replacement of the table', async () => {
    const replace = 'CREATE OR REPLACE TABLE log AS FROM log'
    expect(await survives([], 'INSERT INTO log VALUES (1)', [replace])).toBe(false)
    expect(await survives([], 'INSERT INTO child VALUES (1)', [replace])).toBe(true)
  })

  it('include a new column that is filled from an older snapshot', async () => {
    const fill = ['ALTER TABLE t ADD COLUMN z INTEGER', 'UPDATE t SET z = n']
    expect(await survives([], 'UPDATE t SET n = 5 WHERE id = 1 RETURNING n', fill)).toBe(false)
  })

  it('include a new column with a computed default', async () => {
    const add = (column: string) => [`ALTER TABLE log ADD ${column}`]
    const insert = 'INSERT INTO log (n) VALUES (1)'
    expect(await survives([], insert, add('z TIMESTAMPTZ DEFAULT now()'))).toBe(false)
  })

  it('include a change under a passing name of the table', async () => {
    await database.run('INSERT INTO log VALUES (1)')
    const steps = [
      'ALTER TABLE log RENAME TO u',
      'UPDATE u SET n = 7',
      'ALTER TABLE u RENAME TO log',
    ]
    expect(await survives([], 'UPDATE log SET n = 2 RETURNING n', steps)).toBe(false)
  })

  it('are not suspected in a table that a definition only reads', async () => {
    const definitions = [
      'CREATE TABLE c AS FROM t',
      'CREATE VIEW w AS FROM t',
      'CREATE TABLE d (t INT)',
    ]
    expect(await race(definitions, ['DELETE FROM t'])).toEqual([true, true])
  })

  it('are not suspected between changes of the schema', async () => {
    const create = (name: string) => [`CREATE TABLE ${name} (n INTEGER)`, `DELETE FROM ${name}`]
    expect(await race(create('one'), create('two'))).toEqual([true, true])
  })
})

describe('a locked row', () => {
  const lock = (id: number, mark = FOR_UPDATE) => `SELECT id FROM t WHERE id = ${id} ${mark}`

  it('shows its client only the columns that it asked for', async () => {
    const open = await database.begin()
    const sql = `SELECT x.id, p.n FROM t x JOIN parent p USING (id) WHERE id < $1 ${FOR_UPDATE}`
    expect(await open.run(sql, [2])).toEqual([[1, 0]])
    await open.rollback()
  })

  it.each([
    ['an UPDATE', 'UPDATE t SET n = 1 WHERE id = 1', false],
    ['a DELETE', 'DELETE FROM t WHERE id = 1', false],
    ['another lock', lock(1), false],
    ['a shared lock', lock(1, FOR_SHARE), false],
    ['a change of another row', 'DELETE FROM t WHERE id = 2', true],
    ['a lock on another row', lock(2), true],
  ])('meets %s', async (_, sql, commits) => {
    expect(await race([lock(1)], [sql])).toEqual([true, commits])
  })

  it('stays in its group', async () => {
    const open = await database.begin()
    expect(await open.run(`SELECT n, count(*) FROM t GROUP BY ALL ${FOR_UPDATE}`)).toEqual([
      [0, 10n],
    ])
    await open.rollback()
  })

  it('can be shared', async () => {
    expect(await race([lock(1, FOR_SHARE)], [lock(1, FOR_SHARE)])).toEqual([true, true])
    expect(await race([lock(1, FOR_SHARE)], ['DELETE FROM t'])).toEqual([true, false])
  })

  it('must not have changed since the snapshot', async () => {
    expect(await survives([], 'UPDATE t SET n = 1 WHERE id = 1', [lock(1)])).toBe(false)
    expect(await survives([], 'UPDATE t SET n = 2 WHERE id = 1', [lock(2)])).toBe(true)
  })

  it('is one of the named table, and one within the limit', async () => {
    const sql = `SELECT 1 FROM t, parent "P" ORDER BY t.id LIMIT 1 ${lockMark('update', ['t'])}`
    const others = ['UPDATE parent SET n = 1', 'DELETE FROM t WHERE id > 0']
    expect(await race([sql], others)).toEqual([true, true])
  })

  it.each([
    ['ALTER TABLE log ALTER n TYPE INTEGER USING n + 1', false],
    ['CREATE OR REPLACE TABLE log AS FROM log', false],
    ['DROP TABLE log', false],
    ['CREATE TABLE other (n INTEGER)', true],
  ])('meets %s', async (sql, commits) => {
    await database.run('INSERT INTO log VALUES (1)')
    const [held, changed] = await race([`SELECT n FROM log ${FOR_UPDATE}`], [sql])
    expect(held && changed).toBe(commits)
    expect(held || changed).toBe(true)
  })

  it.each([
    `FROM v WHERE id = 1 ${FOR_UPDATE}`,
    `SELECT count(*) FROM (${lock(1)})`,
    `CREATE TABLE c AS ${lock(1)}`,
    `WITH t AS (SELECT id, 9 AS rowid FROM main.t) ${lock(1)}`,
    `SELECT 1 FROM t x (id, rowid) WHERE id = 1 ${FOR_UPDATE}`,
  ])('is each row of the table for %s', async (sql) => {
    expect(await race([sql], ['DELETE FROM t WHERE id = 1'])).toEqual([true, false])
  })

  it('keeps its id, because no checkpoint runs', async () => {
    const open = await database.begin(lock(1))
    await expect(database.run('CHECKPOINT', [], AbortSignal.timeout(200))).rejects.toThrow()
    await open.rollback()
  })
})

describe('a serializable transaction', () => {
  const read = [SERIALIZABLE, 'SELECT count(*) FROM v']

  it('fails if a table that it has read has changed', async () => {
    const write = ['INSERT INTO log VALUES (1)']
    expect(await survives(read, 'INSERT INTO t (id) VALUES (20)', write)).toBe(false)
    expect(await survives(read, 'INSERT INTO child VALUES (1)', write)).toBe(true)
    expect(await survives(read, 'DELETE FROM t')).toBe(true)
  })

  it('has read each table that a parameter names', async () => {
    const open = await database.begin(SERIALIZABLE)
    await open.run('SELECT count(*) FROM query_table(?)', [['log', 'child']])
    await database.run('INSERT INTO child VALUES (1)')
    await open.run('DELETE FROM t')
    expect(await open.commit()).toBe(false)
  })

  it.each([
    'SELECT (SELECT count(*) FROM child) * nullif(0, 0)',
    'SELECT counted()',
    'SELECT 1 // 2',
    'FROM listed()',
    'SELECT estimated_size FROM duckdb_tables()',
  ])('has read the table behind %s', async (sql) => {
    await database.run('CREATE MACRO counted() AS (SELECT count(*) FROM child)')
    await database.run('CREATE MACRO listed() AS TABLE FROM child')
    if (sql.includes('//')) await database.run('CREATE MACRO "//"(a, b) AS counted()')
    expect(
      await survives([SERIALIZABLE, sql], 'INSERT INTO child VALUES (1)', ['DELETE FROM t']),
    ).toBe(false)
  })

  it('must be one from its start', async () => {
    const open = await database.begin('FROM t')
    await expect(open.run(SERIALIZABLE)).rejects.toThrow('before any other statement')
  })
})

it('a transaction that must be current fails when it reads what it has missed', async () => {
  const mark = `SELECT 1 ${CURRENT_MARK}`
  expect(await survives([], 'DELETE FROM t WHERE id = 1', [mark, 'FROM v'])).toBe(false)
  expect(await survives([], 'DELETE FROM t WHERE id = 2', [mark, 'FROM log'])).toBe(true)
  expect(await survives([mark], 'DELETE FROM t WHERE id = 3', ['FROM v'])).toBe(true)
})

describe("DuckDB's own foreign key", () => {
  const insert = 'INSERT INTO child VALUES (1)'

  it('holds against a concurrent DELETE, whichever comes first', async () => {
    expect(await race([insert], ['DELETE FROM parent WHERE id = 1'])).toEqual([true, false])
    const remove = 'DELETE FROM parent WHERE id = 2'
    expect(await race([remove], ['INSERT INTO child VALUES (2)'])).toEqual([true, false])
  })

  it('holds for the key 0 among many', async () => {
    await database.run('INSERT INTO parent SELECT i, 0 FROM range(-3000, 1) r(i)')
    const remove = 'DELETE FROM parent WHERE id = 0'
    expect(await race(['INSERT INTO child VALUES (0)'], [remove])).toEqual([true, false])
  })

  it('holds for a parent that came and went after the snapshot', async () => {
    const open = await database.begin()
    await database.run('INSERT INTO parent VALUES (5, 0)')
    const removing = await database.begin('DELETE FROM parent WHERE id = 5')
    await open.run('INSERT INTO child VALUES (5)')
    expect([await removing.commit(), await open.commit()]).toEqual([true, false])
  })

  it('lets other changes of the parent pass', async () => {
    expect(await race([insert], ['INSERT INTO parent VALUES (3, 0)'])).toEqual([true, true])
    expect(await race([insert], ['UPDATE parent SET n = 1'])).toEqual([true, true])
  })

  it('holds while it is being added', async () => {
    const add = ['CREATE TABLE late (t INTEGER REFERENCES t)', 'INSERT INTO late VALUES (1)']
    const open = await database.begin('DELETE FROM t WHERE id = 1')
    const adding = await database.begin(...add)
    expect([await open.commit(), await adding.commit()]).not.toEqual([true, true])
  })
})
