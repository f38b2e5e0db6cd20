/** Reads that a replica would answer otherwise than the primary, without an error. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = `CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
  CREATE TABLE all_rates (value int) PARTITION BY RANGE (value);
  CREATE FOREIGN TABLE rates PARTITION OF all_rates DEFAULT SERVER files OPTIONS (filename 'rates.csv');
  CREATE VIEW shown_rates AS TABLE rates;
  CREATE SCHEMA own; CREATE TABLE own.rates AS SELECT 0 AS value;
  CREATE SEQUENCE numbers;
  CREATE VIEW last_number AS SELECT pg_sequence_last_value('numbers')::int AS value;
  CREATE FUNCTION rate_in(name text, OUT value int) STABLE LANGUAGE plpgsql
    AS $$ BEGIN EXECUTE 'TABLE ' || name INTO value; END $$;
  CREATE TABLE pg_stat_visits AS SELECT 0 AS value;
  CREATE FUNCTION length(int) RETURNS int STABLE LANGUAGE sql AS 'TABLE pg_stat_visits'`

describe.skipIf(postgresBin === null)("at a replica's node", () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let node: NodeProcess

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    await primary.sql("SELECT nextval('numbers')")
    await writeFile(join(primary.data, 'rates.csv'), '1\n')
    await writeFile(join(replica.data, 'rates.csv'), '33\n')
    mesh = await TestMesh.create()
    const beside = (server: TestServer) => ({
      args: ['--postgres-listen', '127.0.0.1:0', '--cpu-threshold', '100'],
      databaseArgs: ['--db', `postgres=${server.url('postgres', '?sslmode=disable')}`],
    })
    const { tcpMultiaddrs } = await (await mesh.start('first', beside(primary))).ready()
    node = await mesh.start('second', { ...beside(replica), seeds: tcpMultiaddrs.slice(0, 1) })
    await node.ready()
    await until('a write', async () => {
      const { code } = await node.rdb([
        'db:query',
        'postgres',
        'UPDATE pg_stat_visits SET value = 0',
      ])
      return code === 0
    })
  }, 60_000)

  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  async function session(options = '') {
    const address = await until('the port', async () => (await node.status()).postgres)
    const client = new pg.Client({
      connectionString: `postgres://mesh@${address}/postgres`,
      options,
    })
    await client.connect()
    onTestFinished(() => client.end())
    return client
  }

  async function library() {
    const client = await connect({ dataDir: node.dataDir })
    onTestFinished(() => client.close())
    return client
  }

  it.each([
    'TABLE rates',
    'TABLE shown_rates',
    'TABLE all_rates',
    'TABLE last_number',
    "SELECT * FROM rate_in('rates')",
    'WITH rates AS (TABLE rates) TABLE rates',
    'SELECT last_value::int AS value FROM numbers',
    'SELECT last_value::int AS value FROM pg_sequences',
  ])('"%s" runs at the primary, unless a hint asks for the replica', async (sql) => {
    const [port, client] = [await session(), await library()]
    const values = async (text: string) => [
      ...(await port.query<object>(text)).rows,
      ...(await collect((await client.query(text)).rows())),
    ]
    expect(await values(sql)).toEqual([{ value: 1 }, { value: 1 }])
    expect(await values(`/*+ rdb: local-only */ ${sql}`)).toEqual([{ value: 33 }, { value: 33 }])
  })

  it('a read-only transaction of the library warns of a foreign table', async () => {
    const { warnings } = await (
      await library()
    ).transaction('postgres', (one) => one.query('TABLE rates'), {
      readOnly: true,
      route: 'local-only',
    })
    expect(warnings.map(({ kind }) => kind)).toEqual(['not-replicated'])
  })

  it('a table with the name of a foreign one stays at the replica if its schema is written', async () => {
    const { rows } = await (
      await session()
    ).query('SELECT inet_server_port() AS port FROM own.rates')
    expect(rows).toEqual([{ port: replica.port }])
  })

  it('a block with a snapshot there reads a foreign table with a warning', async () => {
    const [client, notices] = [await session(), [] as unknown[]]
    client.on('notice', ({ code }) => notices.push(code))
    for (const sql of ['BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', 'TABLE own.rates'])
      await client.query(sql)
    expect((await client.query('TABLE rates')).rows).toEqual([{ value: 33 }])
    expect(notices).toEqual(['01000'])
  })

  it('reads that only look like questions about the server see every commit', async () => {
    const reads = [
      'TABLE pg_stat_visits',
      'SELECT length(1) AS value, pg_backend_pid() > 0 AS "hasProcess"',
      "WITH pg_stat_visits AS (TABLE pg_stat_visits) SELECT value, current_setting('port') FROM pg_stat_visits",
    ]
    const open = () => session('-c reedbase.consistency=strong')
    const readers = await Promise.all(reads.map(async (text) => ({ text, client: await open() })))
    const crowded = await open()
    for (let at = 0; at < 9; at++)
      await crowded.query({ name: `long${at}`, text: `SELECT '${'x'.repeat(1 << 20)}' = ''` })
    const values = () =>
      Promise.all([
        ...readers.map(({ client, text }) => client.query<{ value: number }>(text)),
        crowded.query<{ value: number }>({ name: 'unsaved', text: 'TABLE pg_stat_visits' }),
      ]).then((results) => results.map(({ rows }) => rows[0]?.value))
    await values()
    await replica.sql('SELECT pg_wal_replay_pause()')
    await primary.sql('UPDATE pg_stat_visits SET value = 1')
    const answered = values()
    // A read that skips the gate is answered before this later one. The others wait for the replay.
    await (await open()).query('TABLE all_rates')
    await replica.sql('SELECT pg_wal_replay_resume()')
    expect(await answered).toEqual([1, 1, 1, 1])
  })
})
