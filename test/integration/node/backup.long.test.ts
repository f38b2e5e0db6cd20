/** Real nodes lose their data folder, and return from a backup. */
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import pg from 'pg'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { readRuntimeFile } from '../../../src/base/local/runtime-file.ts'
import { readGroup } from '../../../src/coordination/group/group-file.ts'
import { loadOrCreateIdentity } from '../../../src/mesh/identity.ts'
import { classOf } from '../../../src/node/backup/folder-contents.ts'
import { writeStartFile } from '../../../src/node/restarts/start-file.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, runRdb, TestMesh, until } from '../../support/processes/nodes.ts'

const denied = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'
let mesh: TestMesh
let file: string

beforeEach(async () => {
  mesh = await TestMesh.create()
  file = join(mesh.folder, 'backup.tar')
})

afterEach(() => mesh.stop())

async function ok(node: NodeProcess, line: string, stdin = ''): Promise<string> {
  const args = line.split(' ')
  const { code, stdout, stderr } = await runRdb(
    [args[0] ?? '', '--data-dir', node.dataDir, ...args.slice(1)],
    { stdin },
  )
  expect([line, code], stderr).toEqual([line, 0])
  return stdout + stderr
}

/** Returns the files that the table of the data folder lacks. */
async function unclassified({ dataDir }: NodeProcess): Promise<string[]> {
  return (await readdir(dataDir, { recursive: true, withFileTypes: true }))
    .filter((entry) => !entry.isDirectory())
    .map(({ parentPath, name }) => relative(dataDir, join(parentPath, name)))
    .filter((name) => classOf(name) === null)
}

async function loseHost(node: NodeProcess): Promise<void> {
  node.child.kill('SIGKILL')
  await node.exited
  expect(await unclassified(node)).toEqual([])
  await rm(node.dataDir, { recursive: true, maxRetries: 5 })
}

it('brings back users, tokens, peer lists, databases and settings', async () => {
  const [http, postgres] = [await freePort(), await freePort()]
  const args = [`--http-listen=127.0.0.1:${http}`, `--postgres-listen=127.0.0.1:${postgres}`]
  const old = await mesh.start('one', { args })
  const { peerId } = await old.ready()
  const table = join(mesh.folder, 'orders.csv')
  await writeFile(table, 'id\n1\n')
  await ok(old, 'coordination:init')
  await ok(old, 'users:add report --read-only', 'a-long-test-password')
  const { token } = await old.json<{ token: string }>(['tokens:add', 'grafana'])
  await ok(old, `peers:deny ${denied}`)
  await ok(old, 'settings:set cpuThreshold 97 --everywhere')
  await ok(old, `db:register shop ${table}`)
  const rows = await ok(old, 'db:query --database shop --json', 'SELECT id FROM orders')
  expect(rows).toContain('[\n{"id":1}\n]')
  await ok(old, `backup ${file}`)
  const printToken = 'lease:run job --wait 20s -- printenv REEDBASE_LEASE_TOKEN'
  const lastToken = parseInt(await ok(old, printToken))

  // Commands of another host find no note of the running node, so this one has to dial it.
  const elsewhere = await runRdb(['restore', file, '--data-dir', join(mesh.folder, 'copy')], {
    env: { XDG_RUNTIME_DIR: mesh.folder },
  })
  expect(elsewhere.stderr).toContain('The original node still runs at /ip4/127.0.0.1')
  expect((await old.rdb(['restore', file, '--force'])).stderr).toContain('ERR_DATA_DIR_LOCKED')

  await loseHost(old)
  const output = await ok(old, `restore ${file}`)
  expect(output).toMatch(/Start the node with: .*rdb start --name=one/)
  expect(output).not.toContain('still runs')
  const node = await mesh.start('one', { args, key: 'none' })
  expect((await node.ready()).peerId).toBe(peerId)
  const login = async (user: string, password: string): Promise<void> => {
    const database = 'numbers'
    const client = new pg.Client({ host: '127.0.0.1', port: postgres, database, user, password })
    await client.connect()
    await client.end()
  }
  await until('the servers', async () => {
    const runtime = await readRuntimeFile(node.dataDir)
    return runtime.http !== undefined && runtime.postgres !== undefined
  })
  await login('report', 'a-long-test-password')
  await expect(login('nobody', 'none')).rejects.toMatchObject({ code: '28P01' })
  const statusOf = async (headers: Record<string, string>): Promise<number> =>
    (await fetch(`http://127.0.0.1:${http}/metrics`, { headers })).status
  expect(await statusOf({})).toBe(401)
  expect(await statusOf({ authorization: `Bearer ${token}` })).toBe(200)
  expect(await ok(node, 'peers:list --json')).toContain(denied)
  expect((await node.nodes('numbers')).thresholds.cpuPercent).toBe(97)

  expect((await node.rdb(['leader'])).code).toBe(3)
  await ok(node, 'coordination:recover --lose-what-others-agreed')
  expect(await ok(node, 'settings:list')).toContain('97')
  const refused = await runRdb([
    'lease:run',
    '--data-dir',
    node.dataDir,
    'job',
    '--wait=20s',
    '--',
    'true',
  ])
  expect(refused.stderr).toContain('ERR_TOKENS_BEHIND')
  await ok(node, 'coordination:raise-tokens')
  expect(parseInt(await ok(node, printToken))).toBeGreaterThan(lastToken)
  await ok(node, 'stop')
  await ok(node, `backup ${file}`)
  expect(await unclassified(node)).toEqual([])
})

it('lets a voter return only under a new id, with what was agreed after the backup', async () => {
  const nodes = await mesh.startAll(['a', 'b', 'c'], { databaseArgs: [] })
  const [a, , c] = nodes as [NodeProcess, NodeProcess, NodeProcess]
  await ok(a, 'coordination:init')
  const voterIdOfC = async (): Promise<string | null> => {
    const group = await readGroup(c.dataDir)
    return group?.voters.length === 3 ? group.voterId : null
  }
  const oldId = await until('three voters', voterIdOfC)
  await until('members.json', async () => (await readdir(c.dataDir)).includes('members.json'))
  await ok(c, `backup ${file}`)
  await ok(a, 'settings:set cpuThreshold 96 --everywhere')
  await loseHost(c)
  await ok(c, `restore ${file}`)
  const back = await mesh.start('c', { key: 'none', databaseArgs: [] })
  await back.ready()
  expect(await until('a new voter', voterIdOfC, 60_000)).not.toBe(oldId)
  await until('the later setting', async () => (await ok(back, 'settings:list')).includes('96'))
  expect(await readdir(join(back.dataDir, 'coordination'))).not.toContain('log.restored')
})

it('prints the paths of a restore into a folder within the original one', async () => {
  const old = { path: join(mesh.folder, 'old') }
  const inner = join(old.path, 'inner')
  await mkdir(old.path, { mode: 0o700 })
  await loadOrCreateIdentity(old)
  await writeFile(join(old.path, 'shop.duckdb'), '01234567DUCK')
  const args = [`--data-dir=${old.path}`, `--db=shop=${join(old.path, 'shop.duckdb')}`]
  await writeStartFile(old.path, { args, cwd: mesh.folder, env: {}, withheld: [], logFile: null })
  await runRdb(['backup', file, '--data-dir', old.path])
  const { stdout } = await runRdb(['restore', file, '--data-dir', inner])
  expect(stdout).toContain(`--db=shop=${join(inner, 'shop.duckdb')} `)
})
