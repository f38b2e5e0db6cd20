/** The product's main job in one story, with three real nodes and a PostgreSQL driver. */
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { freePort } from '../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../support/processes/nodes.ts'
import { prepareFile } from './engines/duckdb/fixtures.ts'
import { connect } from '../../src/client/connect.ts'
import { collect } from '../support/collect.ts'

const PATIENT = { timeout: 60_000, interval: 50 }

let mesh: TestMesh
let copies: NodeProcess[]
let application: pg.Pool

beforeAll(async () => {
  mesh = await TestMesh.create()
  const file = join(mesh.folder, 'sales.duckdb')
  await prepareFile(file, ['CREATE TABLE orders (id integer PRIMARY KEY)'])
  const port = await freePort()
  const entry = await mesh.start('app', {
    databaseArgs: [],
    args: ['--postgres-listen', `127.0.0.1:${port}`],
  })
  const seeds = (await entry.ready()).tcpMultiaddrs.slice(0, 1)
  // The speed of the machine must not decide a route.
  const options = { seeds, args: ['--latency-threshold', '60s'] }
  copies = await Promise.all([
    mesh.start('a', {
      ...options,
      databaseArgs: ['--db', `sales=${file},role=primary,failover=auto`],
    }),
    mesh.start('b', { ...options, databaseArgs: ['--follow', 'sales'] }),
  ])
  for (const node of mesh.nodes) await node.ready().then(() => node.drill(10, 10))
  await mesh.untilAllSee(mesh.nodes)
  await entry.rdb(['coordination:init'])
  await until('three voters', async () => (await entry.status()).coordination?.voters.length === 3)
  application = new pg.Pool({ host: '127.0.0.1', port, user: 'app', database: 'sales' })
})
afterAll(async () => {
  await application.end()
  await mesh.stop()
})

const order = (id: number) =>
  vi.waitFor(
    () => application.query('INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING', [id]),
    PATIENT,
  )

/** On a starved machine the two may have changed their roles. */
const primaryAndFollower = () =>
  until('a primary', async () => {
    for (const [one, other] of [copies, copies.toReversed()] as Array<[NodeProcess, NodeProcess]>) {
      const { nodes } = await one.nodes('sales')
      if (nodes.some(({ type, role }) => type === 'local' && role === 'primary'))
        return [one, other] as const
    }
    return null
  })

it('forwards the reads of an overloaded primary, and they see its writes', async () => {
  await order(1)
  const [primary, follower] = await primaryAndFollower()
  await primary.drill(99, 10)
  const client = await connect({ dataDir: primary.dataDir })
  await until('a read at the follower', async () => {
    const result = await client.query('SELECT id FROM orders', { database: 'sales' })
    expect(await collect(result.rows())).toEqual([{ id: 1 }])
    return result.route?.executedBy.name === follower.name
  }).finally(() => client.close())
})

it('takes writes again after the primary is killed', async () => {
  const [primary, follower] = await primaryAndFollower()
  await until('the follower to be ready to take over', async () =>
    (await follower.nodes('sales')).nodes.some(({ notes }) =>
      notes?.some((note) => note.includes('would take over now')),
    ),
  )
  primary.child.kill('SIGKILL')
  await primary.exited
  await order(2)
  const { rows } = await application.query('SELECT id FROM orders ORDER BY id')
  expect(rows).toEqual([{ id: 1 }, { id: 2 }])
})
