/** One node after the other restarts, with real processes, while clients of all nodes go on. */
import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import type { RollingRestartView } from '../../../src/node/restarts/views.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../support/processes/nodes.ts'
import { QueryLoad } from '../../support/processes/query-load.ts'

/** Queries a second of all clients together. */
const queriesPerSecond = 100
const names = ['a', 'b', 'c', 'd', 'e']

const statements: ReadonlyArray<readonly [database: string, sql: string]> = [
  ['numbers', 'SELECT prime FROM primes ORDER BY n'],
  ['numbers', 'SELECT count(*) FROM primes'],
  ['orders', 'INSERT INTO orders VALUES (1)'],
  ['orders', 'SELECT count(*) FROM orders'],
]

/** Waits until the port is free, and takes it before the node can. */
async function takePort(port: number): Promise<Server> {
  return await until(
    'the node to leave its port',
    async () =>
      await new Promise<Server | null>((resolve) => {
        const server = createServer((socket) => {
          socket.on('error', () => undefined).destroy()
        })
        server.once('error', () => resolve(null))
        server.listen(port, '127.0.0.1', () => resolve(server))
      }),
    120_000,
  )
}

let mesh: TestMesh
let nodes: NodeProcess[]
beforeAll(async () => {
  mesh = await TestMesh.create()
  const file = join(mesh.folder, 'orders.duckdb')
  const instance = await DuckDBInstance.create(file)
  const connection = await instance.connect()
  await connection.run('CREATE TABLE orders (n integer)')
  connection.closeSync()
  instance.closeSync()
  // The test machine may be slow, so loads and round trips must not influence routing.
  const args = [
    ...['--cpu-threshold', '100', '--memory-threshold', '100', '--latency-threshold', '60s'],
    ...['--upgrade-command', 'echo upgraded >> upgraded.txt'],
  ]
  const primary = await mesh.start('a', { args: [...args, '--db', `orders=${file},role=primary`] })
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  const others = await Promise.all(names.slice(1).map((name) => mesh.start(name, { args, seeds })))
  await Promise.all(others.map((node) => node.ready()))
  nodes = [primary, ...others]
  await mesh.untilAllSee(nodes)
  expect((await primary.rdb(['coordination:init'])).code).toBe(0)
  await until('every node to be a voter or to know them', async () => {
    const groups = await Promise.all(
      nodes.map((node) => node.ask<GroupView>({ method: 'coordination-status' }).catch(() => null)),
    )
    return groups.every((group) => group !== null && group.voters.length >= 3)
  })
}, 120_000)
afterAll(async () => {
  await mesh.stop()
})

const startsOf = async (): Promise<number[]> =>
  await Promise.all(
    nodes.map(async (node) => {
      const { uptimeMs } = await node.status()
      return Date.now() - uptimeMs
    }),
  )

describe('a rolling restart of five nodes', () => {
  it('fails no query, although the copies of one database and its primary restart, too', async () => {
    const clients = await Promise.all(nodes.map(({ dataDir }) => connect({ dataDir })))
    // Start the engines, which wait for the first query.
    for (const client of clients)
      for (const [database, sql] of statements) await client.query(sql, { database })
    // A machine that cannot carry the rate would pile up more queries than a stop waits for.
    const load = new QueryLoad(clients, { statements, queriesPerSecond, unansweredMax: 20 })
    const before = await startsOf()
    const command = startRdb(['restart', '--all', '--json', '--data-dir', nodes[2]?.dataDir ?? ''])
    const startedMs = performance.now()
    const { code, stdout, stderr } = await command.ended
    const tookMs = performance.now() - startedMs
    await load.stop()
    await Promise.all(clients.map((client) => client.close()))
    expect([code, stderr]).toEqual([0, ''])
    const view = JSON.parse(stdout) as RollingRestartView
    expect(view.outcome).toBe('done')
    // The primary must be the last node.
    expect(view.nodes.map(({ name }) => name).at(-1)).toBe('a')
    const after = await startsOf()
    for (const [index, atMs] of after.entries())
      expect(atMs - (before[index] ?? atMs)).toBeGreaterThan(1_000)
    expect(load.failures).toEqual([])
    expect(load.answered).toBeGreaterThan((0.5 * queriesPerSecond * tookMs) / 1_000)
    // Each process has replaced itself, so its parent still has it as a child.
    expect(nodes.map(({ hasExited }) => hasExited)).not.toContain(true)
  }, 480_000)

  it('goes on without its terminal, and upgrades each node by its own command', async () => {
    const [, b, c, d] = nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
    const args = ['restart', '--nodes', 'b,c', '--upgrade', '--data-dir', b.dataDir]
    const command = startRdb(args)
    await until('the first restart', () => command.stdoutSoFar().includes('b restarts'))
    command.child.kill('SIGKILL')
    const view = await until(
      'the end of the restart',
      async () => {
        const { restart } = await d.status()
        return restart?.upgrade === true && restart.outcome !== 'running' ? restart : null
      },
      120_000,
    )
    expect(view.outcome).toBe('done')
    const upgrades = await Promise.all(
      [b, c, d].map(({ dataDir }) =>
        readFile(join(dataDir, 'upgraded.txt'), 'utf8').catch(() => null),
      ),
    )
    expect(upgrades).toEqual(['upgraded\n', 'upgraded\n', null])
  }, 180_000)

  it('stops at a node that does not start again, with the reason that it gave', async () => {
    const [a, , , d] = nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
    const port = await freePort()
    // Capital letters sort first, so this node restarts before d.
    const failing = await mesh.start('F', {
      args: ['--listen', `127.0.0.1:${port}`],
      seeds: a.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
    })
    await failing.ready()
    await mesh.untilAllSee([a, d, failing])
    const { uptimeMs } = await d.status()
    const command = startRdb(['restart', '--nodes', 'F,d', '--data-dir', a.dataDir])
    const thief = await takePort(port)
    const { code, stderr } = await command.ended
    thief.close()
    expect(code).toBe(3)
    expect(stderr).toContain('the restart stopped at F: it did not start again:')
    expect(stderr).toContain('ERR_PORT_BUSY')
    expect((await d.status()).uptimeMs).toBeGreaterThan(uptimeMs)
  }, 180_000)
})
