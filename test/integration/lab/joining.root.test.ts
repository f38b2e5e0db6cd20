/** Nodes of several hosts join each other: by an invitation, and by what the network tells them. */
import { type ChildProcess, spawn } from 'node:child_process'
import { copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { addressOf } from '../../../scripts/lab/addresses.ts'
import { LabNetwork } from '../../../scripts/lab/network.ts'
import { runCommand } from '../../../scripts/lab/ownership.ts'
import { addKey, generateKey } from '../../../src/mesh/membership/keys/keyring-file.ts'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { NodeStatusView } from '../../../src/node/status-view.ts'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import { hasLabHosts } from '../../support/processes/lab-hosts.ts'
import { runRdb, until } from '../../support/processes/nodes.ts'

const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))

describe.skipIf(!hasLabHosts('tests of joining hosts'))('nodes of several hosts', () => {
  let network: LabNetwork
  let folder: string
  const nodes: ChildProcess[] = []
  const dataDirOf = (host: number): string => join(folder, `host${host}`)

  beforeAll(async () => {
    network = new LabNetwork(4)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-joining-'))
    // Multicast takes the default route, which the lab's hosts lack.
    for (const host of [0, 1, 2, 3])
      runCommand(network.on(host, ['ip', 'route', 'add', '224.0.0.0/4', 'dev', 'eth0']))
  })
  afterAll(async () => {
    for (const node of nodes) node.kill('SIGKILL')
    network.remove()
    await rm(folder, { recursive: true, force: true })
  })

  const start = (host: number, args: readonly string[]): void => {
    const [program = '', ...rest] = network.on(host, [
      process.execPath,
      rdbPath,
      ...args,
      '--data-dir',
      dataDirOf(host),
      '--name',
      `host${host}`,
      '--http-listen',
      'off',
    ])
    nodes.push(spawn(program, rest, { stdio: ['ignore', 'ignore', 'inherit'] }))
  }
  const aliveAt = async (host: number): Promise<readonly string[]> => {
    try {
      const views = await callControlOnce({ dataDir: dataDirOf(host) }, { method: 'members' })
      return (views as readonly MemberView[])
        .filter(({ state, path }) => state === 'alive' && (path === null || path === 'direct'))
        .map(({ name }) => name)
        .sort()
    } catch {
      // The node is still starting.
      return []
    }
  }
  const statusOf = async (host: number): Promise<NodeStatusView> =>
    (await callControlOnce({ dataDir: dataDirOf(host) }, { method: 'status' })) as NodeStatusView
  const untilAlive = (host: number, names: readonly string[]): Promise<unknown> =>
    until(`host${host} to see ${names.join(', ')}`, async () => {
      const alive = await aliveAt(host)
      return names.every((name) => alive.includes(name))
    })

  it('join by the printed line, which brings the key and chooses the address', async () => {
    await mkdir(dataDirOf(0), { mode: 0o700 })
    await addKey(dataDirOf(0), generateKey(), { use: true })
    start(0, ['start', '--listen', '0.0.0.0:7400', '--discover'])
    await untilAlive(0, ['host0'])
    const { stdout } = await runRdb(['invite', '--data-dir', dataDirOf(0)])
    const [program, ...args] = stdout.trim().split(' ')
    expect(program).toBe('rdb')
    start(1, args)
    await Promise.all([untilAlive(0, ['host0', 'host1']), untilAlive(1, ['host0', 'host1'])])
    expect((await statusOf(1)).listen.udp).toBe(`${addressOf(1)}:7400`)
  })

  it('find nodes of their cluster on the network, and leave others alone', async () => {
    for (const host of [2, 3]) await mkdir(dataDirOf(host), { mode: 0o700 })
    await copyFile(join(dataDirOf(0), 'keyring'), join(dataDirOf(2), 'keyring'))
    await addKey(dataDirOf(3), generateKey(), { use: true })
    start(3, ['start', '--listen', `${addressOf(3)}:7400`, '--discover'])
    await untilAlive(3, ['host3'])
    start(2, ['start', '--listen', `${addressOf(2)}:7400`, '--discover'])
    await Promise.all([untilAlive(2, ['host0', 'host1', 'host2']), untilAlive(0, ['host2'])])
    expect(await aliveAt(3)).toEqual(['host3'])
    const searches = async (host: number): Promise<unknown> => {
      const { meshDials, joiningNodesFound } = (await statusOf(host)).counters
      return { meshDials, joiningNodesFound }
    }
    expect(await searches(3)).toEqual({ meshDials: 0, joiningNodesFound: 0 })
    expect(await searches(2)).not.toMatchObject({ joiningNodesFound: 0 })
  })
})
