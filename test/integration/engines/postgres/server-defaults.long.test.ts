/** A session gets the primary's server-wide defaults at a replica, or reads avoid that replica. */
import { appendFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { createNode, type OperatedNode } from '../../../../src/index.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { until } from '../../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { runRdbHere } from '../../../support/processes/rdb-here.ts'

type Row = Record<string, unknown>
type Ask = (sql: string) => Promise<Row>

const READ = `SELECT current_setting('port')::int AS port, current_setting('TimeZone') AS zone,
  extract(month FROM '01/02/2024'::text::date)::int AS month, to_tsvector('cats')::text AS words,
  current_setting('app.region', true) AS region, current_setting('IntervalStyle') AS style,
  current_setting('work_mem') AS memory
  FROM notes`
const PRIMARY = [
  "timezone = 'America/New_York'",
  "datestyle = 'ISO, DMY'",
  "default_text_search_config = 'english'",
  "intervalstyle = 'iso_8601'",
  "app.region = 'west'",
]
const REPLICA = ["timezone = 'Asia/Tokyo'", 'default_transaction_read_only = on', 'work_mem = 7MB']
const EXPECTED = { zone: 'America/New_York', month: 2, words: "'cat':1", region: 'west' }
const NODES = ['primary', 'replica', 'list', 'bare']

describe.skipIf(postgresBin === null)("the primary's defaults", () => {
  const database = 'shop'
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const nodes = new Map<string, { readonly node: OperatedNode; readonly port: number }>()

  async function start(name: string, url: string | null, cpuPercent = 10): Promise<void> {
    const [port, dataDir] = [await freePort(), join(folder, name)]
    const node = await createNode({
      ...{ name, dataDir, listen: '127.0.0.1:0', latencyThreshold: '60s', overloadDwell: '0ms' },
      seeds: /replica|bare|pooled/.test(name)
        ? nodes.get('primary')!.node.tcpMultiaddrs.slice(0, 1)
        : [],
      postgres: { listen: `127.0.0.1:${port}` },
      ...(url !== null && { databases: { shop: url } }),
    })
    nodes.set(name, { node, port })
    const drill = { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 900_000 } as const
    await callControlOnce({ dataDir }, drill)
  }

  function listOf(port: number): string {
    return `postgres://mesh@127.0.0.1:${port},127.0.0.1:${primary.port}/postgres?servers=all&connections=4`
  }

  async function connectTo(name: string, options = ''): Promise<Ask & { reported: Row }> {
    const { port } = nodes.get(name)!
    const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh', options })
    const reported: Row = {}
    client.connection.on('parameterStatus', (status: Record<string, string>) => {
      reported[status['parameterName']!] = status['parameterValue']
    })
    await client.connect()
    onTestFinished(() => client.end())
    const ask: Ask = async (sql) => (await client.query<Row>(sql)).rows[0] ?? {}
    return Object.assign(ask, { reported })
  }

  const libraryOf =
    (name: string): Ask =>
    async (sql) => {
      const rows: Row[] = []
      for await (const row of (await nodes.get(name)!.node.query(sql, { database })).rows())
        rows.push(row)
      return rows[0] ?? {}
    }

  /** Returns the first answer from the replica that fits. */
  async function atReplica(ask: Ask, fits = (_: Row) => true): Promise<Row> {
    let row: Row = {}
    await until('a read at the replica', async () => {
      row = await ask(READ)
      return row['port'] === replica.port && fits(row)
    })
    return row
  }

  async function configure(server: TestServer, change: string): Promise<void> {
    await server.sql(`ALTER SYSTEM ${change}`)
    await server.sql('SELECT pg_reload_conf()')
  }

  async function doctorAt(name: string): Promise<string> {
    return (await runRdbHere(['doctor', '--data-dir', join(folder, name)])).stdout
  }

  beforeAll(async () => {
    primary = await TestServer.create(PRIMARY)
    await primary.sql('CREATE TABLE notes AS SELECT 1 AS id')
    replica = await TestServer.replicaOf(primary, REPLICA)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-server-defaults-'))
    await start('primary', primary.url(), 99)
    await start('replica', replica.url())
    await start('list', listOf(replica.port))
    await start('bare', null)
    await until('the mesh', () => libraryOf('bare')('SELECT 1').then(Boolean, () => false))
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map(({ node }) => node.stop('test')))
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true, force: true })
  })

  it.each(NODES)('hold at the replica for the clients of the node %s', async (name) => {
    const ask = await connectTo(name)
    const all = { ...EXPECTED, memory: '7MB' }
    expect(await atReplica(ask)).toMatchObject({ ...all, style: 'iso_8601' })
    expect(ask.reported['default_transaction_read_only']).not.toBe('on')
    expect(await atReplica(libraryOf(name))).toMatchObject({ ...all, style: 'postgres' })
  })

  it("give way to the client's settings, and return after a reset", async () => {
    const started = await connectTo('replica', '-c timezone=Europe/Oslo')
    expect(await atReplica(started)).toMatchObject({ zone: 'Europe/Oslo' })
    const ask = await connectTo('replica')
    for (const reset of ['RESET timezone', 'RESET ALL', 'DISCARD ALL']) {
      await ask("SET timezone = 'Europe/Rome'")
      expect(await atReplica(ask)).toMatchObject({ zone: 'Europe/Rome' })
      await ask(reset)
      expect(await atReplica(ask)).toMatchObject(EXPECTED)
    }
  })

  it.each(['ROLE mesh', 'DATABASE postgres'])('give way to ALTER %s', async (target) => {
    await primary.sql(`ALTER ${target} SET timezone = 'Africa/Cairo'`)
    await until('the replay', async () => (await replica.sql('SHOW timezone')) === 'Africa/Cairo')
    expect(await atReplica(await connectTo('replica'))).toMatchObject({ zone: 'Africa/Cairo' })
    await primary.sql(`ALTER ${target} RESET timezone`)
    for (const name of ['replica', 'list'])
      await atReplica(await connectTo(name), ({ zone }) => zone === EXPECTED.zone)
  })

  it('follow a reload in sessions that are open', async () => {
    const asks = [await connectTo('primary'), await connectTo('list'), libraryOf('replica')]
    for (const ask of asks) await atReplica(ask)
    await configure(primary, "SET timezone = 'Europe/Lisbon'")
    for (const ask of asks) await atReplica(ask, ({ zone }) => zone === 'Europe/Lisbon')
    await configure(primary, 'RESET timezone')
    for (const ask of asks) await atReplica(ask, ({ zone }) => zone === EXPECTED.zone)
  })

  it('keep reads away from a replica that cannot take one, until it has it', async () => {
    const asks = NODES.map(libraryOf)
    for (const name of NODES) asks.push(await connectTo(name))
    const beside = await connectTo('replica')
    const inSnapshot: Ask = async (sql) => {
      await beside('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
      return await beside(sql).finally(() => beside('COMMIT'))
    }
    await atReplica(inSnapshot)
    asks.push(inSnapshot)
    await configure(replica, 'SET lo_compat_privileges = on')
    for (const name of NODES)
      await until(`the doctor at ${name}`, async () =>
        (await doctorAt(name)).includes('lo_compat_privileges'),
      )
    for (const [index, ask] of asks.entries())
      for (let round = 0; round < 10; round++)
        expect([index, (await ask(READ))['port']]).toEqual([index, primary.port])
    expect(await beside('SELECT pg_is_in_recovery() AS standby')).toEqual({ standby: true })
    await configure(replica, 'RESET lo_compat_privileges')
    for (const ask of asks) await atReplica(ask)
  })

  it.skipIf(pgbouncerBin === null)('must be the same behind a pooler', async () => {
    const add = async (settings: readonly string[]): Promise<void> => {
      await appendFile(join(replica.data, 'postgresql.conf'), `${settings.join('\n')}\n`)
      await replica.sql('SELECT pg_reload_conf()')
    }
    // PgBouncer remembers these two from its first login.
    await add(["timezone = 'US/Eastern'", "datestyle = 'ISO, DMY'"])
    const bouncer = await TestBouncer.start(replica)
    onTestFinished(() => bouncer.remove())
    await start('pooled', listOf(bouncer.port))
    const ask = await connectTo('pooled')
    for (let round = 0; round < 20; round++)
      expect(await ask(READ)).toMatchObject({ ...EXPECTED, port: primary.port })
    await until('the doctor', async () =>
      (await doctorAt('pooled')).includes(
        '(app.region, default_text_search_config, intervalstyle)',
      ),
    )
    // The spelling of the zone, the read-only default and tuning remain different.
    await add(PRIMARY.slice(2))
    expect(await atReplica(ask)).toMatchObject({ month: 2, memory: '7MB' })
    expect(ask.reported['default_transaction_read_only']).not.toBe('on')
  })

  it('are those of the new primary after a failover', async () => {
    await configure(replica, "SET timezone = 'Asia/Seoul'")
    await configure(replica, 'SET default_transaction_read_only = off')
    const asks = [await connectTo('list'), libraryOf('replica')]
    for (const ask of asks) await atReplica(ask, ({ zone }) => zone === EXPECTED.zone)
    await primary.stop('fast')
    for (const ask of asks) expect(await atReplica(ask)).toMatchObject(EXPECTED)
    await replica.promote()
    for (const ask of asks) await atReplica(ask, ({ zone }) => zone === 'Asia/Seoul')
  })
})
