/** The databases of one server share a watch connection, and still answer each for itself. */
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { WatchGroups } from '../../../../src/engines/postgres/watch/watch-group.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'

describe.skipIf(postgresBin === null)('a shared watch', () => {
  let server: TestServer
  let engines: PostgresEngine[] = []
  const open = async (names: readonly string[], parameters = ''): Promise<void> => {
    const watches = new WatchGroups()
    for (const database of names) {
      const url = `postgres://node@127.0.0.1:${server.port}/${database}${parameters}`
      engines.push(
        await openPostgres({ database, url, watches, pollIntervalMs: 100, log: silentLog }),
      )
    }
  }
  const connected = (): Promise<string> =>
    server.sql("SELECT datname FROM pg_stat_activity WHERE usename = 'node'")
  const readiness = (): boolean[] => engines.map((engine) => engine.isReady())

  beforeAll(async () => {
    server = await TestServer.create(['max_prepared_transactions = 2'])
    await server.sql('CREATE ROLE node LOGIN IN ROLE pg_monitor')
    for (const name of ['a', 'b', 'closed', 'frozen']) await server.sql(`CREATE DATABASE ${name}`)
    await server.sql('REVOKE CONNECT ON DATABASE closed FROM PUBLIC')
    await server.sql('ALTER DATABASE frozen SET default_transaction_read_only = on')
  })
  afterEach(async () => {
    await Promise.all(engines.map((engine) => engine.close()))
    engines = []
    await expect.poll(connected).toBe('')
  })
  afterAll(() => server.remove())

  it('proves the login of each database', async () => {
    await open(['missing', 'a', 'closed', 'frozen', 'b'], '?target_session_attrs=read-write')
    expect(readiness()).toEqual([false, true, false, false, true])
    expect(engines[0]?.refusal?.()?.details['sqlState']).toBe('3D000')
    await server.sql('CREATE DATABASE missing')
    await expect.poll(() => readiness()[0]).toBe(true)
    await server.sql('DROP DATABASE missing')
    await expect.poll(readiness).toEqual([false, true, false, false, true])
  })

  it('reads the prepared transactions and the catalog of the right database', async () => {
    await server.sql("CREATE FUNCTION f() RETURNS int STABLE LANGUAGE sql AS 'SELECT 1'", 'a')
    await server.sql("CREATE FUNCTION f() RETURNS int VOLATILE LANGUAGE sql AS 'SELECT 1'", 'b')
    await server.sql("BEGIN; PREPARE TRANSACTION 'one'", 'b')
    await open(['a', 'b'])
    const lists = await Promise.all(engines.map(async ({ prepared }) => await prepared?.list()))
    expect(lists).toMatchObject([[], [{ name: 'one' }]])
    await expect.poll(connected).toBe('a')
    const kinds = await Promise.all(engines.map((engine) => engine.classify('SELECT f()')))
    expect(kinds).toEqual(['read', 'write'])
    expect(await engines[1]?.classify('SELECT md5(version())')).toBe('read')
  })

  it.each(['', 'WITH (FORCE)'])(
    'serves the others while its database is dropped %s',
    async (how) => {
      await server.sql('CREATE DATABASE first')
      await open(['first', 'a', 'b'])
      let changes = 0
      for (const engine of engines.slice(1)) engine.onChange(() => changes++)
      await server.sql(`DROP DATABASE first ${how}`)
      await expect.poll(readiness).toEqual([false, true, true])
      await expect.poll(connected).toMatch(/^[ab]$/)
      expect(await engines[2]?.ping()).toBe(true)
      expect(changes).toBe(0)
    },
  )

  it('serves the others when its session is ended in the middle of a query', async () => {
    await open(['a', 'b'])
    let changes = 0
    engines[1]?.onChange(() => changes++)
    const locker = new pg.Client(`postgres://mesh@127.0.0.1:${server.port}/a`)
    await locker.connect()
    onTestFinished(() => locker.end())
    const blocked = 'FROM pg_locks WHERE NOT granted'
    await locker.query('BEGIN; LOCK pg_prepared_xacts')
    const listing = engines[1]?.prepared?.list().catch(() => null)
    // The lock keeps out new logins too.
    const endBlocked = async () =>
      (await locker.query(`SELECT pg_terminate_backend(pid) ${blocked}`)).rowCount
    await expect.poll(endBlocked).toBe(1)
    await locker.query('ROLLBACK')
    await listing
    await expect.poll(() => engines[1]?.ping()).toBe(true)
    expect(changes).toBe(0)
  })

  it('leaves a database that is no longer served', async () => {
    await open(['a', 'b'])
    await engines[0]?.close()
    await expect.poll(connected).toBe('b')
  })

  it.skipIf(pgbouncerBin === null)('shares nothing behind a pooler', async () => {
    const bouncer = await TestBouncer.start(server)
    try {
      const options = { watches: new WatchGroups(), log: silentLog }
      for (const database of ['a', 'b'])
        engines.push(await openPostgres({ ...options, database, url: bouncer.url(database) }))
      const pinged = "SELECT datname FROM pg_stat_activity WHERE query = 'SELECT 1'"
      await expect.poll(() => engines[1]?.ping().then(() => server.sql(pinged))).toBe('b')
    } finally {
      await bouncer.remove()
    }
  })

  it('has one connection again after a restart of the server', async () => {
    await open(['a', 'b', 'frozen'])
    await server.stop('fast')
    await expect.poll(readiness).toEqual([false, false, false])
    await server.start()
    await expect.poll(readiness).toEqual([true, true, true])
    await expect.poll(connected).toMatch(/^\w+$/)
  })
})
