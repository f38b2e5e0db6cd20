/** The streams that carry forwarded queries between two nodes, over a far or a slow line. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { createNode, createRowsResult, type NodeSettings } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { fakeEngine } from '../../support/fake-engine.ts'
import { openLine } from '../../support/processes/far-servers.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'

const LARGE = Array.from({ length: 10_000 }, () => [randomBytes(50).toString('hex')])

async function startPair(roundTripMs: number, bytesPerMs: number, settings: NodeSettings = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-streams-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const seeds: string[] = []
  const start = async (name: string, own: NodeSettings) => {
    const port = await freePort()
    const [line, farPort] = await openLine(port, roundTripMs, bytesPerMs)
    const node = await createNode({
      name,
      dataDir: join(folder, name),
      listen: `127.0.0.1:${port}`,
      advertise: `127.0.0.1:${farPort}`,
      seeds: [...seeds],
      http: { listen: '127.0.0.1:0' },
      tables: { write: 'off' },
      compression: 'never',
      ...own,
    })
    seeds.push(`/ip4/127.0.0.1/tcp/${farPort}`)
    onTestFinished(async () => {
      await node.stop('the test is over')
      await line.terminate()
    })
    return node
  }
  const engine = fakeEngine({
    database: 'users',
    role: 'primary',
    execute: async ({ sql }) => {
      if (sql.includes('slow')) await delay(500)
      return createRowsResult(
        [{ name: 'n', type: 'text' }],
        sql.includes('large') ? LARGE : [['a']],
      )
    },
  })
  const server = await start('server', { databases: { users: { engine } } })
  const entry = await start('entry', settings)
  await until('the copy to be known', () =>
    entry.members.list().some(({ name, latency }) => name === 'server' && latency !== null),
  )
  const read = async (table: string, node = entry) => {
    const startedMs = performance.now()
    const result = await node.query(`SELECT n FROM ${table}`, { database: 'users', explain: true })
    const rows = await collect(result.rows())
    return { rows, route: result.route, tookMs: performance.now() - startedMs }
  }
  const directBytes = async (): Promise<number> => {
    const text = await (await fetch(new URL('/metrics', entry.http ?? ''))).text()
    return Number(/^reedbase_received_bytes_total\{transport="direct"\} (\d+)/m.exec(text)?.[1])
  }
  // Neither read crosses the line. They load the code, and start the process of the SQL parser.
  await read('small', server)
  await expect(
    entry.query('/*+ rdb: local-only */ SELECT 1', { database: 'users' }),
  ).rejects.toThrow('users')
  return { entry, server, read, directBytes }
}

it('answers the first read in under 2.5 round trips, on libp2p', async () => {
  // On a shorter line, the work of a busy machine would look like one more round trip.
  const roundTripMs = 800
  const { read, directBytes } = await startPair(roundTripMs, Infinity)
  const { tookMs, route } = await read('small')
  expect(tookMs / roundTripMs).toBeLessThan(2.5)
  expect([route?.transport, await directBytes()]).toEqual(['libp2p', 0])
})

it('sends a request that is larger than the buffer of a libp2p stream', async () => {
  const { entry } = await startPair(1, Infinity, { queryTransport: 'libp2p' })
  const parameters = ['x'.repeat(12 << 20)]
  const result = await entry.query('SELECT $1', { database: 'users', parameters })
  expect(await collect(result.rows())).toEqual([{ n: 'a' }])
})

it('moves a running result, and then heavy traffic, to direct connections', async () => {
  const { read, directBytes } = await startPair(2, 500)
  expect((await read('large')).rows.map(Object.values)).toEqual(LARGE)
  expect(await directBytes()).toBeGreaterThan(100_000)
  expect((await read('small')).route?.transport).toBe('libp2p')
  await until('the direct connection to carry queries', async () => {
    const reads = await Promise.all(Array.from({ length: 50 }, () => read('small')))
    return reads.every(({ route }) => route?.transport === 'tls')
  })
})

it('stays on libp2p if told to, and answers beside large results at 4 Mbit/s', async () => {
  const { entry, server, read, directBytes } = await startPair(10, 500, {
    queryTransport: 'libp2p',
  })
  const large = Promise.all([read('large'), read('large'), read('large')])
  for (let count = 0; count < 6; count++) {
    const { route, tookMs } = await read('slow')
    expect(route).toMatchObject({ transport: 'libp2p', failedAttempts: [] })
    expect(tookMs).toBeLessThan(1_700)
    for (const node of [entry, server])
      expect(node.members.list().filter(({ state }) => state !== 'alive')).toEqual([])
  }
  for (const { rows } of await large) expect(rows.map(Object.values)).toEqual(LARGE)
  expect(await directBytes()).toBe(0)
})
