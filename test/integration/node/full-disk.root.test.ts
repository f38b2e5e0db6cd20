/** A node's disk fills up while it pools PostgreSQL connections and follows a DuckDB primary. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const DISK_BYTES = 32 << 20
const canMount =
  spawnSync('unshare', ['-m', 'mount', '-t', 'tmpfs', 'tmpfs', tmpdir()]).status === 0

async function query(
  node: NodeProcess,
  database: string,
  sql: string,
  ...flags: string[]
): Promise<string> {
  const { code, stdout, stderr } = await node.rdb([
    'db:query',
    database,
    sql,
    '--format',
    'csv',
    ...flags,
  ])
  return code === 0 ? (stdout.split('\n')[1] ?? '') : stderr
}

it.skipIf(!canMount || postgresBin === null)(
  'answers and alerts on a full disk, and recovers',
  async () => {
    const server = await TestServer.create()
    onTestFinished(() => server.remove())
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const disk = join(mesh.folder, 'small', '.reedbase')
    await mkdir(disk, { recursive: true })
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=700`, 'tmpfs', disk])
    onTestFinished(() => void execFileSync('umount', ['--lazy', disk]))
    const primary = await mesh.start('primary', { databaseArgs: [] })
    const { tcpMultiaddrs: seeds } = await primary.ready()
    await primary.rdb(['db:create', 'shop'])
    await query(primary, 'shop', "CREATE TABLE t AS SELECT 'a' AS v")
    const small = await mesh.start('small', {
      seeds,
      args: ['--postgres-listen', '127.0.0.1:0', '--follow', 'shop'],
      databaseArgs: [
        '--db',
        `pooled=postgres://mesh@127.0.0.1:${server.port}/postgres?sslmode=disable`,
      ],
    })
    await small.ready()
    const count = (hints: string) =>
      query(small, 'shop', 'SELECT count(v) FROM t', '--route', hints)
    const alerts = () =>
      query(
        small,
        'reedbase',
        "SELECT count(*) > 0 FROM alerts WHERE rule = 'disk' AND state = 'firing'",
      )
    await expect.poll(() => count('local-only')).toBe('1')
    await small.rdb(['db:create', 'own'])

    await expect(writeFile(join(disk, 'filler'), Buffer.alloc(DISK_BYTES))).rejects.toThrow(
      'ENOSPC',
    )
    await query(primary, 'shop', 'INSERT INTO t SELECT md5(range::text) FROM range(50000)')
    await query(primary, 'shop', 'CHECKPOINT')
    expect(await count('consistency=strong')).toBe('50001')
    expect(await count('local-only,consistency=eventual')).toBe('1')
    expect(await query(small, 'own', 'CREATE TABLE u AS FROM range(50000)')).toMatch(/space|full/)
    const port = Number(
      (await until('the port', async () => (await small.status()).postgres)).split(':')[1],
    )
    const pool = new pg.Pool({ host: '127.0.0.1', port, user: 'app', database: 'pooled' })
    await pool.query('CREATE TABLE items (id int)')
    await Promise.all(
      Array.from({ length: 50 }, (_, id) => pool.query('INSERT INTO items VALUES ($1)', [id])),
    )
    await pool.end()
    expect(await server.sql('SELECT count(*) FROM items')).toBe('50')
    await expect.poll(alerts, { interval: 1_000, timeout: 90_000 }).toBe('true')

    await rm(join(disk, 'filler'))
    await expect.poll(() => count('local-only'), { interval: 500, timeout: 90_000 }).toBe('50001')
    await query(small, 'own', 'CREATE TABLE u AS FROM range(3)')
    expect(await query(small, 'own', 'SELECT count(*) FROM u')).toBe('3')
  },
)
