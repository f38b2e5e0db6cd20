/** A copy of a node's folder starts beside the original, with the same identity or a new one. */
import { appendFile, cp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { TestMesh, until, type NodeProcess } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let web: NodeProcess
let original: NodeProcess

function startDb(dataDirName: string) {
  const seeds = web.runtime!.tcpMultiaddrs.slice(0, 1)
  return mesh.start('db', { dataDirName, seeds, databaseArgs: [] })
}

async function startServing(dataDirName: string) {
  const node = await startDb(dataDirName)
  await node.ready()
  await mesh.untilAllSee([web, node])
  return node
}

async function stop(node: NodeProcess) {
  node.child.kill('SIGTERM')
  await node.exited
}

const query = (node: NodeProcess, sql: string) => node.rdbHere(['db:query', 'shop', sql, '--json'])
const insert = async (node: NodeProcess, id: number) =>
  expect(await query(node, `INSERT INTO orders VALUES (${id})`)).toMatchObject({ code: 0 })
const idsAt = async (node: NodeProcess) =>
  /ids:[\d,]*/.exec(
    (await query(node, "SELECT 'ids:' || string_agg(id, ',' ORDER BY id) AS text FROM orders"))
      .stdout,
  )?.[0]
const inClone = (name: string) => join(mesh.folder, 'clone', '.reedbase', name)

beforeEach(async () => {
  mesh = await TestMesh.create()
  web = await mesh.start('web', { databaseArgs: ['--role', 'application'] })
  await web.ready()
})
afterEach(() => mesh.stop())

/** The clone has row 1, and the original also has row 2. */
async function takeSnapshot() {
  original = await startServing('db')
  expect(await original.rdb(['db:create', 'shop'])).toMatchObject({ code: 0 })
  await query(original, 'CREATE TABLE orders AS SELECT 1 AS id')
  await stop(original)
  await cp(join(mesh.folder, 'db'), join(mesh.folder, 'clone'), { recursive: true })
  const settings = await readFile(inClone('reedbase.yaml'), 'utf8')
  await writeFile(inClone('reedbase.yaml'), settings.replace('/db/', '/clone/'))
  original = await startServing('db')
  await insert(web, 2)
}

it('a clone with the same identity ends, and stays out until the operator decides', async () => {
  await takeSnapshot()
  const clone = await startDb('clone')
  expect(await clone.exited).toMatchObject({ code: 2 })
  expect(await clone.log()).toMatch(/runs at 127\.0\.0\.1:\d+.*ERR_IDENTITY_IN_USE/)
  expect(await clone.log()).toContain(`delete ${inClone('identity.key')}`)
  expect(await web.log()).toContain('refused a second process with the identity of db')
  await insert(web, 3)
  expect(await idsAt(original)).toBe('ids:1,2,3')

  await stop(original)
  expect(await (await startDb('clone')).exited).toMatchObject({ code: 2 })
  await rm(inClone('identity-in-use.json'))
  await startServing('clone')
  expect(await idsAt(web)).toBe('ids:1')
})

it('a frozen process that was replaced ends when it wakes up', async () => {
  await takeSnapshot()
  original.child.kill('SIGSTOP')
  const restored = await startServing('clone')
  await insert(restored, 7)
  original.child.kill('SIGCONT')
  expect(await original.exited).toMatchObject({ code: 2 })
  expect(await idsAt(web)).toBe('ids:1,7')
})

describe('a clone with a new identity', () => {
  it('takes no writes, also while the original restarts, until it is promoted', async () => {
    await takeSnapshot()
    await rm(inClone('identity.key'))
    let clone = await startServing('clone')
    await until('the warning', async () =>
      (await clone.log()).includes('was already the primary of shop'),
    )
    expect((await clone.rdbHere(['status'])).stdout).toMatch(/Health: +bad: .*is not served/)
    await insert(clone, 3)
    expect(await idsAt(clone)).toBe('ids:1,2,3')
    expect((await clone.rdb(['db:promote', 'shop'])).stderr).toContain('is still the primary')

    await Promise.all([stop(original), stop(clone)])
    clone = await startServing('clone')
    const write = ['db:query', 'shop', 'INSERT INTO orders VALUES (0)', '--timeout', '1s']
    expect((await clone.rdb(write)).code).not.toBe(0)
    original = await startServing('db')
    await insert(web, 4)
    expect(await idsAt(original)).toBe('ids:1,2,3,4')

    await stop(original)
    expect(await clone.rdb(['db:promote', 'shop'])).toMatchObject({ code: 0 })
    await insert(web, 5)
    expect(await idsAt(web)).toBe('ids:1,5')
  })

  it('does not displace the original by having a history of its own', async () => {
    await takeSnapshot()
    await rm(inClone('identity.key'))
    await appendFile(inClone('reedbase.yaml'), '    keep: 1h\n')
    const clone = await startServing('clone')
    await until('the warning', async () => (await clone.log()).includes('was already the primary'))
    await insert(clone, 3)
    expect([await idsAt(original), await idsAt(web)]).toEqual(['ids:1,2,3', 'ids:1,2,3'])
  })

  it('takes over from a node that has served the very same file', async () => {
    await takeSnapshot()
    await rm(inClone('identity.key'))
    await cp(join(original.dataDir, 'reedbase.yaml'), inClone('reedbase.yaml'))
    await startServing('clone')
    await insert(web, 3)
    await stop(original)
    await until('the takeover', async () => (await idsAt(web)) === 'ids:1,2,3')
  })

  it('replaces a primary that has just crashed', async () => {
    await takeSnapshot()
    await rm(inClone('identity.key'))
    original.child.kill('SIGKILL')
    await startServing('clone')
    await insert(web, 5)
    expect(await idsAt(web)).toBe('ids:1,5')
  })
})
