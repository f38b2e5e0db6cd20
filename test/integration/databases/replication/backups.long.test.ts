import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { callControl, callControlOnce } from '../../../../src/base/control/control-client.ts'
import type { MeshNode } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const COUNT = 'SELECT count(*) FROM t'

async function rowsIn(path: string): Promise<unknown> {
  const instance = await DuckDBInstance.create(path, { access_mode: 'READ_ONLY' })
  const connection = await instance.connect()
  const [[count] = []] = (await connection.runAndReadAll(COUNT)).getRows()
  connection.closeSync()
  instance.closeSync()
  return count
}

describe('backups', () => {
  let mesh: CopyMesh
  let source: MeshNode
  let follower: MeshNode
  const run = async (node: string, request: { method: string } & Record<string, unknown>) =>
    (await collect(callControl({ dataDir: mesh.at(node) }, request))).at(-1)
  const exportAt = (node: string, database: string, name: string) =>
    run(node, { method: 'database-export', database, path: mesh.at(name) })

  beforeAll(async () => {
    mesh = await CopyMesh.create()
    await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS FROM range(1000) AS r(n)'])
    await mkdir(mesh.at('shop'))
    await writeFile(mesh.at('shop', 't.csv'), 'n\n1\n2\n')
    await writeFile(mesh.at('shop', 'passwords.txt'), 'secret')
    source = await mesh.start('a', {
      databases: {
        sales: { path: mesh.at('sales.duckdb'), role: 'primary' },
        shop: mesh.at('shop'),
      },
    })
  })
  afterAll(() => mesh.remove())

  it('exports a running primary as one file, and overwrites none', async () => {
    await ask(source, 'sales', 'INSERT INTO t VALUES (1)')
    expect(await exportAt('a', 'sales', 'one.duckdb')).toMatchObject({ view: { from: 'a' } })
    expect(await rowsIn(mesh.at('one.duckdb'))).toBe(1001n)
    await expect(exportAt('a', 'sales', 'one.duckdb')).rejects.toThrow('exists already')
    expect((await readdir(mesh.folder)).filter((name) => name.startsWith('one'))).toHaveLength(1)
  })

  it('exports from a follower, with the last write', async () => {
    follower = await mesh.start('b', { databases: { sales: { follow: true, keep: '1h' } } })
    await untilLocal(follower, 'sales', COUNT, '1001')
    await ask(source, 'sales', 'INSERT INTO t VALUES (2)')
    expect(await exportAt('b', 'sales', 'two.duckdb')).toMatchObject({ view: { isCurrent: true } })
    expect(await rowsIn(mesh.at('two.duckdb'))).toBe(1002n)
    expect(existsSync(mesh.at('two.duckdb.wal'))).toBe(false)
  })

  it('exports the data files of a folder at another node, and not what else it holds', async () => {
    await exportAt('b', 'shop', 'shop-backup')
    expect(await readFile(mesh.at('shop-backup', 't.csv'), 'utf8')).toBe('n\n1\n2\n')
    expect(await readFile(mesh.at('shop-backup', 'passwords.txt'), 'utf8')).toBe('')
  })

  it('brings the state before a mistake back as a new database', async () => {
    const states = async () =>
      (await callControlOnce(
        { dataDir: mesh.at('b') },
        {
          method: 'database-states',
          database: 'sales',
        },
      )) as Array<{
        wallMs: number
      }>
    const sinceMs = Date.now()
    await ask(source, 'sales', 'INSERT INTO t VALUES (3)')
    await untilLocal(follower, 'sales', COUNT, '1003')
    await vi.waitFor(
      async () => expect((await states()).at(-1)?.wallMs).toBeGreaterThan(sinceMs),
      45_000,
    )
    const wallMs = Date.now()
    await ask(source, 'sales', 'DELETE FROM t')
    await untilLocal(follower, 'sales', COUNT, '0')
    await run('b', { method: 'database-recover', database: 'sales', name: 'before', wallMs })
    expect(await ask(follower, 'before', COUNT)).toBe('1003')
    await expect(
      run('b', { method: 'database-recover', database: 'sales', name: 'early', wallMs: 1 }),
    ).rejects.toThrow('no state of 1970')
  })

  it('exports without the space of a dropped table', async () => {
    for (const sql of [
      'CREATE TABLE staging AS SELECT hash(range) FROM range(1000000)',
      'CREATE OR REPLACE TABLE t AS SELECT hash(range) AS n FROM range(130000)',
      'DROP TABLE staging',
    ])
      await ask(source, 'sales', sql)
    const done = await exportAt('a', 'sales', 'small.duckdb')
    const { size, mode } = await stat(mesh.at('small.duckdb'))
    expect(size).toBeLessThan(3_000_000)
    expect(done).toMatchObject({ view: { bytes: size } })
    expect(mode & 0o777).toBe(0o600)
    expect(await rowsIn(mesh.at('small.duckdb'))).toBe(130000n)
  })
})
