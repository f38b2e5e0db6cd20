/** Tests what operators see of a primary and two replicas that a node lists with `servers=all`. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Finding } from '../../../src/cli/commands/doctor/finding.ts'
import { launchChromium } from '../../support/browser/chromium.ts'
import { chromiumPath } from '../../support/browser/dashboard-page.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const at = ({ port }: TestServer): string => `127.0.0.1:${port}`

describe.skipIf(postgresBin === null)('a node that lists its servers', () => {
  let primary: TestServer
  let first: TestServer
  let second: TestServer
  let mesh: TestMesh
  let app: NodeProcess
  let http: string

  const rdb = async (...args: string[]): Promise<string> => (await app.rdb(args)).stdout
  const get = (path: string): Promise<Response> => fetch(new URL(path, http))
  const metrics = async (): Promise<string> => await (await get('/metrics')).text()
  const rows = async () => (await app.nodes('shop')).nodes
  const connect = async (database: string): Promise<pg.Client> => {
    const client = new pg.Client(`postgres://mesh@${(await app.status()).postgres}/${database}`)
    await client.connect()
    return client
  }
  const table = async (sql: string): Promise<unknown[]> => {
    const client = await connect('reedbase')
    return (await client.query<object>(sql).finally(() => client.end())).rows
  }
  const alerts = async (): Promise<string[]> =>
    (await app.status()).alerts.map(({ rule, subject }) => `${rule} ${subject}`)

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE orders AS SELECT 1 AS id')
    first = await TestServer.replicaOf(primary)
    second = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    const hosts = [primary, first, second].map(at).join()
    const rules = ['serverDown,for=0s', 'noPrimary,for=0s', 'serverLag=1s,for=0s']
    app = await mesh.start('app', {
      args: [
        '--http-listen',
        '127.0.0.1:0',
        '--postgres-listen',
        '127.0.0.1:0',
        '--slow-queries-after',
        '200ms',
        ...rules.flatMap((rule) => ['--alert', rule]),
      ],
      databaseArgs: ['--db', `shop=postgres://mesh@${hosts}/postgres?servers=all`],
    })
    await app.ready()
    http = await until('the address', async () => (await app.status()).http)
    await until('the servers', async () =>
      (await rows()).every(({ status }) => status === 'healthy'),
    )
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all([primary, first, second].map((server) => server.remove()))
  })

  it('shows them without any other node', async () => {
    expect(await rows()).toMatchObject([
      { name: at(primary), role: 'primary', isListed: true, cpuPercent: null },
      { name: at(first), role: 'replica' },
      { name: at(second), role: 'replica' },
    ])
    expect(await rdb('status')).toContain(`shop (3 listed servers, primary ${at(primary)})`)
    expect(await rdb('status')).not.toContain('0 of 0')
    expect(await rdb('db:tables')).toContain('orders')
    expect(
      await rdb('db:query', 'reedbase', 'SELECT node FROM databases WHERE is_listed'),
    ).toContain(at(second))
    expect((await get('/health/ready?database=shop')).status).toBe(200)
  })

  it('counts each read of the port once, and says why it stayed', async () => {
    const address = await until('the port', async () => (await app.status()).postgres)
    const before = (await app.nodes('shop')).reads?.total ?? 0
    const client = new pg.Client(`postgres://mesh@${address}/shop`)
    await client.connect()
    const read = 'SELECT * FROM orders'
    for (const sql of [read, 'BEGIN ISOLATION LEVEL SERIALIZABLE', read, read, 'COMMIT'])
      await client.query(sql)
    await client.end()
    expect((await app.nodes('shop')).reads?.total).toBe(before + 3)
    expect(await rdb('db:nodes')).toContain('Use a plain BEGIN')
    await expect
      .poll(metrics)
      .toContain('reedbase_reads_stayed_total{database="shop",reason="transaction-mode"} 2')
  })

  it('sums statements by shape, and has plans for slow ones', async () => {
    const slow = 'SELECT pg_sleep(0.2) FROM orders WHERE id ='
    const client = await connect('shop')
    await client.query(`${slow} 1`)
    await client.query(`${slow} $1`, [1])
    await client.query('UPDATE orders SET id = $1 WHERE pg_sleep(0.2) IS NULL', [5])
    await client.end()
    await rdb('db:query', 'shop', `${slow} 1.0`)
    const shape = 'SELECT pg_sleep(?) FROM orders WHERE id = ?'
    expect(
      await table(`SELECT calls::int AS calls FROM statements WHERE shape = '${shape}'`),
    ).toEqual([{ calls: 3 }])
    expect(await rdb('db:nodes')).toMatch(/cost the primary most.*\n.*\n.*% at replicas/)
    expect(await table("SELECT stay_code FROM statements WHERE shape LIKE 'UPDATE%'")).toEqual([
      { stay_code: 'after-write' },
    ])
    const plan = expect.stringContaining('Scan on orders') as string
    await expect
      .poll(() => table("SELECT plan, plan_problem FROM slow_queries WHERE sql LIKE '%pg_sleep%'"))
      .toEqual(Array(4).fill({ plan, plan_problem: null }))
  })

  it('logs the statements of a client as written, and each once', async () => {
    await primary.sql(`CREATE FUNCTION moves() RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN
      IF current_setting('port') <> '${primary.port}' THEN RAISE SQLSTATE '25006'; END IF;
      RETURN 1; END$$`)
    const texts = [
      'SELECT moves()',
      'SHOW reedbase.consistency',
      "SET reedbase.consistency = 'never'",
      "SET reedbase.consistency = 'eventual'",
      'SELECT 1 + /*+ rdb: local-only */ 1',
      'BEGIN',
      'SELECT now(), id FROM orders',
      'UPDATE orders SET id = 1',
      'COMMIT',
    ]
    const client = await connect('shop?application_name=written')
    for (const sql of texts) await client.query(sql).catch(() => null)
    await client.end()
    expect(
      await table("SELECT sql FROM queries WHERE application = 'written' ORDER BY id"),
    ).toEqual(texts.map((sql) => ({ sql })))
  })

  it('gives a server and the peer beside it one row', async () => {
    const peer = await mesh.start('db1', {
      seeds: (await app.ready()).tcpMultiaddrs,
      databaseArgs: ['--db', `shop=${primary.url()}`],
    })
    await peer.ready()
    await expect
      .poll(rows)
      .toMatchObject([
        { beside: { name: 'db1' }, cpuPercent: expect.any(Number) as number },
        {},
        {},
      ])
    expect(await rdb('db:databases')).toContain('1 database, 3 copies')
  })

  it.skipIf(chromiumPath === null)('shows servers and reads in the dashboard', async () => {
    const browser = await launchChromium(chromiumPath ?? '')
    try {
      const page = await browser.newPage()
      await page.goto(http)
      for (const part of ['#nodes', '#events', '#chart-latency'])
        await page.locator(part, { hasText: at(second) }).waitFor()
      await page
        .locator('#databases tr', { hasText: at(primary) })
        .getByRole('link')
        .click()
      await page.getByText(/^Use a plain BEGIN/).waitFor()
      await page
        .getByRole('table', { name: 'cost the primary' })

        .waitFor()
      const names = page.getByRole('table', { name: 'Copies' }).getByRole('rowheader')
      expect(await names.allTextContents()).toEqual([
        `${at(primary)} beside db1`,
        at(first),
        at(second),
      ])
    } finally {
      await browser.close()
    }
  })

  it('names the setting that lets long reads move, until a replica has it', async () => {
    // On a busy machine an earlier read counts as long, and its reason names the setting too.
    const forReplicas = 'Set hot_standby_feedback = on there'
    expect(await rdb('db:nodes')).toContain(forReplicas)
    const { findings } = JSON.parse(await rdb('doctor', '--json')) as { findings: Finding[] }
    const advice = findings.filter(({ remedy }) => remedy?.includes('hot_standby_feedback'))
    expect(advice).toMatchObject([{ level: 'warn' }])
    await first.sql('ALTER SYSTEM SET hot_standby_feedback = on')
    await second.sql('ALTER SYSTEM SET max_standby_streaming_delay = -1')
    for (const replica of [first, second]) await replica.sql('SELECT pg_reload_conf()')
    await until('the reload', async () => (await rows()).every((row) => !row.mayCancelReads))
    expect(await rdb('db:nodes')).not.toContain(forReplicas)
  })

  it('advises STABLE only for a function that does not write', async () => {
    await primary.sql(`CREATE SEQUENCE ids;
      CREATE FUNCTION adds() RETURNS void LANGUAGE sql AS 'INSERT INTO orders VALUES (2)';
      CREATE FUNCTION calls() RETURNS void LANGUAGE sql AS 'SELECT adds()';
      CREATE FUNCTION draws() RETURNS int8 LANGUAGE sql AS $$SELECT nextval('ids')$$;
      CREATE FUNCTION counts() RETURNS int8 LANGUAGE sql AS 'SELECT count(*) FROM orders'`)
    const client = new pg.Client(`postgres://mesh@${(await app.status()).postgres}/shop`)
    await client.connect()
    const advice = async (): Promise<string> => JSON.stringify((await app.nodes('shop')).reads)
    for (const call of ['adds()', 'calls()', 'draws()', "nextval('ids')"])
      await client.query(`SELECT ${call}`)
    expect(await advice()).not.toContain('STABLE')
    await client.query('SELECT counts()')
    await client.end()
    expect(await advice()).toContain('STABLE')
  })

  it('reports a replica that lags', async () => {
    await second.sql('SELECT pg_wal_replay_pause()')
    const { stderr } = await app.rdb(['db:query', 'shop', 'INSERT INTO orders VALUES (3)'])
    expect(stderr).toContain(`forwarded to ${at(primary)}`)
    await expect.poll(alerts).toContain(`serverLag shop at ${at(second)}`)
    await rdb('db:query', 'shop', 'SELECT * FROM orders')
    expect(await rdb('db:explain-route', 'shop', 'SELECT * FROM orders')).toContain(
      'lacks commits that the read must see',
    )
    await until('the status', async () => (await rows())[2]?.statusReason?.includes('behind'))
  })

  it('reports a lost primary, and is ready until the last server is down', async () => {
    await primary.stop()
    await expect
      .poll(alerts)
      .toEqual(expect.arrayContaining([`serverDown shop at ${at(primary)}`, 'noPrimary shop']))
    await expect
      .poll(rows)
      .toMatchObject([
        { status: 'unhealthy', beside: { name: 'db1' } },
        { status: 'degraded' },
        { status: 'degraded' },
      ])
    await expect
      .poll(metrics)
      .toContain(`reedbase_server_up{database="shop",server="${at(primary)}"} 0`)
    expect((await get('/health/check')).status).toBe(200)
    await expect
      .poll(() => table('SELECT type, node FROM events'))
      .toContainEqual({ type: 'server-failed', node: at(primary) })
    expect(await table("SELECT node FROM events WHERE type LIKE 'server-%moted'")).toEqual([])
    await Promise.all([first.stop(), second.stop()])
    await expect.poll(async () => (await get('/health/check')).status).toBe(503)
  })
})
