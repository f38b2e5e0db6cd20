/** Division by zero, and reads that turn out to write, at a primary, a replica and a third node. */
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import type { Client } from '../../../src/client/types.ts'
import { collect } from '../../support/collect.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { prepareFile } from '../engines/duckdb/fixtures.ts'

const NAMES = ['primary', 'replica', 'entry'] as const
const TYPES = ['smallint', 'integer', 'bigint', 'numeric(9, 2)', 'real', 'double precision']
const database = 'shop'

let mesh: TestMesh
const clients: Array<{ readonly library: Client; readonly postgres: pg.Client }> = []

beforeAll(async () => {
  mesh = await TestMesh.create()
  const path = (role: string): string => join(mesh.folder, `${role}.duckdb`)
  await prepareFile(path('primary'), [
    'CREATE SEQUENCE s',
    "CREATE VIEW next_id AS SELECT nextval('s')::INTEGER AS id",
    'CREATE MACRO twice(n) AS 2 * n',
    'CREATE TABLE zero AS SELECT 0 AS n',
    'CREATE TABLE log (n INTEGER)',
  ])
  await copyFile(path('primary'), path('replica'))
  const args = ['--postgres-listen', '127.0.0.1:0']
  const serve = (role: string): string[] => ['--db', `shop=${path(role)},role=${role},threads=1`]
  const primary = await mesh.start('primary', { args, databaseArgs: serve('primary') })
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  const nodes = [
    primary,
    await mesh.start('replica', { seeds, args, databaseArgs: serve('replica') }),
    await mesh.start('entry', { seeds, args, databaseArgs: [] }),
  ]
  for (const node of nodes) await node.ready()
  await mesh.untilAllSee(nodes)
  for (const node of nodes) {
    const address = await until('the address', async () => (await node.status()).postgres)
    const port = Number(address.split(':')[1])
    const postgres = new pg.Client({ host: '127.0.0.1', port, user: 'ann', database })
    const library = await connect({ dataDir: node.dataDir })
    await until('the primary', () => rows(library, 'DELETE FROM log').catch(() => null))
    await postgres.connect()
    clients.push({ library, postgres })
  }
})
afterAll(async () => {
  await Promise.all(clients.flatMap(({ library, postgres }) => [library.close(), postgres.end()]))
  await mesh.stop()
})

async function rows(client: Client, sql: string): Promise<unknown[]> {
  return await collect((await client.query(sql, { database })).rows())
}

describe.each(NAMES)('through the %s node', (name) => {
  const own = (): (typeof clients)[number] =>
    clients[NAMES.indexOf(name)] as (typeof clients)[number]

  it('division by zero is an error at the PostgreSQL port only', async () => {
    const { library, postgres } = own()
    for (const type of TYPES)
      for (const operator of ['/', '%']) {
        const sql = `SELECT 1::${type} ${operator} n::${type} FROM zero`
        await expect(postgres.query(sql), sql).rejects.toMatchObject({ code: '22012' })
      }
    const sql = 'SELECT 1 % n AS rest FROM zero'
    expect(await rows(library, sql)).toEqual([{ rest: null }])
    await expect(postgres.query(sql)).rejects.toMatchObject({ code: '22012' })
    expect(await rows(library, 'SELECT 1 / n AS ratio FROM zero')).toEqual([{ ratio: Infinity }])
  })

  it('a view over a sequence gives each query a number of its own', async () => {
    const { library, postgres } = own()
    const sql = 'SELECT id FROM next_id'
    const answers = await Promise.all([
      rows(library, sql),
      rows(library, sql),
      postgres.query(sql).then((result) => result.rows as unknown[]),
    ])
    answers.push(await rows(library, sql))
    expect(new Set(answers.flat().map((row) => JSON.stringify(row))).size).toBe(4)
  })

  it('a read-only transaction refuses that view', async () => {
    const reading = own().library.transaction(
      database,
      (transaction) => transaction.query('SELECT id FROM next_id'),
      { readOnly: true },
    )
    await expect(reading).rejects.toMatchObject({ code: 'ERR_READ_ONLY' })
  })

  it('a read-only block or session of a PostgreSQL client advances no sequence', async () => {
    const { library, postgres } = own()
    const next = async (): Promise<number> =>
      ((await rows(library, 'FROM next_id')) as [{ id: number }])[0].id
    const before = await next()
    for (const [enter, leave] of [
      ['BEGIN READ ONLY', 'ROLLBACK'],
      ['SET default_transaction_read_only = on', 'RESET default_transaction_read_only'],
    ] as const)
      for (const sql of ['TABLE next_id', "SELECT nextval('s')", 'COPY next_id TO STDOUT']) {
        await postgres.query(enter)
        await expect(postgres.query(sql), sql).rejects.toMatchObject({ code: '25006' })
        await postgres.query(leave)
      }
    expect(await next()).toBe(before + 1)
    await postgres.query('BEGIN READ ONLY')
    expect((await postgres.query('SELECT twice(2) AS n')).rows).toEqual([{ n: 4 }])
    await postgres.query('COMMIT')
  })

  it("columns without AS get DuckDB's names in its own SQL, and errors their position", async () => {
    const { library, postgres } = own()
    const { fields } = await postgres.query('SELECT n::text, true, [$1::date] FROM zero', [null])
    expect(fields.map(({ name }) => name)).toEqual([
      'CAST(n AS text)',
      'true',
      'list_value(CAST($1 AS date))',
    ])
    const plain = await postgres.query('SELECT n::text, true, -n FROM zero')
    expect(plain.fields.map(({ name }) => name)).toEqual(['n', '?column?', '?column?'])
    const bound = await library.query('SELECT ?::text, -?::int', { database, parameters: ['a', 1] })
    expect(await collect(bound.rows())).toEqual([
      { 'CAST($1 AS text)': 'a', '(-(CAST($2 AS INTEGER)))': -1 },
    ])
    const wrong = "SELECT 'é'::text, true, nope, -n FROM zero"
    await expect(rows(library, wrong)).rejects.toMatchObject({
      details: { position: wrong.indexOf('nope') },
    })
  })

  it('a write in a WITH clause belongs to its transaction', async () => {
    const { library, postgres } = own()
    await postgres.query('BEGIN')
    const added = await postgres.query('WITH a AS (INSERT INTO log VALUES (1) RETURNING n) TABLE a')
    await postgres.query('ROLLBACK')
    expect(added.rows).toEqual([{ n: 1 }])
    expect(await rows(library, 'DELETE FROM log RETURNING n')).toEqual([])
  })
})
