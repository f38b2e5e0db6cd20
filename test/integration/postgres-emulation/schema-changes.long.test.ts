/** Tables that the PostgreSQL port created are dropped and renamed alike by every interface. */
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import type { Client } from '../../../src/client/types.ts'
import { collect } from '../../support/collect.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { prepareFile } from '../engines/duckdb/fixtures.ts'

const database = 'shop'
const FAMILY = `CREATE TABLE parents (id serial PRIMARY KEY, name text UNIQUE);
  CREATE TABLE children (
    id int GENERATED ALWAYS AS IDENTITY, parent int CONSTRAINT has_parent REFERENCES parents
      ON DELETE CASCADE, note text);
  INSERT INTO parents DEFAULT VALUES; INSERT INTO children (parent) VALUES (1)`
/** Omits the sequences that dropped columns have left, which give way to new ones. */
const SEQUENCES = 'SELECT sequence_name FROM duckdb_sequences() WHERE comment IS NULL ORDER BY 1'
const ORDERS = 'CREATE TABLE t (id serial, n int); INSERT INTO t (n) VALUES (1), (2)'
const NEXT_ID = 'INSERT INTO t (n) VALUES (3) RETURNING id'
const NUMBERED = "CREATE TABLE t (id bigint DEFAULT nextval('t_id_seq'), n int)"
const KEYS = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'f'"
const TRIGGERS = 'SELECT count(*), count(*) FILTER (len(columns) > 0) FROM duckdb_triggers()'

let mesh: TestMesh
let primary: NodeProcess
let follower: NodeProcess
let postgres: pg.Client
let library: Client
let forwarding: Client

/** Asks the port. Returns the last statement's rows, or the error's code and constraint. */
async function port(sql: string): Promise<string> {
  try {
    const results = [await postgres.query<unknown[]>({ text: sql, rowMode: 'array' })].flat()
    return (results.at(-1)?.rows ?? []).map((row) => row.join('|')).join()
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    return `${error.code} ${error.constraint ?? error.message}`
  }
}

async function define(sql: string): Promise<void> {
  await postgres.query(sql)
}

async function own(sql: string, client = library): Promise<string> {
  const rows = await collect((await client.query(sql, { database })).rows())
  return rows.map((row) => Object.values(row).join('|')).join()
}

async function warningsOf(sql: string, client: Client): Promise<string> {
  const result = await client.query(sql, { database })
  await collect(result.rows())
  return result.warnings.map(({ message }) => message).join()
}

async function noticesOf(sql: string): Promise<string> {
  const messages: unknown[] = []
  const listen = ({ message }: { message?: string | undefined }): number => messages.push(message)
  postgres.on('notice', listen)
  await define(sql).finally(() => postgres.off('notice', listen))
  return messages.join()
}

async function inTransaction(client: Client, statements: readonly string[]): Promise<void> {
  await client.transaction(database, async (transaction) => {
    for (const sql of statements) await collect((await transaction.query(sql)).rows())
  })
}

async function overHttp(sql: string): Promise<void> {
  const response = await fetch(new URL('/api/v1/query', String((await primary.status()).http)), {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ database, sql }),
  })
  expect(response.status, await response.text()).toBe(200)
}

async function byCommand(sql: string): Promise<void> {
  expect(await primary.rdbHere(['db:query', database, sql])).toMatchObject({ code: 0 })
}

type Send = (...statements: readonly string[]) => Promise<void>

function oneByOne(send: (sql: string) => Promise<unknown>): Send {
  return async (...statements) => {
    for (const sql of statements) await send(sql)
  }
}

const send = oneByOne(own)
const INTERFACES: Readonly<Record<string, Send>> = {
  'the library': send,
  'a transaction': (...statements) => inTransaction(library, statements),
  'another node': oneByOne((sql) => own(sql, forwarding)),
  'a transaction at another node': (...statements) => inTransaction(forwarding, statements),
  HTTP: oneByOne(overHttp),
  'rdb db:query': oneByOne(byCommand),
  "the port in DuckDB's dialect": oneByOne((sql) =>
    define(`SET reedbase.dialect = 'duckdb'; ${sql}; RESET reedbase.dialect`),
  ),
}

async function startPrimary(): Promise<void> {
  primary = await mesh.start('primary', {
    args: ['--postgres-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'],
    databaseArgs: ['--db', `shop=${join(mesh.folder, 'shop.duckdb')},role=primary,threads=1`],
  })
  await primary.ready()
  const address = await until('the address', async () => (await primary.status()).postgres)
  postgres = new pg.Client(`postgres://ann@${address}/${database}`)
  library = await connect({ dataDir: primary.dataDir })
  await until('the primary', () =>
    own('DROP TABLE IF EXISTS nothing').then(
      () => true,
      () => null,
    ),
  )
  await postgres.connect()
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  await prepareFile(join(mesh.folder, 'shop.duckdb'), [])
  await startPrimary()
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  follower = await mesh.start('follower', { seeds, databaseArgs: ['--follow', database] })
  await follower.ready()
  forwarding = await connect({ dataDir: follower.dataDir })
  await until('the copy', () =>
    own('/*+ rdb: local-only */ SELECT 1', forwarding).catch(() => null),
  )
})

afterEach(async () => {
  await define('ROLLBACK; RESET ALL')
  for (const kind of ['view', 'table', 'sequence']) {
    const names = await own(`SELECT format('"{}"."{}"."{}"', database_name, schema_name,
      ${kind}_name) FROM duckdb_${kind}s() WHERE schema_name IN ('main', 'shop', 'other')
      ${kind === 'view' ? 'AND NOT internal' : ''}`)
    for (const name of names.split(',').filter(Boolean))
      await own(`DROP ${kind} IF EXISTS ${name} CASCADE`)
  }
})

afterAll(async () => {
  await Promise.all([postgres.end(), library.close(), forwarding.close()])
  await mesh.stop()
})

describe.each(Object.entries(INTERFACES))('through %s', (_, change) => {
  it('gives up sequences and keys with their tables', async () => {
    await define(FAMILY)
    await change('DROP TABLE parents CASCADE')
    expect([await own(SEQUENCES), await port(KEYS)]).toEqual(['children_id_seq', ''])
    await change('DROP TABLE children')
    expect(await own(SEQUENCES)).toBe('')
    await define(FAMILY)
    expect(await port("SELECT pg_get_serial_sequence('parents', 'id')")).toBe(
      'public.parents_id_seq',
    )
    await change('DROP TABLE children', 'DROP TABLE parents')
    expect([await own(SEQUENCES), await own(TRIGGERS)]).toEqual(['', '0|0'])
  })

  it('continues the ids of a rebuilt table, and drops its sequence on request', async () => {
    await define(ORDERS)
    await change('DROP TABLE t', 'CREATE SEQUENCE IF NOT EXISTS t_id_seq', NUMBERED)
    expect(await own(NEXT_ID)).toBe('3')
    await change('DROP TABLE t', 'DROP SEQUENCE t_id_seq')
    await define(ORDERS)
    await change('DROP TABLE t', 'DROP SEQUENCE t_id_seq')
    expect(await own('SELECT count(*) FROM duckdb_sequences()')).toBe('0')
  })

  it('lets a left sequence give way to a new one, and to DROP SCHEMA', async () => {
    await define(`${ORDERS}; CREATE SCHEMA other; CREATE TABLE other.t (id serial)`)
    await change('DROP TABLE t', 'CREATE SEQUENCE t_id_seq', NUMBERED)
    expect(await own(NEXT_ID)).toBe('1')
    await change('DROP TABLE other.t', 'DROP SCHEMA other')
  })

  it('keeps keys and sequences through new names', async () => {
    await define(FAMILY)
    await change(
      'ALTER TABLE parents RENAME TO "Родители"',
      'ALTER TABLE "Родители" RENAME id TO "н ом"',
      'ALTER TABLE children RENAME parent TO up',
      'ALTER TABLE children RENAME TO kids',
    )
    expect(await port(KEYS)).toBe(
      'FOREIGN KEY (up) REFERENCES "Родители"("н ом") ON DELETE CASCADE',
    )
    expect(await own(TRIGGERS)).toBe('5|2')
    expect(await port('INSERT INTO kids (up) VALUES (9)')).toBe('23503 has_parent')
    expect(await port('INSERT INTO "Родители" VALUES (1)')).toBe('23505 parents_pkey')
    expect(await port('DELETE FROM "Родители"; SELECT count(*) FROM kids')).toBe('0')
    await define('DROP TABLE kids, "Родители"')
    expect([await own(SEQUENCES), await own(TRIGGERS)]).toEqual(['', '0|0'])
  })

  it('gives up sequences and keys with their columns', async () => {
    await define(FAMILY)
    await change('ALTER TABLE children DROP id', 'ALTER TABLE children DROP COLUMN parent')
    expect([await own(SEQUENCES), await port(KEYS), await own(TRIGGERS)]).toEqual([
      'parents_id_seq',
      '',
      '0|0',
    ])
  })
})

const WARNERS: ReadonlyArray<readonly [string, (sql: string) => Promise<string>]> = [
  ['the library', (sql) => warningsOf(sql, library)],
  ['another node', (sql) => warningsOf(sql, forwarding)],
  [
    'a strict transaction at another node',
    (sql) =>
      forwarding.transaction(database, async (transaction) => {
        const result = await transaction.query(`/*+ rdb: strict */ ${sql}`)
        await collect(result.rows())
        return result.warnings.map(({ message }) => message).join()
      }),
  ],
  ['the port', noticesOf],
  [
    "the port in DuckDB's dialect",
    (sql) => noticesOf(`SET reedbase.dialect = 'duckdb'; ${sql}; RESET reedbase.dialect`),
  ],
]

describe.each(WARNERS)('warnings through %s', (way, warnings) => {
  it.each([
    ['CREATE SEQUENCE IF NOT EXISTS t_id_seq', /"t_id_seq" .* continues/, '3'],
    ['CREATE SEQUENCE t_id_seq', /"t_id_seq" .* replaces/, '1'],
  ])('say what %s does to a left sequence', async (sql, warning, next) => {
    await define(ORDERS)
    await send('DROP TABLE t')
    expect(await warnings(sql)).toMatch(warning)
    expect(await warnings('CREATE SEQUENCE IF NOT EXISTS t_id_seq')).toBe('')
    expect(await own("SELECT nextval('t_id_seq')")).toBe(next)
  })

  it('name a key that loses its unique index, and stays', async () => {
    await define(`CREATE TABLE p (id serial, a int); CREATE UNIQUE INDEX one ON p (a);
      CREATE TABLE c (a int CONSTRAINT up REFERENCES p (a) ON UPDATE CASCADE);
      INSERT INTO p (a) VALUES (1), (2); INSERT INTO c VALUES (1)`)
    if (way === 'the port') return expect(await port('DROP INDEX one')).toMatch(/^2BP01/)
    expect(await warnings('DROP INDEX one')).toMatch(/"up" of table "c" has lost its unique index/)
    expect(await port('INSERT INTO c VALUES (9)')).toBe('23503 up')
    expect(await warnings('CREATE UNIQUE INDEX one ON p (a)')).toBe('')
    expect(await port('UPDATE p SET a = 3 - a')).toBe('0A000 up')
  })
})

describe('a left sequence', () => {
  beforeEach(async () => {
    await define(ORDERS)
    await send('DROP TABLE t')
  })

  it.each([
    'CREATE TABLE t (id serial, n int)',
    'CREATE TABLE t (n int); ALTER TABLE t ADD id int GENERATED ALWAYS AS IDENTITY',
    `CREATE TABLE u (id serial, n int); ALTER TABLE u RENAME TO t;
      ALTER SEQUENCE u_id_seq RENAME TO t_id_seq`,
  ])('gives its name to %s', async (sql) => {
    expect(await noticesOf(sql)).toMatch(/"t_id_seq" .* replaces/)
    expect([await own(NEXT_ID), await own(SEQUENCES)]).toEqual(['1', 't_id_seq'])
  })

  it('stays once a table uses it again', async () => {
    await send(NUMBERED, 'ALTER TABLE t RENAME TO u')
    await expect(own('CREATE SEQUENCE t_id_seq')).rejects.toThrow('already exists')
    await define('CREATE TABLE t (id serial)')
    expect(await own(SEQUENCES)).toBe('t_id_seq1')
    expect(await own('INSERT INTO u (n) VALUES (3) RETURNING id')).toBe('3')
  })

  it("gives way to the port's DROP SCHEMA", async () => {
    await define('CREATE SCHEMA other; CREATE TABLE other.t (id serial)')
    await send('DROP TABLE other.t')
    expect(await port('DROP SCHEMA other')).toBe('')
  })
})

it('drops the keys to the tables of a dropped schema', async () => {
  await define(`CREATE SCHEMA other; CREATE TABLE other.p (id serial PRIMARY KEY);
    CREATE TABLE c (p int REFERENCES other.p)`)
  await send('DROP SCHEMA other CASCADE')
  expect(await port(KEYS)).toBe('')
  expect(await port('ALTER TABLE c RENAME p TO q; INSERT INTO c VALUES (1) RETURNING q')).toBe('1')
})

it('changes the tables of a schema that has the name of the database', async () => {
  await define(`CREATE SCHEMA shop; CREATE TABLE shop.p (id serial PRIMARY KEY);
    CREATE TABLE shop.c (p int CONSTRAINT up REFERENCES shop.p)`)
  await send('ALTER TABLE shop.shop.p RENAME TO q')
  expect(await port('INSERT INTO shop.c VALUES (1)')).toBe('23503 up')
  await send('DROP TABLE shop.shop.q CASCADE', 'DROP TABLE shop.shop.c')
  expect(await own(SEQUENCES)).toBe('')
  await define('DROP SCHEMA shop')
})

it.each(['DROP TABLE parents', 'CREATE OR REPLACE TABLE parents (id int)'])(
  'refuses %s while a key refers to the table, and changes nothing',
  async (sql) => {
    await define(FAMILY)
    await expect(own(sql)).rejects.toMatchObject({
      code: 'ERR_SQL',
      message: expect.stringContaining('"has_parent" of table "children"'),
      details: { kind: 'Dependency' },
    })
    expect([await own(TRIGGERS), await own('SELECT id FROM parents')]).toEqual(['5|2', '1'])
  },
)

it('changes nothing for a rollback, a failure or a plan', async () => {
  await define(FAMILY)
  const statements = ['DROP TABLE children', 'ALTER TABLE parents RENAME TO p', 'SELECT nothing']
  await expect(inTransaction(library, statements)).rejects.toThrow('nothing')
  await expect(own('ALTER TABLE children RENAME TO parents')).rejects.toThrow('parents')
  await send('EXPLAIN DROP TABLE children', 'ALTER TABLE children DROP IF EXISTS nothing')
  expect([await own(SEQUENCES), await own(TRIGGERS)]).toEqual([
    'children_id_seq,parents_id_seq',
    '5|2',
  ])
  expect(await port('INSERT INTO children (parent) VALUES (9)')).toBe('23503 has_parent')
})

it('enforces a key between two changes of one transaction', async () => {
  await define(FAMILY)
  const statements = ['ALTER TABLE children RENAME TO kids', 'UPDATE kids SET parent = 9']
  await expect(inTransaction(library, statements)).rejects.toThrow('has_parent')
})

it('follows a deferrable key of a table to itself, between changes of its rows', async () => {
  await define(`CREATE TABLE t (id serial PRIMARY KEY,
    up int CONSTRAINT up REFERENCES t DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (1, 1)`)
  await inTransaction(library, [
    'INSERT INTO t VALUES (2, 1)',
    'ALTER TABLE t RENAME id TO n',
    'ALTER TABLE t RENAME TO u',
    'INSERT INTO u VALUES (3, 2)',
  ])
  expect(await port('INSERT INTO u VALUES (4, 5); INSERT INTO u VALUES (5, 4)')).toBe('')
  expect(await port('DELETE FROM u WHERE n = 2')).toBe('23503 up')
  await send('DROP TABLE u')
  expect(await own(SEQUENCES)).toBe('')
})

it("mixes with the port's own changes in one transaction", async () => {
  const inDialect = (sql: string): string =>
    `SET reedbase.dialect = 'duckdb'; ${sql}; RESET reedbase.dialect`
  await define(`BEGIN; ${FAMILY}; CREATE TABLE more (parent int REFERENCES parents, a int);
    ${inDialect('ALTER TABLE more RENAME a TO b; ALTER TABLE children RENAME note TO text')};
    COMMIT`)
  expect(await own(TRIGGERS)).toBe('10|4')
  await define(`BEGIN; ${inDialect('ALTER TABLE children RENAME TO kids')};
    ALTER TABLE kids DROP CONSTRAINT has_parent; COMMIT`)
  expect(await own(TRIGGERS)).toBe('5|2')
})

it.each([
  "CREATE TABLE user (id int DEFAULT nextval('t_id_seq'))",
  `CREATE VIEW user AS SELECT nextval('main."T_ID_SEQ"')`,
  "CREATE MACRO next_id() AS nextval('t_id_seq')",
])('keeps a sequence after %s', async (sql) => {
  await define('CREATE TABLE t (id serial)')
  await send(sql, 'DROP TABLE t', 'DROP MACRO IF EXISTS next_id')
  expect(await own(SEQUENCES)).toBe('t_id_seq')
})

it('gives up a sequence whose name is in use only in another schema', async () => {
  await define('CREATE SCHEMA other; CREATE TABLE t (id serial); CREATE TABLE other.t (id serial)')
  await send('DROP TABLE other.t')
  expect(await own('SELECT schema_name FROM duckdb_sequences() WHERE comment IS NULL')).toBe('main')
  await send('DROP SCHEMA other')
})

it("keeps the user's sequences, also one that took the place of a column's own", async () => {
  await define(`CREATE SEQUENCE mine; CREATE TABLE t (id bigserial, n int DEFAULT nextval('mine'))`)
  await send(
    'ALTER TABLE t ALTER id DROP DEFAULT',
    'DROP SEQUENCE t_id_seq',
    'CREATE SEQUENCE t_id_seq',
    "ALTER TABLE t ALTER id SET DEFAULT nextval('t_id_seq')",
    'DROP TABLE t',
  )
  expect(await own(SEQUENCES)).toBe('mine,t_id_seq')
})

it('keeps a sequence that differs from the outdated record of an earlier release', async () => {
  await define('CREATE TABLE t (id serial)')
  const record = await own("SELECT comment FROM duckdb_tables() WHERE table_name = 't'")
  await send(
    'DROP TABLE t',
    'CREATE SEQUENCE t_id_seq',
    "CREATE TABLE t (id int DEFAULT nextval('t_id_seq'))",
    `COMMENT ON TABLE t IS '${record}'`,
    'DROP TABLE t',
  )
  expect(await own(SEQUENCES)).toBe('t_id_seq')
})

it('ends an identity with its default', async () => {
  await define('CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY)')
  await send('ALTER TABLE t ADD n int', 'ALTER TABLE t ALTER n TYPE bigint')
  expect(await port('INSERT INTO t (id) VALUES (7)')).toMatch(/^428C9/)
  await send('ALTER TABLE t ALTER id DROP DEFAULT')
  expect(await port('INSERT INTO t (id) VALUES (7) RETURNING id')).toBe('7')
})

it('follows a key that nothing enforces', async () => {
  const reference = `{"table":{"schema":"main","name":"p"},"columns":["id"],"onDelete":"a",
    "onUpdate":"a","isDeferrable":false,"isDeferred":false,"keptBy":"nothing"}`
  const key = `{"name":"up","kind":"f","columns":["p"],"reference":${reference}}`
  await send(
    'CREATE TABLE p (id int PRIMARY KEY)',
    'CREATE TABLE c (p int)',
    `COMMENT ON TABLE c IS '{"postgres":{"comment":"mine","columns":[],"constraints":[${key}],"indexes":[]}}'`,
    'ALTER TABLE p RENAME TO q',
    'ALTER TABLE q RENAME id TO n',
  )
  expect(await port(KEYS)).toBe('FOREIGN KEY (p) REFERENCES q(n) NOT VALID')
  await send('DROP TABLE q')
  expect([await port(KEYS), await port("SELECT obj_description('c'::regclass)")]).toEqual([
    '',
    'mine',
  ])
})

it('refuses to replace a table that has a foreign key', async () => {
  await define(FAMILY)
  const sql = 'CREATE OR REPLACE TABLE children AS FROM children AS cascade'
  await expect(own(sql)).rejects.toMatchObject({
    code: 'ERR_SQL',
    message: expect.stringContaining('"has_parent"'),
    nextStep: expect.stringContaining('DROP TABLE'),
    details: { kind: 'Dependency' },
  })
  expect(await port('CREATE OR REPLACE TABLE children (id int)')).toMatch(/^2BP01 .*has_parent/)
  await expect(own('CREATE OR REPLACE TABLE parents AS SELECT 1 AS cascade')).rejects.toThrow(
    'has_parent',
  )
  expect(await port('INSERT INTO children (parent) VALUES (9)')).toBe('23503 has_parent')
})

it.each([
  ['the library', own],
  ['the port', define],
])('keeps the sequence of a table that %s replaces', async (_, change) => {
  await define('CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES')
  await change('CREATE OR REPLACE TABLE t AS SELECT * FROM t')
  expect(await own("INSERT INTO t VALUES (nextval('t_id_seq')) RETURNING id")).toBe('2')
})

describe('beside a nested schema', () => {
  beforeEach(async () => {
    await define(`CREATE SCHEMA other; CREATE TABLE other.p (id serial PRIMARY KEY);
      CREATE TABLE other.c (p int CONSTRAINT up REFERENCES other.p)`)
    await send('CREATE SCHEMA bak', 'CREATE SCHEMA bak.other')
    return () => send('DROP SCHEMA IF EXISTS bak CASCADE', 'DROP SCHEMA other CASCADE')
  })
  afterEach(() => send('DROP SCHEMA IF EXISTS bak CASCADE'))

  it.each([
    'DROP SCHEMA bak CASCADE',
    'DROP TABLE bak.other.p',
    'DROP TABLE IF EXISTS nothing',
    'ALTER TABLE bak.other.p RENAME TO q',
    'DROP SEQUENCE bak.other.p_id_seq',
  ])('keeps the key and the sequence of a namesake after %s', async (sql) => {
    await send('CREATE TABLE bak.other.p AS FROM other.p', 'CREATE SEQUENCE bak.other.p_id_seq')
    await send(sql, 'DROP SCHEMA IF EXISTS bak CASCADE')
    expect(await port('INSERT INTO other.c VALUES (9)')).toBe('23503 up')
    await send('DROP TABLE other.p CASCADE')
    expect(await own(SEQUENCES)).toBe('')
  })

  it.each([
    ['other.p_id_seq', 'p_id_seq,p_id_seq'],
    ['bak.other.p_id_seq', 'p_id_seq'],
  ])('keeps only the sequence that a nested table uses: %s', async (name, sequences) => {
    await send(
      'CREATE SEQUENCE bak.other.p_id_seq',
      `CREATE TABLE bak.other.t (id int DEFAULT nextval('${name}'))`,
      'DROP TABLE other.p CASCADE',
    )
    expect(await own(SEQUENCES)).toBe(sequences)
  })
})

describe('after a change of a table in the same transaction', () => {
  const RENAME = 'ALTER TABLE c RENAME v TO w'
  const OWNERS = 'SELECT n FROM c JOIN p ON p.id = c.p'
  beforeEach(() =>
    define(`CREATE TABLE g (id int PRIMARY KEY);
      CREATE TABLE p (id int PRIMARY KEY, n text, g int REFERENCES g ON DELETE SET NULL);
      CREATE TABLE c (p int CONSTRAINT up REFERENCES p ON UPDATE CASCADE, v text);
      INSERT INTO g VALUES (1); INSERT INTO p VALUES (1, 'ann', 1), (2, 'bob', 1);
      INSERT INTO c VALUES (1)`),
  )

  it.each([
    'UPDATE p SET id = 3 - id',
    'UPDATE p SET n = n, /* swap */ "id" -- both\n = 3 - id',
    'UPDATE p SET (n, id, g) = (n, 3 - id, g)',
  ])('gives no child another parent: %s', async (sql) => {
    await expect(inTransaction(library, [RENAME, sql])).rejects.toThrow('ON UPDATE action')
    expect(await port(`BEGIN; ${RENAME}; ${sql}; COMMIT`)).toBe('0A000 up')
    await define('ROLLBACK')
    expect(await own(OWNERS)).toBe('ann')
  })

  it.each([
    ['the library', (statements: string[]) => inTransaction(library, statements)],
    ['the port', (statements: string[]) => define(`BEGIN; ${statements.join(';')}; COMMIT`)],
  ])('lets %s update other columns, and keys without children', async (_, run) => {
    await run([
      RENAME,
      'UPDATE p SET id = 5 WHERE id = 2',
      `UPDATE "p" SET "n" = 'a', "g" = 1 WHERE "p"."id" = 1`,
      `UPDATE p SET n = CASE WHEN (id = 1) THEN concat(n, id, 'b') END WHERE lower(n) = 'a'`,
      'DELETE FROM g',
    ])
    expect(await own(OWNERS)).toBe('a1b')
  })
})

it.each(Object.entries(INTERFACES))('keeps the record under a comment by %s', async (_, change) => {
  const COMMENT = "SELECT coalesce(obj_description('children'::regclass), 'none')"
  await define(FAMILY)
  await change(`COMMENT ON TABLE Children IS 'Ann''s "kids"'`)
  expect(await port(COMMENT)).toBe(`Ann's "kids"`)
  expect(await own("SELECT comment FROM duckdb_tables() WHERE table_name = 'children'")).toBe(
    `Ann's "kids"`,
  )
  await change('COMMENT ON TABLE main.children IS NULL')
  expect(await port(COMMENT)).toBe('none')
  expect(await port(KEYS)).toContain('REFERENCES parents(id)')
  expect(await port('INSERT INTO children (id) VALUES (7)')).toMatch(/^428C9/)
})

it("shows a comment in DuckDB's lists, while the port still reads the record", async () => {
  await define(`${FAMILY}; CREATE TABLE "Quoted" (id int GENERATED ALWAYS AS IDENTITY, n int)`)
  await send("COMMENT ON TABLE children IS 'mine'", "COMMENT ON TABLE Quoted IS 'mine'")
  for (const source of [
    'comment FROM duckdb_tables',
    't.comment FROM (VALUES (1)), system.main.duckdb_tables() t',
    'duckdb_tables.comment FROM duckdb_tables()',
    'comment FROM (FROM duckdb_tables())',
    'table_comment FROM information_schema.tables',
    'tables.table_comment FROM (SELECT t.* FROM information_schema.tables t) tables',
  ])
    expect.soft(await own(`SELECT ${source} WHERE table_name = 'children'`), source).toBe('mine')
  for (const sql of [
    "SELECT count(comment) FROM duckdb_tables() WITH ORDINALITY WHERE table_name = 'children'",
    'WITH a AS (SELECT 2), duckdb_tables AS (SELECT 1) SELECT * FROM duckdb_tables',
  ])
    expect.soft(await own(sql), sql).toBe('1')
  const atFollower = '/*+ rdb: local-only */ SELECT DISTINCT comment FROM duckdb_tables()'
  await expect
    .poll(() => own(atFollower, forwarding), { timeout: 20_000 })
    .toMatch(/(?:^|,)mine(?:,|$)/)
  expect(await port("SELECT comment FROM duckdb_tables() WHERE table_name = 'Quoted'")).toBe('mine')
  expect(await port('INSERT INTO "Quoted" (id) VALUES (7)')).toMatch(/^428C9/)
  expect(await port('DELETE FROM quoted')).toMatch(/^(?:42P01|0A000)/)
  await define('ALTER TABLE children ALTER note TYPE varchar(9)')
  expect(await port('INSERT INTO children (parent) VALUES (9)')).toBe('23503 has_parent')
  expect(await port(KEYS)).toContain('REFERENCES parents(id)')
})

it('stores a plain comment, and a whole record, as it is', async () => {
  const COMMENTS = "SELECT comment FROM duckdb_tables() WHERE schema_name = 'main' ORDER BY 1"
  await define('CREATE TABLE t (id serial)')
  const record = await own(COMMENTS)
  await send(
    'CREATE TABLE u (id int)',
    "COMMENT ON TABLE u IS 'mine'",
    `COMMENT ON TABLE t IS '${record}'`,
  )
  expect(await own(COMMENTS)).toBe(`mine,${record}`)
})

describe.each([
  ['the library', own],
  ['the port', define],
])('the unique index that a key needs, through %s', (_, change) => {
  beforeEach(() =>
    define(`CREATE TABLE p (id serial, a int, "b c" int);
      CREATE UNIQUE INDEX one ON p (a, "b c");
      CREATE TABLE c (a int, b int, CONSTRAINT up FOREIGN KEY (b, a) REFERENCES p ("b c", a))`),
  )

  it('takes the key along under CASCADE', async () => {
    await change('DROP INDEX one CASCADE')
    expect([await port(KEYS), await own(TRIGGERS)]).toEqual(['', '0|0'])
  })

  it('is dropped if another takes its place', async () => {
    await define('CREATE UNIQUE INDEX two ON p ("b c", a); CREATE UNIQUE INDEX three ON p (a)')
    await change('DROP INDEX one')
    await change('DROP INDEX three')
    expect(await port('INSERT INTO c VALUES (1, 1)')).toBe('23503 up')
  })
})

describe.each([
  ['the library', own],
  ['the port', define],
])('a column that %s names rowid', (_, change) => {
  beforeEach(() =>
    define(`CREATE TABLE p (id int PRIMARY KEY, n int);
      CREATE TABLE c (p int CONSTRAINT up REFERENCES p ON UPDATE CASCADE, n int);
      INSERT INTO p VALUES (1, 1), (2, 2); INSERT INTO c VALUES (1)`),
  )

  it.each(['ADD rowid int DEFAULT 0', 'RENAME n TO "RowId"'])('keeps the key: %s', async (sql) => {
    await change(`ALTER TABLE c ${sql}`)
    expect(await port('INSERT INTO c (p) VALUES (9)')).toBe('23503 up')
    await change(`ALTER TABLE p ${sql}`)
    expect(await port('UPDATE p SET id = 3 - id')).toBe('0A000 up')
    expect(await own('UPDATE p SET rowid = 5 WHERE id = 1 RETURNING id')).toBe('1')
  })
})

it.each([
  '"columns":[null],"constraints":[],"indexes":[]',
  '"columns":[{"name":"x","sequence":{}}],"constraints":[],"indexes":[]',
  '"columns":[],"constraints":[{"name":"k","columns":[],"reference":{}}],"indexes":[]',
  '"columns":[],"constraints":[],"indexes":[null]',
])('takes a comment with %s for an ordinary one', async (lists) => {
  const comment = `{"postgres":{${lists}}}`
  await define('CREATE TABLE t (id serial)')
  await send('CREATE TABLE a (x int)', `COMMENT ON TABLE a IS '${comment}'`, 'DROP TABLE t')
  expect(await port("SELECT obj_description('a'::regclass)")).toBe(comment)
})

it('tells a key from other columns by a name outside of ASCII', async () => {
  await define(`CREATE TABLE p ("ключ (№)" int PRIMARY KEY, n serial);
    CREATE TABLE c (p int REFERENCES p ON UPDATE CASCADE, v text);
    INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1)`)
  await inTransaction(library, ['ALTER TABLE c RENAME v TO w', 'UPDATE p SET n = 5'])
  const swap = ['ALTER TABLE c RENAME w TO v', 'UPDATE p SET "ключ (№)" = 3 - "ключ (№)"']
  await expect(inTransaction(library, swap)).rejects.toThrow('ON UPDATE action')
})

it('reaches a follower, and survives a kill', async () => {
  await define(`${FAMILY}; CREATE TABLE gone (id serial); INSERT INTO gone DEFAULT VALUES`)
  await inTransaction(library, ['ALTER TABLE parents RENAME TO p', 'DROP TABLE gone'])
  await expect
    .poll(
      () =>
        own(
          `/*+ rdb: local-only */ SELECT (${SEQUENCES} DESC LIMIT 1), count(comment) FROM duckdb_sequences(), p`,
          forwarding,
        ),
      { timeout: 20_000 },
    )
    .toBe('parents_id_seq|1')
  await Promise.all([postgres.end(), library.close()])
  primary.child.kill('SIGKILL')
  await primary.exited
  await startPrimary()
  expect([await own(SEQUENCES), await own(TRIGGERS)]).toEqual([
    'children_id_seq,parents_id_seq',
    '5|2',
  ])
  expect(await port('INSERT INTO children (parent) VALUES (9)')).toBe('23503 has_parent')
  expect(await port('INSERT INTO p DEFAULT VALUES RETURNING id')).toBe('2')
  expect(await own("SELECT nextval('gone_id_seq')")).toBe('2')
})
