/** Application nodes work with one another without standing connections. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let hubs: NodeProcess[]
let a: NodeProcess, b: NodeProcess, c: NodeProcess

const counterOf = async (node: NodeProcess, name: string): Promise<number | undefined> =>
  (await node.status()).counters[name]
const viewAt = async (node: NodeProcess, { name }: NodeProcess) =>
  (await node.members()).find(({ record }) => record.name === name)

beforeAll(async () => {
  mesh = await TestMesh.create()
  // With long timeouts, a busy machine does not look like blocked UDP, which causes a dial.
  const args = ['--membership-preset', 'wan']
  hubs = await mesh.startAll(['data1', 'data2', 'data3'], { args })
  const seeds = hubs[0]?.runtime?.tcpMultiaddrs ?? []
  const start = async (name: string): Promise<NodeProcess> => {
    const node = await mesh.start(name, { seeds, args, databaseArgs: [] })
    await node.ready()
    return node
  }
  ;[a, b, c] = [await start('a'), await start('b'), await start('c')]
  await mesh.untilAllSee(mesh.nodes)
})
afterAll(() => mesh.stop())

it('knows the load of the others, and is connected only to the data nodes', async () => {
  await b.drill(42)
  await until('a to know the load of b', async () => (await viewAt(a, b))?.load?.cpuPercent === 42)
  await until('three connections', async () => (await counterOf(a, 'meshConnections')) === 3)
  expect((await viewAt(a, b))?.latency?.consecutiveFailures).toBe(0)
})

it('dials another one for a message', async () => {
  const sender = await connect({ dataDir: a.dataDir })
  const receiver = await connect({ dataDir: b.dataDir })
  for (const client of [sender, receiver]) onTestFinished(() => client.close())
  await receiver.messages.handle('double', ({ body }) => 2 * Number(body))
  expect(await sender.messages.request('b', 'double', 21)).toBe(42)
})

it('learns of the crash of one that it was never connected to', async () => {
  c.child.kill('SIGKILL')
  const failure = await until('a to report c', async () =>
    (await a.events()).find(({ type }) => type === 'member-failed'),
  )
  expect(failure.name).toBe('c')
})
