/** Sessions that read their own writes on a primary and its replica, each with a node beside it. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { type Client, connect, createNode, type OperatedNode } from '../../../src/index.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const database = 'notes'

describe.skipIf(postgresBin === null)('a session on PostgreSQL', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const nodes: OperatedNode[] = []
  const clients: Client[] = []
  let atPrimary: Client
  let atReplica: Client

  const rows = async (
    client: Client,
    sql: string,
    options: { readonly session?: string; readonly after?: string } = { session: 's' },
  ): Promise<{ values: unknown[]; node: string | undefined; position: string | undefined }> => {
    const result = await client.query(sql, { database, ...options })
    const values: unknown[] = []
    for await (const row of result.rows()) values.push(Object.values(row)[0])
    return {
      values,
      node: result.route?.executedBy.name,
      position: result.trailer()?.position,
    }
  }
  /** Pauses the replay once the replica has all earlier writes. */
  const pause = async (): Promise<void> => {
    const position = await primary.sql('SELECT pg_current_wal_flush_lsn()')
    await until(
      'the replay',
      async () => (await replica.sql(`SELECT pg_last_wal_replay_lsn() >= '${position}'`)) === 't',
    )
    await replica.sql('SELECT pg_wal_replay_pause()')
    await until('the pause', () => replica.isReplayPaused())
  }

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE notes (id int PRIMARY KEY)')
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-sessions-'))
    const start = async (name: string, server: TestServer): Promise<Client> => {
      const node = await createNode({
        name,
        seeds: nodes.flatMap(({ tcpMultiaddrs }) => tcpMultiaddrs.slice(0, 1)),
        dataDir: join(folder, name),
        listen: '127.0.0.1:0',
        http: { listen: '127.0.0.1:0' },
        latencyThreshold: '60s',
        // On a starved machine the replica would count as slow, and the session would leave it.
        routing: { choice: { slowMargin: '1m' } },
        // At the default level every read would see the writes, also without a session.
        databases: { [database]: { path: server.url(), consistency: 'node' } },
      })
      nodes.push(node)
      // The load of the test's host must not move any read.
      await callControlOnce(
        { dataDir: join(folder, name) },
        { method: 'drill-start', cpuPercent: 10, memoryPercent: 10, forMs: 600_000 },
      )
      const client = await connect({ dataDir: join(folder, name) })
      clients.push(client)
      return client
    }
    atPrimary = await start('pg1', primary)
    atReplica = await start('pg2', replica)
    await until('the primary to be known', () =>
      nodes[1]?.members.list().some(({ name, state }) => name === 'pg1' && state === 'alive'),
    )
  })
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()))
    await Promise.all(nodes.map((node) => node.stop('the test is over')))
    await replica.remove()
    await primary.remove()
    await rm(folder, { recursive: true, force: true })
  })

  it('sees each of its writes at once, on the replica', async () => {
    let longestMs = 0
    for (let id = 100; id < 120; id++) {
      await rows(atReplica, `INSERT INTO notes VALUES (${id})`)
      const startedMs = performance.now()
      const read = await rows(atReplica, `SELECT id FROM notes WHERE id = ${id}`)
      longestMs = Math.max(longestMs, performance.now() - startedMs)
      expect(read.values).toEqual([id])
      // Reads go to the primary only after one has waited 100 ms for the replica.
      if (longestMs < 100) expect(read.node).toBe('pg2')
    }
    const last = 'SELECT id FROM notes WHERE id = 119'
    await until('the replica to answer', async () => (await rows(atReplica, last)).node === 'pg2')
  })

  it('reads on the primary while the replica does not have its write', async () => {
    await pause()
    await rows(atReplica, 'INSERT INTO notes VALUES (1)')
    const read = 'SELECT id FROM notes WHERE id = 1'
    expect(await rows(atReplica, read)).toMatchObject({ values: [1], node: 'pg1' })
    expect(await rows(atReplica, read, {})).toMatchObject({ values: [1], node: 'pg1' })
    const eventual = `/*+ rdb: consistency=eventual */ ${read}`
    expect(await rows(atReplica, eventual, {})).toMatchObject({ values: [], node: 'pg2' })
    await replica.sql('SELECT pg_wal_replay_resume()')
    await until('the replica to answer', async () => (await rows(atReplica, read)).node === 'pg2')
  })

  it('sees what a transaction has committed, also in the next transaction', async () => {
    await pause()
    const insert = async (id: number): Promise<void> => {
      await atReplica.transaction(
        database,
        async (transaction) => {
          await transaction.query(`INSERT INTO notes VALUES (${id})`)
        },
        { session: 't' },
      )
    }
    await insert(2)
    const read = 'SELECT id FROM notes WHERE id = 2'
    expect((await rows(atReplica, read, { session: 't' })).values).toEqual([2])
    const name = await atReplica.transaction(
      database,
      (transaction) => Promise.resolve(transaction.route?.executedBy.name),
      { session: 't', readOnly: true },
    )
    expect(name).toBe('pg1')
    await replica.sql('SELECT pg_wal_replay_resume()')
  })

  it('continues at another node with its position, also over HTTP', async () => {
    await pause()
    const ask = async (node: number, sql: string, after: string): Promise<unknown> => {
      const response = await fetch(`${nodes[node]?.http ?? ''}/api/v1/query`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ database, sql, after }),
      })
      return await response.json()
    }
    const { position } = await rows(atPrimary, 'INSERT INTO notes VALUES (3)', { after: '' })
    expect(position).toMatch(/^\d+\/1\/[0-9A-F]+\/[0-9A-F]+$/)
    const read = 'SELECT count(*)::int FROM notes WHERE id = 3'
    expect((await rows(atReplica, read, {})).values).toEqual([0])
    expect((await rows(atReplica, read, { after: position as string })).values).toEqual([1])
    expect(await ask(1, read, position as string)).toMatchObject({ rows: [[1]] })
    expect(await ask(0, 'INSERT INTO notes VALUES (4)', '')).toMatchObject({
      stats: { position: expect.stringMatching(/^\d+\/1\//) as string },
    })
    expect(await ask(1, read, 'a b')).toMatchObject({ code: 'ERR_OPTION_INVALID' })
    await replica.sql('SELECT pg_wal_replay_resume()')
  })

  it('learns once that a failover has lost its write, and goes on', async () => {
    await rows(atPrimary, 'INSERT INTO notes VALUES (5)', { session: 'kept' })
    await until(
      'the replica to have it',
      async () => (await replica.sql('SELECT id FROM notes WHERE id = 5')) === '5',
    )
    await replica.sql('ALTER SYSTEM RESET primary_conninfo')
    await replica.sql('SELECT pg_reload_conf()')
    await until(
      'the end of the replication',
      async () => (await primary.sql('SELECT count(*) FROM pg_stat_replication')) === '0',
    )
    await rows(atPrimary, 'INSERT INTO notes VALUES (6)', { session: 'lost' })
    await primary.stop()
    await replica.promote()
    const read = 'SELECT id FROM notes WHERE id IN (5, 6)'
    expect((await rows(atPrimary, read, { session: 'kept' })).values).toEqual([5])
    await expect(rows(atPrimary, read, { session: 'lost' })).rejects.toMatchObject({
      code: 'ERR_WRITE_LOST',
      nextStep: expect.stringContaining('write again what is missing') as string,
    })
    expect((await rows(atPrimary, read, { session: 'lost' })).values).toEqual([5])
    await rows(atPrimary, 'INSERT INTO notes VALUES (7)', { session: 'lost' })
    expect(
      (await rows(atPrimary, 'SELECT id FROM notes WHERE id = 7', { session: 'lost' })).values,
    ).toEqual([7])
  })
})
