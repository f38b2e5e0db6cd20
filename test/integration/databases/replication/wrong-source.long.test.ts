/** A source whose data do not come from the follower's never overwrites it by itself. */
import { copyFile, mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { callControl } from '../../../../src/base/control/control-client.ts'
import type { MeshNode } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { ask, askLocal, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const READ = 'SELECT n FROM t'

let mesh: CopyMesh
let source: MeshNode
let follower: MeshNode

async function startSource(): Promise<void> {
  source = await mesh.start('a', {
    databases: { sales: { path: mesh.at('sales.duckdb'), role: 'primary' }, shop: mesh.at('shop') },
  })
}

async function expectKept(database: string, problem: string, n: string): Promise<void> {
  await vi.waitFor(() => expect(JSON.stringify(follower.status())).toContain(problem), {
    timeout: 45_000,
  })
  expect(await askLocal(follower, database, READ)).toBe(n)
}

beforeAll(async () => {
  mesh = await CopyMesh.create()
  await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS SELECT 1 AS n'])
  await copyFile(mesh.at('sales.duckdb'), mesh.at('backup.duckdb'))
  await mkdir(mesh.at('shop'))
  await writeFile(mesh.at('shop', 't.csv'), 'n\n7\n')
  await startSource()
  follower = await mesh.start('b', {
    databases: { sales: { follow: true }, shop: { follow: true } },
  })
})
afterAll(() => mesh.remove())

it('keeps the files of a disk that is unmounted, and goes on when it is back', async () => {
  await untilLocal(follower, 'shop', READ, '7')
  await rename(mesh.at('shop'), mesh.at('disk'))
  await mkdir(mesh.at('shop'))
  await expectKept('shop', 'has no data files any more', '7')
  expect(await ask(follower, 'shop', READ)).toBe('7')
  await writeFile(mesh.at('disk', 't.csv'), 'n\n8\n')
  await rename(mesh.at('disk'), mesh.at('shop'))
  await untilLocal(follower, 'shop', READ, '8')
})

it('keeps the writes that a restored source lacks, even when that has overtaken it', async () => {
  await ask(source, 'sales', 'UPDATE t SET n = 2')
  await untilLocal(follower, 'sales', READ, '2')
  await mesh.stop('a')
  await copyFile(mesh.at('backup.duckdb'), mesh.at('sales.duckdb'))
  await startSource()
  for (const sql of ['UPDATE t SET n = 3', 'CHECKPOINT', 'UPDATE t SET n = 4', 'CHECKPOINT'])
    await ask(source, 'sales', sql)
  await expectKept('sales', 'has gone back', '2')
  await ask(follower, 'sales', 'UPDATE t SET n = 5')
  expect(await ask(follower, 'sales', READ)).toBe('5')
  await follower.follow('sales', { reset: true })
  await untilLocal(follower, 'sales', READ, '5')
})

it('keeps its data from another database of that name', async () => {
  await mesh.stop('a')
  await rm(mesh.at('a', 'copies'), { recursive: true })
  await copyFile(mesh.at('backup.duckdb'), mesh.at('sales.duckdb'))
  await startSource()
  await expectKept('sales', 'sales at a is another database', '5')
  await follower.follow('sales', { reset: true })
  await untilLocal(follower, 'sales', READ, '1')
  await ask(follower, 'sales', 'UPDATE t SET n = 6')
  await untilLocal(follower, 'sales', READ, '6')
})

it('keeps the writes that came after the export from which its source is restored', async () => {
  const request = { method: 'database-export', database: 'sales', path: mesh.at('export.duckdb') }
  await collect(callControl({ dataDir: mesh.at('a') }, request))
  await ask(source, 'sales', 'UPDATE t SET n = 7')
  await untilLocal(follower, 'sales', READ, '7')
  await mesh.stop('a')
  await copyFile(mesh.at('export.duckdb'), mesh.at('sales.duckdb'))
  await startSource()
  // Without a log at that moment, the export is a true copy of the file.
  await expectKept('sales', 'so this copy keeps what it has', '7')
  await follower.follow('sales', { reset: true })
  await untilLocal(follower, 'sales', READ, '6')
})

it('is told when the history of its source is damaged, which is served all the same', async () => {
  await mesh.stop('a')
  await writeFile(mesh.at('a', 'copies', 'sales', 'source.json'), '{"ident')
  await startSource()
  await ask(source, 'sales', 'UPDATE t SET n = 8')
  await expectKept('sales', 'sales at a is another database', '6')
  await follower.follow('sales', { reset: true })
  await untilLocal(follower, 'sales', READ, '8')
})
