/** Lists, verifies and restores the archive of each release that has one. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Client, connect } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { type NodeProcess, runRdb, TestMesh } from '../support/processes/nodes.ts'
import { unpack } from './unpacked-folder.ts'

interface Archive {
  readonly version: string
  readonly states: number
  readonly table: string
  /** The table's rows and the sum of their amounts, at a time or in the newest state. */
  readonly moments: ReadonlyArray<readonly [at: string, rows: bigint, sum: string]>
}

const ARCHIVES: readonly Archive[] = [
  {
    version: '0.5.0',
    states: 6,
    table: 'orders',
    moments: [
      ['2026-12-31T04:05:59Z', 100n, '5050.00'],
      ['2026-12-31T04:06:24Z', 60n, '1830.00'],
      ['newest', 61n, '2000.00'],
    ],
  },
  {
    version: '0.6.0',
    states: 5,
    table: 'orders',
    moments: [
      ['2027-01-01T15:32:54Z', 100n, '5050.00'],
      ['2027-01-01T15:33:23Z', 60n, '1830.00'],
      ['newest', 61n, '2000.00'],
    ],
  },
  {
    version: '0.7.0',
    states: 7,
    table: 'orders',
    moments: [
      ['2027-01-04T01:56:39Z', 100n, '5050.00'],
      ['2027-01-04T01:57:13Z', 60n, '1830.00'],
      ['newest', 61n, '2000.00'],
    ],
  },
  {
    version: '0.8.0',
    states: 5,
    table: 'sales',
    moments: [
      ['2027-01-04T19:42:47Z', 100n, '5050.00'],
      ['2027-01-04T19:43:21Z', 60n, '1830.00'],
    ],
  },
  {
    version: '0.9.0',
    states: 5,
    table: 'sales',
    moments: [['2027-01-09T12:51:06Z', 100n, '5050.00']],
  },
]

let mesh: TestMesh
let node: NodeProcess
let client: Client
let restoredCount = 0

beforeAll(async () => {
  mesh = await TestMesh.create()
  for (const { version } of ARCHIVES) {
    await mkdir(join(mesh.folder, version))
    await unpack(version, 'archive.tgz', join(mesh.folder, version))
  }
  node = await mesh.start('reader', { databaseArgs: [] })
  await node.ready()
  client = await connect({ dataDir: node.dataDir })
})
afterAll(async () => {
  try {
    await client.close()
  } finally {
    await mesh.stop()
  }
})

const archiveOf = (version: string): string => join(mesh.folder, version, 'archive')

/** Restores a moment, and returns the rows of the query in it. */
async function rowsAt(version: string, at: string, sql: string): Promise<unknown[]> {
  const database = `restored${++restoredCount}`
  const file = join(mesh.folder, `${database}.duckdb`)
  const moment = at === 'newest' ? [] : ['--at', at]
  const restore = ['archive:restore', archiveOf(version), file, ...moment]
  expect(await runRdb(restore)).toMatchObject({ code: 0 })
  expect(await node.rdbHere(['db:register', database, file, '--no-save'])).toMatchObject({
    code: 0,
  })
  return await collect((await client.query(sql, { database })).rows())
}

describe.each(ARCHIVES)('the archive of $version', ({ version, states, table, moments }) => {
  it('lists and verifies its states', async () => {
    const { stdout } = await runRdb(['archive:list', archiveOf(version), '--json'])
    expect(JSON.parse(stdout)).toMatchObject([
      { database: 'shop', moments: Array.from({ length: states }, (_, at) => ({ state: at + 1 })) },
    ])
    expect(await runRdb(['archive:verify', archiveOf(version)])).toMatchObject({ code: 0 })
  })

  it.each(moments)('restores the moment %s', async (at, n, sum) => {
    const totals = `SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM ${table}`
    expect(await rowsAt(version, at, totals)).toEqual([{ n, sum }])
  })
})

it('restores the temporary table in the newest state of 0.6.0', async () => {
  const baskets = "SELECT schema_name FROM duckdb_tables() WHERE table_name = 'basket'"
  expect(await rowsAt('0.6.0', 'newest', baskets)).toHaveLength(1)
})
