/** Cuts, restores and replaces the store under real nodes, and checks their fencing tokens. */
import { cp, rm, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { RecordFile } from '../../../src/coordination/fencing/record-file.ts'
import { etcdBin, TestEtcd } from '../../support/processes/etcd.ts'
import {
  type CommandResult,
  type NodeProcess,
  runRdb,
  TestMesh,
  until,
} from '../../support/processes/nodes.ts'

let mesh: TestMesh
beforeEach(async () => {
  mesh = await TestMesh.create()
})
afterEach(() => mesh.stop())

async function start(name: string, ...args: readonly string[]): Promise<NodeProcess> {
  const node = await mesh.start(name, { args, databaseArgs: [] })
  await node.ready()
  return node
}

async function kill(node: NodeProcess): Promise<void> {
  node.child.kill('SIGKILL')
  await node.exited
}

const run = (node: NodeProcess): Promise<CommandResult> =>
  runRdb(['lease:run', 'job', '--data-dir', node.dataDir, '--', 'printenv', 'REEDBASE_LEASE_TOKEN'])

async function token(node: NodeProcess): Promise<number> {
  const { code, stdout, stderr } = await run(node)
  expect([code, stderr]).toEqual([0, ''])
  return Number(stdout)
}

/** Expects a refusal with the reason, takes the way out, and returns the next token. */
async function tokenAfterRefusal(node: NodeProcess, reason: string): Promise<number> {
  const { stdout, stderr } = await run(node)
  expect(stdout).toBe('')
  for (const text of [reason, 'ERR_TOKENS_BEHIND', 'rdb coordination:raise-tokens'])
    expect(stderr).toContain(text)
  expect(await node.rdb(['coordination:status'])).toMatchObject({
    code: 3,
    stdout: expect.stringContaining(reason) as string,
  })
  await node.ask({ method: 'coordination-raise-tokens', above: null })
  return await token(node)
}

it('repeats no token after a short log, nor after a restore of the whole folder', async () => {
  let node = await start('one')
  const { dataDir } = node
  const log = join(dataDir, 'coordination', 'log')
  await node.ask({ method: 'coordination-init' })
  await token(node)
  const { size } = await stat(log)
  await token(node)
  const beforeCut = await token(node)
  await node.json(['settings:set', 'cpuThreshold', '70', '--everywhere'])
  await kill(node)
  await truncate(log, size + 5)
  const backup = join(mesh.folder, 'backup')
  const filter = async (path: string): Promise<boolean> => !(await stat(path)).isSocket()
  await cp(dataDir, backup, { recursive: true, filter })

  node = await start('one')
  const beforeRestore = await tokenAfterRefusal(node, 'the coordination group has lost changes')
  expect(beforeRestore).toBeGreaterThan(beforeCut)
  expect((await node.status()).settings?.problems).toMatchObject([{ key: 'cpuThreshold' }])
  await kill(node)
  await rm(dataDir, { recursive: true })
  await cp(backup, dataDir, { recursive: true, preserveTimestamps: true })

  node = await start('one')
  expect(await tokenAfterRefusal(node, 'restored or copied')).toBeGreaterThan(beforeRestore)
})

it.skipIf(etcdBin === null)('repeats no token of a dead node with a new etcd', async () => {
  const [old, empty] = await Promise.all([TestEtcd.start(), TestEtcd.start()])
  onTestFinished(async () => void (await Promise.all([old.remove(), empty.remove()])))
  const options = { args: ['--coordination', old.url()], databaseArgs: [] }
  const [one, two] = (await mesh.startAll(['one', 'two'], options)) as [NodeProcess, NodeProcess]
  const last = await token(one)
  await until('the other node to record the token', async () => {
    return (await new RecordFile(two.dataDir).read())?.highest === last
  })
  await Promise.all([kill(one), kill(two)])
  const alone = await start('two', '--coordination', empty.url())
  expect(await tokenAfterRefusal(alone, 'etcd has lost changes')).toBeGreaterThan(last)
})
