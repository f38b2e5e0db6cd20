/**
 * Callers by every way in share one server connection. Each leaves state through code that nothing
 * in its statement reveals, and the next must find none.
 */
import { Readable } from 'node:stream'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = `CREATE ROLE ann;
CREATE FUNCTION go(text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE reverse($1); END$$;
CREATE FUNCTION run(text) RETURNS int STABLE LANGUAGE plpgsql
  AS $$BEGIN EXECUTE reverse(')1$(og TCELES') USING $1; RETURN 1; END$$;
CREATE OPERATOR !! (RIGHTARG = text, FUNCTION = run)`
const hidden = (sql: string) => `SELECT !! $$${sql.split('').reverse().join('')}$$ AS value`
const LEAVES = `SET work_mem = 77; SET app.tenant = 7; SET default_transaction_read_only = on; LISTEN news;
  SELECT pg_advisory_lock(1); DECLARE c CURSOR WITH HOLD FOR SELECT 1; SET ROLE ann`
const STATE = `SELECT concat(current_user, current_setting('work_mem'), current_setting('app.tenant', true),
  current_setting('default_transaction_read_only'),
  (SELECT count(*) FROM pg_listening_channels()), (SELECT count(*) FROM pg_cursors WHERE is_holdable),
  (SELECT count(*) FROM pg_prepared_statements WHERE from_sql),
  (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())) AS value`

describe.skipIf(postgresBin === null)('callers on one connection', () => {
  let server: TestServer
  let mesh: TestMesh
  let node: NodeProcess
  let library: Awaited<ReturnType<typeof connect>>

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(SCHEMA)
    mesh = await TestMesh.create()
    node = await mesh.start('one', {
      args: ['--postgres-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `shop=${server.url('postgres', '?connections=1')}`],
    })
    await node.ready()
    await until('the port', async () => (await node.status()).postgres)
    library = await connect({ dataDir: node.dataDir })
  })
  afterAll(async () => {
    await library.close()
    await mesh.stop()
    await server.remove()
  })

  const inTransaction = (readOnly: boolean) => (sql: string) =>
    library.transaction(
      'shop',
      async (tx) => Readable.from((await tx.query(sql)).rows()).toArray(),
      {
        readOnly,
      },
    )
  const WAYS: Record<string, (sql: string) => Promise<unknown>> = {
    HTTP: async (sql) => {
      const response = await fetch(new URL('/api/v1/query', (await node.status()).http ?? ''), {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ database: 'shop', sql }),
      })
      return await response.text()
    },
    rdb: (sql) => node.rdb(['db:query', 'shop', sql]),
    'the library': async (sql) =>
      Readable.from((await library.query(sql, { database: 'shop' })).rows()).toArray(),
    'a transaction': inTransaction(false),
    'a read-only transaction': inTransaction(true),
    'the port': async (sql) => {
      const client = new pg.Client(`postgres://mesh@${(await node.status()).postgres}/shop`)
      await client.connect()
      return (await client.query<object>(sql).finally(() => client.end())).rows
    },
  }
  const ask = (way: string, sql: string) => WAYS[way]?.(sql).then(JSON.stringify, String)

  it.each(Object.keys(WAYS))('%s leaves nothing', async (way) => {
    for (const more of ['', 'PREPARE p AS SELECT 1', 'SELECT 1 / 0'])
      for (const next of new Set([way, 'the library', 'the port'])) {
        expect(await ask(way, hidden(`${LEAVES}; ${more}`))).toContain(
          more.includes('/') ? 'by zero' : '1',
        )
        expect(await ask(next, STATE), `${next} after ${more}`).toContain('mesh4MBoff0000')
      }
  })

  it.each([1, 64])('a program with %i reads in flight leaves nothing', async (length) => {
    const busy = await connect({ dataDir: node.dataDir })
    let isOver = false
    const loops = Array.from({ length }, async (_, key) => {
      const sql = hidden(`SET work_mem = 77; SELECT pg_advisory_lock(${key})`)
      while (!isOver)
        await Readable.from((await busy.query(sql, { database: 'shop' })).rows()).toArray()
    })
    try {
      for (let round = 0; round < 3; round++)
        for (const next of Object.keys(WAYS))
          expect(await ask(next, STATE), next).toContain('mesh4MBoff0000')
    } finally {
      isOver = true
      await Promise.all(loops)
    }
    const locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
    await until('its locks to end', async () => (await server.sql(locks)) === '0')
    await busy.close()
  })

  it.each(Object.keys(WAYS))('%s leaves no seed', async (way) => {
    const [, seeded = ''] = (await server.sql('SELECT setseed(0.5), random()')).split('|')
    // Sessions keep the server's own seed, so their connection closes only if they name `setseed`.
    await ask(way, way === 'the port' ? 'SELECT setseed(0.5)' : hidden('SELECT setseed(0.5)'))
    expect(await ask(way, 'SELECT random()::text')).toMatch(
      new RegExp(`(?!${seeded})\\d\\.\\d{10}`),
    )
  })
})
