/** Exports and backups have every commit, whichever of DuckDB's files holds it. */
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { callControl } from '../../../../src/base/control/control-client.ts'
import { collect } from '../../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { runRdb } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const COUNT = 'SELECT count(*) FROM t'
const ENDINGS = ['.wal', '.wal.checkpoint', '']
let mesh: CopyMesh
/** The rows of the file that was killed during a checkpoint. */
const KILLED_ROWS = '2'

function copyWithLogs(from: string, to: string): void {
  fs.mkdirSync(dirname(to), { recursive: true })
  for (const ending of ENDINGS) fs.copyFileSync(from + ending, to + ending)
}

/** Leaves what a kill does while a checkpoint runs, with commits in the second log. */
async function killDuringCheckpoint(path: string): Promise<void> {
  const live = mesh.at('live.duckdb')
  const instance = await DuckDBInstance.create(live)
  const [one, other] = [await instance.connect(), await instance.connect()]
  await one.run('CREATE TABLE t (n INT); CHECKPOINT; INSERT INTO t VALUES (0)')
  await one.run('SET GLOBAL debug_checkpoint_sleep_ms = 3000')
  // Only an insert that has begun before the checkpoint commits during it.
  await other.run('BEGIN; INSERT INTO t VALUES (1)')
  const logBytes = (): number => fs.statSync(`${live}.wal`).size
  const before = logBytes()
  const checkpoint = one.run('CHECKPOINT')
  await vi.waitUntil(() => logBytes() > before, { timeout: 30_000, interval: 5 })
  await other.run('COMMIT')
  copyWithLogs(live, path)
  await checkpoint
  for (const connection of [one, other]) connection.closeSync()
  instance.closeSync()
}

function exportAt(node: string, database: string, path: string) {
  return collect(
    callControl({ dataDir: mesh.at(node) }, { method: 'database-export', database, path }),
  )
}

/** Serves an export as a primary, writes to it, and returns its earlier number of rows. */
async function rowsOfExport(path: string): Promise<string> {
  expect(fs.statSync(path).mode & 0o777).toBe(0o600)
  expect(fs.globSync(`${path}.*`)).toEqual([])
  const node = await mesh.start('check', { databases: { saved: { path, role: 'primary' } } })
  const rows = await ask(node, 'saved', COUNT)
  await ask(node, 'saved', 'INSERT INTO t (n) VALUES (0)')
  await mesh.stop('check')
  fs.rmSync(mesh.at('check'), { recursive: true })
  return rows
}

async function rdb(dataDir: string, ...args: string[]): Promise<{ readonly stderr: string }> {
  const result = await runRdb([...args, '--data-dir', mesh.at(dataDir)], { cwd: mesh.folder })
  expect(result.code, result.stderr).toBe(0)
  return result
}

beforeAll(async () => {
  mesh = await CopyMesh.create()
  await killDuringCheckpoint(mesh.at('killed/shop.duckdb'))
})
afterAll(() => mesh.remove())

describe('an export', () => {
  it.each(['primary', 'replica'] as const)(
    'of a %s that was killed during a checkpoint has the commits of both logs',
    async (role) => {
      const path = mesh.at(role, 'shop.duckdb')
      copyWithLogs(mesh.at('killed/shop.duckdb'), path)
      await mesh.start(role, { databases: { shop: { path, role } } })
      await exportAt(role, 'shop', mesh.at(`${role}.duckdb`))
      await mesh.stop(role)
      expect(await rowsOfExport(mesh.at(`${role}.duckdb`))).toBe(KILLED_ROWS)
    },
  )

  it('at another node fails instead of leaving out the second log of a replica', async () => {
    const path = mesh.at('two-logs/shop.duckdb')
    copyWithLogs(mesh.at('killed/shop.duckdb'), path)
    await mesh.start('owner', { databases: { shop: path } })
    await mesh.start('other', {})
    await expect(exportAt('other', 'shop', mesh.at('none.duckdb'))).rejects.toThrow(
      '.wal.checkpoint',
    )
    for (const name of ['other', 'owner']) await mesh.stop(name)
  })

  it('has a change of the schema whose checkpoint an open transaction delays', async () => {
    const path = mesh.at('open.duckdb')
    await prepareFile(path, [
      'CREATE TABLE t (n INT, at_ TIMESTAMPTZ DEFAULT now())',
      'CREATE TABLE u AS SELECT 1 AS n',
    ])
    const node = await mesh.start('open', { databases: { shop: { path, role: 'primary' } } })
    await node.transaction('shop', async (open) => {
      await collect((await open.query('UPDATE u SET n = 2')).rows())
      await ask(node, 'shop', 'ALTER TABLE t ADD COLUMN m INT')
      await ask(node, 'shop', 'INSERT INTO t (n, m) VALUES (1, 1)')
      await exportAt('open', 'shop', mesh.at('open-export.duckdb'))
    })
    await mesh.stop('open')
    expect(await rowsOfExport(mesh.at('open-export.duckdb'))).toBe('1')
  })

  it('at any node has all that was acknowledged before it, while writes go on', async () => {
    const path = mesh.at('busy.duckdb')
    await prepareFile(path, ['CREATE TABLE t (n INT)'])
    const node = await mesh.start('busy', { databases: { shop: { path, role: 'primary' } } })
    await untilLocal(
      await mesh.start('near', { databases: { shop: { follow: true } } }),
      'shop',
      COUNT,
      '0',
    )
    await mesh.start('far', {})
    const writer = startWriter((sql) => ask(node, 'shop', sql))
    const least = new Map<string, number>()
    for (const name of ['busy', 'near', 'far']) {
      least.set(name, writer.rows())
      await exportAt(name, 'shop', mesh.at(`at-${name}.duckdb`))
    }
    await writer.stop()
    for (const name of least.keys()) await mesh.stop(name)
    for (const [name, rows] of least)
      expect(Number(await rowsOfExport(mesh.at(`at-${name}.duckdb`)))).toBeGreaterThanOrEqual(rows)
  })
})

/** Commits and checkpoints without a pause. */
function startWriter(run: (sql: string) => Promise<unknown>) {
  let rows = 0
  let isStopped = false
  const done = (async () => {
    while (!isStopped) {
      await run('INSERT INTO t VALUES (1)')
      if (++rows % 5 === 0) await run('CHECKPOINT').catch(() => 'refused while others write')
    }
  })()
  return { rows: () => rows, stop: () => ((isStopped = true), done) }
}

describe('a backup', () => {
  const flags = ['--listen', '127.0.0.1:0', '--http-listen', 'off', '--cpu-threshold', '100']
  const rowsAt = async (dataDir: string, database: string, sql = COUNT): Promise<number> => {
    const query = ['db:query', database, sql, '--format', 'csv', '--data-dir', mesh.at(dataDir)]
    const { stdout, stderr } = await runRdb(query)
    expect(stdout, stderr).toMatch(/\n\d+\n$/)
    return Number(stdout.split('\n')[1])
  }

  it('of a node that writes has all that was acknowledged before it', async () => {
    const node = await mesh.start('writing', {})
    await rdb('writing', 'db:create', 'shop')
    await ask(node, 'shop', 'CREATE TABLE t (n INT)')
    // A file that takes longer to copy than the time between two checkpoints.
    await ask(node, 'shop', 'CREATE TABLE large AS SELECT hash(i) AS h FROM range(8000000) r(i)')
    const writer = startWriter((sql) => ask(node, 'shop', sql))
    await expect.poll(writer.rows, { timeout: 30_000 }).toBeGreaterThan(10)
    const least = writer.rows()
    await rdb('writing', 'backup', 'writing.tar')
    await writer.stop()
    await mesh.stop('writing')
    expect(fs.globSync(mesh.at('{.,writing}/*.tmp*'))).toEqual([])

    await rdb('written', 'restore', 'writing.tar')
    const path = mesh.at('written/databases/shop.duckdb')
    const restored = await mesh.start('written', { databases: { shop: { path, role: 'primary' } } })
    expect(Number(await ask(restored, 'shop', COUNT))).toBeGreaterThanOrEqual(least)
    expect(await ask(restored, 'shop', 'SELECT count(*) FROM large WHERE h > 0 OR h = 0')).toBe(
      '8000000',
    )
    await mesh.stop('written')
  })

  it('of a killed node is served from another folder, by flags and registrations', async () => {
    copyWithLogs(mesh.at('killed/shop.duckdb'), mesh.at('old/own/stock.duckdb'))
    await rdb(
      'old',
      'start',
      '--background',
      ...flags,
      '--db',
      'stock=old/own/stock.duckdb,role=primary',
    )
    await rdb('old', 'db:create', 'shop')
    await rdb('old', 'db:query', 'shop', 'CREATE TABLE t AS FROM range(3)')
    await rdb('old', 'stop')
    copyWithLogs(mesh.at('killed/shop.duckdb'), mesh.at('old/own/stock.duckdb'))
    expect((await rdb('old', 'backup', 'old.tar')).stderr).toBe('')
    const before = fs.readFileSync(mesh.at('old/databases/shop.duckdb'))

    expect((await rdb('new', 'restore', 'old.tar')).stderr).toBe('')
    await rdb('new', 'db:measure:restart')
    try {
      expect(await rowsAt('new', 'stock')).toBe(Number(KILLED_ROWS))
      await rdb('new', 'db:query', 'shop', 'INSERT INTO t VALUES (4)')
      expect(await rowsAt('new', 'shop')).toBe(4)
    } finally {
      await rdb('new', 'stop')
    }
    expect(fs.readFileSync(mesh.at('old/databases/shop.duckdb')).equals(before)).toBe(true)
    expect(fs.existsSync(mesh.at('old/own/stock.duckdb.wal.checkpoint'))).toBe(true)

    const { stderr } = await rdb('old', 'backup', 'small.tar', '--no-databases')
    expect(stderr).toContain(mesh.at('old/databases/shop.duckdb'))
    expect(fs.statSync(mesh.at('small.tar')).size).toBeLessThan(before.length)
  })
})
