import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import type { EngineRequest } from '../../../../src/engines/engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const never = new AbortController().signal

async function write(
  engine: PostgresEngine,
  sql: string,
  changes: Partial<EngineRequest> = { wantsPosition: true },
): Promise<string | null | undefined> {
  const result = await engine.execute({ sql, parameters: [], signal: never, ...changes })
  for await (const batch of result.batches) void batch
  return result.position?.()
}

async function commit(engine: PostgresEngine, sql: string): Promise<string | null | undefined> {
  const transaction = await engine.begin?.({ access: 'write', signal: never, wantsPosition: true })
  const result = await transaction?.execute({ sql, parameters: [], signal: never })
  for await (const batch of result?.batches ?? []) void batch
  await transaction?.commit()
  return transaction?.position?.()
}

describe.skipIf(postgresBin === null)('positions of writes', () => {
  let servers: [TestServer, TestServer]
  let primary: PostgresEngine
  let replica: PostgresEngine
  beforeAll(async () => {
    const first = await TestServer.create()
    // Positions need no special rights.
    await first.sql('CREATE TABLE notes (id int); CREATE ROLE app LOGIN; GRANT ALL ON notes TO app')
    servers = [first, await TestServer.replicaOf(first)]
    const [a, b] = await Promise.all(
      servers.map((server) =>
        openPostgres({
          database: 'notes',
          url: server.url().replace('mesh@', 'app@'),
          pollIntervalMs: 100,
          log: silentLog,
        }),
      ),
    )
    primary = a as PostgresEngine
    replica = b as PostgresEngine
  })
  afterAll(async () => {
    await Promise.all([primary.close(), replica.close()])
    await Promise.all(servers.map((server) => server.remove()))
  })

  /** A replica that is held up refuses after a short wait, so ask it until it has the position. */
  const untilReplayed = (position: string): Promise<unknown> =>
    until('the replay', async () => {
      const waiting = replica.awaitPosition?.(position, never)
      return (await waiting?.catch(() => null)) === position
    })

  it('are reported for each kind of write, and only when wanted', async () => {
    const form = /^\d+\/1\/[0-9A-F]+\/[0-9A-F]+$/
    expect(await write(primary, 'INSERT INTO notes VALUES (1)')).toMatch(form)
    expect(await write(primary, 'INSERT INTO notes VALUES (2) RETURNING id')).toMatch(form)
    expect(await commit(primary, 'INSERT INTO notes VALUES (3)')).toMatch(form)
    expect(await write(primary, 'INSERT INTO notes VALUES (4)', {})).toBeNull()
    expect(await write(primary, 'SELECT 1')).toBeNull()
  })

  it('tell a replica for how long to wait', async () => {
    let longestMs = 0
    for (let id = 10; id < 30; id++) {
      const position = (await write(primary, `INSERT INTO notes VALUES (${id})`)) as string
      const startedMs = performance.now()
      const refusal = await replica.awaitPosition?.(position, never).then(
        () => null,
        (error: unknown) => error,
      )
      longestMs = Math.max(longestMs, performance.now() - startedMs)
      if (refusal !== null) {
        // It may refuse only after one wait has lasted 100 ms.
        expect(refusal).toMatchObject({ code: 'ERR_TOO_STALE' })
        expect(longestMs).toBeGreaterThanOrEqual(100)
        await untilReplayed(position)
      }
      expect(await servers[1].sql(`SELECT count(*) FROM notes WHERE id = ${id}`)).toBe('1')
    }
  })

  it('are refused by a replica whose replay is paused', async () => {
    await servers[1].sql('SELECT pg_wal_replay_pause()')
    await until(
      'the pause',
      async () => (await servers[1].sql('SELECT pg_get_wal_replay_pause_state()')) === 'paused',
    )
    const position = (await write(primary, 'INSERT INTO notes VALUES (5)')) as string
    await expect(replica.awaitPosition?.(position, never)).rejects.toMatchObject({
      code: 'ERR_TOO_STALE',
    })
    await expect(primary.awaitPosition?.(position, never)).resolves.toBe(position)
    await servers[1].sql('SELECT pg_wal_replay_resume()')
    await untilReplayed(position)
  })

  it('show after a promotion whether the new primary has the write', async () => {
    const received = (await write(primary, 'INSERT INTO notes VALUES (6)')) as string
    await untilReplayed(received)
    await servers[1].sql('ALTER SYSTEM RESET primary_conninfo')
    await servers[1].sql('SELECT pg_reload_conf()')
    await until(
      'the end of the replication',
      async () => (await servers[0].sql('SELECT count(*) FROM pg_stat_replication')) === '0',
    )
    const lost = (await write(primary, 'INSERT INTO notes VALUES (7)')) as string
    await servers[1].promote()
    await until('the promotion', () => replica.role === 'primary')
    await expect(replica.awaitPosition?.(received, never)).resolves.toMatch(/^\d+\/2\//)
    await expect(replica.awaitPosition?.(lost, never)).rejects.toMatchObject({
      code: 'ERR_WRITE_LOST',
    })
    const next = (await write(replica, 'INSERT INTO notes VALUES (8)')) as string
    expect(next).toMatch(/^\d+\/2\//)
    // The old primary does not have it, although it is a primary.
    await expect(primary.awaitPosition?.(next, never)).rejects.toMatchObject({
      code: 'ERR_TOO_STALE',
    })
  })
})
