/** Servers that deny the WAL functions, and proxies that refuse or drop startup options. */
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Log } from '../../../../src/base/log.ts'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres, openUrl } from '../../../../src/engines/postgres/open-postgres.ts'
import type { ServerList } from '../../../../src/engines/postgres/server-list.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

async function open(url: string, log: Log = silentLog): Promise<PostgresEngine> {
  const engine = await openPostgres({ database: 'd', url, pollIntervalMs: 50, log })
  onTestFinished(() => engine.close())
  return engine
}

async function rows(engine: PostgresEngine, sql: string): Promise<unknown[][]> {
  return (await collect(await run(engine, sql))).rows
}

describe.skipIf(postgresBin === null)('a managed server', () => {
  let primary: TestServer
  let replica: TestServer
  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(`CREATE TABLE notes (id int); GRANT ALL ON notes TO PUBLIC;
      CREATE ROLE plain LOGIN;
      CREATE ROLE timed LOGIN; ALTER ROLE timed SET lock_timeout = '5s';
      REVOKE EXECUTE ON FUNCTION pg_last_wal_receive_lsn, pg_last_wal_replay_lsn,
        pg_current_wal_lsn FROM PUBLIC`)
    for (const name of ['odd', 'tuned']) await primary.sql(`CREATE DATABASE ${name}`)
    await primary.sql(`ALTER DATABASE odd SET bytea_output = escape;
      ALTER DATABASE tuned SET search_path = shop, public;
      ALTER DATABASE tuned SET row_security = off; ALTER DATABASE tuned SET lock_timeout = '5s'`)
    replica = await TestServer.replicaOf(primary)
  })
  afterAll(async () => {
    await replica.remove()
    await primary.remove()
  })

  /** Starts a proxy that refuses startup options with `sqlState`, and returns its address. */
  async function proxy(sqlState: string, port = (): number => primary.port): Promise<string> {
    const refusal = Buffer.from(`E\0\0\0\0SFATAL\0C${sqlState}\0Mnein\0\0`)
    refusal.writeInt32BE(refusal.length - 1, 1)
    const server = createServer((client) => {
      client.on('error', () => client.destroy())
      client.once('data', (startup: Buffer) => {
        if (startup.includes('\0options\0')) return void client.end(refusal)
        const upstream = connect(port(), '127.0.0.1').on('error', () => client.destroy())
        upstream.write(startup)
        client.pipe(upstream).pipe(client)
      })
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    onTestFinished(() => void server.close())
    return `127.0.0.1:${(server.address() as AddressInfo).port}/postgres?sslmode=disable`
  }

  it('is served without WAL functions, with its role, unknown lag and no positions', async () => {
    const writer = await open(primary.url().replace('mesh@', 'plain@'))
    const reader = await open(replica.url().replace('mesh@', 'plain@'))
    expect([writer.role, reader.role, reader.lagMs()]).toEqual(['primary', 'replica', null])
    expect(reader.failover.mayCancelReads?.()).toBe(false)
    const before = await writer.dataVersion?.()
    const { signal } = new AbortController()
    const sql = 'INSERT INTO notes VALUES (1)'
    const written = await writer.execute({ sql, parameters: [], signal, wantsPosition: true })
    await collect(written)
    expect(written.position?.()).toBeNull()
    expect([null, before]).not.toContain(await writer.dataVersion?.())
    expect(await reader.dataVersion?.()).toBeNull()
    await until('the row', async () => (await rows(reader, 'TABLE notes')).length === 1)
  })

  it('takes writes without WAL functions, though the mesh knows a timeline', async () => {
    const { system = '', timeline = 0 } = (await open(primary.url())).failover?.report() ?? {}
    const writer = await open(primary.url().replace('mesh@', 'plain@'))
    writer.failover?.handlePrimary({ refusal: null, inUse: { system, timeline }, isUp: true })
    expect(await rows(writer, 'INSERT INTO notes VALUES (2) RETURNING id')).toEqual([[2]])
  })

  it.each(['plain', 'mesh'])('is followed by %s when its name moves late', async (user) => {
    let behind = replica
    const engine = await open(`postgres://${user}@${await proxy('0A000', () => behind.port)}`)
    engine.failover.followWriter?.(() => engine.role === 'primary')
    expect(await rows(engine, 'SELECT pg_is_in_recovery()')).toEqual([[true]])
    behind = primary
    await expect.poll(() => engine.role).toBe('primary')
    expect(await rows(engine, 'INSERT INTO notes VALUES (3) RETURNING id')).toEqual([[3]])
  })

  it('is listed once for all its addresses behind a name', async () => {
    const behind = {
      '127.0.0.2': primary,
      '127.0.0.3': primary,
      '127.0.0.4': replica,
      '127.0.0.5': replica,
    }
    for (const [address, { port }] of Object.entries(behind)) {
      const server = createServer((client) => {
        const upstream = connect(port, '127.0.0.1').on('error', () => client.destroy())
        client
          .on('error', () => upstream.destroy())
          .pipe(upstream)
          .pipe(client)
      }).listen(primary.port, address)
      await once(server, 'listening')
      onTestFinished(() => void server.close())
    }
    const found = Object.keys(behind).map((address) => ({ address, family: 4 }))
    const lookup = vi.spyOn(dns, 'lookup').mockResolvedValue(found as never)
    onTestFinished(() => lookup.mockRestore())
    const clock = new VirtualClock()
    const url = `postgres://mesh@localhost:${primary.port}/postgres?servers=all`
    const list = (await openUrl({
      database: 'd',
      url,
      drainMs: 0,
      clock,
      log: silentLog,
    })) as ServerList
    onTestFinished(() => list.close())
    const roles = (): string[] =>
      [...list.engines].map(([address, { role }]) => `${address.split(':')[0]} ${role}`)
    expect(roles()).toEqual(['127.0.0.2 primary', '127.0.0.4 replica'])
    found.splice(2, 1)
    clock.advance(5_000)
    await expect.poll(roles).toEqual(['127.0.0.2 primary', '127.0.0.5 replica'])
  })

  it.each(['0A000', '08P01', 'XX000'])('is served if options get %s', async (sqlState) => {
    const engine = await open(`postgres://plain@${await proxy(sqlState)}`)
    expect(await rows(engine, 'SELECT 1')).toEqual([[1]])
  })

  it('is refused where the settings of the refused options do not hold', async () => {
    const address = await proxy('0A000')
    const refusal = async (user: string, query: string): Promise<string | undefined> =>
      (await open(`postgres://${user}@${address}${query}`)).refusal?.()?.message
    expect(await refusal('plain', '&lock_timeout=5000')).toContain('lock_timeout is 0')
    expect(await refusal('plain', '&options=-cwork_mem%3D1MB')).toContain('refuses the startup')
    expect(await refusal('timed', '&lock_timeout=5000')).toBeUndefined()
  })

  it.skipIf(pgbouncerBin === null)('is refused where options are dropped silently', async () => {
    const query = '?options=-c%20default_transaction_read_only%3Dtrue'
    const bouncer = await TestBouncer.start(primary, [])
    onTestFinished(() => bouncer.remove())
    expect((await open(bouncer.url('postgres', query))).refusal?.()?.message).toContain(
      'default_transaction_read_only is off',
    )
    expect((await open(primary.url('postgres', query))).refusal?.()).toBeNull()
  })

  it.skipIf(pgbouncerBin === null).each([
    ['postgres', '-cwork_mem=7MB -cjit=off', 'work_mem is 4MB instead of 7MB'],
    ['odd', '', 'bytea_output is escape instead of hex'],
    ['tuned', '-csearch_path=shop,public -crow_security=false -clock_timeout=5000ms', null],
  ])('is served for %s where dropping "%s" restricts nothing', async (name, options, warning) => {
    const bouncer = await TestBouncer.start(primary, [])
    onTestFinished(() => bouncer.remove())
    const warnings: string[] = []
    const log = { ...silentLog, warn: (_: object, line: string) => void warnings.push(line) }
    const url = bouncer.url(name, `?options=${encodeURIComponent(options)}`)
    expect(await rows(await open(url, log), 'SELECT 1')).toEqual([[1]])
    expect(warnings).toEqual(warning === null ? [] : [expect.stringContaining(warning)])
  })

  it('checks target_session_attrs on each connection of the pool', async () => {
    let server = replica
    const address = await proxy('0A000', () => server.port)
    const engine = await open(`postgres://mesh@${address}&target_session_attrs=standby`)
    expect(engine.isReady()).toBe(true)
    server = primary
    await expect(rows(engine, 'SELECT 1')).rejects.toThrow('not standby')
    await until('the search to fail', () => !engine.isReady())
    server = replica
    await until('the standby to be found', () => engine.isReady())
    expect(await rows(engine, 'SELECT 1')).toEqual([[1]])
  })
})
