/**
 * Databases, thresholds and the interval that change while nodes run, and nodes that run in the
 * background, with real processes.
 */
import { once } from 'node:events'
import { mkdir, readFile, stat, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { Client } from '../../../src/client/types.ts'
import type { MeasurementView } from '../../../src/node/databases/views.ts'
import type { DatabaseView, NodesView } from '../../../src/databases/views.ts'
import {
  type CommandResult,
  type NodeProcess,
  type RuntimeFile,
  runRdb,
  startRdb,
  TestMesh,
  until,
} from '../../support/processes/nodes.ts'

let mesh: TestMesh
/** A node that runs in the foreground. */
let other: NodeProcess
/** Data folder of the node that runs in the background. */
let dataDir = ''
let client: Client
/** A start whose HTTP port is taken, which runs beside the other tests. */
let portless: Promise<CommandResult>
let taken: Server
const flags = ['--listen', '127.0.0.1:0', '--http-listen', 'off', '--name', 'back1']
const rdb = (...args: string[]): Promise<CommandResult> => runRdb([...args, '--data-dir', dataDir])
const configuration = (): Promise<string> => readFile(join(dataDir, 'reedbase.yaml'), 'utf8')
const runtime = async (): Promise<RuntimeFile> =>
  JSON.parse(await readFile(join(dataDir, 'node.json'), 'utf8')) as RuntimeFile
const servedBy = async (node: NodeProcess, name: string): Promise<string[]> =>
  (await node.ask<DatabaseView[]>({ method: 'databases' }))
    .find((database) => database.name === name)
    ?.copies.map((copy) => copy.node) ?? []
const isAlive = (pid: number): boolean => {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  dataDir = join(mesh.folder, 'back1', '.reedbase')
  for (const name of ['users', 'orders']) {
    await mkdir(join(mesh.folder, name))
    await writeFile(join(mesh.folder, name, 'items.csv'), 'id\n1\n2\n3\n')
  }
  taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  portless = runRdb([
    'db:measure:start',
    'users',
    '--db',
    `users=${join(mesh.folder, 'users')}`,
    '--data-dir',
    join(mesh.folder, 'portless'),
    '--',
    '--listen',
    '127.0.0.1:0',
    '--http-listen',
    `127.0.0.1:${(taken.address() as AddressInfo).port}`,
  ])
  other = await mesh.start('front1', { key: 'none', args: ['--http-listen', 'off'] })
  const { tcpMultiaddrs } = await other.ready()
  flags.push('--seed', tcpMultiaddrs[0] ?? '')
})
afterAll(async () => {
  taken.close()
  await client.close()
  const last = await runtime().catch(() => null)
  if (last !== null && isAlive(last.pid)) process.kill(last.pid, 'SIGKILL')
  await mesh.stop()
})

describe('a node in the background', () => {
  it('is reported with its process and log, and outlives the command', async () => {
    const { code, stdout, stderr } = await runRdb([
      'db:measure:start',
      'users',
      '--db',
      `users=${join(mesh.folder, 'users')}`,
      '--data-dir',
      dataDir,
      '--',
      ...flags,
    ])
    expect([code, stderr]).toEqual([0, ''])
    const { pid } = await runtime()
    expect(stdout).toMatch(
      new RegExp(
        `^The node was started\\.\nNode: +back1, up .*\nPID: +${pid}\nDatabase: +users\nInterval: +30s, \\d peers?\nThresholds: CPU 80%, memory 90%, latency 200ms\nLast check: .*\nLog file: +${dataDir}/node\\.log\n$`,
      ),
    )
    // It leads a session of its own, so that it does not end with the terminal.
    expect(String(execFileSync('ps', ['-o', 'stat=', '-p', String(pid)]))).toContain('s')
    expect((await stat(join(dataDir, 'node.log'))).mode & 0o777).toBe(0o600)
    expect(await rdb('db:measure:start', 'users')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^A node is already running\./) as string,
    })
    expect((await runtime()).pid).toBe(pid)
    client = await connect({ dataDir })
  })

  it('is started once when two commands start it at the same time', async () => {
    const [folder, users] = [join(mesh.folder, 'twice'), join(mesh.folder, 'users')]
    const start = (): Promise<CommandResult> =>
      runRdb([
        'db:measure:start',
        'users',
        '--db',
        `users=${users}`,
        '--data-dir',
        folder,
        '--',
        '--listen',
        '127.0.0.1:0',
        '--http-listen',
        'off',
      ])
    const results = await Promise.all([start(), start()])
    const file = await readFile(join(folder, 'reedbase.yaml'), 'utf8')
    const stopped = await runRdb(['db:measure:stop', '--data-dir', folder])
    expect([
      results.map(({ code }) => code),
      results.map(({ stdout }) => stdout.split('\n')[0]).sort(),
    ]).toEqual([
      [0, 0],
      ['A node is already running.', 'The node was started.'],
    ])
    expect([file, stopped.code]).toEqual([`databases:\n  users: ${users}\n`, 0])
  })
})

describe('a background node whose HTTP port is taken', () => {
  it('is reported as failed with its reason alone, and leaves no configuration file', async () => {
    const { code, stdout, stderr } = await portless
    expect([code, stdout]).toEqual([3, ''])
    expect(stderr).toMatch(
      /^error: the node did not start: [^{\n]*\(ERR_PORT_BUSY\) \(ERR_START_FAILED\)\nnext: /,
    )
    await expect(stat(join(mesh.folder, 'portless/reedbase.yaml'))).rejects.toMatchObject({
      code: 'ENOENT',
    })
  })
})

describe('a running node', () => {
  it('takes new thresholds, strategy and interval, and saves them', async () => {
    expect(
      await rdb(
        'db:routing:config',
        'users',
        '--cpu-threshold',
        '85',
        '--strategy',
        'adaptive',
        '--interval',
        '60',
      ),
    ).toMatchObject({ code: 0, stderr: '' })
    expect(await configuration()).toBe(
      `databases:\n  users:\n    path: ${join(mesh.folder, 'users')}\n    cpuThreshold: 85\n    strategy: adaptive\npingInterval: 1m\n`,
    )
    expect(
      (await callControlOnce({ dataDir }, { method: 'nodes', database: 'users' })) as NodesView,
    ).toMatchObject({ pingIntervalMs: 60_000, thresholds: { cpuPercent: 85, memoryPercent: 90 } })
  })

  it('adds a database that all nodes can query', async () => {
    expect(await rdb('db:register', 'orders', join(mesh.folder, 'orders'))).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('back1 serves orders (read-only, duckdb)') as string,
    })
    await until('front1 to know of orders', async () =>
      (await servedBy(other, 'orders')).includes('back1'),
    )
    expect(
      await other.rdb(['db:query', 'orders', 'SELECT count(*) AS n FROM items', '--format', 'csv']),
    ).toMatchObject({ code: 0, stdout: 'n\n3\n' })
    expect(await rdb('db:register', 'broken', join(mesh.folder, 'missing'))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('ERR_DATABASE_PATH') as string,
    })
    expect(await configuration()).toContain(`  orders: ${join(mesh.folder, 'orders')}\n`)
    expect(await configuration()).not.toContain('broken')
  })

  it('lets running queries end before it removes a database', async () => {
    const result = await client.query('SELECT range AS n FROM range(3000000)', {
      database: 'orders',
    })
    const batches = result[Symbol.asyncIterator]()
    await batches.next()
    const leaving = startRdb(['db:unregister', 'orders', '--data-dir', dataDir])
    await until('the query to be waited for', () =>
      leaving.stderrSoFar().includes('for 1 running query'),
    )
    await until('front1 to know', async () => (await servedBy(other, 'orders')).length === 0)
    await expect(client.query('SELECT 1', { database: 'orders' })).rejects.toMatchObject({
      code: 'ERR_DATABASE_UNKNOWN',
    })
    let ended = false
    while (!ended) ended = (await batches.next()).done === true
    expect(await leaving.ended).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^back1 stopped serving orders\. No other node serves it\.\nRemoved from /,
      ) as string,
    })
    expect(await configuration()).not.toContain('orders')
  })

  it('refuses to remove a database with an open transaction', async () => {
    const { DuckDBInstance } = await import('@duckdb/node-api')
    const made = await DuckDBInstance.create(join(mesh.folder, 'ledger.duckdb'))
    made.closeSync()
    expect(
      await rdb('db:register', 'ledger', join(mesh.folder, 'ledger.duckdb'), '--role', 'primary'),
    ).toMatchObject({ code: 0, stderr: '' })
    await client.transaction('ledger', async (transaction) => {
      await transaction.query('CREATE TABLE entries (id INTEGER)')
      expect(await rdb('db:unregister', 'ledger')).toMatchObject({
        code: 2,
        stderr: expect.stringContaining(
          '1 transaction is open on ledger (ERR_DATABASE_IN_USE)',
        ) as string,
      })
    })
    expect(await rdb('db:unregister', 'ledger')).toMatchObject({ code: 0 })
  })
})

describe('rdb db:measure', () => {
  it('restarts the node with its flags and saved changes', async () => {
    const { pid: before } = await runtime()
    expect(await rdb('db:measure:restart', 'users')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^Stopping back1… stopped\.\nThe node was restarted\.\n/,
      ) as string,
    })
    const { pid } = await runtime()
    expect(pid).not.toBe(before)
    expect(
      (await callControlOnce(
        { dataDir },
        { method: 'measurement', database: 'users' },
      )) as MeasurementView,
    ).toMatchObject({
      pid,
      node: 'back1',
      pingIntervalMs: 60_000,
      thresholds: { cpuPercent: 85 },
      log: join(dataDir, 'node.log'),
    })
    await until('front1 to see it again', async () =>
      (await servedBy(other, 'users')).includes('back1'),
    )
  })

  it('stops the node, and reports that none is running', async () => {
    const { pid } = await runtime()
    expect(await rdb('db:measure:stop')).toEqual({
      code: 0,
      stderr: '',
      stdout: 'Stopping back1… stopped.\n',
    })
    await until('its process to end', () => !isAlive(pid))
    expect(await rdb('db:measure:status')).toEqual({
      code: 3,
      stderr: '',
      stdout: `No node is running on ${dataDir}.\n`,
    })
  })
})
