/** Functions whose answer depends on the server: that all are known, and where they run. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { serverFor } from '../../../../src/engines/postgres/statements/server-objects.ts'
import { createNode, type OperatedNode } from '../../../../src/index.ts'
import { patternOf } from '../../../../src/postgres-protocol/settings/harmless-settings.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { runRdbHere } from '../../../support/processes/rdb-here.ts'

/** The stable functions that may run on any copy. Add one only if no server's state shows in it. */
const MAY_MOVE = [
  // Values, by their arguments and the session's formats. `age` has an exception for an `xid`.
  `age anytextcat textanycat array_to_* concat concat_ws convert convert_from convert_to date date_*
  enum_* extract format generate_series in_range interval_pl_timestamptz json_* jsonb_* length
  make_timestamptz money numeric overlaps quote_* row_to_json time timestamp timestamp_* timestamptz
  timestamptz_* timetz timezone to_* *to_tsquery ts_* xml xml_is_well_formed pg_char_to_encoding
  pg_encoding_to_char pg_collation_for pg_input_error_info pg_input_is_valid pg_options_to_table
  pg_split_walfile_name pg_timezone_* pg_typeof pg_get_keywords pg_settings_get_flags`,
  // Data and the catalog, which are replicated.
  `*_to_xml *_to_xmlschema *_to_xml_and_xmlschema _pg_index_position aclexplode *_description
  format_type has_*_privilege oidvectortypes regclass row_security_active pg_*_is_visible
  pg_*_has_property pg_basetype pg_column_* pg_describe_object pg_filenode_relation pg_get_*def
  pg_get_acl pg_get_catalog_foreign_keys pg_get_expr pg_get_function_* pg_get_object_address
  pg_get_publication_tables pg_get_replica_identity_index pg_get_serial_sequence
  pg_get_statisticsobjdef_* pg_get_userbyid pg_has_role pg_identify_object* pg_mcv_list_items
  pg_relation_filenode pg_relation_filepath pg_relation_is_* pg_replication_origin_oid
  pg_sequence_parameters`,
  // The session and its clock. State that cannot follow a session keeps it at its server.
  `current_database current_schema current_schemas current_setting current_user session_user
  system_user getpgusername getdatabaseencoding get_current_ts_config now statement_timestamp
  transaction_timestamp pg_client_encoding pg_cursor pg_prepared_statement pg_listening_channels
  pg_my_temp_schema pg_is_other_temp_schema pg_trigger_depth pg_event_trigger_*`,
  // These differ, and move on purpose: they show a user where a read has run.
  'inet_server_addr inet_server_port inet_client_addr inet_client_port version',
  'fmgr_*_validator',
].map(patternOf)

/** Leaves out what reads and writes the values of a type, and what only the server can call. */
const STABLE_FUNCTIONS = `SELECT DISTINCT proname FROM pg_proc
  WHERE provolatile = 's' AND oid < 16384 AND 'internal'::regtype <> ALL (proargtypes)
    AND oid NOT IN (SELECT unnest(ARRAY[typinput, typoutput, typsend]::oid[]) FROM pg_type)`

const LOG_END =
  'CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END'
const SCHEMA = `CREATE TABLE notes AS SELECT now() AS at;
  CREATE VIEW seen AS SELECT txid_current_snapshot()::text;
  CREATE VIEW ages AS SELECT age(xmin) FROM notes;
  CREATE VIEW times AS SELECT age(at) FROM notes;
  CREATE VIEW fates AS SELECT txid_status(3);
  CREATE FUNCTION horizon() RETURNS xid8 STABLE LANGUAGE sql
    AS 'SELECT pg_snapshot_xmin(pg_catalog."pg_current_snapshot"())';
  CREATE FUNCTION oldest() RETURNS int STABLE LANGUAGE sql AS 'SELECT max(age(n.xmin)) FROM notes n';
  CREATE VIEW nested AS SELECT horizon();
  CREATE VIEW health AS SELECT ${LOG_END} AS lsn;
  CREATE VIEW health_text AS SELECT lsn::text FROM health;
  CREATE VIEW wraparound AS SELECT max(age(datfrozenxid)) FROM pg_database;
  CREATE VIEW standbys AS SELECT count(*), max(replay_lsn) AS lsn FROM pg_stat_replication;
  CREATE FUNCTION log_end() RETURNS pg_lsn STABLE LANGUAGE sql AS 'SELECT lsn FROM health';
  CREATE FUNCTION probe() RETURNS pg_lsn LANGUAGE plpgsql AS 'BEGIN RETURN ${LOG_END}; END';
  CREATE FUNCTION poll() RETURNS text STABLE LANGUAGE sql
    AS 'SELECT concat(pg_is_in_recovery(), pg_current_snapshot()) FROM notes';
  CREATE FUNCTION guard() RETURNS bool LANGUAGE plpgsql
    AS $$BEGIN IF pg_is_in_recovery() THEN RAISE 'a standby'; END IF; RETURN true; END$$;
  CREATE FUNCTION is_migrated() RETURNS bool LANGUAGE sql
    AS $$SELECT to_regclass('migrations') IS NOT NULL AND pg_is_in_recovery() IS NOT NULL$$;
  CREATE VIEW log_and_sessions AS
    SELECT pg_current_wal_lsn() AS lsn, (SELECT count(*) FROM pg_stat_activity);
  CREATE VIEW noted_health AS SELECT lsn FROM health, notes`
const PORT = 'SELECT inet_server_port() AS port'
const AT_PRIMARY = [
  ', pg_current_snapshot()::text',
  ', PG_CATALOG."txid_current_snapshot"()::text',
  ', postgres.pg_catalog.pg_current_xact_id_if_assigned()::text',
  ', txid_status(3)',
  ', pg_current_wal_lsn()::text',
  ', mxid_age(n.xmax), age(n.xmin) FROM notes n',
  ", age('3'::xid)",
  ', horizon()::text',
  ', oldest()',
  ', poll()',
  ', guard()',
  ' FROM health, notes',
  ...['seen', 'ages', 'fates', 'nested', 'noted_health'].map((view) => ` FROM ${view}`),
]
const AT_ANY_COPY = [
  ", age(at)::text, age(at, now())::text, to_char(at, 'YYYY'), current_setting('TimeZone') FROM notes",
  ", pg_visible_in_snapshot('3', '3:4:'), txid_snapshot_xmin('3:4:')",
  ' FROM times',
]

describe.skipIf(postgresBin === null)('the functions of PostgreSQL', () => {
  const database = 'shop'
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const nodes = new Map<
    string,
    { readonly node: OperatedNode; readonly port: number; readonly httpPort: number }
  >()

  async function start(name: string, url: string, cpuPercent: number): Promise<void> {
    const [port, httpPort, dataDir] = [await freePort(), await freePort(), join(folder, name)]
    const node = await createNode({
      ...{ name, dataDir, listen: '127.0.0.1:0', latencyThreshold: '60s', overloadDwell: '0ms' },
      seeds: name === 'second' ? nodes.get('first')!.node.tcpMultiaddrs.slice(0, 1) : [],
      postgres: { listen: `127.0.0.1:${port}` },
      http: { listen: `127.0.0.1:${httpPort}` },
      databases: { shop: url },
    })
    nodes.set(name, { node, port, httpPort })
    const drill = { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 900_000 } as const
    await callControlOnce({ dataDir }, drill)
  }

  async function connectTo(name: string): Promise<(sql: string) => Promise<unknown>> {
    const { port } = nodes.get(name)!
    const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh' })
    await client.connect()
    onTestFinished(() => client.end())
    return async (sql) => (await client.query<{ port: number }>(sql)).rows[0]?.port
  }

  const libraryOf = (name: string) => async (sql: string) => {
    let port: unknown
    for await (const row of (await nodes.get(name)!.node.query(sql, { database })).rows())
      port = row['port']
    return port
  }

  const httpOf =
    (name: string, headers = {}) =>
    async (sql: string) => {
      const response = await fetch(`http://127.0.0.1:${nodes.get(name)!.httpPort}/api/v1/query`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json', Accept: 'text/csv', ...headers },
        body: JSON.stringify({ database, sql }),
      })
      const text = await response.text()
      expect(response.status, text).toBe(200)
      return Number.parseInt(text.split('\n')[1] ?? '')
    }

  beforeAll(async () => {
    primary = await TestServer.create(['autovacuum = off'])
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-server-functions-'))
    await start('first', primary.url(), 99)
    await start('second', replica.url(), 10)
    const hosts = `127.0.0.1:${replica.port},127.0.0.1:${primary.port}`
    await start('list', `postgres://mesh@${hosts}/postgres?servers=all&connections=8`, 10)
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map(({ node }) => node.stop('test')))
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true, force: true })
  })

  it('are each in one class, if they are stable', async () => {
    const names = (await primary.sql(STABLE_FUNCTIONS)).split('\n')
    const mayMove = (name: string): boolean => MAY_MOVE.some((family) => family.test(name))
    const moving = names.filter((name) => serverFor([], [name]) === 'any')
    expect(names.length).toBeGreaterThan(300)
    expect(moving.filter((name) => !mayMove(name))).toEqual([])
    expect(names.filter(mayMove)).toEqual(moving)
  })

  describe.each(['first', 'second', 'list'])('at the node %s', (name) => {
    it.each(['port', 'library', 'HTTP API'])(
      'run where their answer is right, through the %s',
      async (way) => {
        const ask =
          way === 'port' ? await connectTo(name) : (way === 'library' ? libraryOf : httpOf)(name)
        const untilAtReplica = (sql: string): Promise<unknown> =>
          until(`${sql} at the replica`, async () => (await ask(sql)) === replica.port)
        for (const rest of AT_ANY_COPY) await untilAtReplica(PORT + rest)
        for (const rest of AT_PRIMARY) {
          await untilAtReplica(PORT)
          expect([rest, await ask(PORT + rest)]).toEqual([rest, primary.port])
        }
      },
    )
  })

  it.each(['first', 'list'])('run at the primary for a read-only client of %s', async (name) => {
    const rdb = (...args: string[]) => runRdbHere([...args, '--data-dir', join(folder, name)])
    const token = (await rdb('tokens:add', 'feed', '--read-only')).stdout.trim()
    onTestFinished(async () => void (await rdb('tokens:remove', 'feed')))
    const ask = httpOf(name, { Authorization: `Bearer ${token}` })
    for (let round = 0; round < 5; round++) {
      await until('a read at the replica', async () => (await ask(PORT)) === replica.port)
      expect(await ask(`${PORT}, pg_current_snapshot()::text`)).toBe(primary.port)
    }
  })

  it.each([
    `, ${LOG_END}`,
    ...['health', 'health_text', 'wraparound'].map((view) => ` FROM ${view}`),
    ', log_end()',
    ', probe()',
    ', CASE WHEN count > 0 THEN pg_current_wal_lsn() - lsn END FROM standbys',
    ', max(age(backend_xmin)) FROM pg_stat_activity',
    ', mxid_age(relminmxid), age(relfrozenxid) FROM pg_class',
  ])("describe the node's own server in a check of it: %s", async (rest) => {
    const ports = []
    for (const name of ['first', 'second']) ports.push(await (await connectTo(name))(PORT + rest))
    expect(ports).toEqual([primary.port, replica.port])
    expect(await libraryOf('second')(PORT + rest)).toBe(replica.port)
  })

  it('leave a check to the primary if the replica refuses it', async () => {
    const sql = `${PORT}, lsn::text FROM log_and_sessions`
    for (const ask of [await connectTo('second'), libraryOf('second'), httpOf('second')])
      expect(await ask(sql)).toBe(primary.port)
  })

  it('describe a replica that lags, also in a stored check', async () => {
    const ask = await connectTo('second')
    await replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => void (await replica.sql('SELECT pg_wal_replay_resume()')))
    await until('a pause', () => replica.isReplayPaused())
    await ask('UPDATE notes SET at = at')
    for (const check of ['lsn FROM health_text', 'log_end()', 'probe()']) {
      const lsn = await ask(`SELECT c::text AS port FROM (SELECT ${check}) AS one (c)`)
      expect([check, lsn]).toEqual([check, await replica.sql('SELECT pg_last_wal_replay_lsn()')])
    }
    await ask('CREATE TABLE migrations ()')
    expect(await ask('SELECT is_migrated() AS port')).toBe(true)
  })

  it('leave SET temp_buffers at a replica only if a hint rules the primary out', async () => {
    const SET = "SET temp_buffers = '9MB'"
    for (const before of [[], ['BEGIN READ ONLY']]) {
      const ask = await connectTo('second')
      for (const sql of ["SET reedbase.route = 'local-only'", ...before, SET]) await ask(sql)
      expect(await ask(`${PORT} WHERE current_setting('temp_buffers') = '9MB'`)).toBe(replica.port)
    }
    const writer = await connectTo('second')
    for (const sql of [PORT, SET, 'UPDATE notes SET at = at']) await writer(sql)
    expect(await writer(PORT)).toBe(primary.port)
  })

  it('move a read-only transaction to the primary', async () => {
    const ask = await connectTo('list')
    await until('a transaction at the replica', async () => {
      for (const sql of ['ROLLBACK', 'BEGIN READ ONLY']) await ask(sql)
      return (await ask(PORT)) === replica.port
    })
    expect(await ask(`${PORT}, pg_current_snapshot()`)).toBe(primary.port)
  })

  it.each([
    'SELECT pg_current_snapshot()',
    'SELECT txid_status(3)',
    'TABLE nested',
    'DECLARE c CURSOR FOR TABLE seen',
  ])('fail in a transaction that cannot leave its replica: %s', async (sql) => {
    const ask = await connectTo('second')
    await ask('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
    expect(await ask(PORT)).toBe(replica.port)
    await expect(ask(sql)).rejects.toMatchObject({ code: '40001' })
  })

  it('run in a read-only transaction of the library only at the primary', async () => {
    const runAt = (name: string, sql: string): Promise<unknown> =>
      nodes.get(name)!.node.transaction(database, async (work) => void (await work.query(sql)), {
        readOnly: true,
        route: 'local-only',
      })
    for (const sql of ['TABLE seen', 'DECLARE c CURSOR FOR SELECT pg_current_snapshot()']) {
      await expect(runAt('second', sql)).rejects.toMatchObject({ code: 'ERR_NOT_PRIMARY' })
      await runAt('first', sql)
    }
  })
})
