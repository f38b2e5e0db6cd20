/** URLs with several hosts, and the settings of sessions that a URL has. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { until } from '../../../support/processes/nodes.ts'

describe.skipIf(postgresBin === null)('the URL of a PostgreSQL database', () => {
  let primary: TestServer
  let replica: TestServer
  const opened: PostgresEngine[] = []
  beforeAll(async () => {
    primary = await TestServer.create()
    replica = await TestServer.replicaOf(primary)
  })
  afterAll(async () => {
    await Promise.all(opened.map((engine) => engine.close()))
    await replica.remove()
    await primary.remove()
  })
  const open = async (parameters: string): Promise<PostgresEngine> => {
    const engine = await openPostgres({
      database: 'd',
      url: `postgres://mesh@127.0.0.1:${replica.port},127.0.0.1:${primary.port}/postgres${parameters}`,
      pollIntervalMs: 50,
      log: silentLog,
    })
    opened.push(engine)
    return engine
  }
  const portOf = async (engine: PostgresEngine): Promise<number> =>
    Number((await collect(await run(engine, 'SELECT inet_server_port()'))).rows[0]?.[0])

  it('leads to the first host that fits, with every connection', async () => {
    for (const [parameters, port] of [
      ['', replica.port],
      ['?target_session_attrs=primary', primary.port],
      ['?target_session_attrs=read-write', primary.port],
      ['?target_session_attrs=standby', replica.port],
    ] as const) {
      const engine = await open(parameters)
      expect([parameters, await portOf(engine)]).toEqual([parameters, port])
      expect(engine.role).toBe(port === primary.port ? 'primary' : 'replica')
    }
  })

  it('may have options of its own, and leaves the order of dates to the server', async () => {
    await primary.sql("ALTER DATABASE postgres SET datestyle = 'German, DMY'")
    const engine = await open(
      '?target_session_attrs=primary&options=-c%20search_path%3Dpg_catalog%20-c%20TimeZone%3DAsia/Tokyo',
    )
    const { rows } = await collect(
      await run(
        engine,
        "SELECT current_setting('search_path'), current_setting('TimeZone'), '02/03/2024'::date, '02/03/2024'::date::text",
      ),
    )
    expect(rows).toEqual([['pg_catalog', 'Asia/Tokyo', '2024-03-02', '2024-03-02']])
    await primary.sql('ALTER DATABASE postgres RESET datestyle')
  })

  it('leaves connections to a host that does not fit any more', async () => {
    const former = await TestServer.create()
    const engine = await openPostgres({
      database: 'd',
      url: `postgres://mesh@127.0.0.1:${former.port},127.0.0.1:${primary.port}/postgres?target_session_attrs=read-write`,
      pollIntervalMs: 50,
      log: silentLog,
    })
    opened.push(engine)
    expect(await portOf(engine)).toBe(former.port)
    await former.sql('ALTER SYSTEM SET default_transaction_read_only = on')
    await former.sql('SELECT pg_reload_conf()')
    await until('the setting', async () =>
      (await former.sql('SHOW transaction_read_only')).startsWith('on'),
    )
    // The connection of the query stays. The watch's last statement may have been another one, and
    // the server shows only its first 1,024 bytes.
    await until('the end of the watch', () =>
      former.sql(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'reedbase-mesh' AND query LIKE 'SELECT r.recovering%'",
      ),
    )
    await until('the other host to be used', async () => {
      const port = await portOf(engine).catch(() => null)
      return port === primary.port
    })
    await former.remove()
  })

  it('leads to the next host when the first is gone', async () => {
    const engine = await open('')
    expect(await portOf(engine)).toBe(replica.port)
    await replica.stop()
    await until('the other host to be found', () => engine.isReady() && engine.role === 'primary')
    expect(await portOf(engine)).toBe(primary.port)
    await primary.stop()
    await until('both to be known as gone', () =>
      (engine.refusal?.()?.message ?? '').includes(`:${primary.port}`),
    )
    expect(engine.refusal?.()?.message).toContain(`:${replica.port}`)
  })
})
