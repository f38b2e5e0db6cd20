/** PgBouncer between a node and its server: what works in session and in transaction mode. */
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { loadNodeConfiguration } from '../../../../src/node/config/options.ts'
import { checkStart, type StartProblem } from '../../../../src/node/check-start.ts'
import type { EngineTransaction } from '../../../../src/engines/engine.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const never = new AbortController().signal

if (pgbouncerBin === null)
  process.stderr.write(
    '\nSKIPPED: the tests of poolers need PgBouncer (apt-get install pgbouncer)\n\n',
  )

describe.skipIf(postgresBin === null || pgbouncerBin === null).each(['session', 'transaction'])(
  'PgBouncer in %s mode',
  (mode) => {
    let server: TestServer
    let bouncer: TestBouncer
    let engine: PostgresEngine
    beforeAll(async () => {
      server = await TestServer.create(["timezone = 'Europe/Berlin'", "datestyle = 'German, DMY'"])
      await server.sql('CREATE TABLE notes (id int PRIMARY KEY, at timestamptz)')
      bouncer = await TestBouncer.start(server, [
        `pool_mode = ${mode}`,
        // By default PgBouncer refuses settings that it does not know.
        'ignore_startup_parameters =',
      ])
      engine = await openPostgres({
        database: 'd',
        url: bouncer.url('postgres', '?connections=4'),
        log: silentLog,
      })
    })
    afterAll(async () => {
      await engine.close()
      await bouncer.remove()
      await server.remove()
    })
    const rows = async (sql: string): Promise<unknown[][]> =>
      (await collect(await run(engine, sql))).rows
    const begin = (): Promise<EngineTransaction> =>
      (engine.begin as NonNullable<PostgresEngine['begin']>)({ access: 'write', signal: never })
    const execute = async (transaction: EngineTransaction, sql: string): Promise<unknown[][]> =>
      (await collect(await transaction.execute({ sql, parameters: [], signal: never }))).rows

    it('reads and writes, with dates as the server reads them', async () => {
      expect(engine.refusal?.()).toBeNull()
      await rows("INSERT INTO notes VALUES (1, '02.03.2024 10:00')")
      expect(await rows('SELECT at FROM notes WHERE id = 1')).toEqual([['2024-03-02T09:00:00Z']])
      expect(await rows('INSERT INTO notes VALUES (2) RETURNING id')).toEqual([[2]])
      await rows('VACUUM notes')
      expect(await server.sql('SHOW statement_timeout')).toBe('0')
    })

    it('runs transactions on one session', async () => {
      const transaction = await begin()
      await execute(transaction, "SET LOCAL work_mem = '77kB'")
      await execute(transaction, 'SAVEPOINT one')
      await execute(transaction, 'DELETE FROM notes')
      expect(await rows('SELECT count(*)::int FROM notes')).toEqual([[2]])
      expect(await execute(transaction, 'SHOW work_mem')).toEqual([['77kB']])
      await execute(transaction, 'ROLLBACK TO one')
      await execute(transaction, 'CREATE TEMP TABLE mine ON COMMIT DROP AS SELECT 1')
      await transaction.commit()
      for (const sql of ["SET work_mem = '77kB'", 'SELECT pg_advisory_lock(1)', 'LISTEN news']) {
        const refused = await begin()
        await expect(execute(refused, sql), sql).rejects.toMatchObject({
          code: 'ERR_SQL',
          message: expect.stringContaining('behind a pooler') as string,
        })
        await refused.rollback()
      }
      expect(await rows('SELECT count(*)::int FROM notes')).toEqual([[2]])
    })

    it('stops what was cancelled, and nothing else', async () => {
      const waitingFor = (event: string): Promise<string> =>
        server.sql(`SELECT count(*) FROM pg_stat_activity WHERE wait_event = '${event}'`)
      const holder = new pg.Client(server.url())
      await holder.connect()
      onTestFinished(() => holder.end())
      await holder.query('SELECT pg_advisory_lock(7)')
      const caller = new AbortController()
      const write = run(engine, 'INSERT INTO notes SELECT 3 FROM pg_sleep(100)', [], caller.signal)
      const other = run(engine, 'SELECT 1 FROM pg_advisory_xact_lock(7)').then(collect)
      await until(
        'both to run',
        async () => (await waitingFor('PgSleep')) === '1' && (await waitingFor('advisory')) === '1',
      )
      caller.abort()
      await expect(write).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
      await until('it to end', async () => (await waitingFor('PgSleep')) === '0')
      await holder.query('SELECT pg_advisory_unlock(7)')
      expect((await other).rows).toEqual([[1]])
    })

    it('refuses settings of the URL rather than lose them', async () => {
      const asking = await openPostgres({
        database: 'd',
        url: bouncer.url('postgres', '?options=-c%20search_path%3Dshop'),
        log: silentLog,
      })
      expect(asking.refusal?.()).toMatchObject({
        message: expect.stringContaining('unsupported startup parameter') as string,
        nextStep: expect.stringContaining('ignore_startup_parameters') as string,
      })
      await asking.close()
    })

    it('is reported by doctor with a remedy that works', async () => {
      const refusals = async (settings: string): Promise<readonly StartProblem[]> => {
        const databases = [`d=${bouncer.url('postgres', settings)}`]
        const flags = { databases, 'http.listen': 'off', dataDir: join(bouncer.folder, 'data') }
        const { options } = loadNodeConfiguration({ flags, env: {}, cwd: bouncer.folder })
        const problems = await checkStart(options, { connects: true })
        return problems.filter(({ isRefusal }) => isRefusal)
      }
      expect(await refusals('?options=-c%20search_path%3Dshop')).toMatchObject([
        { area: 'databases', nextStep: expect.stringMatching(/^Take options out/) as string },
      ])
      expect(await refusals('')).toEqual([])
    })
  },
)
