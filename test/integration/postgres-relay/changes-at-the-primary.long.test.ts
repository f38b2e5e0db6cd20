/** Sessions that read at a replica meet a change of names or passwords at the primary. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const PLACE = 'SELECT current_database() AS name, inet_server_port() AS port'

describe.skipIf(postgresBin === null)('a change at the primary', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  let node: OperatedNode
  let port: number

  beforeAll(async () => {
    primary = await TestServer.create()
    for (const name of ['shop', 'green']) await primary.sql(`CREATE DATABASE ${name}`)
    await primary.allow([
      'host all,replication mesh 127.0.0.1/32 trust',
      'host all all 127.0.0.1/32 scram-sha-256',
    ])
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-changes-'))
    port = await freePort()
    const url = `postgres://mesh@127.0.0.1:${primary.port},127.0.0.1:${replica.port}`
    node = await createNode({
      ...{ name: 'app', dataDir: folder, listen: '127.0.0.1:0', latencyThreshold: '60s' },
      postgres: { listen: `127.0.0.1:${port}` },
      databases: {
        shop: `${url}/shop?servers=all`,
        roles: `${url}/postgres?servers=all&roles=server`,
      },
    })
    const idle = { cpuPercent: 10, memoryPercent: 10, forMs: 900_000 }
    await callControlOnce({ dataDir: folder }, { method: 'drill-start', ...idle })
  })
  afterAll(async () => {
    await node.stop('the test is over')
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true })
  })

  async function open(login: pg.ClientConfig): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port, ...login })
    // The tests look at the errors of the queries.
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    return client
  }

  it('leaves no read in a database that has lost its name', async () => {
    async function readsShopAtReplica(): Promise<boolean> {
      const client = await open({ user: 'mesh', database: 'shop' })
      const { rows } = await client.query<object>(PLACE).finally(() => client.end())
      const others = await collect((await node.query(PLACE, { database: 'shop' })).rows())
      const places = JSON.stringify([...rows, ...others])
      return places === JSON.stringify(Array(2).fill({ name: 'shop', port: replica.port }))
    }
    await until('reads at the replica', readsShopAtReplica)
    const swap = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'shop';
      ALTER DATABASE shop RENAME TO blue; ALTER DATABASE green RENAME TO shop`
    await until('the swap', () => primary.sql(swap).then(Boolean, () => false))
    const renamed = "SELECT count(*) FROM pg_database WHERE datname = 'blue'"
    await expect.poll(() => replica.sql(renamed)).toBe('1')
    await until('reads of the new database', () => readsShopAtReplica().catch(() => false))
    const left = "SELECT count(*) FROM pg_stat_activity WHERE datname = 'blue'"
    await expect.poll(() => replica.sql(left)).toBe('0')
  })

  it('lets a client write whose password has changed since it began to read', async () => {
    await primary.sql("CREATE ROLE ann LOGIN PASSWORD 'first'")
    const reader = await open({ user: 'ann', password: 'first', database: 'roles' })
    await until('a read at the replica', async () => {
      return (await reader.query<{ port: number }>(PLACE)).rows[0]?.port === replica.port
    })
    const logins = "SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'ann'"
    await expect.poll(() => primary.sql(logins)).toBe('t')
    await primary.sql("ALTER ROLE ann PASSWORD 'second'")
    await expect(reader.query('CREATE TEMP TABLE notes ()')).resolves.toMatchObject({ rows: [] })
  })
})
