/** Writers that meet each other wait, and then succeed. Steady ones do not block upkeep. */
import { copyFileSync, statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { drawnMark } from '../../../../../src/sql/drawn-ids.ts'
import { lockMark, SERIALIZABLE_MARK } from '../../../../../src/sql/isolation-marks.ts'
import { openWritable, type Writable } from './writable.ts'

const FOR_UPDATE = lockMark('update', [])
const add = (id: number, amount = 1) => `UPDATE t SET n = n + ${amount} WHERE id = ${id}`
const get = (id: number) => `SELECT n FROM t WHERE id = ${id}`
const SCHEMA = [
  'CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t SELECT i, 0 FROM range(10) r(i)',
  'CREATE TABLE log (n INTEGER); CREATE SEQUENCE ids',
  'CREATE TABLE parent (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO parent VALUES (1, 0), (2, 0)',
  'CREATE TABLE child (parent INTEGER REFERENCES parent)',
]

let database: Writable
beforeEach(async () => {
  database = await openWritable(SCHEMA)
})
afterEach(() => database.close())

/** Whether the statement outlasts a turn. */
function isWaiting(statement: Promise<unknown>): Promise<boolean> {
  return Promise.race([Promise.allSettled([statement]).then(() => false), sleep(400, true)])
}

describe('a single statement', () => {
  it.each([
    ['UPDATE t SET n = n + 10 WHERE id = 1', 11],
    ['UPDATE t SET n = n + 10 WHERE id = 1 RETURNING n', 11],
    [`SELECT n FROM t WHERE id = 1 ${FOR_UPDATE}`, 1],
  ])('waits for a transaction that has run %s', async (sql, total) => {
    const open = await database.begin(sql)
    const single = database.run('UPDATE t SET n = n + 1 WHERE id = 1')
    expect(await isWaiting(single)).toBe(true)
    expect(await open.commit()).toBe(true)
    await single
    expect(await database.run('SELECT n FROM t WHERE id = 1')).toEqual([[total]])
  })

  it('keeps nothing when it is cancelled while it waits', async () => {
    const open = await database.begin('DELETE FROM t WHERE id = 1')
    const cancel = new AbortController()
    const single = database.run('UPDATE t SET n = 1', [], cancel.signal)
    expect(await isWaiting(single)).toBe(true)
    cancel.abort()
    await expect(single).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    await open.rollback()
    expect(await database.run('SELECT max(n) FROM t')).toEqual([[0]])
  })

  it('never fails among others that change its row in all ways', async () => {
    const ways = [
      'UPDATE t SET n = n + 1 WHERE id = 1',
      'UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n',
      'INSERT INTO t (id, n) VALUES (1, 1) ON CONFLICT DO UPDATE SET n = t.n + 1',
      'INSERT INTO t (id, n) VALUES (99, 1) ON CONFLICT DO UPDATE SET n = t.n + 1',
    ]
    const client = async (sql: string) => {
      for (let n = 0; n < 10; n++) await database.run(sql)
    }
    await Promise.all([...ways, ...ways, ...ways].map(client))
    expect(await database.run('SELECT n FROM t WHERE n > 0 ORDER BY id')).toEqual([[90], [30]])
  })

  it.each(['CHECKPOINT', 'FORCE CHECKPOINT'])('%s waits for open writers', async (sql) => {
    const open = await database.begin('UPDATE t SET n = 1')
    const checkpoint = database.run(sql)
    expect(await isWaiting(checkpoint)).toBe(true)
    expect(await open.commit()).toBe(true)
    await checkpoint
  })

  it('may be serializable', async () => {
    const once = `INSERT INTO log SELECT 1 WHERE NOT EXISTS (FROM log) ${SERIALIZABLE_MARK}`
    await Promise.all(Array.from({ length: 8 }, () => database.run(once)))
    expect(await database.run('FROM log')).toEqual([[1]])
  })
})

describe('a transaction', () => {
  it.each([
    [[], add(1), [[1n]]],
    [[], `${add(1)} RETURNING n`, [[11]]],
    [[], `${get(1)} ${FOR_UPDATE}`, [[10]]],
    [[add(2), get(2)], `${add(1)} RETURNING n`, [[11]]],
  ])('that has run %j waits with %s, and sees the new row', async (before, sql, rows) => {
    const [first, second] = [await database.begin(add(1, 10)), await database.begin(...before)]
    const waiting = second.run(sql)
    expect(await isWaiting(waiting)).toBe(true)
    expect(await first.commit()).toBe(true)
    expect(await waiting).toEqual(rows)
    expect(await second.commit()).toBe(true)
    expect(await database.run(get(2))).toEqual([[before.length === 0 ? 0 : 1]])
  })

  it.each([
    ['a row', get(1)],
    ['a count', 'INSERT INTO log SELECT n FROM t WHERE n = 0'],
    ['a new id', "INSERT INTO log VALUES (nextval('ids')) RETURNING n"],
    ['a sequence at a value', "SELECT setval('ids', 100)"],
    ['a large result', 'SELECT i FROM range(100000) r(i)'],
  ])('fails whole if its client has seen %s that would not come again', async (_, sql) => {
    const open = await database.begin(add(2), sql)
    await database.run(add(1))
    await open.run(add(1))
    expect(await open.commit()).toBe(false)
    expect(await database.run('SELECT sum(n)::INT, (SELECT count(*) FROM log) FROM t')).toEqual([
      [1, 0n],
    ])
  })

  it('gives up if the other writer stays', async () => {
    const first = await database.begin(add(1))
    expect(await (await database.begin(add(1))).commit()).toBe(false)
    expect(await first.commit()).toBe(true)
  })

  it.each(['cancelled', 'rolled back'])(
    'keeps nothing when it is %s while it waits',
    async (how) => {
      const [first, second] = [await database.begin(add(1)), await database.begin(add(2))]
      const cancel = new AbortController()
      const waiting = second.run(add(1), [], cancel.signal)
      expect(await isWaiting(waiting)).toBe(true)
      if (how === 'cancelled') cancel.abort()
      else await second.rollback()
      await expect(waiting).rejects.toThrow()
      await first.rollback()
      await database.run('CHECKPOINT')
      expect(await database.run('SELECT max(n) FROM t')).toEqual([[0]])
    },
  )

  it('commits inside another that has changed and locked other rows', async () => {
    const outer = await database.begin(`${add(1)} RETURNING n`, `${get(2)} ${FOR_UPDATE}`)
    const inner = await database.begin(add(3), `${get(4)} ${FOR_UPDATE}`)
    expect([await inner.commit(), await outer.commit()]).toEqual([true, true])
  })

  it.each([
    ['UPDATE parent SET n = 1 WHERE id = 1', 'UPDATE parent SET n = 1 WHERE id = 2'],
    ['INSERT INTO child VALUES (1)', 'DELETE FROM parent WHERE id = 2'],
    ['INSERT INTO log VALUES (1)', 'ALTER TABLE log ADD z INTEGER DEFAULT 3'],
  ])('waits for %s with %s', async (one, other) => {
    const first = await database.begin(one)
    const second = database.begin(other)
    expect(await isWaiting(second)).toBe(true)
    expect([await first.commit(), await (await second).commit()]).toEqual([true, true])
  })

  it('updates many rows in place, and few by moving them', async () => {
    await database.run('CREATE TABLE big AS SELECT i AS id, 0 AS n FROM range(50000) r(i)')
    const lastRowAfter = async (sql: string) => {
      await (await database.begin(sql)).commit()
      return await database.run('SELECT max(rowid)::INT FROM big')
    }
    expect(await lastRowAfter('UPDATE big SET n = 1')).toEqual([[49_999]])
    expect(await lastRowAfter('UPDATE big SET n = 2 WHERE id = 7')).toEqual([[50_000]])
  })

  it.each([
    ['UPDATE big SET n = 1 WHERE id IN (1, 700, 29000)', []],
    ['UPDATE big b SET n = n + ? WHERE b.id BETWEEN ? AND 7 RETURNING n;', [1, 5]],
    ['WITH w AS (FROM t) UPDATE big SET n = $2 FROM w WHERE big.id < w.id + $1', [1, 5]],
  ])('leaves the other rows to others after %s', async (sql, values) => {
    await database.run('CREATE TABLE big AS SELECT i AS id, 0 AS n FROM range(50000) r(i)')
    const outer = await database.begin()
    await outer.run(sql, values)
    const inner = await database.begin('UPDATE big SET n = 2 WHERE id = 20000')
    expect([await inner.commit(), await outer.commit()]).toEqual([true, true])
  })

  it('keeps its new IDs while it waits, and logs their sequence', async () => {
    await database.run("CREATE TABLE orders (id BIGINT DEFAULT nextval('ids'), n INTEGER)")
    const end = `RETURNING id AS drawn${drawnMark({ column: 'id', sequence: 'ids' })}`
    const open = await database.begin(
      `INSERT INTO orders (n) VALUES (abs(7)), (8) ${end}`,
      `INSERT INTO orders DEFAULT VALUES ${end}`,
    )
    await database.run(add(1))
    await open.run(add(1))
    expect(await open.commit()).toBe(true)
    expect(String(await database.run('FROM orders ORDER BY id'))).toBe('1,7,2,8,3,')
    for (const file of ['', '.wal'])
      copyFileSync(database.path + file, `${database.path}.copy${file}`)
    const copy = await DuckDBInstance.create(`${database.path}.copy`)
    const next = await (await copy.connect()).runAndReadAll("SELECT nextval('ids')")
    copy.closeSync()
    expect(next.getRows()[0]?.[0]).toBeGreaterThan(3n)
  })

  it('updates a row, and then creates a unique index', async () => {
    await database.run('CREATE TABLE u AS FROM t')
    const open = await database.begin(
      'UPDATE u SET n = 5 WHERE id = 1',
      'CREATE UNIQUE INDEX i ON u (id)',
    )
    expect(await open.commit()).toBe(true)
  })

  it.each([
    ['another', 'INDEX'],
    ['another', 'UNIQUE INDEX'],
    ['its own', 'INDEX'],
  ])('keeps rows that only %s snapshot sees out of a new %s', async (whose, index) => {
    await database.run('CREATE TABLE u AS FROM t LIMIT 3')
    await database.run('CHECKPOINT')
    const old = await database.begin('INSERT INTO log VALUES (1)')
    await (await database.begin('UPDATE u SET n = 5 WHERE id = 0')).commit()
    const created = (whose === 'another' ? database : old).run(`CREATE ${index} i ON u (id)`)
    await (whose === 'another' ? isWaiting(created) : created)
    expect(await old.commit()).toBe(true)
    await created
    await database.run('CHECKPOINT')
    expect(await database.run('FROM u WHERE id = 0')).toEqual([[0, 5]])
  })

  it('never fails among others on three rows, and readers see each row once', async () => {
    const client = async (number: number) => {
      for (let round = 0; round < 8; round++) {
        const open = await database.begin(add((number + round) % 3), add((2 * number) % 3, -1))
        await open.run('INSERT INTO log VALUES (1)')
        expect(await open.commit()).toBe(true)
        expect(await database.run('SELECT count(*), sum(n)::INT FROM t')).toEqual([[10n, 0]])
        expect(await database.run('SELECT id FROM t WHERE id = $1', [1])).toEqual([[1]])
      }
    }
    await Promise.all([0, 1, 2, 3, 4, 5].map(client))
    expect(await database.run('SELECT count(*) FROM log')).toEqual([[48n]])
  })
})

describe('beside transactions that always overlap', () => {
  /** One commits when the next has begun, or after a second if that is held back. */
  async function whileOverlapping(work: () => Promise<unknown>): Promise<void> {
    let open = await database.begin(add(0))
    let isOver = false
    const working = work().finally(() => (isOver = true))
    for (let id = 1; !isOver; id = 1 - id) {
      const next = database.begin(add(id))
      await Promise.race([next, sleep(1_000)])
      await sleep(300)
      expect(await open.commit()).toBe(true)
      open = await next
    }
    await working
  }

  it('a long log gets its checkpoint', async () => {
    const logBytes = () => statSync(`${database.path}.wal`, { throwIfNoEntry: false })?.size ?? 0
    await database.run('CREATE TABLE texts (text VARCHAR)')
    await whileOverlapping(async () => {
      await database.run('INSERT INTO texts SELECT repeat(md5(i::TEXT), 20) FROM range(30000) r(i)')
      await expect.poll(logBytes, { timeout: 60_000 }).toBeLessThan(2 ** 20)
    })
  })

  it('their table gets an index', async () => {
    await whileOverlapping(() =>
      database.run('CREATE UNIQUE INDEX i ON t (id)', [], AbortSignal.timeout(90_000)),
    )
    expect(await database.run('SELECT count(*) FROM duckdb_indexes()')).toEqual([[1n]])
  })

  it('their table gets a new column', async () => {
    await whileOverlapping(() =>
      database.run('ALTER TABLE t ADD z INTEGER', [], AbortSignal.timeout(60_000)),
    )
    expect(await database.run('SELECT count(z) FROM t')).toEqual([[0n]])
  })
})

it('a migration that commits alone lets an open transaction read on another connection', async () => {
  await database.close()
  database = await openWritable(SCHEMA, { commitsSchemaAlone: true })
  const first = await database.begin(add(1))
  const migrated = (await database.begin('CREATE TABLE report (n INTEGER)')).commit()
  const second = await database.begin(add(2))
  await first.commit()
  expect(await isWaiting(migrated)).toBe(true)
  await database.run(get(3))
  expect([await second.commit(), await migrated]).toEqual([true, true])
})

it('commits the migrations that have waited for a transaction in their order', async () => {
  await database.close()
  database = await openWritable(SCHEMA, { commitsSchemaAlone: true })
  const open = await database.begin(add(1))
  const names = ['a', 'b', 'c', 'd', 'e', 'f']
  const made: string[] = []
  const migrations = []
  for (const name of names) {
    const migration = database.run(`CREATE TABLE made_${name} (n INTEGER)`)
    migrations.push(migration.then(() => made.push(name)))
    expect(await isWaiting(migration)).toBe(true)
  }
  await open.commit()
  await Promise.all(migrations)
  expect(made).toEqual(names)
})

it('ends the wait of a migration that commits alone at its lock timeout', async () => {
  await database.close()
  database = await openWritable(SCHEMA, { commitsSchemaAlone: true })
  const open = await database.begin(add(1))
  const { signal } = new AbortController()
  const request = { sql: 'CREATE TABLE report (n INT)', parameters: [], signal, lockTimeoutMs: 20 }
  await expect(database.engine.execute(request)).rejects.toThrow('in the way for 20 ms')
  const migration = await database.engine.begin?.({ access: 'write', signal })
  await migration?.execute(request)
  await expect(migration?.commit()).rejects.toThrow('in the way for 20 ms')
  expect(await open.commit()).toBe(true)
})
