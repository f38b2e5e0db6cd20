/** What sessions read, and what that costs the primary, with a near replica and a far primary. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../../../src/index.ts'
import { collect } from '../../../../support/collect.ts'
import { FarServers } from '../../../../support/processes/far-servers.ts'
import { until } from '../../../../support/processes/nodes.ts'
import { postgresBin } from '../../../../support/processes/postgres.ts'

const WRITE = 'UPDATE visits SET n = n + 1 RETURNING n'
const QUESTIONS = `SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE query LIKE '%wal_insert_lsn%txid_current_snapshot%'`
const READ = 'SELECT n, inet_server_port() AS port FROM visits'

describe.skipIf(postgresBin === null)('with a far primary', () => {
  let servers: FarServers
  let usual: Awaited<ReturnType<FarServers['startNode']>>
  let local: typeof usual

  beforeAll(async () => {
    servers = await FarServers.create(30, 'CREATE TABLE visits AS SELECT 0 AS n')
    usual = await servers.startNode()
    local = await servers.startNode(',consistency=node,transactionReads=session')
  })
  afterAll(() => servers.remove())

  /** Returns a session whose last read ran on the replica. */
  async function open({ port }: typeof usual) {
    const client = new pg.Client(`postgres://mesh@127.0.0.1:${port}/postgres`)
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    const ask = async (text: string, name?: string) =>
      [await client.query<{ n: number; port: number }>({ text, ...(name && { name }) })]
        .flat()
        .flatMap(({ rows }) => rows)[0]
    await until('the replica', async () => (await ask(READ))?.port === servers.replica.port)
    return ask
  }

  async function pauseReplica(): Promise<void> {
    await servers.replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => void (await servers.replica.sql('SELECT pg_wal_replay_resume()')))
  }

  it('a write brings its position, so that reads do not ask for it', async () => {
    const [reader, writer] = [await open(local), await open(local)]
    await servers.primary.sql('SELECT pg_stat_statements_reset()')
    for (let writes = 0; writes < 20; writes++) {
      const { n } = (await writer(WRITE)) ?? {}
      expect(await reader(READ)).toMatchObject({ n })
    }
    const questions = await servers.primary.sql(QUESTIONS)
    // On a busy machine, a position may come too late now and then.
    expect(Number(questions)).toBeLessThan(10)
  })

  it('the writes and commits of the library bring their positions too', async () => {
    const reader = await open(local)
    const client = await connect({ dataDir: local.node.dataDir })
    onTestFinished(() => client.close())
    await pauseReplica()
    const before = Number(await servers.primary.sql('TABLE visits'))
    await servers.primary.sql('SELECT pg_stat_statements_reset()')
    await client.query(WRITE, { database: 'postgres' })
    expect(await reader(READ)).toMatchObject({ n: before + 1 })
    await client.transaction('postgres', async (one) => collect((await one.query(WRITE)).rows()))
    expect(await reader(READ)).toMatchObject({ n: before + 2 })
    expect(Number(await servers.primary.sql(QUESTIONS))).toBe(0)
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
    expect(await strict(`BEGIN; ${READ}`)).toMatchObject({ n: before + 1 })
    await until('an old row', async () => (await relaxed(`BEGIN; ${READ}; END`))?.n === before)
    expect((await usual.node.rdb(['db:nodes'])).stdout).toMatch(/wait \d+ ms for the primary/)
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

  it('a read has all that the primary has reported, while that restarts', async () => {
    const reader = await servers.startNode()
    const query = () => reader.node.rdb(['db:query', 'postgres', READ, '--timeout', '2s'])
    await expect.poll(async () => (await query()).stdout).toContain(String(servers.replica.port))
    const n = Number(await servers.primary.sql('TABLE visits'))
    await pauseReplica()
    await servers.primary.sql(WRITE)
    await servers.primary.sql('SELECT pg_stat_statements_reset()')
    // A read that goes straight to the primary asks for no position.
    await until('a question', async () => {
      expect((await query()).stdout).toContain(`"n":${n + 1}`)
      return Number(await servers.primary.sql(QUESTIONS)) > 0
    })
    await servers.primary.stop('fast')
    expect((await query()).stderr).toContain('ERR_TOO_STALE')
    await servers.replica.sql('SELECT pg_wal_replay_resume()')
    await expect.poll(async () => (await query()).stdout).toContain(`"n":${n + 1}`)
  })
})
