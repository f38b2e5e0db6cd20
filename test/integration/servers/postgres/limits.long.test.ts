/** Clients that misbehave, beside one that must not notice: it measures its own queries. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { client as messages } from '../../../support/postgres-messages.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'

/** Far below what a client would take for a failure, far above what a busy machine adds. */
const NOTICED_MS = 2_000
const STARTUP = Buffer.from('\0\0\0\x1d\0\x03\0\0user\0me\0database\0numbers\0\0', 'latin1')
STARTUP.writeInt32BE(STARTUP.length)

const COUNT = 'SELECT count(*)::integer AS count FROM primes'

let mesh: TestMesh
let node: NodeProcess
let port: number
let neighbour: Neighbour
let sockets: Socket[] = []

/** Asks one query after the other, and keeps the longest time of one. */
class Neighbour {
  readonly #client: pg.Client
  readonly #running: Promise<void>
  #isOver = false
  queries = 0
  longestMs = 0

  private constructor(client: pg.Client) {
    this.#client = client
    this.#running = this.#run()
  }

  static async start(): Promise<Neighbour> {
    const client = new pg.Client({ host: '127.0.0.1', port, database: 'numbers', user: 'me' })
    await client.connect()
    // The first query of a table reads its file and its column types.
    await client.query(COUNT)
    return new Neighbour(client)
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const startedMs = performance.now()
      const { rows } = await this.#client.query(COUNT)
      expect(rows).toEqual([{ count: 4 }])
      this.longestMs = Math.max(this.longestMs, performance.now() - startedMs)
      this.queries++
    }
  }

  async end(): Promise<void> {
    this.#isOver = true
    await this.#running
    await this.#client.end()
  }
}

async function open(): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  sockets.push(socket)
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

/** Returns everything that the node sends until it closes the connection. */
async function untilClosed(socket: Socket): Promise<string> {
  let received = ''
  socket.on('data', (chunk: Buffer) => (received += chunk.toString('latin1')))
  if (!socket.closed) await once(socket, 'close')
  return received
}

async function memoryBytes(): Promise<number> {
  const { execFileSync } = await import('node:child_process')
  return Number(execFileSync('ps', ['-o', 'rss=', '-p', String(node.child.pid)])) * 1_024
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  node = await mesh.start('db1', { args: ['--postgres-listen', '127.0.0.1:0'] })
  await node.ready()
  const address = await until('the address', async () => (await node.status()).postgres)
  port = Number(address.split(':').at(-1))
})
afterAll(async () => {
  await mesh.stop()
})
beforeEach(async () => {
  neighbour = await Neighbour.start()
})
afterEach(async () => {
  for (const socket of sockets) socket.destroy()
  sockets = []
  await until('the neighbour to ask on', () => neighbour.queries > 3)
  await neighbour.end()
  expect(neighbour.longestMs).toBeLessThan(NOTICED_MS)
})

it('refuses junk, packets that lie about their length, and other protocols', async () => {
  const junk = [
    'GET / HTTP/1.1\r\nHost: x\r\n\r\n',
    '\xff\xff\xff\xff\xff\xff\xff\xff',
    '\0\0\0\0',
    '\x16\x03\x01\x02\0\x01\0\x01\xfc\x03\x03',
    `${STARTUP.toString('latin1')}Q\x7f\xff\xff\xff`,
  ]
  for (const bytes of Array.from({ length: 4 }, () => junk).flat()) {
    const socket = await open()
    socket.write(Buffer.from(bytes, 'latin1'))
    expect(await untilClosed(socket)).toContain('SFATAL\0VFATAL\0C08P01\0')
  }
})

it('bounds clients that begin a login and do not go on', async () => {
  const half = STARTUP.subarray(0, 9)
  for (let batch = 0; batch < 10; batch++)
    await Promise.all(Array.from({ length: 200 }, async () => (await open()).write(half)))
  // The newest 1,000 stay.
  await until(
    'the oldest to be closed',
    () => sockets.filter(({ closed }) => closed).length >= 1_000,
  )
  expect(sockets.at(-1)?.closed).toBe(false)
})

it('makes no more rows than a client reads', async () => {
  const beforeBytes = await memoryBytes()
  const socket = await open()
  socket.write(STARTUP)
  await once(socket, 'data')
  socket.pause()
  socket.write(messages.query("SELECT repeat('x', 1000) AS x FROM range(3000000)"))
  const startedAt = neighbour.queries
  await until('others to be served', () => neighbour.queries > startedAt + 100)
  expect((await memoryBytes()) - beforeBytes).toBeLessThan(300e6)
})

it('reads no more than it handles of a client that sends without an end', async () => {
  const beforeBytes = await memoryBytes()
  const socket = await open()
  socket.write(STARTUP)
  await once(socket, 'data')
  socket.resume()
  const piece = Buffer.concat(
    Array.from({ length: 1_000 }, () => messages.copyData('x'.repeat(1e3))),
  )
  const query = messages.query('SELECT 1')
  const startedAt = neighbour.queries
  while (neighbour.queries < startedAt + 50 && !socket.closed)
    if (!socket.write(Buffer.concat([piece, query])))
      await Promise.race([
        once(socket, 'drain'),
        until('others', () => neighbour.queries >= startedAt + 50),
      ])
  expect((await memoryBytes()) - beforeBytes).toBeLessThan(300e6)
})
