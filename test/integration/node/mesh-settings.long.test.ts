/** Settings of the whole mesh with three real processes, one of which was away. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { GroupView } from '../../../src/coordination/views.ts'
import type { MeshSettingsView } from '../../../src/node/mesh-settings/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let nodes: NodeProcess[]
beforeAll(async () => {
  mesh = await TestMesh.create()
  nodes = await mesh.startAll(['a', 'b', 'c'])
})
afterAll(async () => {
  await mesh.stop()
})

/** `node kind` of each exception, and `node down` of each member that is away. */
function deviations({ settings, members }: MeshSettingsView): string[] {
  return [
    ...settings.flatMap(({ exceptions }) => exceptions.map(({ node, kind }) => `${node} ${kind}`)),
    ...members.filter(({ isUp }) => !isUp).map(({ name }) => `${name} down`),
  ]
}

it('reach every node, also one that was away, and survive the loss of the quorum', async () => {
  const [a, b, c] = nodes as [NodeProcess, NodeProcess, NodeProcess]
  const early = await a.rdb(['settings:set', 'cpuThreshold', '71', '--everywhere'])
  expect([early.code, early.stderr]).toEqual([3, expect.stringContaining('rdb coordination:init')])
  expect((await a.rdb(['coordination:init'])).code).toBe(0)
  await until('three voters', async () => {
    const group = await a.ask<GroupView>({ method: 'coordination-status' })
    return group.voters.length === 3
  })

  c.child.kill('SIGTERM')
  await c.exited
  const everywhere = async (...args: string[]): Promise<MeshSettingsView> =>
    await a.json<MeshSettingsView>([...args, '--everywhere'])
  await everywhere('settings:set', 'cpuThreshold', '71')
  await everywhere('db:register', 'shared', join(mesh.folder, 'a', 'numbers'))
  const misspelt = await a.rdb([
    'db:routing:config',
    'shraed',
    '--strategy',
    'locality',
    '--everywhere',
  ])
  expect([misspelt.code, misspelt.stderr]).toEqual([2, expect.stringContaining('mean shared?')])
  const nowhere = ['db:register', 'gone', join(mesh.folder, 'nowhere'), '--everywhere', '--json']
  const failed = await a.rdb(nowhere)
  expect(failed.code).toBe(3)
  expect(
    deviations(JSON.parse(failed.stdout) as MeshSettingsView).filter(
      (text) => !text.startsWith('c '),
    ),
  ).toEqual(['a failed', 'b failed'])

  // This node serves the shared name from its own path.
  const own = `shared=${join(mesh.folder, 'c', 'numbers')},threads=1`
  const back = await mesh.start('c', {
    seeds: a.runtime?.tcpMultiaddrs ?? [],
    databaseArgs: ['--db', own],
  })
  await back.ready()
  const seen = await until('c to catch up', async () => {
    const found = await a.ask<MeshSettingsView>({ method: 'settings-list', mesh: true })
    const { version } = found.members.find(({ name }) => name === 'c') ?? {}
    return version === found.version && !deviations(found).includes('c behind') ? found : null
  })
  expect(deviations(seen)).toEqual(['a failed', 'b failed', 'c failed', 'c overridden'])
  const measured = await back.json<{ thresholds: object }>(['db:measure:status'])
  expect(measured.thresholds).toMatchObject({ cpuPercent: 71 })
  expect((await back.rdb(['doctor'])).stdout).toContain("the mesh's setting databases.gone")

  for (const node of [a, b]) node.child.kill('SIGKILL')
  back.child.kill('SIGTERM')
  await Promise.all([a, b, back].map(({ exited }) => exited))
  const alone = await mesh.start('c', { databaseArgs: ['--db', own] })
  await alone.ready()
  expect((await alone.status()).settings?.version).toBe(seen.version)
  const late = await alone.json<{ thresholds: object }>(['db:measure:status'])
  expect(late.thresholds).toMatchObject({ cpuPercent: 71 })
  // The names and addresses tell which nodes to start.
  const { voters } = await alone.ask<GroupView>({ method: 'coordination-status' })
  const down = voters.filter(({ isUp }) => !isUp)
  expect(down.map(({ name }) => name).sort()).toEqual(['a', 'b'])
  expect(down.every(({ tcpMultiaddrs = [] }) => tcpMultiaddrs.length > 0)).toBe(true)
})
