/** Session state works within a transaction, and no other session ever sees it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../src/engines/postgres/open-postgres.ts'
import type { EngineTransaction } from '../../../src/engines/engine.ts'
import { collect, run } from '../../support/contracts/query-engine.ts'
import { silentLog } from '../../support/log.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { until } from '../../support/processes/nodes.ts'

const never = new AbortController().signal

describe.skipIf(postgresBin === null)('sessions of a PostgreSQL server', () => {
  let server: TestServer
  let engine: PostgresEngine
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE TABLE notes (id int PRIMARY KEY)')
    // Two connections, of which one may have a transaction: any leftover state shows up.
    engine = await openPostgres({
      database: 'd',
      url: server.url('postgres', '?connections=2'),
      log: silentLog,
    })
  })
  afterAll(async () => {
    await engine.close()
    await server.remove()
  })
  const begin = (access: 'read' | 'write' = 'write'): Promise<EngineTransaction> =>
    (engine.begin as NonNullable<PostgresEngine['begin']>)({ access, signal: never })
  const execute = async (transaction: EngineTransaction, sql: string): Promise<unknown[][]> =>
    (await collect(await transaction.execute({ sql, parameters: [], signal: never }))).rows
  const locks = (): Promise<string> =>
    server.sql("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")

  it('are refused outside a transaction, with the reason', async () => {
    for (const [sql, what] of [
      ['SELECT pg_advisory_lock(1)', 'pg_advisory_lock'],
      ['SELECT pg_try_advisory_lock_shared(1, 2)', 'pg_try_advisory_lock_shared'],
      ['SELECT pg_advisory_unlock_all()', 'pg_advisory_unlock_all'],
      ["SET work_mem = '1MB'", 'SET'],
      ['CREATE TEMP TABLE t (a int)', 'a temporary table'],
      ['LISTEN news', 'LISTEN'],
      ['PREPARE p AS SELECT 1', 'PREPARE'],
    ] as const)
      await expect(run(engine, sql), sql).rejects.toMatchObject({
        code: 'ERR_SQL',
        message: `${what} needs a session of its own: statements outside a transaction share connections`,
        nextStep: expect.stringMatching(/transaction|NOTIFY/) as string,
      })
    await collect(await run(engine, 'SELECT pg_advisory_xact_lock(1)'))
    await collect(await run(engine, 'NOTIFY news'))
  })

  it('are a transaction’s own while it lasts', async () => {
    for (const access of ['write', 'read'] as const) {
      const transaction = await begin(access)
      await execute(transaction, 'SELECT pg_advisory_lock(1)')
      await execute(transaction, "SET work_mem = '77kB'")
      await execute(transaction, "SET LOCAL TimeZone = 'Asia/Tokyo'")
      await execute(transaction, 'PREPARE p (int) AS SELECT $1 + 1')
      expect(await execute(transaction, 'EXECUTE p (1)')).toEqual([[2]])
      await execute(transaction, 'DECLARE c CURSOR FOR SELECT generate_series(1, 5)')
      expect(await execute(transaction, 'FETCH 2 FROM c')).toEqual([[1], [2]])
      await execute(transaction, 'LISTEN news')
      if (access === 'write') {
        await execute(transaction, 'CREATE TEMP TABLE mine AS SELECT 7 AS n')
        expect(await execute(transaction, 'SELECT n FROM mine')).toEqual([[7]])
      }
      expect(
        await execute(
          transaction,
          "SELECT current_setting('work_mem'), current_setting('TimeZone')",
        ),
      ).toEqual([['77kB', 'Asia/Tokyo']])
      expect(await locks()).toBe('1')
      await transaction.commit()
      await until('the lock to be free', async () => (await locks()) === '0')
      for (let round = 0; round < 4; round++)
        expect(
          (
            await collect(
              await run(
                engine,
                "SELECT current_setting('work_mem'), to_regclass('mine')::text, (SELECT count(*) FROM pg_prepared_statements WHERE name = 'p'), (SELECT count(*) FROM pg_listening_channels())",
              ),
            )
          ).rows,
        ).toEqual([['4MB', null, 0n, 0n]])
    }
  })

  it('let a transaction go on from a savepoint after an error', async () => {
    const transaction = await begin()
    await execute(transaction, 'INSERT INTO notes VALUES (1)')
    await execute(transaction, 'SAVEPOINT one')
    await execute(transaction, 'INSERT INTO notes VALUES (2)')
    await expect(execute(transaction, 'INSERT INTO notes VALUES (1)')).rejects.toMatchObject({
      code: 'ERR_SQL',
      details: { kind: '23505', savepoint: 'one' },
    })
    await expect(execute(transaction, 'SELECT 1')).rejects.toMatchObject({
      code: 'ERR_TRANSACTION_ABORTED',
    })
    await execute(transaction, 'ROLLBACK TO SAVEPOINT one')
    await execute(transaction, 'INSERT INTO notes VALUES (3)')
    await execute(transaction, 'RELEASE one')
    await expect(execute(transaction, 'ROLLBACK TO one')).rejects.toMatchObject({
      code: 'ERR_SQL',
      details: { kind: '3B001' },
    })
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_ABORTED' })
    const other = await begin()
    await execute(other, 'SAVEPOINT one')
    await execute(other, 'INSERT INTO notes VALUES (4)')
    await expect(execute(other, 'COMMIT')).rejects.toMatchObject({ code: 'ERR_SQL' })
    await execute(other, 'ROLLBACK TO one')
    await execute(other, 'INSERT INTO notes VALUES (5)')
    await other.commit()
    expect(await server.sql('SELECT string_agg(id::text, $$,$$) FROM notes')).toBe('5')
  })

  it('keep a write whose rows nobody reads', async () => {
    const insert = (from: number): string =>
      `INSERT INTO notes SELECT g FROM generate_series(${from}, ${from} + 99999) g RETURNING id, repeat('x', 100)`
    const left = (await run(engine, insert(1_000_000))).batches[Symbol.asyncIterator]()
    await left.next()
    await left.return?.()
    const caller = new AbortController()
    const aborted = await run(engine, insert(2_000_000), [], caller.signal)
    await aborted.batches[Symbol.asyncIterator]().next()
    caller.abort()
    await until(
      'both to be kept',
      async () => (await server.sql('SELECT count(*) FROM notes WHERE id >= 1000000')) === '200000',
    )
    // A SELECT that writes through a function is committed whole, too.
    await server.sql(
      'CREATE FUNCTION drop_note(int) RETURNS text VOLATILE LANGUAGE sql AS $$DELETE FROM notes WHERE id = $1 RETURNING repeat($q$x$q$, 1000)$$',
    )
    const half = (
      await run(engine, 'SELECT drop_note(id) FROM notes WHERE id BETWEEN 1000000 AND 1009999')
    ).batches[Symbol.asyncIterator]()
    await half.next()
    await half.return?.()
    expect(await server.sql('SELECT count(*) FROM notes WHERE id >= 1000000')).toBe('190000')
  })

  it('take the isolation level that a transaction asks for', async () => {
    const transaction = await begin()
    await execute(transaction, 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE')
    expect(await execute(transaction, 'SHOW transaction_isolation')).toEqual([['serializable']])
    await transaction.rollback()
  })
})
