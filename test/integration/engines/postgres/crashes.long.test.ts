/** Statements that crash their server, that it drops, and that raise the codes of a lost server. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode, type Client, type OperatedNode } from '../../../../src/index.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

/** A built-in function under a wrong signature stands for an extension with a bug. */
const SCHEMA = `CREATE TABLE items AS SELECT 1 AS id; CREATE SEQUENCE calls;
  CREATE FUNCTION crash(int) RETURNS int LANGUAGE internal STABLE STRICT AS 'textlen';
  CREATE FUNCTION refuse(code text) RETURNS int LANGUAGE plpgsql AS $$
    BEGIN PERFORM nextval('calls'); RAISE 'no' USING ERRCODE = code; END $$;
  CREATE FUNCTION complain() RETURNS int STABLE LANGUAGE plpgsql AS $$
    BEGIN IF pg_is_in_recovery() THEN RAISE 'not valid' USING ERRCODE = 'XX001'; END IF; RETURN 1; END $$;
  CREATE FUNCTION count_and_wait() RETURNS int LANGUAGE plpgsql AS $$
    BEGIN IF nextval('calls') = 1 THEN PERFORM pg_sleep(600); END IF; RETURN 1; END $$`
const WHERE = 'SELECT pg_is_in_recovery() AS moved FROM items'
const AT_REPLICA = '/*+ rdb: prefer-remote */'

describe.skipIf(postgresBin === null)('beside a primary and one replica', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  let node: OperatedNode
  let library: Client
  let port: number

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary, ['hot_standby_feedback = on'])
    folder = await mkdtemp(join(tmpdir(), 'reedbase-crashes-'))
    port = await freePort()
    const hosts = `127.0.0.1:${primary.port},127.0.0.1:${replica.port}`
    node = await createNode({
      ...{ name: 'app', dataDir: folder, listen: '127.0.0.1:0' },
      postgres: { listen: `127.0.0.1:${port}` },
      databases: { shop: `postgres://mesh@${hosts}/postgres?servers=all` },
    })
    library = await connect({ dataDir: folder })
  })
  afterAll(async () => {
    await library.close()
    await node.stop('the test is over')
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true })
  })
  beforeEach(() => primary.sql('ALTER SEQUENCE calls RESTART'))

  async function ask(sql: string): Promise<unknown[]> {
    const result = await library.query(sql, { database: 'shop', timeoutMs: 120_000 })
    const rows = []
    for await (const row of result.rows()) rows.push(row)
    return rows
  }

  async function session(): Promise<(sql: string) => Promise<unknown[]>> {
    const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'shop' })
    await client.connect()
    onTestFinished(() => client.end())
    return async (sql) => (await client.query(sql)).rows
  }

  const untilWaiting = (server: TestServer): Promise<string> =>
    until('the statement to run', () =>
      server.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
    )

  /** Sends a read until it has met the replica, since a replica that is late loses its reads. */
  const atReplica = (send: (sql: string) => Promise<unknown[]>, value: string) =>
    until('the read to reach the replica', () =>
      send(`${AT_REPLICA} SELECT CASE WHEN pg_is_in_recovery() THEN ${value} END FROM items`).then(
        () => null,
        (error: Error) => error,
      ),
    )

  it.each([
    ['the library', () => Promise.resolve(ask)],
    ['the PostgreSQL port', session],
  ])('a read of %s that crashes the replica fails', async (_, open) => {
    expect(String(await atReplica(await open(), 'crash(id)'))).toContain('crashed while it ran')
  })

  it('a read goes on at the primary when the replica stops at once', async () => {
    await until('the replica', () => replica.sql(WHERE).catch(() => null))
    const sleep = 'CASE WHEN pg_is_in_recovery() THEN pg_sleep(600) END'
    const state = { isStopped: false }
    const reading = until('a read across the stop', async () => {
      await ask(`${AT_REPLICA} SELECT ${sleep} FROM items`)
      return state.isStopped
    })
    await untilWaiting(replica)
    state.isStopped = true
    await replica.stop('immediate')
    await expect(reading).resolves.toBe(true)
    await replica.start()
  })

  it.each(['28P01', '08001', '57P01', '53300'])('a function may raise %s', async (kind) => {
    const refusal = { code: 'ERR_SQL', details: { kind } }
    await expect(ask(`SELECT refuse('${kind}')`)).rejects.toMatchObject(refusal)
    expect(await primary.sql('SELECT last_value FROM calls')).toBe('1')
  })

  it('a read that is cancelled at its replica does not go on at the primary', async () => {
    const sleep = 'CASE WHEN pg_is_in_recovery() THEN pg_sleep(600) END'
    const reading = until('a read that fails', () =>
      ask(`${AT_REPLICA} SELECT ${sleep}, 'cancelled' FROM items`).then(
        () => null,
        (error: unknown) => error,
      ),
    )
    const cancel =
      "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    const state = { isOver: false }
    const cancelling = until('the end', () => replica.sql(cancel).then(() => state.isOver))
    expect(await reading).toMatchObject({ code: 'ERR_SQL', details: { kind: '57014' } })
    state.isOver = true
    await cancelling
  })

  it.each([
    ['the library', () => Promise.resolve(ask)],
    ['the PostgreSQL port', session],
  ])('a read of %s may raise the code of damage', async (_, open) => {
    expect(String(await atReplica(await open(), 'complain()'))).toContain('not valid')
  })

  it('a write with effects that no rollback undoes runs once', async () => {
    const writing = ask('UPDATE items SET id = count_and_wait()').catch((error: unknown) => error)
    await primary.sql(`SELECT pg_terminate_backend(${await untilWaiting(primary)})`)
    expect(await writing).toMatchObject({ code: 'ERR_TRANSACTION_LOST' })
    expect(await primary.sql('SELECT last_value FROM calls')).toBe('1')
  })

  it('a plain write that was rolled back with its connection runs again', async () => {
    const holder = new pg.Client({
      host: '127.0.0.1',
      port: primary.port,
      user: 'mesh',
      database: 'postgres',
    })
    await holder.connect()
    onTestFinished(() => holder.end())
    await holder.query('BEGIN; SELECT FROM items FOR UPDATE')
    const writing = ask('UPDATE items SET id = id + 1 RETURNING id')
    const pid = await until('the write to wait', () =>
      primary.sql("SELECT pid FROM pg_stat_activity WHERE wait_event_type = 'Lock'"),
    )
    await primary.sql(`SELECT pg_terminate_backend(${pid}, 60000)`)
    await holder.query('ROLLBACK')
    expect(await writing).toHaveLength(1)
    expect(await primary.sql('SELECT id FROM items')).toBe('2')
  })
})
