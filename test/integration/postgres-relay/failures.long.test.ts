/** What a PostgreSQL client sees when a replica refuses its statement, or its server fails. */
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { client } from '../../support/postgres-messages.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { RawClient } from '../../support/processes/relay-server.ts'

const PORT = 'SELECT inet_server_port()'
const SETTINGS = ['max_prepared_transactions = 2']

describe.skipIf(postgresBin === null)('a session at the node of a replica', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let port: number
  const clients: RawClient[] = []

  const enter = async (settings: Readonly<Record<string, string>> = {}): Promise<RawClient> => {
    const { raw } = await RawClient.open(port, { user: 'mesh', database: 'shop', ...settings })
    clients.push(raw)
    return raw
  }
  const running = (server: TestServer, mark: string): Promise<string> =>
    until(`${mark} to run`, async () => {
      const pid = await server.sql(
        `SELECT pid FROM pg_stat_activity WHERE query LIKE '%${mark}%' AND state = 'active' AND pid <> pg_backend_pid()`,
      )
      return pid === '' ? null : pid
    })
  const untilReadsAtReplica = (): Promise<unknown> =>
    until('reads at the replica', async () =>
      (await (await enter()).query(PORT)).includes(`DataRow ${replica.port}`),
    )

  beforeAll(async () => {
    primary = await TestServer.create(SETTINGS)
    await primary.sql(`CREATE TABLE t (n int); CREATE UNLOGGED TABLE cache AS SELECT 7 AS n;
      CREATE SEQUENCE s; CREATE VIEW ticket AS SELECT nextval('s') AS n;
      CREATE FUNCTION cached() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (TABLE cache); END';
      CREATE FUNCTION next_ticket() RETURNS int8 STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (TABLE ticket); END'`)
    replica = await TestServer.replicaOf(primary, SETTINGS)
    mesh = await TestMesh.create()
    const args = ['--postgres-listen', '127.0.0.1:0', '--latency-threshold', '60s']
    const first = await mesh.start('pg1', { args, databaseArgs: ['--db', `shop=${primary.url()}`] })
    const seeds = (await first.ready()).tcpMultiaddrs.slice(0, 1)
    const entry = await mesh.start('pg2', {
      seeds,
      args,
      databaseArgs: ['--db', `shop=${replica.url()}`],
    })
    await entry.ready()
    // The load of the test's host must not move any read.
    for (const node of [first, entry]) await node.drill(10, 10)
    const address = await until('the address', async () => (await entry.status()).postgres)
    port = Number(address.split(':')[1])
    await mesh.untilAllSee([first, entry])
    await untilReadsAtReplica()
  })
  afterEach(() => {
    for (const raw of clients.splice(0)) raw.close()
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  it('gets from the primary what the replica refuses', async () => {
    expect(await (await enter()).query('SELECT 1 AS n; SELECT cached() AS n')).toEqual([
      ...['RowDescription n 23', 'DataRow 1', 'CommandComplete SELECT 1'],
      ...['RowDescription n 23', 'DataRow 7', 'CommandComplete SELECT 1', 'ReadyForQuery I'],
    ])
    expect(await (await enter()).query('SELECT pg_walfile_name($$0/1$$) > $$$$')).toContain(
      'DataRow t',
    )
    const serializable = await enter({ default_transaction_isolation: 'serializable' })
    expect(await serializable.query(PORT)).toContain(`DataRow ${primary.port}`)
    expect(await (await enter()).query(PORT)).toContain(`DataRow ${replica.port}`)
  })

  it('also in a pipeline, and after a statement was described', async () => {
    const raw = await enter()
    const run = (statement: string): Buffer[] => [
      client.bind({ statement }),
      client.execute(),
      client.sync(),
    ]
    raw.send(
      client.parse('SELECT 0', 'a'),
      ...run('a'),
      client.parse('SELECT next_ticket()', 'b'),
      ...run('b'),
    )
    expect((await raw.until('ReadyForQuery', 2)).slice(5)).toEqual([
      ...[
        'ParseComplete',
        'BindComplete',
        'DataRow 1',
        'CommandComplete SELECT 1',
        'ReadyForQuery I',
      ],
    ])
    const other = await enter()
    other.send(
      client.parse('SELECT next_ticket() AS n'),
      client.describeStatement(),
      client.flush(),
    )
    await other.until('RowDescription')
    other.send(...run(''))
    expect(await other.until('ReadyForQuery')).toContain('DataRow 2')
    // The sequence of a replica is ahead.
    expect(await other.query('SELECT last_value FROM s')).toContain('DataRow 2')
  })

  it('moves a read-only block with its settings, unless it has one snapshot', async () => {
    await untilReadsAtReplica()
    const raw = await enter()
    for (const sql of ['BEGIN READ ONLY', "SET LOCAL app.who = 'ann' -- x", 'SAVEPOINT a'])
      await raw.query(sql)
    expect(await raw.query(PORT)).toContain(`DataRow ${replica.port}`)
    expect(
      await raw.query(
        "SELECT cached(), current_setting('app.who') FROM generate_series(1, 1), (SELECT count(*) FROM t) AS t",
      ),
    ).toContain('DataRow 7 | ann')
    expect(await raw.query('ROLLBACK TO a')).toEqual([
      'CommandComplete ROLLBACK',
      'ReadyForQuery T',
    ])
    expect(await raw.query('COMMIT')).toEqual(['CommandComplete COMMIT', 'ReadyForQuery I'])

    await raw.query(
      "BEGIN READ ONLY; SELECT 1; COMMIT; BEGIN READ ONLY; SET work_mem = '7MB'; SELECT 2",
    )
    expect(await raw.query('TABLE cache; COMMIT')).toContain('DataRow 7')
    expect(await raw.query('SHOW work_mem')).toContain('DataRow 7MB')

    await untilReadsAtReplica()
    const reader = await enter()
    await reader.query('BEGIN READ ONLY; DECLARE c CURSOR FOR TABLE t')
    expect(await reader.query('TABLE cache')).toEqual(['ErrorResponse 40001', 'ReadyForQuery E'])

    const fixed = await enter()
    await fixed.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
    expect(await fixed.query(PORT)).toContain(`DataRow ${replica.port}`)
    expect(await fixed.query('TABLE cache')).toEqual(['ErrorResponse 40001', 'ReadyForQuery E'])
    expect(await fixed.query('COMMIT')).toEqual(['CommandComplete ROLLBACK', 'ReadyForQuery I'])
  })

  it('commits at the primary what another session has prepared', async () => {
    await (await enter()).query("BEGIN; CREATE TABLE twice AS SELECT 2; PREPARE TRANSACTION 'p'")
    const raw = await enter()
    expect(await raw.query('SELECT gid FROM pg_prepared_xacts')).toContain('DataRow p')
    expect(await raw.query("COMMIT PREPARED 'p'")).toContain('CommandComplete COMMIT PREPARED')
    expect(await raw.query('TABLE twice')).toContain('DataRow 2')
  })

  it('can write beside a held cursor, and still asks its own server about itself', async () => {
    const raw = await enter()
    for (const sql of ['BEGIN READ ONLY', 'DECLARE c CURSOR WITH HOLD FOR SELECT 5', 'COMMIT'])
      await raw.query(sql)
    expect(await raw.query('DELETE FROM t')).toContain('CommandComplete DELETE 0')
    expect(await raw.query('FETCH c')).toContain('DataRow 5')
    const other = await enter()
    await other.query('DELETE FROM t')
    expect(await other.query('SHOW transaction_read_only')).toContain('DataRow on')
  })

  it('ends with a terminated statement, and runs it again after a shutdown', async () => {
    await untilReadsAtReplica()
    const raw = await enter()
    const killed = raw.query('SELECT 1 AS runaway FROM pg_sleep(30)')
    await replica.sql(`SELECT pg_terminate_backend(${await running(replica, 'runaway')})`)
    expect(await killed).toEqual(['ErrorResponse 57P01'])

    const moved = (await enter()).query(
      `${PORT} AS moving FROM pg_sleep(CASE inet_server_port() WHEN ${replica.port} THEN 30 ELSE 0 END)`,
    )
    await running(replica, 'moving')
    await replica.stop('fast')
    expect(await moved).toContain(`DataRow ${primary.port}`)
    await replica.start()
    await untilReadsAtReplica()
  })

  it('refuses the rest of a lost block, and sends no write twice', async () => {
    const [idle, busy, whole, piped] = [await enter(), await enter(), await enter(), await enter()]
    await idle.query('BEGIN; INSERT INTO t VALUES (1); SAVEPOINT a')
    await busy.query('BEGIN')
    const sleeping = (mark: string): string => `INSERT INTO t SELECT 2 AS ${mark} FROM pg_sleep(30)`
    busy.send(client.query(sleeping('busy')))
    whole.send(client.query(`BEGIN; ${sleeping('whole')}; COMMIT`))
    piped.send(...['BEGIN', sleeping('piped'), 'COMMIT'].map(client.query))
    for (const mark of ['busy', 'whole', 'piped']) await running(primary, mark)
    await primary.stop('fast')
    expect(await busy.until('ReadyForQuery')).toEqual(['ErrorResponse 40001', 'ReadyForQuery E'])
    expect(await busy.query('TABLE t')).toEqual(['ErrorResponse 25P02', 'ReadyForQuery E'])
    expect(await busy.query('COMMIT')).toEqual(['CommandComplete ROLLBACK', 'ReadyForQuery I'])
    expect((await whole.until('ReadyForQuery')).slice(-2)).toEqual([
      'ErrorResponse 08007',
      'ReadyForQuery I',
    ])
    expect((await piped.until('the end')).at(-1)).toBe('ErrorResponse 08007')
    await primary.start()

    const insert = client.query('INSERT INTO t VALUES (3)')
    idle.send(insert, insert, client.query('ROLLBACK TO a'))
    idle.send(client.parse('COMMIT'), client.bind(), client.execute(), client.sync())
    expect(await idle.until('ReadyForQuery', 4)).toEqual([
      ...['ErrorResponse 40001', 'ReadyForQuery E', 'ErrorResponse 25P02', 'ReadyForQuery E'],
      ...['ErrorResponse 25P02', 'ReadyForQuery E'],
      ...['ParseComplete', 'BindComplete', 'CommandComplete ROLLBACK', 'ReadyForQuery I'],
    ])
    expect(await idle.query('INSERT INTO t VALUES (4)')).toContain('ReadyForQuery I')
    expect(await primary.sql('TABLE t')).toBe('4')
  })

  it('leaves a primary that has been replaced', async () => {
    const raw = await enter()
    await raw.query('BEGIN')
    const answer = raw.query('SELECT 1 AS stranded FROM pg_sleep(50)')
    await running(primary, 'stranded')
    await until('the replication', async () => (await replica.sql('TABLE t')) === '4')
    await replica.promote()
    expect(await answer).toEqual(['ErrorResponse 40001', 'ReadyForQuery E'])
  })
})

it.skipIf(postgresBin === null)('holds open sessions to the minority policy', async () => {
  const server = await TestServer.create()
  const mesh = await TestMesh.create()
  onTestFinished(async () => {
    await mesh.stop()
    await server.remove()
  })
  await server.sql('CREATE TABLE t (n int)')
  const args = ['--minority-policy', 'read-only', '--quorum-min', '2']
  const node = await mesh.start('pg1', {
    args: [...args, '--postgres-listen', '127.0.0.1:0'],
    databaseArgs: ['--db', `shop=${server.url()}`],
  })
  const seeds = (await node.ready()).tcpMultiaddrs.slice(0, 1)
  const witness = await mesh.start('witness', { seeds, args, databaseArgs: [] })
  await witness.ready()
  await mesh.untilAllSee([node, witness])
  const address = await until('the address', async () => (await node.status()).postgres)
  const login = { user: 'mesh', database: 'shop' }
  const { raw: parked } = await RawClient.open(Number(address.split(':')[1]), login)
  const { raw: pinned } = await RawClient.open(Number(address.split(':')[1]), login)
  await until('the quorum', async () =>
    (await parked.query('INSERT INTO t VALUES (1)')).includes('CommandComplete INSERT 0 1'),
  )
  expect(await pinned.query('SELECT pg_try_advisory_lock(1)')).toContain('DataRow t')

  witness.child.kill('SIGKILL')
  for (const raw of [parked, pinned]) {
    await until('a refused write', async () =>
      (await raw.query('UPDATE t SET n = 1')).includes('ErrorResponse 57P03'),
    )
    await until('a read', async () => (await raw.query('TABLE t')).includes('DataRow 1'))
    raw.close()
  }
})
