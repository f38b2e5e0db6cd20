/** Clients that connect for each request, and clients that outnumber the pool. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { PooledLink } from '../../../src/engines/postgres/links/pooled-link.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { ServerTargets } from '../../../src/postgres-relay/links/server-targets.ts'
import { PlainRead } from '../../../src/postgres-relay/plain-read.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

describe.skipIf(postgresBin === null)('a node with few connections', () => {
  let server: TestServer
  let folder: string
  let node: OperatedNode
  let port: number

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE ROLE app LOGIN')
    for (const name of ['shop', 'gone', 'shut']) await server.sql(`CREATE DATABASE ${name}`)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-short-'))
    port = await freePort()
    node = await createNode({
      ...{ dataDir: folder, listen: '127.0.0.1:0', postgres: { listen: `127.0.0.1:${port}` } },
      databases: {
        shop: server.url('shop', '?connections=8'),
        gone: server.url('gone'),
        shut: `postgres://app@127.0.0.1:${server.port}/shut`,
      },
    })
  })
  afterEach(() => vi.restoreAllMocks())
  afterAll(async () => {
    await node.stop('the test is over')
    await server.remove()
    await rm(folder, { recursive: true })
  })

  async function connect(database = 'shop'): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database })
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    return client
  }

  async function request(text: string, database = 'shop'): Promise<unknown> {
    const client = await connect(database)
    const { rows } = await client.query<unknown[]>({ text, rowMode: 'array' })
    await client.end()
    return rows[0]?.[0]
  }

  it('places no login while the route of an earlier one holds', async () => {
    await request('SELECT 1')
    const placements = vi.spyOn(ServerTargets.prototype, 'take')
    // On a busy machine, routes can end as quickly as the logins come.
    await until('40 logins with under 10 placements', async () => {
      placements.mockClear()
      for (let count = 0; count < 40; count++) expect(await request('SELECT 1')).toBe(1)
      return placements.mock.calls.length < 10
    })
  })

  it("gives such a login nothing of the earlier session, and the server's new defaults", async () => {
    await request("SET work_mem = '11MB'")
    expect(await request('SHOW work_mem')).toBe('4MB')
    await server.sql("ALTER DATABASE shop SET work_mem = '7MB'")
    await until('the new default', async () => (await request('SHOW work_mem')) === '7MB')
  })

  it.each([
    ['gone', 'DROP DATABASE gone WITH (FORCE)'],
    [
      'shut',
      `ALTER ROLE app NOLOGIN;
      SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'`,
    ],
  ])('refuses the login to the database %s', async (database, change) => {
    for (let count = 0; count < 3; count++) await request('SELECT 1', database)
    await server.sql(change)
    await until('a refusal', () =>
      connect(database).then(
        (client) => client.end().then(() => false),
        () => true,
      ),
    )
  })

  it('passes connections between clients that pause, mostly on the short way', async () => {
    const clients = await Promise.all(Array.from({ length: 20 }, () => connect()))
    const again = vi.spyOn(PooledLink.prototype, 'again')
    const reads = vi.spyOn(PlainRead, 'begin')
    const successes = ({ mock }: typeof again | typeof reads): number =>
      mock.results.filter(({ value }) => value !== null).length
    await until('a round in which most reads are plain, on a link that is used again', async () => {
      for (const spy of [again, reads]) spy.mockClear()
      for (const client of clients) {
        await client.query('SELECT 1')
        // This outlasts the time for which a connection waits for the same client.
        await server.sql('SELECT pg_sleep(0.002)')
      }
      return successes(again) > clients.length / 2
    })
    expect(successes(reads)).toBeGreaterThanOrEqual(successes(again))
  })
})
