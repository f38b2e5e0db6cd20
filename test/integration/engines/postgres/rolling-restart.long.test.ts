/** Nodes beside a PostgreSQL primary and two replicas restart one by one, and clients go on. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../../src/client/connect.ts'
import type { GroupView } from '../../../../src/coordination/views.ts'
import type { RollingRestartView } from '../../../../src/node/restarts/views.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { QueryLoad } from '../../../support/processes/query-load.ts'

const queriesPerSecond = 20
const statements = [
  ['users', 'SELECT count(*) FROM visits'],
  ['users', 'INSERT INTO visits VALUES (1)'],
  ['users', 'SELECT n FROM visits LIMIT 10'],
] as const

/** Repeats a statement over one connection, and returns how often it was answered. */
async function repeat(client: pg.Client, sql: string, end: AbortSignal): Promise<number> {
  let answered = 0
  for (; !end.aborted; answered++) {
    await client.query(sql)
    await delay(100)
  }
  return answered
}

describe.skipIf(postgresBin === null)('a rolling restart beside PostgreSQL servers', () => {
  let mesh: TestMesh
  let servers: TestServer[]
  let nodes: NodeProcess[]
  /** Serves PostgreSQL clients, and has no copy of its own. */
  let entry: NodeProcess

  beforeAll(async () => {
    const primary = await TestServer.create(['fsync = off'])
    await primary.sql('CREATE DATABASE users')
    await primary.sql('CREATE TABLE visits (n integer)', 'users')
    servers = [primary, await TestServer.replicaOf(primary), await TestServer.replicaOf(primary)]
    mesh = await TestMesh.create()
    // The test machine may be slow, so loads and round trips must not influence routing, and
    // queries must not be ended by the drain time.
    const args = [
      '--drain',
      '60s',
      '--cpu-threshold',
      '100',
      '--memory-threshold',
      '100',
      '--latency-threshold',
      '60s',
    ]
    const start = async (index: number, name: string, seeds: string[]): Promise<NodeProcess> =>
      await mesh.start(name, {
        args,
        seeds,
        databaseArgs: ['--db', `users=${servers[index]?.url('users') ?? ''}`],
      })
    // The name of the primary's node sorts first, so only its role can make it the last.
    const first = await start(0, 'a', [])
    const seeds = (await first.ready()).tcpMultiaddrs.slice(0, 1)
    nodes = [first, await start(1, 'b', seeds), await start(2, 'c', seeds)]
    const listen = ['--postgres-listen', '127.0.0.1:0']
    entry = await mesh.start('entry', { args: listen, seeds, databaseArgs: [] })
    await Promise.all([...nodes, entry].map((node) => node.ready()))
    await mesh.untilAllSee([...nodes, entry])
    expect((await first.rdb(['coordination:init'])).code).toBe(0)
    await until('three voters', async () => {
      const groups = await Promise.all(
        nodes.map((node) =>
          node.ask<GroupView>({ method: 'coordination-status' }).catch(() => null),
        ),
      )
      return groups.every((group) => group?.voters.length === 3)
    })
  })
  afterAll(async () => {
    await mesh.stop()
    for (const server of servers.toReversed()) await server.remove()
  })

  it('restarts the replicas before the primary, and fails no read and no write', async () => {
    const clients = await Promise.all(nodes.map(({ dataDir }) => connect({ dataDir })))
    // Each node loads its parser and connects to its server at the first query.
    for (const client of clients)
      for (const [database, sql] of statements) await client.query(sql, { database })
    const address = await until('the port', async () => (await entry.status()).postgres)
    const drivers = [1, 2].map(() => new pg.Client(`postgres://ann@${address}/users`))
    for (const driver of drivers) await driver.connect()
    const over = new AbortController()
    const answered = Promise.all(
      drivers.map((driver, index) => repeat(driver, statements[index]?.[1] ?? '', over.signal)),
    )
    const load = new QueryLoad(clients, { statements, queriesPerSecond })
    const startedMs = performance.now()
    const { dataDir = '' } = nodes[1] ?? {}
    const command = startRdb(['restart', '--nodes', 'a,b,c', '--json', '--data-dir', dataDir])
    const { code, stdout, stderr } = await command.ended
    const tookMs = performance.now() - startedMs
    over.abort()
    await load.stop()
    for (const count of await answered) expect(count).toBeGreaterThan(0)
    await Promise.all(drivers.map((driver) => driver.end()))
    await Promise.all(clients.map((client) => client.close()))
    expect([code, stderr]).toEqual([0, ''])
    const view = JSON.parse(stdout) as RollingRestartView
    expect(view.outcome).toBe('done')
    expect(view.nodes.map(({ name }) => name)).toEqual(['b', 'c', 'a'])
    expect(load.failures).toEqual([])
    // Every query that was sent is answered. None is sent while this process stands still.
    expect(load.answered).toBeGreaterThan((0.5 * queriesPerSecond * tookMs) / 1_000)
  })
})
