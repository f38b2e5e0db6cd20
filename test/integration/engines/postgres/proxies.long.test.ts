/** A proxy between a node and its servers: one address for several, and a process ID of its own. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Connection } from '../../../conformance/differential/connection.ts'
import { TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const BACKEND_KEY = Buffer.from('K\0\0\0\x0c')

/** Passes each new connection to the next of `behind`, and invents the process ID as Neon does. */
async function startProxy(...behind: TestServer[]) {
  const sockets: Socket[] = []
  const listener = createServer({ noDelay: true }, (near) => {
    const { port } = proxy.behind[sockets.push(near) % proxy.behind.length] as TestServer
    const far = connect({ host: '127.0.0.1', port, noDelay: true })
    far.on('data', (chunk: Buffer) => {
      const at = chunk.indexOf(BACKEND_KEY)
      if (at >= 0) chunk.writeInt32BE(1, at + BACKEND_KEY.length)
    })
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const)
      from.on('error', () => to.destroy()).pipe(to)
  })
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  const proxy = { behind, port: (listener.address() as AddressInfo).port }
  onTestFinished(() => {
    listener.close()
    for (const socket of sockets) socket.destroy()
  })
  return proxy
}

describe.skipIf(postgresBin === null)('a proxy', () => {
  let primary: TestServer
  let current: TestServer
  let lagging: TestServer

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE notes (id serial)')
    current = await TestServer.replicaOf(primary)
    lagging = await TestServer.replicaOf(primary)
    await lagging.sql('SELECT pg_wal_replay_pause()')
  })
  afterAll(() => Promise.all([primary, current, lagging].map((server) => server.remove())))

  /** Starts a node beside the primary, and returns one that reads at the proxy. */
  async function nodeAt({ port }: { port: number }) {
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const writer = await mesh.start('writer', { databaseArgs: ['--db', `d=${primary.url()}`] })
    const node = await mesh.start('reader', {
      seeds: (await writer.ready()).tcpMultiaddrs,
      args: ['--postgres-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `d=postgres://mesh@127.0.0.1:${port}/postgres?sslmode=disable`],
    })
    await node.ready()
    await node.drill(5, 5)
    await mesh.untilAllSee(mesh.nodes)
    await until('the primary', async () =>
      (await node.nodes('d')).nodes.some(({ role }) => role === 'primary'),
    )
    const address = await until('the port', async () => (await node.status()).postgres)
    const open = async (): Promise<Connection> => {
      const connection = await Connection.open(Number(address.split(':')[1]), 'd')
      onTestFinished(() => connection.close())
      return connection
    }
    return { node, open }
  }

  /** Returns the servers at which six clients have read the rows that they had just written. */
  async function readOwnWrites(open: () => Promise<Connection>): Promise<string[]> {
    const clients = await Promise.all(Array.from({ length: 6 }, open))
    const ports: string[] = []
    for (const client of [...clients, ...clients]) {
      const [id] = await client.rows('INSERT INTO notes DEFAULT VALUES RETURNING id')
      const rows = await client.rows(`SELECT inet_server_port() FROM notes WHERE id = ${id}`)
      expect(rows).toHaveLength(1)
      ports.push(...rows)
    }
    return ports
  }

  it('in front of two replicas gets reads only at the one whose position is known', async () => {
    const proxy = await startProxy(current)
    const { node, open } = await nodeAt(proxy)
    proxy.behind = [lagging, current]
    await until('a read at the replica', async () =>
      (await readOwnWrites(open)).includes(String(current.port)),
    )
    // Only reads at the same time are sure to need a new connection.
    const clients = await Promise.all(Array.from({ length: 8 }, open))
    await until('the warning', async () => {
      await Promise.all(clients.map((one) => one.rows('SELECT pg_sleep(0.02)')))
      return (await node.log()).includes('leads to more than one server')
    })
  })

  it('that has moved to another replica takes no position along', async () => {
    const proxy = await startProxy(current)
    const { node, open } = await nodeAt(proxy)
    proxy.behind = [lagging]
    const id = await primary.sql('INSERT INTO notes DEFAULT VALUES; SELECT max(id) FROM notes')
    const read = '/*+ rdb: consistency=strong */ SELECT max(id) FROM notes'
    expect((await node.rdb(['db:query', 'd', read])).stdout).toContain(id.split('\n').at(-1))
    expect(await readOwnWrites(open)).not.toContain(String(lagging.port))
  })

  it('with a process ID of its own leaves sessions their state', async () => {
    const { open } = await nodeAt(await startProxy(primary))
    const [one, other] = [await open(), await open()]
    const lock = 'SELECT pg_try_advisory_lock(1)'
    expect([await one.rows(lock), await other.rows(lock)]).toEqual([['t'], ['f']])
  })
})
