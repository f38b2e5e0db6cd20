/**
 * What only a real server can show: bounded reading, cancellation, deadlines, replicas, promotion,
 * a server that goes and comes back.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { until } from '../../../support/processes/nodes.ts'

const never = new AbortController().signal

describe.skipIf(postgresBin === null)('PostgreSQL, a primary and its replica', () => {
  let primary: TestServer
  let replica: TestServer
  let onPrimary: PostgresEngine
  let onReplica: PostgresEngine
  const open = (server: TestServer, parameters = ''): Promise<PostgresEngine> =>
    openPostgres({
      database: 'numbers',
      url: server.url('postgres', parameters),
      pollIntervalMs: 50,
      log: silentLog,
    })
  /** What the pool's connections do at the server. */
  const activity = async (server: TestServer, what: string): Promise<number> =>
    Number(
      await server.sql(
        `SELECT count(*) FROM pg_stat_activity WHERE application_name = 'reedbase-mesh' AND ${what}`,
      ),
    )
  const count = async (engine: PostgresEngine): Promise<number> =>
    Number((await collect(await run(engine, 'SELECT count(*) FROM numbers'))).rows[0]?.[0])

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE numbers AS SELECT n::int FROM generate_series(0, 999) n')
    replica = await TestServer.replicaOf(primary)
    onPrimary = await open(primary)
    onReplica = await open(replica)
  })
  afterAll(async () => {
    await Promise.all([onPrimary.close(), onReplica.close()])
    await replica.remove()
    await primary.remove()
  })

  it('report their roles and the lag', async () => {
    expect([onPrimary.role, onReplica.role]).toEqual(['primary', 'replica'])
    expect(onPrimary.lagMs()).toBe(0)
    await until('the replica to have caught up', () => onReplica.lagMs() === 0)
    // Until it has replayed one commit a replica knows no time to count from.
    await primary.sql('CREATE TABLE sooner AS SELECT 1')
    await until(
      'it to be replayed',
      async () =>
        (await replica.sql("SELECT count(*) FROM pg_class WHERE relname = 'sooner'")) === '1',
    )
    await replica.sql('SELECT pg_wal_replay_pause()')
    await primary.sql('CREATE TABLE later AS SELECT 1')
    await until('a lag', () => (onReplica.lagMs() ?? 0) > 0)
    const first = onReplica.lagMs() as number
    await until('a growing lag', () => (onReplica.lagMs() ?? 0) > first)
    await replica.sql('SELECT pg_wal_replay_resume()')
    await until('the replica to have caught up again', () => onReplica.lagMs() === 0)
  })

  it('serve reads at the replica and refuse writes there', async () => {
    expect(await count(onReplica)).toBe(1000)
    await expect(run(onReplica, 'INSERT INTO numbers VALUES (1)')).rejects.toMatchObject({
      code: 'ERR_NOT_PRIMARY',
      details: { started: 'no' },
    })
  })

  it('treat writes in a WITH clause, a function or a view as writes', async () => {
    await primary.sql(
      "CREATE SEQUENCE taken; CREATE FUNCTION write_one() RETURNS int LANGUAGE sql VOLATILE AS 'INSERT INTO numbers VALUES (-1) RETURNING n'; CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1 * 2'; CREATE FUNCTION hide() RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT write' || '_one()'; RETURN 1; END$$; CREATE VIEW hidden AS SELECT hide()",
    )
    for (const sql of [
      "SELECT nextval('taken')",
      'SELECT write_one()',
      'SELECT public.write_one()',
      'WITH w AS (DELETE FROM numbers RETURNING n) SELECT * FROM w',
      'SELECT * FROM numbers FOR UPDATE',
      'SELECT n INTO other FROM numbers',
      'EXPLAIN ANALYZE DELETE FROM numbers',
      'SELECT pg_advisory_xact_lock(1)',
      "SELECT set_config('work_mem', '1MB', false)",
      'SELECT * FROM pg_terminate_backend(1)',
    ]) {
      expect([sql, await onPrimary.classify(sql)]).toEqual([sql, 'write'])
    }
    for (const sql of [
      'SELECT twice(n) FROM numbers',
      'SELECT pg_catalog.lower($1), random(), pg_sleep(0)',
      'TABLE numbers',
      'VALUES (1)',
      'EXPLAIN SELECT 1',
      'SHOW work_mem',
      'WITH w AS (SELECT 1) SELECT * FROM w',
    ]) {
      expect([sql, await onPrimary.classify(sql)]).toEqual([sql, 'read'])
    }
    // Computed SQL hides this write; the server finds out, and the engine remembers it.
    expect(await onPrimary.classify('SELECT * FROM hidden')).toBe('read')
    await expect(run(onPrimary, 'SELECT * FROM hidden')).rejects.toMatchObject({
      code: 'ERR_SQL',
      details: { kind: '25006', started: 'no', writes: true },
    })
    expect(await primary.sql('SELECT count(*) FROM numbers WHERE n = -1')).toBe('0')
    expect(await onPrimary.classify('SELECT * FROM hidden')).toBe('write')
    await collect(await run(onPrimary, 'SELECT * FROM hidden'))
    expect(await primary.sql('DELETE FROM numbers WHERE n = -1 RETURNING n')).toBe('-1')
    await collect(await run(onPrimary, 'SELECT write_one()'))
    expect(await primary.sql('DELETE FROM numbers WHERE n = -1 RETURNING n')).toBe('-1')
  })

  it('reset session settings between queries', async () => {
    const single = await open(primary, '?connections=1')
    try {
      await expect(run(single, 'SET work_mem = 1')).rejects.toMatchObject({
        code: 'ERR_SQL',
        details: { kind: 'Permission' },
      })
      await primary.sql(
        'CREATE FUNCTION locked() RETURNS void LANGUAGE sql VOLATILE AS $$SELECT pg_advisory_lock(5)$$',
      )
      const {
        rows: [[before]],
      } = (await collect(await run(single, 'SHOW work_mem'))) as unknown as { rows: [[string]] }
      await collect(
        await run(
          single,
          "SELECT set_config('work_mem', '77kB', false), set_config('TimeZone', 'Asia/Tokyo', false), locked()",
        ),
      )
      expect(
        (
          await collect(
            await run(
              single,
              "SELECT current_setting('work_mem'), current_setting('TimeZone'), (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')",
            ),
          )
        ).rows,
      ).toEqual([[before, 'GMT', 0n]])
    } finally {
      await single.close()
    }
  })

  it('report an error at the commit as the error of the write, and keep nothing', async () => {
    await primary.sql(
      'CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent DEFERRABLE INITIALLY DEFERRED)',
    )
    for (const sql of [
      'INSERT INTO child VALUES (1)',
      'INSERT INTO child VALUES (1) RETURNING id',
    ]) {
      await expect(run(onPrimary, sql).then(collect), sql).rejects.toMatchObject({
        code: 'ERR_SQL',
        details: { kind: '23503' },
      })
    }
    expect(await primary.sql('SELECT count(*) FROM child')).toBe('0')
  })

  it('apply backpressure to the server', async () => {
    const before = process.memoryUsage().arrayBuffers
    // 4 GB if it were read whole.
    const result = await run(
      onPrimary,
      "SELECT repeat('x', 4000) AS t FROM generate_series(1, 1000000)",
    )
    const iterator = result.batches[Symbol.asyncIterator]()
    let rows = 0
    for (let pulled = 0; pulled < 20; pulled++) {
      const { value } = (await iterator.next()) as { value: { bytes: Uint8Array; rows: number } }
      expect(value.bytes.length).toBeLessThan(600_000)
      rows += value.rows
    }
    await until(
      'the server to wait for the reader',
      async () =>
        (await activity(primary, "wait_event = 'ClientWrite' AND query LIKE '%repeat%'")) === 1,
    )
    expect(rows).toBeLessThan(3000)
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64_000_000)
    await iterator.return?.()
    await until(
      'the transaction to end',
      async () => (await activity(primary, "state <> 'idle'")) === 0,
    )
  })

  it('split batches when rows suddenly grow', async () => {
    const result = await run(
      onPrimary,
      "SELECT repeat('x', CASE WHEN i < 1000 THEN 10 ELSE 300000 END) AS t FROM generate_series(1, 1010) i",
    )
    const sizes: number[] = []
    let rows = 0
    for await (const { bytes, rows: more } of result.batches) {
      sizes.push(bytes.length)
      rows += more
    }
    expect(rows).toBe(1010)
    expect(Math.max(...sizes)).toBeLessThan(700_000)
  })

  it('cancel a query at the server', async () => {
    const cancel = new AbortController()
    const running = run(onPrimary, 'SELECT pg_sleep(100)', [], cancel.signal)
    await until(
      'it to run',
      async () =>
        (await activity(primary, "state = 'active' AND query LIKE '%pg_sleep(100)%'")) === 1,
    )
    cancel.abort()
    await expect(running).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    await until(
      'it to end',
      async () =>
        (await activity(primary, "state = 'active' AND query LIKE '%pg_sleep(100)%'")) === 0,
    )
    expect(await count(onPrimary)).toBe(1000)
  })

  it('undo a cancelled write', async () => {
    const cancel = new AbortController()
    const running = run(
      onPrimary,
      'INSERT INTO numbers SELECT -2 FROM pg_sleep(100)',
      [],
      cancel.signal,
    )
    await until(
      'it to run',
      async () =>
        (await activity(primary, "state = 'active' AND query LIKE 'INSERT%pg_sleep(100)%'")) === 1,
    )
    cancel.abort()
    await expect(running).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    await until('it to end', async () => (await activity(primary, "state <> 'idle'")) === 0)
    expect(await count(onPrimary)).toBe(1000)
  })

  it('stop a query at the server after its deadline', async () => {
    for (const sql of [
      'SELECT pg_sleep(100)',
      'INSERT INTO numbers SELECT -3 FROM pg_sleep(100)',
      'DO $$ BEGIN PERFORM pg_sleep(100); END $$',
    ]) {
      await expect(
        onPrimary.execute({ sql, parameters: [], signal: never, timeoutMs: 50 }),
        sql,
      ).rejects.toMatchObject({ code: 'ERR_QUERY_TIMEOUT' })
    }
    // The limit is not there for the next one.
    expect(
      (await collect(await run(onPrimary, "SELECT current_setting('statement_timeout')"))).rows,
    ).toEqual([['0']])
  })

  it('limit connections, and let more queries wait', async () => {
    const small = await open(primary, '?connections=2')
    const cancel = new AbortController()
    const running = Array.from({ length: 10 }, () =>
      run(small, 'SELECT pg_sleep(100)', [], cancel.signal),
    )
    const settled = Promise.allSettled(running)
    await until(
      'the pool to be full',
      () => small.counts().running === 2 && small.counts().waiting === 8,
    )
    cancel.abort()
    expect(
      (await settled).map((outcome) =>
        outcome.status === 'rejected' ? (outcome.reason as { code: string }).code : 'answered',
      ),
    ).toEqual(Array.from({ length: 10 }, () => 'ERR_QUERY_CANCELLED'))
    await until('the pool to be free', () => small.counts().running === 0)
    await small.close()
    await until(
      'its connections to end',
      async () => (await activity(primary, "query LIKE '%pg_sleep(100)%'")) === 0,
    )
  })

  it('wait for a connection while the server has none left', async () => {
    // One connection watches the server.
    await primary.sql('CREATE ROLE guest LOGIN CONNECTION LIMIT 2')
    const guest = await openPostgres({
      database: 'numbers',
      url: primary.url('postgres').replace('mesh@', 'guest@'),
      log: silentLog,
    })
    const naps = Array.from({ length: 5 }, () => run(guest, 'SELECT pg_sleep(0.05)').then(collect))
    expect((await Promise.all(naps)).map(({ rows }) => rows.length)).toEqual([1, 1, 1, 1, 1])
    await guest.close()
  })

  it('become not ready when the server is killed, and recover when it restarts', async () => {
    const changes: boolean[] = []
    const stop = onPrimary.onChange(() => {
      changes.push(onPrimary.isReady())
    })
    const read = run(onPrimary, 'SELECT pg_sleep(100)')
    const write = run(onPrimary, 'INSERT INTO numbers SELECT -4 FROM pg_sleep(100)')
    const outcomes = Promise.allSettled([read, write])
    await until(
      'both to run',
      async () =>
        (await activity(primary, "state = 'active' AND query LIKE '%pg_sleep(100)%'")) === 2,
    )
    const half = (
      await run(onPrimary, "SELECT repeat('x', 1000) FROM generate_series(1, 100000)")
    ).batches[Symbol.asyncIterator]()
    await half.next()
    await primary.stop('immediate')
    await expect(
      (async () => {
        while ((await half.next()).done !== true);
      })(),
    ).rejects.toMatchObject({ code: 'ERR_QUERY_BROKEN' })
    expect(
      (await outcomes).map((outcome) =>
        outcome.status === 'rejected' ? (outcome.reason as { code: string }).code : 'answered',
      ),
      // The insert had no commit yet, so it is rolled back.
    ).toEqual(['ERR_NOT_SERVING', 'ERR_NOT_SERVING'])
    await until('it to be known', () => !onPrimary.isReady())
    expect(onPrimary.lagMs()).toBeNull()
    await expect(run(onPrimary, 'SELECT 1')).rejects.toMatchObject({
      code: 'ERR_NOT_SERVING',
      details: { started: 'no' },
    })
    await primary.start()
    await until('it to be ready again', () => onPrimary.isReady())
    expect(await count(onPrimary)).toBe(1000)
    // The engine also reports that a lost server has turned out to be stopped.
    expect(changes.filter((isReady, at) => isReady !== changes[at - 1])).toEqual([false, true])
    await until('every connection to be back', () => onPrimary.counts().running === 0)
    stop()
  })

  it('wait for a server that is not up yet', async () => {
    const late = await TestServer.create()
    await late.stop('fast')
    const engine = await open(late)
    expect(engine.isReady()).toBe(false)
    await late.start()
    await until('it to be ready', () => engine.isReady())
    expect((await collect(await run(engine, 'SELECT 1 AS one'))).rows).toEqual([[1]])
    await engine.close()
    await late.remove()
  })

  it('refuse a write when the mesh has heard of a newer timeline than the server has', async () => {
    const { system = '', timeline = 0 } = onPrimary.failover.report() ?? {}
    const write = (): Promise<unknown> =>
      run(onPrimary, 'CREATE TABLE refused AS SELECT 1').then(collect)
    onPrimary.failover.handlePrimary({
      refusal: null,
      inUse: { system, timeline: timeline + 1 },
      isUp: true,
    })
    await expect(write()).rejects.toMatchObject({ code: 'ERR_NOT_PRIMARY' })
    onPrimary.failover.handlePrimary({ refusal: null, inUse: { system, timeline }, isUp: true })
    await write()
  })

  it('accept writes at a promoted replica, and report its new role', async () => {
    await until('the replica to have caught up', () => onReplica.lagMs() === 0)
    const roles: string[] = []
    const stop = onReplica.onChange(() => {
      roles.push(onReplica.role)
    })
    await primary.stop('fast')
    await replica.promote()
    await until('the promotion to be noticed', () => onReplica.role === 'primary')
    // Before a late promotion, the replica also reports that it has lost its primary.
    expect(roles.slice(roles.indexOf('primary'))).toEqual(['primary'])
    expect((await collect(await run(onReplica, 'INSERT INTO numbers VALUES (1000)'))).rows).toEqual(
      [[1n]],
    )
    expect(await count(onReplica)).toBe(1001)
    stop()
  })
})
