/** Commands and the library name the real cause of a failure. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import { type NodeProcess, runRdb, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let node: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  node = await mesh.start('a')
  await node.ready()
})
afterAll(() => mesh.stop())

it('blames the key, and not the address, if a seed has a different key', async () => {
  const [seed = ''] = (await node.ready()).tcpMultiaddrs
  const rdb = (...args: string[]) => runRdb([...args, '--data-dir', join(mesh.folder, 'other')])
  await rdb('keys:generate')
  onTestFinished(async () => void (await rdb('stop')))
  const ports = ['--listen', '127.0.0.1:0', '--http-listen', 'off', '--postgres-listen', 'off']
  const { stderr } = await rdb('start', '--background', '--seed', seed, ...ports)
  expect(stderr).toMatch(/runs alone .* cluster key/)
  expect(stderr).not.toContain('Check the address')
  expect((await rdb('status')).stdout).toMatch(/alone: .* cluster key/)
})

it.each(['SELECT nothing', "SELECT if(i < 3000000, i, error('late')) FROM range(3000001) t(i)"])(
  'puts the calling function into the stack of the error of %s',
  async (sql) => {
    const client = await connect({ dataDir: node.dataDir })
    onTestFinished(() => client.close())
    async function countRows(): Promise<number> {
      let count = 0
      for await (const { rowCount } of await client.query(sql)) count += rowCount
      return count
    }
    await expect(countRows()).rejects.toMatchObject({
      code: 'ERR_SQL',
      stack: expect.stringMatching(/^MeshError: [^]*at async countRows/),
    })
  },
)

it('names the version of Node that the library needs, before any of its code runs', () => {
  const library = new URL('../../../dist/index.js', import.meta.url).href
  const program = `Object.defineProperty(process.versions, 'node', { value: '20.19.0' })
    delete Promise.withResolvers
    await import('${library}')`
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program])
  expect(String(stderr)).toContain('needs Node 22.12 or newer; this is Node 20.19.0')
})

it.runIf(spawnSync('prlimit', ['--version']).status === 0)(
  'says that a running node has no free file descriptor',
  async () => {
    const starved = await mesh.start('starved')
    const { pid } = await starved.ready()
    // A node without descriptors gives up its start. It creates this file when the start is over.
    await until('the end of the start', () => existsSync(join(starved.dataDir, 'node.log')))
    const limit = (files: string) => execFileSync('prlimit', [`--pid=${pid}`, `--nofile=${files}:`])
    limit('20')
    onTestFinished(() => void limit('1024'))
    const { stderr } = await starved.rdbHere(['status'])
    expect(stderr).toMatch(/runs, but has no free file descriptor: it may open 20 files/)
    expect(stderr).not.toContain('rdb start')
  },
)
