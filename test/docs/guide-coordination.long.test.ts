/** Runs the `sh` lines of docs/guides/coordination.md in order, at the first of three nodes. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { GroupView } from '../../src/coordination/views.ts'
import {
  type CommandResult,
  type NodeProcess,
  runRdb,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const guide = await readFile(
  join(fileURLToPath(new URL('../..', import.meta.url)), 'docs/guides/coordination.md'),
  'utf8',
)
const lines = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].flatMap(([, text = '']) =>
  text.trimEnd().split('\n'),
)

const results = new Map<string, CommandResult>()
let mesh: TestMesh
let nodes: NodeProcess[]

const votersSeenBy = async (node: NodeProcess | undefined): Promise<number | undefined> =>
  (await node?.ask<GroupView>({ method: 'coordination-status' }).catch(() => null))?.voters.length

beforeAll(async () => {
  mesh = await TestMesh.create()
  nodes = await mesh.startAll(['db1', 'db2', 'db3'])
  for (const line of lines) {
    const [, ...args] = line.split(' ')
    const command = args.indexOf('--')
    const own = command < 0 ? args : args.slice(0, command)
    const rest = command < 0 ? [] : args.slice(command)
    const { dataDir = '' } = nodes[0] ?? {}
    results.set(line, await runRdb([...own, '--data-dir', dataDir, ...rest]))
    if (line === 'rdb coordination:init')
      await until('three voters', async () => (await votersSeenBy(nodes[1])) === 3)
  }
})
afterAll(() => mesh.stop())

describe('docs/guides/coordination.md', () => {
  it('its commands do what they are shown to do', () => {
    expect(results.size).toBe(5)
    for (const [line, { code, stderr }] of results)
      expect([line, code, stderr]).toEqual([line, 0, ''])
    expect(results.get('rdb coordination:status')?.stdout).toContain('1 voter may fail.\n')
    expect(results.get('rdb lease:run nightly-report -- echo done')?.stdout).toBe('done\n')
  })

  it('another leader takes over when the first is killed, and tells every node', async () => {
    const leaderSeenBy = async (node: NodeProcess | undefined): Promise<string | undefined> =>
      (await node?.ask<GroupView>({ method: 'coordination-status' }))?.leader?.name
    const former = await leaderSeenBy(nodes[0])
    const others = nodes.filter(({ name }) => name !== former)
    nodes.find(({ name }) => name === former)?.child.kill('SIGKILL')
    await until('the same new leader at both', async () => {
      const seen = new Set(await Promise.all(others.map(leaderSeenBy)))
      return seen.size === 1 && !seen.has(former) && !seen.has(undefined)
    })
    const { stdout } = (await others[0]?.rdb(['lease:list'])) ?? {}
    expect(stdout).toBe('No lease is held.\n')
  })
})
