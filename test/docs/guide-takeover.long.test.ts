/** Runs every `sh` line of docs/guides/takeover.md, in a mesh of `one`, `two` and `witness`. */
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { unmergedFiles } from '../../src/databases/replication/copy-folders.ts'
import { type CommandResult, type NodeProcess, TestMesh } from '../support/processes/nodes.ts'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'

expectOnlyWarnings(...OF_A_KILLED_NODE)

const PATIENT = { timeout: 90_000, interval: 200 }
const guide = await readFile(new URL('../../docs/guides/takeover.md', import.meta.url), 'utf8')
const lines = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].flatMap(([, block = '']) =>
  block.trimEnd().split('\n'),
)
const [create = '', follow = '', ...others] = lines
const force = others.find((line) => line.includes('--force')) ?? ''

describe('docs/guides/takeover.md', { timeout: 180_000 }, () => {
  let mesh: TestMesh
  let seeds: string[] = []
  const nodes = new Map<string, NodeProcess>()
  const node = (name: string) => nodes.get(name) as NodeProcess
  const start = async (name: string) => {
    nodes.set(name, await mesh.start(name, { seeds, databaseArgs: [] }))
    return await node(name).ready()
  }
  const rdb = (line: string): Promise<CommandResult> => {
    const [command = '', name = 'one'] = line.split(' --node ')
    return node(name).rdb(command.split(' ').slice(1))
  }
  const succeed = (line: string) =>
    vi.waitFor(async () => expect(await rdb(line)).toMatchObject({ code: 0 }), PATIENT)
  const query = (name: string, sql: string) =>
    vi.waitFor(() => node(name).json(['db:query', 'sales', sql]), PATIENT)

  beforeAll(async () => {
    mesh = await TestMesh.create()
    seeds = (await start('witness')).tcpMultiaddrs.slice(0, 1)
    await Promise.all([start('one'), start('two')])
    await mesh.untilAllSee([...nodes.values()])
  })
  afterAll(() => mesh.stop())

  it('refuses the settings without voters, hands over at a stop, and takes over by force', async () => {
    expect((await rdb(create)).stderr).toMatch(/failover=auto is refused for sales.*3 voters/s)
    await succeed('rdb coordination:init')
    expect((await rdb(create)).stdout).toContain('one serves sales (primary, duckdb')
    await succeed(follow)
    await query('one', 'CREATE OR REPLACE TABLE t AS SELECT 4711 AS n')
    for (const line of others.filter((other) => other !== force)) await succeed(line)

    // Until then `one` may know no follower to hand over to, and nobody would take over.
    await vi.waitFor(
      async () => expect(await node('one').log()).toContain('two is the synchronous follower'),
      PATIENT,
    )
    node('one').child.kill('SIGTERM')
    await node('one').exited
    await query('two', 'UPDATE t SET n = 4712')
    // Without a follower that is listed, nobody takes over by itself.
    node('two').child.kill('SIGKILL')
    await node('two').exited
    await start('one')
    await succeed(force)
    expect(JSON.stringify(await query('one', 'FROM t'))).toContain('4711')

    await start('two')
    const kept = await vi.waitUntil(() => unmergedFiles(node('two').dataDir)[0], PATIENT)
    await vi.waitFor(
      async () => expect(await node('two').log()).toContain('This node follows'),
      PATIENT,
    )
    expect((await rdb('rdb db:unfollow sales --node two')).stderr).toContain(kept)
    await succeed(`rdb db:register kept ${kept} --node two`)
    expect(JSON.stringify(await node('two').json(['db:query', 'kept', 'FROM t']))).toContain('4712')
    expect(await node('two').log()).not.toContain('--reset')
  })
})
