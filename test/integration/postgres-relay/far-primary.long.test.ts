/** What sessions read, and what that costs the primary, with a near replica and a far primary. */
import { readFile } from 'node:fs/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { FarServers } from '../../support/processes/far-servers.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin } from '../../support/processes/postgres.ts'

const WRITE = 'UPDATE visits SET n = n + 1 RETURNING n'
const QUESTIONS = `SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE query LIKE '%wal_insert_lsn%txid_current_snapshot%'`
const READ = 'SELECT n, inet_server_port() AS port FROM visits'

describe.skipIf(postgresBin === null)('with a far primary', () => {
  let servers: FarServers
  let usual: Awaited<ReturnType<FarServers['startNode']>>
  let local: typeof usual

  beforeAll(async () => {
    servers = await FarServers.create(30, 'CREATE TABLE visits AS SELECT 0 AS n')
    servers.mesh.isPatient = true
    usual = await servers.startNode()
    local = await servers.startNode(',consistency=node,transactionReads=session')
  })
  afterAll(() => servers.remove())

  /** Returns a session that reads at the replica with the recipe, else at the primary. */
  async function open({ port }: typeof usual, notices: unknown[] = []) {
    const client = new pg.Client(`postgres://mesh@127.0.0.1:${port}/postgres`)
    await client.on('error', () => undefined).connect()
    client.on('notice', ({ message }) => notices.push(message))
    onTestFinished(() => client.end())
    const ask = async (text: string, name?: string) =>
      [await client.query<{ n: number; port: number }>({ text, ...(name && { name }) })]
        .flat()
        .flatMap(({ rows }) => rows)[0]
    const server = port === local.port ? servers.replica : servers.primary
    await until('the server', async () => (await ask(READ))?.port === server.port)
    return ask
  }

  async function pauseReplica(): Promise<void> {
    await servers.replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => void (await servers.replica.sql('SELECT pg_wal_replay_resume()')))
  }

  /** Repeats work, because on a busy machine a position may come too late now and then. */
  async function untilQuestionsBelow(limit: number, work: () => Promise<void>): Promise<void> {
    await until(`fewer than ${limit} questions`, async () => {
      await servers.primary.sql('SELECT pg_stat_statements_reset()')
      await work()
      return Number(await servers.primary.sql(QUESTIONS)) < limit
    })
  }

  it('a read that writes through a view is not repeated at the primary', async () => {
    await servers.primary.sql(`CREATE SEQUENCE runs;
      CREATE FUNCTION run() RETURNS bool LANGUAGE sql
        AS $$SELECT nextval('runs'); SELECT pg_sleep(60); SELECT true$$;
      CREATE VIEW running AS SELECT run()`)
    const ask = await open(usual)
    const failure = ask('TABLE running').catch((error: unknown) => error)
    await expect.poll(() => servers.primary.sql('SELECT is_called FROM runs')).toBe('t')
    await servers.primary.stop('fast')
    await servers.primary.start()
    expect(await failure).toMatchObject({ code: '08007' })
    expect(await servers.primary.sql('SELECT last_value FROM runs')).toBe('1')
    const n = await servers.primary.sql(`WITH written AS (${WRITE}) TABLE written`)
    await expect.poll(() => servers.replica.sql('TABLE visits')).toBe(n)
  })

  it('a session sees what its read has written through a view', async () => {
    await servers.primary.sql(`CREATE FUNCTION visit() RETURNS int LANGUAGE sql AS '${WRITE}';
      CREATE VIEW visiting AS SELECT visit() AS n`)
    const ask = await open(usual)
    await pauseReplica()
    const { n } = (await ask('TABLE visiting')) ?? {}
    expect(await ask(`/*+ rdb: consistency=eventual */ ${READ}`)).toMatchObject({ n })
  })

  it('a long read leaves the primary, as its explanation says', async () => {
    const ask = await open(usual)
    const long = `${READ} WHERE (SELECT sum(i) FROM generate_series(1, 500000) i) > 0`
    await until('the replica', async () => (await ask(long))?.port === servers.replica.port)
    const explain = async (sql: string) =>
      (await usual.node.rdb(['db:explain-route', 'postgres', sql])).stdout
    await expect
      .poll(() => explain(long))
      .toContain(`Forwarded to 127.0.0.1:${servers.replica.port}`)
    await until('a short read', async () =>
      (await ask(READ).then(() => explain(READ))).includes('the read should take'),
    )
  })

  it('a write brings its position, so that reads do not ask for it', async () => {
    const [reader, writer] = [await open(local), await open(local)]
    await untilQuestionsBelow(10, async () => {
      for (let writes = 0; writes < 20; writes++) {
        const { n } = (await writer(WRITE)) ?? {}
        expect(await reader(READ)).toMatchObject({ n })
      }
    })
  })

  it('the writes and commits of the library bring their positions too', async () => {
    const reader = await open(local)
    const client = await connect({ dataDir: local.node.dataDir })
    onTestFinished(() => client.close())
    await pauseReplica()
    await untilQuestionsBelow(1, async () => {
      const before = Number(await servers.primary.sql('TABLE visits'))
      await client.query(WRITE, { database: 'postgres' })
      expect(await reader(READ)).toMatchObject({ n: before + 1 })
      await client.transaction('postgres', async (one) => collect((await one.query(WRITE)).rows()))
      expect(await reader(READ)).toMatchObject({ n: before + 2 })
    })
  })

  it.each([
    [[WRITE]],
    [['BEGIN', WRITE, 'COMMIT']],
    [['BEGIN', WRITE, 'COMMIT AND CHAIN']],
    [[`BEGIN; ${WRITE}; COMMIT; BEGIN`]],
  ])('a read after BEGIN sees %j of its node', async (statements) => {
    const [reader, writer] = [await open(local), await open(local)]
    const before = (await reader(READ))?.n ?? 0
    await pauseReplica()
    await reader('BEGIN')
    for (const sql of statements) await writer(sql)
    expect(await reader(READ)).toMatchObject({ n: before + 1 })
  })

  it('only the setting lets a read after BEGIN miss a write of another node', async () => {
    const [strict, relaxed] = [await open(usual), await open(local)]
    await strict("SET reedbase.consistency = 'node'")
    const before = (await relaxed(READ))?.n ?? 0
    await pauseReplica()
    await servers.primary.sql(WRITE)
    await until('an old row', async () => (await relaxed(`BEGIN; ${READ}; END`))?.n === before)
    expect(await strict(`BEGIN; ${READ}`)).toMatchObject({ n: before + 1 })
    expect((await usual.node.rdb(['db:nodes'])).stdout).toMatch(/wait \d+ ms for the primary/)
  })

  it("with the guide's remote_apply, local reads see each commit at the primary", async () => {
    const guide = await readFile('docs/guides/consistency.md', 'utf8')
    const recipe = /```sql\n(ALTER SYSTEM[^`]*)```/.exec(guide)?.[1]?.trim().split('\n') ?? []
    const reader = await open(local)
    onTestFinished(async () => {
      for (const sql of ['ALTER SYSTEM RESET ALL', 'SELECT pg_reload_conf()'])
        await servers.primary.sql(sql)
    })
    for (const sql of recipe) await servers.primary.sql(sql)
    await expect
      .poll(() => servers.primary.sql('SELECT sync_state FROM pg_stat_replication'))
      .toBe('sync')
    const writer = new pg.Client(servers.primary.url())
    await writer.connect()
    onTestFinished(() => writer.end())
    for (let writes = 0; writes < 20; writes++) {
      const { rows } = await writer.query<{ n: number }>(WRITE)
      expect(await reader(READ)).toEqual({ n: rows[0]?.n, port: servers.replica.port })
    }
  })

  it('prepared statements keep their hints, however many there are', async () => {
    const [ask, other] = [await open(local), await open(usual)]
    const strong = `/*+ rdb: consistency=strong */ ${READ}`
    await ask(strong, 'first')
    for (let n = 0; n < 1_001; n++) await ask('/*+ rdb: consistency=eventual */ SELECT', `s${n}`)
    await ask(strong, 'last')
    await pauseReplica()
    const { n } = (await other(WRITE)) ?? {}
    expect([await ask(strong, 'last'), await ask(strong, 'first')]).toMatchObject([{ n }, { n }])
  })

  it('no read goes back in silence while the primary restarts', async () => {
    const [quiet, busy] = [await servers.startNode(), await servers.startNode()]
    const query = (timeout = '30s') =>
      quiet.node.rdb(['db:query', 'postgres', READ, '--timeout', timeout])
    const notices: unknown[] = []
    const ask = await open(busy, notices)
    await open(quiet)
    const n = Number(await servers.primary.sql('TABLE visits')) + 1
    await pauseReplica()
    await servers.primary.sql(WRITE)
    expect((await query()).stdout).toContain(`"n":${n}`)
    expect(await ask(READ)).toMatchObject({ n })
    const readUntilReplica = async () => {
      for (;;) {
        // The statement that the primary has when it stops fails if its answer has begun.
        const row = await ask(READ).catch((error: unknown) => {
          expect(error).toMatchObject({ code: '08007' })
          return undefined
        })
        if (row?.port === servers.replica.port) return row.n === n || notices.length > 0
      }
    }
    const isInOrder = readUntilReplica()
    await servers.primary.stop('fast')
    expect((await query('2s')).stderr).toMatch(/ERR_TOO_STALE|ERR_QUERY_TIMEOUT|may lack commits/)
    await servers.replica.sql('SELECT pg_wal_replay_resume()')
    await expect.poll(async () => (await query()).stdout).toContain(`"n":${n}`)
    expect(await isInOrder).toBe(true)
  })
})
