/** One DuckDB file has one owner, whichever path leads to it. */
import { spawnSync } from 'node:child_process'
import { link, mkdir, rename, symlink, writeFile } from 'node:fs/promises'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { callControl } from '../../../src/base/control/control-client.ts'
import { checkStart } from '../../../src/node/check-start.ts'
import { parseNodeOptions } from '../../../src/node/config/options.ts'
import { collect } from '../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../support/copies.ts'
import { runRdb } from '../../support/processes/nodes.ts'
import { openEngine, prepareFile } from '../engines/duckdb/fixtures.ts'

const COUNT = 'SELECT count(*) FROM t'
const SAME_FILE = /is the same file as .*shop/
let mesh: CopyMesh
let shop: { readonly path: string; readonly role: 'primary' }

beforeEach(async () => {
  mesh = await CopyMesh.create()
  shop = { path: mesh.at('shop.duckdb'), role: 'primary' }
  await prepareFile(shop.path, ['CREATE TABLE t AS SELECT 1 AS n'])
})
afterEach(() => mesh.remove())

function run(node: string, request: { method: string } & Record<string, unknown>) {
  return collect(callControl({ dataDir: mesh.at(node) }, request))
}

function register(node: string, name: string, path: string, role: string) {
  return run(node, { method: 'database-register', name, entry: { path, role } })
}

/** Asks another process, since a lock never keeps out its own. */
function isLocked(path: string): boolean {
  const open = `require('@duckdb/node-api').DuckDBInstance.create(process.argv[1])`
  return /lock/i.test(spawnSync(process.execPath, ['-e', open, path]).stderr.toString())
}

it('refuses a second name by any path, unless both only read', async () => {
  await symlink(shop.path, mesh.at('soft.duckdb'))
  await link(shop.path, mesh.at('hard.duckdb'))
  await symlink(mesh.folder, mesh.at('folder'))
  const paths = ['shop.duckdb', 'soft.duckdb', 'hard.duckdb', 'folder/shop.duckdb']
  const node = await mesh.start('a', { databases: { shop } })
  for (const isOpen of [false, true]) {
    if (isOpen) await ask(node, 'shop', 'INSERT INTO t VALUES (2)')
    for (const path of paths)
      for (const role of ['primary', 'replica'])
        await expect(register('a', 'store', mesh.at(path), role)).rejects.toThrow(SAME_FILE)
  }
  expect(isLocked(shop.path)).toBe(true)
  await expect(mesh.start('b', { databases: { shop } })).rejects.toThrow(SAME_FILE)

  await run('a', { method: 'database-unregister', name: 'shop' })
  await register('a', 'shop', shop.path, 'replica')
  await register('a', 'store', mesh.at('hard.duckdb'), 'replica')
  expect([await ask(node, 'shop', COUNT), await ask(node, 'store', COUNT)]).toEqual(['2', '2'])
  await expect(register('a', 'third', shop.path, 'primary')).rejects.toThrow(SAME_FILE)
})

it('takes one of two names that are registered at once', async () => {
  await mesh.start('a', {})
  const outcomes = await Promise.allSettled(
    ['shop', 'store'].map((name) => register('a', name, shop.path, 'primary')),
  )
  expect(outcomes.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected'])
})

it('refuses a start, a restart and a change of the configuration with two names', async () => {
  const databases = { shop, store: shop.path }
  await expect(mesh.start('a', { databases })).rejects.toThrow(SAME_FILE)
  const options = parseNodeOptions({ dataDir: mesh.at('a'), databases }, '/')
  expect(await checkStart(options, { connects: false })).toMatchObject([
    { isRefusal: true, text: expect.stringMatching(SAME_FILE) as string },
  ])
  const offline = (name: string) =>
    runRdb(['db:register', name, shop.path, '--role', 'primary', '--data-dir', mesh.at('c')])
  expect(await offline('shop')).toMatchObject({ code: 0 })
  expect((await offline('store')).stderr).toMatch(SAME_FILE)
  // The failed start has let go of the file.
  await mesh.start('a', { databases: { shop } })
})

it.each([
  ['a symbolic link', symlink, true],
  ['a hard link', link, true],
  ['a hard link', link, false],
])('refuses a name whose path becomes %s to a served file', async (_what, makeLink, isOpen) => {
  const store = { path: mesh.at('store.duckdb'), role: 'primary' } as const
  await prepareFile(store.path, ['CREATE TABLE t (n INT)'])
  const node = await mesh.start('a', { databases: { shop, store } })
  if (isOpen) await ask(node, 'shop', COUNT)
  await ask(node, 'store', COUNT)
  await makeLink(shop.path, mesh.at('next'))
  await rename(mesh.at('next'), store.path)

  await expect(ask(node, 'store', 'INSERT INTO t VALUES (0)')).rejects.toThrow(SAME_FILE)
  await ask(node, 'shop', 'INSERT INTO t VALUES (2)')
  expect(await ask(node, 'shop', COUNT)).toBe('2')
  expect(isLocked(shop.path)).toBe(true)

  await prepareFile(mesh.at('next.duckdb'), ['CREATE TABLE t AS FROM range(7)'])
  await rename(mesh.at('next.duckdb'), store.path)
  await vi.waitFor(async () => expect(await ask(node, 'store', COUNT)).toBe('7'), 30_000)
})

it('refuses to write a hard link whose log lies under the other name', async () => {
  await link(shop.path, mesh.at('hard.duckdb'))
  await writeFile(`${shop.path}.wal`, 'commits')
  await expect(openEngine(mesh.at('hard.duckdb'), { role: 'primary' })).rejects.toThrow(
    /same file as .*shop.duckdb, whose log/,
  )
})

it('keeps its lock when a second engine of the process is refused', async () => {
  const engine = await openEngine(shop.path, { database: 'shop', role: 'primary' })
  await expect(openEngine(shop.path)).rejects.toThrow(SAME_FILE)
  expect(isLocked(shop.path)).toBe(true)
  await engine.close()
  await (await openEngine(shop.path)).close()
})

it('refuses a name for the files of a follower', async () => {
  await mesh.start('a', { databases: { shop } })
  const follower = await mesh.start('b', { databases: { shop: { follow: true } } })
  await untilLocal(follower, 'shop', COUNT, '1')
  const served = mesh.at('b/copies/shop/served/shop.duckdb')
  await expect(register('b', 'store', served, 'replica')).rejects.toThrow(SAME_FILE)
})

it('serves one folder of data files under two names', async () => {
  await mkdir(mesh.at('files'))
  await writeFile(mesh.at('files/t.csv'), 'n\n1\n')
  const files = { path: mesh.at('files'), role: 'primary' } as const
  const node = await mesh.start('a', { databases: { one: files, two: files } })
  expect([await ask(node, 'one', COUNT), await ask(node, 'two', COUNT)]).toEqual(['1', '1'])
})

it('exports neither onto a served file nor onto one of its logs', async () => {
  await mesh.start('a', { databases: { shop } })
  for (const ending of ['', '.wal', '.wal.checkpoint', '.wal.recovery', '.wal.owner'])
    await expect(
      run('a', { method: 'database-export', database: 'shop', path: shop.path + ending }),
    ).rejects.toMatchObject({ code: 'ERR_DATABASE_PATH' })
})
