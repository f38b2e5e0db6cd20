/**
 * Cached results and commits that do not come through the mesh: by an application at the server
 * itself, and by replication.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { ResultCache } from '../../../../src/queries/cache/core/result-cache.ts'
import { SharedReads } from '../../../../src/queries/cache/shared-reads.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { until } from '../../../support/processes/nodes.ts'

const COUNT = 'SELECT count(*) FROM numbers'

describe.skipIf(postgresBin === null)('cached results of a PostgreSQL server', () => {
  let primary: TestServer
  let replica: TestServer
  const engines: PostgresEngine[] = []
  // The watch never polls during a test, so only a read can reveal a change.
  const open = async (server: TestServer): Promise<PostgresEngine> => {
    const engine = await openPostgres({
      database: 'numbers',
      url: server.url(),
      pollIntervalMs: 3_600_000,
      log: silentLog,
    })
    engines.push(engine)
    return engine
  }
  function readsOf(engine: PostgresEngine) {
    // A clock that stands: nothing is dropped for its age.
    const shared = new SharedReads({
      cache: new ResultCache({ bytesMax: 1 << 20 }),
      coalescer: null,
      engines: new Map([['numbers', engine]]),
      clock: new VirtualClock(),
    })
    return async (sql = COUNT): Promise<string> => {
      const answer = await shared.execute({
        database: 'numbers',
        sql,
        parameters: [],
        priority: 'normal',
        signal: new AbortController().signal,
        start: () => run(engine, sql),
      })
      return `${answer.answeredBy} ${(await collect(answer)).rows.join()}`
    }
  }

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE numbers AS SELECT n::int FROM generate_series(1, 10) n')
    replica = await TestServer.replicaOf(primary)
  })
  afterAll(async () => {
    await Promise.all(engines.map((engine) => engine.close()))
    await replica.remove()
    await primary.remove()
  })

  it('are not used where a view or a function hides the clock, chance or a sequence', async () => {
    await primary.sql(`CREATE SEQUENCE s; CREATE VIEW inner_view AS SELECT '1'::text AS n;
      CREATE FUNCTION f() RETURNS text STABLE LANGUAGE sql AS 'TABLE inner_view';
      CREATE VIEW "a view" AS SELECT f(); CREATE EXTENSION file_fdw;
      CREATE SERVER files FOREIGN DATA WRAPPER file_fdw; CREATE TABLE parent (n text);
      CREATE FOREIGN TABLE far () INHERITS (parent) SERVER files OPTIONS (filename 'PG_VERSION')`)
    const read = readsOf(await open(primary))
    const again = (): Promise<string> => read('TABLE "a view"').then(() => read('TABLE "a view"'))
    await until('a cached result', async () => (await again()) === 'cache 1')
    for (const value of ['localtime', 'random()', '(SELECT log_cnt FROM s)', '(TABLE parent)']) {
      await primary.sql(`CREATE OR REPLACE VIEW inner_view AS SELECT ${value}::text AS n`)
      await again()
      expect(await again(), value).toMatch(/^engine/)
    }
  })

  it('are used until another client commits', async () => {
    const read = readsOf(await open(primary))
    expect([await read(), await read(), await read()]).toEqual([
      'engine 10',
      'cache 10',
      'cache 10',
    ])
    for (let count = 11; count < 20; count++) {
      await primary.sql('INSERT INTO numbers VALUES (0)')
      expect([await read(), await read()]).toEqual([`engine ${count}`, `cache ${count}`])
    }
    await primary.sql('DELETE FROM numbers WHERE n = 0')
    // Reads and rolled-back transactions change nothing that a read sees.
    expect([await read(), await read()]).toEqual(['engine 10', 'cache 10'])
    await primary.sql('BEGIN; SELECT count(*) FROM numbers; COMMIT')
    expect(await read()).toBe('cache 10')
  })

  it('are not used when a commit became visible after they were read', async () => {
    const read = readsOf(await open(primary))
    await primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'nobody'")
    await primary.sql('SELECT pg_reload_conf()')
    await until(
      'the setting',
      async () => (await primary.sql('SHOW synchronous_standby_names')) === 'nobody',
    )
    // Commits wait for a standby only once the checkpointer has read the setting.
    await primary.sql('CHECKPOINT')
    const committing = primary.sql('INSERT INTO numbers VALUES (-1)')
    await until(
      'the commit to wait for its standby',
      async () =>
        (await primary.sql(
          "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'",
        )) === '1',
    )
    expect([await read(), await read()]).toEqual(['engine 10', 'cache 10'])
    await primary.sql(
      "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'",
    )
    await committing
    expect([await read(), await read()]).toEqual(['engine 11', 'cache 11'])
    await primary.sql('ALTER SYSTEM RESET synchronous_standby_names')
    await primary.sql('SELECT pg_reload_conf()')
    await until(
      'the setting',
      async () => (await primary.sql('SHOW synchronous_standby_names')) === '',
    )
    await primary.sql('DELETE FROM numbers WHERE n < 0')
  })

  it('are used at a replica until it has replayed the next commit', async () => {
    const read = readsOf(await open(replica))
    const count = (): Promise<string> => replica.sql(COUNT)
    await until('the replica to have caught up', async () => (await count()) === '10')
    await read()
    await replica.sql('SELECT pg_wal_replay_pause()')
    await until(
      'the pause',
      async () => (await replica.sql('SELECT pg_get_wal_replay_pause_state()')) === 'paused',
    )
    await primary.sql('INSERT INTO numbers VALUES (0)')
    expect(['cache 10', 'engine 10']).toContain(await read())
    expect(await read()).toBe('cache 10')
    await replica.sql('SELECT pg_wal_replay_resume()')
    await until('the commit', async () => (await count()) === '11')
    expect([await read(), await read()]).toEqual(['engine 11', expect.stringMatching(/ 11$/)])
  })

  it('are not used while the data version is unknown', async () => {
    const engine = await open(primary)
    const read = readsOf({
      ...engine,
      execute: engine.execute.bind(engine),
      dataVersion: () => Promise.resolve(null),
    } as unknown as PostgresEngine)
    expect([await read(), await read()]).toEqual(['engine 11', 'engine 11'])
  })
})
