/** A write that the database cannot take names the cause at each entrance, after any timeout. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import type { Client } from '../../../src/client/types.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const INSERT = 'INSERT INTO items VALUES (1)'
const nodes = {} as Record<'a' | 'b' | 'c', NodeProcess>
let mesh: TestMesh

const soon = <T>(check: () => Promise<T>) => vi.waitFor(check, { timeout: 45_000, interval: 300 })

async function run(node: NodeProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await node.rdbHere(args)
  if (code !== 0) throw new Error(stderr)
  return stdout
}

async function kill(node: NodeProcess): Promise<void> {
  node.child.kill('SIGKILL')
  await node.exited
}

async function withLibrary<T>({ dataDir }: NodeProcess, use: (client: Client) => Promise<T>) {
  const client = await connect({ dataDir })
  return await use(client).finally(() => client.close())
}

async function atPort(node: NodeProcess, timeoutMs: number, ...statements: string[]) {
  const port = Number((await node.status()).postgres?.split(':')[1])
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'ann', database: 'shop' })
  await client.connect()
  try {
    await client.query(`SET statement_timeout = ${timeoutMs}`)
    for (const sql of statements) await client.query(sql)
  } finally {
    await client.end()
  }
}

const WAYS: Record<string, (node: NodeProcess, timeoutMs: number) => Promise<unknown>> = {
  command: (node, ms) => run(node, 'db:query', 'shop', INSERT, '--timeout', `${ms + 300}ms`),
  library: (node, timeoutMs) =>
    withLibrary(node, (client) => client.query(INSERT, { database: 'shop', timeoutMs })),
  'library transaction': (node, timeoutMs) =>
    withLibrary(node, (client) =>
      client.transaction('shop', (transaction) => transaction.query(INSERT), { timeoutMs }),
    ),
  'library signal': (node, ms) =>
    withLibrary(node, (client) =>
      client.query(INSERT, { database: 'shop', signal: AbortSignal.timeout(ms) }),
    ),
  HTTP: async (node, timeoutMs) => {
    const response = await fetch(new URL('/api/v1/query', (await node.status()).http ?? ''), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ database: 'shop', sql: INSERT, timeoutMs }),
    })
    throw new Error(await response.text())
  },
  PostgreSQL: (node, ms) => atPort(node, ms, INSERT),
  'PostgreSQL transaction': (node, ms) => atPort(node, ms, 'BEGIN', INSERT),
  'PostgreSQL definition': (node, ms) => atPort(node, ms, 'CREATE TABLE more (n int)'),
}

function itNames(cause: RegExp, names: ReadonlyArray<keyof typeof nodes>): void {
  describe.each(names)('at %s', (name) => {
    it.each(Object.entries(WAYS))('is named through: %s', async (_way, write) => {
      for (const timeoutMs of [90, 200, 700])
        await expect(write(nodes[name], timeoutMs), `${timeoutMs} ms`).rejects.toThrow(cause)
    })
  })
}

const health = async (node: NodeProcess) => /^Health: +(.*)/m.exec(await run(node, 'status'))?.[1]

beforeAll(async () => {
  mesh = await TestMesh.create()
  const args = ['--postgres-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0']
  nodes.a = await mesh.start('a', { args, databaseArgs: [] })
  const seeds = (await nodes.a.ready()).tcpMultiaddrs.slice(0, 1)
  for (const name of ['b', 'c'] as const)
    nodes[name] = await mesh.start(name, { args, seeds, databaseArgs: [] })
  for (const node of mesh.nodes) await node.ready()
  await mesh.untilAllSee(mesh.nodes)
  await run(nodes.a, 'coordination:init')
  await until('voters', async () => (await nodes.c.status()).coordination?.voters.length === 3)
  const settings = ['--failover', 'auto', '--sync', '1', '--without-follower', 'block']
  await run(nodes.a, 'db:create', 'shop', ...settings)
  await soon(() => run(nodes.b, 'db:follow', 'shop'))
  await soon(() => run(nodes.c, 'db:query', 'shop', 'CREATE TABLE IF NOT EXISTS items (n int)'))
  // The first statement of each kind loads code, which may take longer than the short timeouts.
  for (const node of [nodes.a, nodes.c])
    await atPort(node, 0, INSERT, 'CREATE TABLE more (n int)', 'DROP TABLE more')
}, 120_000)
afterAll(() => mesh.stop())

describe('a missing follower', () => {
  beforeAll(async () => {
    expect(await health(nodes.a)).not.toMatch(/^bad/)
    await kill(nodes.b)
    await soon(async () => expect(await health(nodes.a)).toMatch(/^bad: .*synchronous follower/))
  }, 60_000)

  itNames(/no synchronous follower/, ['a', 'c'])

  it('leaves the node in its load balancer', async () => {
    const { http } = await nodes.a.status()
    for (const path of ['/health', '/health/ready'])
      expect((await fetch(new URL(path, http ?? ''))).status).toBe(200)
  })
})

describe('a missing quorum', () => {
  beforeAll(async () => {
    await kill(nodes.c)
    await soon(async () => expect(await health(nodes.a)).toMatch(/^bad: .*no quorum/))
  }, 60_000)

  itNames(/no quorum answers/, ['a'])
})
