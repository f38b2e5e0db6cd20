/**
 * Isolation at the PostgreSQL port of a DuckDB database. The anomalies are those of Martin
 * Kleppmann's Hermitage suite; PostgreSQL shows that each schedule can find its anomaly.
 */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import { collect } from '../../support/collect.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

let mesh: TestMesh
let dataDir: string
/** Sessions at the primary's node, and at a follower's. */
let a: pg.Client, b: pg.Client, c: pg.Client, far: pg.Client

beforeAll(async () => {
  mesh = await TestMesh.create()
  const path = join(mesh.folder, 'shop.duckdb')
  // Foreign keys with actions need the newest storage version.
  const file = await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })
  file.closeSync()
  const args = ['--postgres-listen', '127.0.0.1:0']
  const databaseArgs = ['--db', `shop=${path},role=primary,threads=1`]
  const primary = await mesh.start('primary', { args, databaseArgs })
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  const follower = await mesh.start('follower', { seeds, args, databaseArgs: ['--follow', 'shop'] })
  await follower.ready()
  await mesh.untilAllSee([primary, follower])
  dataDir = primary.dataDir
  const open = async (node: NodeProcess) => {
    const address = await until('the address', async () => (await node.status()).postgres)
    const client = new pg.Client(`postgres://ann@${address}/shop`)
    await client.connect()
    return client
  }
  ;[a, b, c, far] = await Promise.all([open(primary), open(primary), open(primary), open(follower)])
  await a.query('CREATE TABLE test (id serial PRIMARY KEY, value int)')
  const local = '/*+ rdb: local-only, consistency=eventual */ SELECT * FROM test'
  await until('the copy', () => far.query(local).catch(() => null))
})
afterAll(async () => {
  await Promise.all([a, b, c, far].map((client) => client.end()))
  await mesh.stop()
})

const RESET = 'DELETE FROM test; INSERT INTO test VALUES (1, 10), (2, 20)'
beforeEach(() => a.query(RESET))

const codeOf = (query: Promise<unknown>) =>
  query.then(
    () => 'ok',
    (error) => error.code,
  )
const valuesOf = async (client: pg.Client, sql: string): Promise<string> =>
  (await client.query({ text: sql, rowMode: 'array' })).rows.join()

const set = (id: number, value: number | string) =>
  `UPDATE test SET value = ${value} WHERE id = ${id}`
const get = (id: number) => `SELECT value FROM test WHERE id = ${id}`
const ALL = 'SELECT value FROM test ORDER BY id'
const THIRTIES = 'SELECT value FROM test WHERE value >= 30'

/** Steps begin with their session's number. An anomaly is told by what the sessions have seen. */
const ANOMALIES: Record<string, readonly [string[], (seen: string[], end: string) => boolean]> = {
  G0: [
    [`1${set(1, 11)}`, `2${set(1, 12)}`, `1${set(2, 21)}`, '1COMMIT', `2${set(2, 22)}`, '2COMMIT'],
    (_, end) => end === '12,21' || end === '11,22',
  ],
  G1a: [[`1${set(1, 99)}`, `2${get(1)}`, '1ROLLBACK', '2COMMIT'], (seen) => seen[1] === '99'],
  G1b: [
    [`1${set(1, 99)}`, `2${get(1)}`, `1${set(1, 11)}`, '1COMMIT', '2COMMIT'],
    (seen) => seen[1] === '99',
  ],
  G1c: [
    [`1${set(1, 11)}`, `2${set(2, 22)}`, `1${get(2)}`, `2${get(1)}`, '1COMMIT', '2COMMIT'],
    (seen) => seen[0] === '22' || seen[1] === '11',
  ],
  OTV: [
    [`1${set(1, 11)}`, `1${set(2, 19)}`, `2${set(1, 12)}`, '1COMMIT', `3${get(1)}`].concat([
      `2${set(2, 18)}`,
      `3${get(2)}`,
      '2COMMIT',
      '3COMMIT',
    ]),
    (seen) => seen[2] === '11;20' || seen[2] === '11;18',
  ],
  PMP: [
    [`1${THIRTIES}`, '2INSERT INTO test VALUES (3, 30)', '2COMMIT', `1${THIRTIES}`, '1COMMIT'],
    (seen) => seen[0] === ';30',
  ],
  'PMP of a write': [
    ['1UPDATE test SET value = value + 10', '2DELETE FROM test WHERE value = 20', '1COMMIT'].concat(
      ['2SELECT value FROM test WHERE value = 20', '2COMMIT'],
    ),
    (seen, end) => seen[1] === '20' || (seen[1] !== 'failed' && end === '20'),
  ],
  P4: [
    [
      `1${get(1)}`,
      `2${get(1)}`,
      `1${set(1, 11)}`,
      `2${set(1, 11)} RETURNING 1`,
      '1COMMIT',
      '2COMMIT',
    ],
    (seen) => !seen.includes('failed'),
  ],
  'G-single': [
    [`1${get(1)}`, `2${set(1, 12)}`, `2${set(2, 18)}`, '2COMMIT', `1${get(2)}`, '1COMMIT'],
    (seen) => seen[0] === '10;18',
  ],
  'G-single of a write': [
    [`1${get(1)}`, `2${set(1, 12)}`, `2${set(2, 18)}`, '2COMMIT'].concat([
      '1DELETE FROM test WHERE value = 20',
      '1COMMIT',
    ]),
    (seen) => seen[0] === '10',
  ],
  'G2-item': [
    [`1${ALL}`, `2${ALL}`, `1${set(1, 11)}`, `2${set(2, 21)}`, '1COMMIT', '2COMMIT'],
    (_, end) => end === '11,21',
  ],
  G2: [
    [`1${THIRTIES}`, `2${THIRTIES}`, '1INSERT INTO test VALUES (3, 30)'].concat([
      '2INSERT INTO test VALUES (4, 42)',
      '1COMMIT',
      '2COMMIT',
    ]),
    (_, end) => end === '10,20,30,42',
  ],
  'G2 with a reader': [
    [`1${ALL}`, `2${set(2, 25)}`, '2COMMIT', `3${ALL}`, '3COMMIT', `1${set(1, 0)}`, '1COMMIT'],
    (seen, end) => seen[2] === '10,25' && end === '0,25',
  ],
}

/** The steps that wait for another session's commit. DuckDB has no table that would show them. */
const WAITS: Record<string, string> = {
  G0: `2${set(1, 12)}`,
  OTV: `2${set(1, 12)}`,
  'PMP of a write': '2DELETE FROM test WHERE value = 20',
  P4: `2${set(1, 11)} RETURNING 1`,
}

/** Checks that the query still waits when the turn of the other writer is over. */
async function whileWaiting(query: Promise<unknown>): Promise<void> {
  expect(await Promise.race([query, sleep(500, 'waiting')])).toBe('waiting')
}

const SKEWS = ['G2-item', 'G2', 'G2 with a reader']
const READ_SKEWS = ['G-single', 'G-single of a write']
/** The anomalies of each level, as the guide lists them for DuckDB. */
const EXPECTED = {
  'READ COMMITTED': { duckdb: ['PMP', 'P4', ...READ_SKEWS, ...SKEWS], more: ['PMP of a write'] },
  'REPEATABLE READ': { duckdb: SKEWS, more: [] },
  SERIALIZABLE: { duckdb: [], more: [] },
}

/** `isBlocked` tells whether a session waits for a lock, so that the schedule must go on. */
async function anomaliesOf(
  sessions: readonly [pg.Client, ...pg.Client[]],
  level: string,
  isBlocked?: () => Promise<boolean>,
) {
  const found: string[] = []
  for (const [name, [steps, isAnomaly]] of Object.entries(ANOMALIES)) {
    await sessions[0].query(RESET)
    for (const session of sessions) await session.query(`BEGIN ISOLATION LEVEL ${level}`)
    const seen: Array<string[] | null> = sessions.map(() => [])
    for (const step of steps) {
      const [at, sql] = [Number(step[0]) - 1, step.slice(1)]
      if (seen[at] === null) continue
      const query = valuesOf(sessions[at] as pg.Client, sql).then(
        (values) => sql.startsWith('SELECT') && seen[at]?.push(values),
        (error) => {
          expect(error.code, `${name}: ${sql}`).toBe('40001')
          seen[at] = null
        },
      )
      let hasEnded = false
      const ended = query.finally(() => (hasEnded = true))
      if (isBlocked === undefined) await (WAITS[name] === step ? whileWaiting(ended) : ended)
      else await until(`${name}: ${sql}`, async () => hasEnded || (await isBlocked()))
      // A commit frees the session that has waited for it.
      if (sql === 'COMMIT') await Promise.all(sessions.map((one) => codeOf(one.query(''))))
    }
    for (const session of sessions) await session.query('ROLLBACK')
    const texts = seen.map((values) => values?.join(';') ?? 'failed')
    if (isAnomaly(texts, await valuesOf(sessions[0], ALL))) found.push(name)
  }
  return found.toSorted()
}

describe.each(Object.entries(EXPECTED))('%s', (level, { duckdb, more }) => {
  it('has only the anomalies of the guide', async () => {
    expect(await anomaliesOf([a, b, c], level)).toEqual(duckdb.toSorted())
  })

  it.skipIf(postgresBin === null)('has at least those in PostgreSQL', async () => {
    const server = await TestServer.create()
    const open = () => new pg.Client(server.url())
    const [watcher, ...sessions] = [open(), open(), open(), open()] as const
    try {
      await Promise.all([watcher, ...sessions].map((client) => client.connect()))
      await watcher.query('CREATE TABLE test (id int PRIMARY KEY, value int)')
      const isBlocked = async () =>
        (await valuesOf(watcher, 'SELECT 1 FROM pg_locks WHERE NOT granted')) !== ''
      expect(await anomaliesOf(sessions, level, isBlocked)).toEqual([...duckdb, ...more].toSorted())
    } finally {
      await Promise.all([watcher, ...sessions].map((client) => client.end()))
      await server.remove()
    }
  })
})

/** Runs two transactions side by side, and returns how each ends. The second commits first. */
async function race(first: string, second: string, begin = 'BEGIN'): Promise<string[]> {
  await a.query(`${begin}; ${first}`)
  await far.query(`${begin}; ${second}`)
  return [await codeOf(far.query('COMMIT')), await codeOf(a.query('COMMIT'))].reverse()
}
const ONE_FAILS = ['ok', '40001']

/** Checks that the second transaction waits for the first. Returns how it ends. */
async function follow(first: string, second: string): Promise<string> {
  await a.query(`BEGIN; ${first}`)
  const outcome = codeOf(far.query(`BEGIN; ${second}; COMMIT`))
  await whileWaiting(outcome)
  await a.query('COMMIT')
  return await outcome.finally(() => far.query('ROLLBACK'))
}

describe('the level', () => {
  const skew = (id: number) => `${ALL}; ${set(id, 0)}`

  it.each([
    'BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
    'BEGIN; BEGIN ISOLATION LEVEL SERIALIZABLE',
    'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN',
    'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT * FROM test; BEGIN',
    "BEGIN; SET LOCAL transaction_isolation = 'serializable'",
  ])('is set by %s', async (begin) => {
    expect((await race(skew(1), skew(2), begin)).toSorted()).toEqual(ONE_FAILS.toSorted())
  })

  it('holds for the rest of a message, as the other modes do', async () => {
    expect(await codeOf(a.query(`SET TRANSACTION READ ONLY; ${set(1, 0)}`))).toBe('25006')
    expect(await codeOf(a.query(set(1, 0)))).toBe('ok')
  })

  it('cannot rise after a query', async () => {
    await a.query(`BEGIN; ${ALL}`)
    expect(await codeOf(a.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'))).toBe('25001')
    await a.query('ROLLBACK')
  })

  it('keeps its snapshot after a rollback to a savepoint', async () => {
    await a.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; SAVEPOINT s; ${ALL}; ROLLBACK TO s`)
    await b.query(set(1, 11))
    expect(await valuesOf(a, get(1))).toBe('10')
    await a.query('ROLLBACK')
  })

  it('holds for single statements if it is the default', async () => {
    const sessions = [a, b, c, far]
    for (const one of sessions)
      await one.query("SET default_transaction_isolation = 'serializable'")
    for (let limit = 3; limit < 8; limit++) {
      const add = (at: number) =>
        `INSERT INTO test SELECT ${10 * limit + at}, 0 WHERE (SELECT count(*) FROM test) < ${limit}`
      await Promise.all(sessions.map((one, at) => one.query(add(at))))
      expect(await valuesOf(a, 'SELECT count(*) FROM test')).toBe(String(limit))
    }
    for (const one of sessions) await one.query('RESET ALL')
  })

  it('is serializable in the library, too', async () => {
    const client = await connect({ dataDir })
    const outcome = client.transaction(
      'shop',
      async (transaction) => {
        await collect((await transaction.query(ALL)).rows())
        await a.query(set(1, 0))
        await collect((await transaction.query(set(2, 0))).rows())
      },
      { isolation: 'serializable' },
    )
    expect(await codeOf(outcome)).toBe('ERR_TRANSACTION_CONFLICT')
    await client.close()
  })
})

it('a transaction may last longer than the timeout of its statements', async () => {
  await a.query(`SET statement_timeout = '3s'; BEGIN; ${set(1, 0)}`)
  await b.query('SELECT sleep_ms(3200)')
  expect(await codeOf(a.query('COMMIT; RESET ALL'))).toBe('ok')
})

describe('a locking clause', () => {
  it.each([
    ['FOR UPDATE', set(1, 0)],
    ['FOR NO KEY UPDATE OF test NOWAIT', `${get(1)} FOR SHARE`],
  ])('%s makes %s wait', async (clause, other) => {
    expect(await follow(`${get(1)} ${clause}`, other)).toBe('ok')
  })

  it.each([
    ['FOR UPDATE', set(2, 0)],
    ['FOR SHARE', `${get(1)} FOR KEY SHARE`],
  ])('%s lets %s pass', async (clause, other) => {
    expect(await race(`${get(1)} ${clause}`, other)).toEqual(['ok', 'ok'])
  })

  it('fails with NOWAIT instead of waiting', async () => {
    await a.query(`BEGIN; ${set(1, 0)}`)
    const lock = `BEGIN; SET LOCAL statement_timeout = '4500ms'; ${get(1)} FOR UPDATE NOWAIT`
    expect(await codeOf(b.query(lock))).toBe('40001')
    await Promise.all([a.query('ROLLBACK'), b.query('ROLLBACK')])
  })

  it('keeps a limit that follows it', async () => {
    const sql = `${ALL} FOR UPDATE SKIP LOCKED LIMIT 1`
    expect(await valuesOf(a, sql)).toBe('10')
    expect(await race(sql, set(2, 0))).toEqual(['ok', 'ok'])
  })
})

describe('lock_timeout', () => {
  it.each([
    ['SET lock_timeout = 50', set(1, 1), '55P03'],
    ['SET lock_timeout = 50', 'ALTER TABLE test ADD more int', '55P03'],
    ['BEGIN; SET LOCAL lock_timeout = 50', `${get(1)} FOR UPDATE`, '55P03'],
    [`BEGIN; ${set(2, 1)}; SET LOCAL lock_timeout = 50`, set(1, 1), '55P03'],
    ['SET lock_timeout = 1', set(2, 1), 'ok'],
    ['BEGIN; SET LOCAL lock_timeout = 1', set(2, 1), 'ok'],
  ])('after %s, %s beside an open change gives %s', async (before, sql, code) => {
    for (const client of [b, far]) {
      await a.query(`BEGIN; ${set(1, 0)}`)
      await client.query(`SET statement_timeout = '3s'; ${before}`)
      const outcome = await codeOf(client.query(sql))
      await Promise.all([a.query('ROLLBACK'), client.query('ROLLBACK; RESET ALL')])
      expect(outcome).toBe(code)
    }
  })
})

describe('the holder of an advisory lock', () => {
  const LOCK = 'SELECT pg_advisory_xact_lock(7)'

  it.each(['READ COMMITTED', 'REPEATABLE READ'])('sees the last holder at %s', async (level) => {
    for (let value = 0; value < 10; value++) {
      await a.query(`BEGIN; ${LOCK}; ${set(1, value)}`)
      const waiting = far.query(`BEGIN ISOLATION LEVEL ${level}; ${LOCK}`)
      await a.query('COMMIT')
      await waiting
      expect(await valuesOf(far, get(1))).toBe(String(value))
      await far.query('COMMIT')
    }
  })

  it('sees the last holder although it has written before', async () => {
    await far.query(`BEGIN; ${set(2, 0)}`)
    await a.query(`BEGIN; ${LOCK}; ${set(1, 0)}; COMMIT`)
    await far.query(LOCK)
    expect(await valuesOf(far, ALL)).toBe('0,0')
    await far.query('ROLLBACK')
  })

  it('fails if it has read what the last holder changed', async () => {
    await far.query(`BEGIN; ${set(2, 0)}; ${get(1)}`)
    await a.query(`BEGIN; ${LOCK}; ${set(1, 0)}; COMMIT`)
    expect(await codeOf(far.query(`${LOCK}; ${get(1)}`))).toBe('40001')
    await far.query('ROLLBACK')
  })
})

describe('a foreign key that triggers keep', () => {
  const ADD = 'ALTER TABLE child ADD FOREIGN KEY (test_id) REFERENCES test ON DELETE CASCADE'
  const ORPHANS = 'SELECT count(*) FROM child WHERE test_id NOT IN (SELECT id FROM test)'
  const remove = (id: number) => `DELETE FROM test WHERE id = ${id}`
  beforeEach(async () => {
    await a.query('CREATE TABLE child (id serial PRIMARY KEY, test_id bigint)')
    await a.query('INSERT INTO child (test_id) VALUES (NULL)')
    return () => a.query('DROP TABLE child')
  })

  it.each(['INSERT INTO child (test_id) VALUES (1)', 'UPDATE child SET test_id = 1'])(
    'holds for %s beside a DELETE',
    async (sql) => {
      await a.query(ADD)
      expect(await follow(remove(1), sql)).toBe('23503')
      await a.query(RESET)
      expect(await race(sql, set(1, 0))).toEqual(['ok', 'ok'])
      expect(await follow(sql, remove(1))).toBe('ok')
      expect(await valuesOf(a, ORPHANS)).toBe('0')
    },
  )

  it.each([
    ['INSERT INTO child (test_id) VALUES (9)', ADD],
    [ADD, 'INSERT INTO child (test_id) VALUES (9)'],
    [remove(1), ADD],
    [ADD, remove(1)],
  ])('holds when %s comes just before %s', async (first, second) => {
    await a.query('UPDATE child SET test_id = 1')
    await a.query(`BEGIN; ${first}`)
    const waiting = codeOf(b.query(`BEGIN; ${second}`))
    await Promise.race([waiting, sleep(500)])
    const outcomes = [
      await codeOf(a.query('COMMIT')),
      await waiting,
      await codeOf(b.query('COMMIT')),
    ]
    const failures = outcomes.filter((outcome) => outcome !== 'ok')
    if (failures.length === 0) expect(await valuesOf(a, ORPHANS)).toBe('0')
    else expect(failures).toEqual([expect.stringMatching(/40001|23503/)])
  })

  it('holds for keys that are equal by their collation', async () => {
    await a.query('CREATE TABLE words (word text COLLATE NOCASE PRIMARY KEY, id serial)')
    await a.query('CREATE TABLE uses (word text COLLATE NOCASE REFERENCES words ON DELETE CASCADE)')
    await a.query("INSERT INTO words (word) VALUES ('a')")
    expect(await follow("INSERT INTO uses VALUES ('A')", 'DELETE FROM words')).toBe('ok')
    expect(await valuesOf(a, 'SELECT count(*) FROM uses')).toBe('0')
  })

  it('is added by a single statement once an open writer has ended', async () => {
    await b.query('BEGIN; INSERT INTO child (test_id) VALUES (9)')
    await a.query("SET statement_timeout = '500ms'")
    expect(await codeOf(a.query(ADD))).toBe('57014')
    await a.query('RESET ALL')
    const adding = codeOf(a.query(ADD))
    await b.query('ROLLBACK')
    expect(await adding).toBe('ok')
  })
})

it('lets a checkout wait for its row, and keep the ID of its order', async () => {
  await a.query('CREATE TABLE checkouts (id serial PRIMARY KEY, note text)')
  await a.query(`BEGIN; ${set(1, 11)}`)
  await b.query('BEGIN')
  const { rows } = await b.query('INSERT INTO checkouts (note) VALUES ($1) RETURNING id', ['a'])
  await b.query("INSERT INTO checkouts (note) VALUES ('b')")
  await Promise.all([b.query(set(1, 'value + 1')), sleep(300).then(() => a.query('COMMIT'))])
  await b.query('COMMIT')
  expect(rows).toEqual([{ id: 1 }])
  expect(await valuesOf(b, 'SELECT *, lastval() FROM checkouts ORDER BY id')).toBe('1,a,2,2,b,2')
  expect(await valuesOf(b, get(1))).toBe('12')
})

describe('LOCK TABLE', () => {
  const ADD_NEXT = 'INSERT INTO test SELECT max(id) + 1, 0 FROM test'

  it.each(['', 'IN SHARE ROW EXCLUSIVE MODE'])(
    '%s waits for the holder, and sees its rows',
    async (mode) => {
      await a.query(`BEGIN; LOCK TABLE test ${mode}`)
      const locked = far.query(`BEGIN; LOCK public.test ${mode}`)
      expect(await Promise.race([locked, sleep(600, 'waits')])).toBe('waits')
      await a.query(`${ADD_NEXT}; COMMIT`)
      await locked
      expect(await valuesOf(far, 'SELECT max(id) FROM test')).toBe('3')
      await far.query('COMMIT')
    },
  )

  it('keeps out an INSERT, and no reader', async () => {
    await a.query('BEGIN; LOCK TABLE test')
    const added = b.query('INSERT INTO test VALUES (9, 9)')
    expect(await Promise.race([added, sleep(600, 'waits')])).toBe('waits')
    await c.query('BEGIN; LOCK TABLE test IN ACCESS SHARE MODE; TABLE test; COMMIT')
    expect(await codeOf(c.query('BEGIN; LOCK TABLE test NOWAIT'))).not.toBe('ok')
    await c.query('ROLLBACK')
    await a.query('COMMIT')
    expect((await added).rowCount).toBe(1)
  })

  it('needs a transaction and a table', async () => {
    expect(await codeOf(a.query('LOCK TABLE test'))).toBe('25P01')
    expect(await codeOf(a.query('SELECT 1; LOCK TABLE test, missing'))).toBe('42P01')
  })
})
