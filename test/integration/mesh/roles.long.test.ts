import { afterAll, beforeAll, expect, it } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let one: NodeProcess
let witness: NodeProcess
let applications: NodeProcess[]

const voters = async () =>
  (await one.status()).coordination?.voters
    .map(({ name }) => name)
    .sort()
    .join()

beforeAll(async () => {
  mesh = await TestMesh.create()
  ;[one] = (await mesh.startAll(['one', 'two'])) as [NodeProcess]
  const start = async (name: string, role: string) => {
    const seeds = one.runtime?.tcpMultiaddrs ?? []
    const node = await mesh.start(name, { seeds, databaseArgs: [], args: ['--role', role] })
    await node.ready()
    return node
  }
  applications = await Promise.all([start('app1', 'application'), start('app2', 'auto')])
  await one.rdb(['coordination:init'])
  await until(
    'a node without a copy to fill the group',
    async () => (await voters()) === 'app2,one,two',
  )
  witness = await start('witness', 'witness')
})
afterAll(() => mesh.stop())

it('gives the vote to a witness, and misses no application node', async () => {
  await until('the witness to vote', async () => (await voters()) === 'one,two,witness')
  expect((await applications[0]?.rdb(['db:follow', 'numbers']))?.stderr).toContain(
    'fetches no database',
  )
  for (const { child } of applications) child.kill('SIGKILL')
  await until('both to be gone', async () => (await one.status()).members.left === 2)
  expect(await one.status()).toMatchObject({
    partition: null,
    quorum: { hasQuorum: true, known: 3 },
  })
})

it('lets a witness pass over what the whole mesh follows', async () => {
  expect(await one.rdb(['db:follow', 'numbers', '--everywhere'])).toMatchObject({ code: 0 })
  await until('the setting to arrive', async () =>
    (await witness.rdbHere(['settings:list', '--json'])).stdout.includes('role witness'),
  )
  expect((await witness.status()).databases).toEqual([])
})
