/** The tables `metrics` and `load` of other members, asked for over the mesh. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createNode, type MeshNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { until } from '../../support/processes/nodes.ts'

let folder: string
const nodes: MeshNode[] = []

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-member-tables-'))
  const seeds: string[] = []
  for (const name of ['paris-a', 'paris-b', 'rome-a']) {
    const node = await createNode({
      name,
      dataDir: join(folder, name),
      listen: '127.0.0.1:0',
      seeds,
      tables: { metricsInterval: '1s' },
    })
    nodes.push(node)
    if (seeds.length === 0) seeds.push(node.tcpMultiaddrs[0] as string)
  }
  await until('all are members', async () => (await read('SELECT name FROM nodes')).length === 3)
  // On a busy machine, a member's first query takes longer than a peer waits for it.
  for (const node of nodes)
    await collect((await node.query('SELECT count(*) FROM load', { database: 'reedbase' })).rows())
  await until('all have samples', async () => {
    const rows = await read(`SELECT DISTINCT node FROM load WHERE node LIKE '%-%'`)
    return rows.length === 3
  })
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop('the tests are over')))
  await rm(folder, { recursive: true, force: true })
})

async function read(sql: string, parameters: string[] = []): Promise<unknown[]> {
  const [first] = nodes as [MeshNode]
  return await collect((await first.query(sql, { database: 'reedbase', parameters })).rows())
}

const names = async (sql: string, parameters?: string[]): Promise<unknown[]> =>
  (await read(sql, parameters)).map((row) => (row as { readonly node: string }).node)

it('has the rows of this node alone without a condition on node', async () => {
  expect(await names('SELECT DISTINCT node FROM load')).toEqual(['paris-a'])
})

it('asks the members that the condition names', async () => {
  const distinct = 'SELECT DISTINCT node FROM load'
  expect(await names(`${distinct} WHERE node = 'rome-a'`)).toEqual(['rome-a'])
  expect(await names(`${distinct} WHERE node = $1`, ['rome-a'])).toEqual(['rome-a'])
  expect(await names(`${distinct} WHERE node LIKE 'paris-%' ORDER BY node`)).toEqual([
    'paris-a',
    'paris-b',
  ])
  expect(
    await names(`${distinct} AS l WHERE l.node IN (SELECT name FROM nodes WHERE NOT is_local)
      ORDER BY node`),
  ).toEqual(['paris-b', 'rome-a'])
  const metrics = await read(`SELECT 'é' AS é, m.metric, m.value > 0 AS is_up, m.node
    FROM metrics m JOIN nodes n ON n.name = m.node
    WHERE m.node = 'paris-b' AND metric = 'reedbase_start_time_seconds' AND resolution = 'raw'`)
  expect(metrics).toEqual([
    { é: 'é', metric: 'reedbase_start_time_seconds', is_up: true, node: 'paris-b' },
  ])
})

it('says which members do not answer, and goes on without them', async () => {
  await expect(read(`SELECT * FROM load WHERE node = 'nobody'`)).rejects.toMatchObject({
    code: 'ERR_MEMBER_UNKNOWN',
  })
  const gone = nodes.pop() as MeshNode
  await gone.stop('it goes')
  await until(
    'it has left',
    async () => (await read(`SELECT * FROM nodes WHERE state = 'left'`)).length === 1,
  )
  expect(await names(`SELECT DISTINCT node FROM load WHERE node <> 'x' ORDER BY node`)).toEqual([
    'paris-a',
    'paris-b',
  ])
})
