/**
 * Runs the section "Loading data" of docs/guides/data-files.md. Imports enter at a node whose peer
 * is the primary.
 */
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../src/client/connect.ts'
import type { DatabaseView } from '../../src/databases/views.ts'
import { collect } from '../support/collect.ts'
import { guideBlocks } from '../support/processes/guide-shell.ts'
import {
  type CommandResult,
  type NodeProcess,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { row, workbook } from '../support/workbook.ts'
import { FakeProcess } from '../unit/cli/fake-context.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const lines = (await guideBlocks('docs/guides/data-files.md'))
  .filter(({ section }) => section === 'Loading data')
  .flatMap(({ script }) => script.trimEnd().split('\n'))

let mesh: TestMesh
let primary: NodeProcess
let entry: NodeProcess
const at = (name: string): string => join(mesh.folder, name)

function rdb(node: NodeProcess, line: string): Promise<CommandResult> {
  const words = [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(
    ([, quoted, plain]) => quoted ?? plain ?? '',
  )
  return node.rdb(words.slice(1), { cwd: mesh.folder })
}

async function rows(sql: string): Promise<unknown[][]> {
  const client = await connect({ dataDir: primary.dataDir })
  try {
    const result = await client.query(sql, { database: 'shop' })
    return (await collect(result.rows())).map((found) => Object.values(found))
  } finally {
    await client.close()
  }
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  await writeFile(at('orders.csv'), 'id,price,note\n1,2.50,first\n')
  await writeFile(at('may.csv'), 'note,ID,price\n1.50,2,3.25\n')
  await writeFile(at('june.csv'), 'note,ID,price\n1e3,3,4\n')
  await writeFile(at('export.csv'), 'day,zip\n02/03/2024,12345\n')
  const sheet = (name: string): Parameters<typeof workbook>[0][number] => ({
    name,
    rows: [row(1, ['sheet', 'n']), row(2, [name, 1])],
  })
  await writeFile(at('book.xlsx'), workbook([sheet('Stock'), sheet('Prices')]))
  primary = await mesh.start('primary', { databaseArgs: [] })
  const { tcpMultiaddrs } = await primary.ready()
  entry = await mesh.start('entry', { seeds: tcpMultiaddrs.slice(0, 1) })
  await entry.ready()
  await mesh.untilAllSee([primary, entry])
  for (const node of [primary, entry]) await node.drill(5, 5)
})
afterAll(() => mesh.stop())

describe('docs/guides/data-files.md: loading data', () => {
  it('its commands do what they are shown to do', async () => {
    const [create = '', ...others] = lines
    expect(await rdb(primary, create)).toMatchObject({ code: 0 })
    await until('the peer to know the database', async () => {
      const views = await entry.ask<DatabaseView[]>({ method: 'databases' })
      return views.some(({ name }) => name === 'shop')
    })
    for (const line of others) expect(await rdb(entry, line), line).toMatchObject({ code: 0 })
    expect(await rows('SELECT id::INT, price::DOUBLE, note FROM orders')).toEqual([
      [1, 2.5, 'first'],
      [2, 3.25, '1.50'],
      [3, 4, '1e3'],
    ])
    expect(await rows('SELECT sheet FROM prices')).toEqual([['Prices']])
    expect(await rows('FROM export')).toEqual([['2024-03-02', '12345']])
  })

  it('db:create takes no name and no file that exists', async () => {
    await writeFile(at('taken.duckdb'), 'mine')
    const [name, file] = await Promise.all([
      rdb(entry, 'rdb db:create shop'),
      rdb(primary, 'rdb db:create other taken.duckdb'),
    ])
    expect(name.stderr).toContain('the mesh has a database shop already, on primary')
    expect(existsSync(join(entry.dataDir, 'databases'))).toBe(false)
    expect(file.stderr).toContain('exists already')
    expect(await readFile(at('taken.duckdb'), 'utf8')).toBe('mine')
    expect((await readdir(mesh.folder)).filter((one) => one.includes('taken'))).toHaveLength(1)
  })

  it('db:convert enforces the foreign keys that an older file only records', async () => {
    const onFile = async (sql: string): Promise<void> => {
      const instance = await DuckDBInstance.create(at('old.duckdb'), {
        storage_compatibility_version: 'v1.5.0',
      })
      const connection = await instance.connect()
      await connection.run(sql).finally(() => {
        connection.closeSync()
        instance.closeSync()
      })
    }
    const convert = (): ReturnType<FakeProcess['run']> =>
      new FakeProcess().run('db:convert', at('old.duckdb'))
    const table = { schema: 'main', name: 'teams' }
    const reference = { table, columns: ['id'], onDelete: 'c', onUpdate: 'a', keptBy: 'nothing' }
    const constraints = [{ name: 'of_team', kind: 'f', columns: ['team'], reference }]
    const record = { postgres: { comment: null, columns: [], constraints, indexes: [] } }
    await onFile(`CREATE TABLE teams (id int PRIMARY KEY); CREATE TABLE players AS SELECT 1 AS team;
      COMMENT ON TABLE players IS '${JSON.stringify(record)}'`)
    expect((await convert()).stderr).toContain('Key (team)=(1)')
    await onFile('INSERT INTO teams VALUES (1)')
    expect((await convert()).stdout).toContain('1 foreign key')
    await expect(onFile('INSERT INTO players VALUES (2)')).rejects.toThrow('"of_team"')
  })

  it('a partitioned folder of Parquet files arrives with every value as it is', async () => {
    const values = String.raw`SELECT 1234567890123456789012345678.0123456789::DECIMAL(38,10) AS amount,
      '2024-01-02 03:04:05.123456789'::TIMESTAMP_NS AS moment, '\x00\x5C\xFF'::BLOB AS bytes,
      0.1::DOUBLE + 0.2 AS share, ['NULL', NULL, ' a,''b\'] AS words,
      {'a b': MAP {'k=': [1.5::FLOAT]}, 'c': ''} AS nested, NULL::UUID AS nothing`
    await mkdir(at('lake/part=x'), { recursive: true })
    const instance = await DuckDBInstance.create()
    const alone = await instance.connect()
    await alone.run(`COPY (${values}) TO '${at('lake/part=x/0.parquet')}'`)
    alone.closeSync()
    instance.closeSync()
    const { stdout } = await rdb(entry, 'rdb db:import shop lake --json')
    expect(JSON.parse(stdout)).toMatchObject({ table: 'lake', rows: 1, warnings: [] })
    expect(await rows('FROM lake')).toEqual(await rows(`${values}, 'x' AS part`))
  })

  it('a value that would be rounded undoes the batches before it', async () => {
    await rows('CREATE TABLE cents (amount DECIMAL(9,2))')
    await writeFile(at('cents.csv'), `amount\n${'19.99\n'.repeat(20_000)}0.1255\n`)
    const { code, stderr } = await rdb(entry, 'rdb db:import shop cents.csv --append')
    expect(stderr).toContain('row 20001: the value "0.1255" of column amount')
    expect(code).not.toBe(0)
    expect(await rows('FROM cents')).toEqual([])
  })

  it('a doubt fails the import, unless it is accepted', async () => {
    await mkdir(at('parts'))
    await writeFile(at('parts/1.csv'), 'n\n1\n')
    await writeFile(at('parts/2.csv.bz2'), 'BZh')
    const [accepted, refused] = await Promise.all([
      rdb(entry, 'rdb db:import shop parts --accept passed-over'),
      rdb(entry, 'rdb db:import shop parts --table doubtful'),
    ])
    expect([accepted.code, refused.code]).toEqual([0, 1])
    expect(refused.stderr).toMatch(/2\.csv\.bz2.*Nothing was written/s)
    expect(refused.stderr).toContain('Each setting is a flag of rdb db:import')
    expect(await rows("FROM duckdb_tables() WHERE table_name = 'doubtful'")).toEqual([])
  })

  it('a total is no row, in a new table and when it is appended', async () => {
    await writeFile(at('sales.csv'), 'region,n\nnorth,120\nTotal,203\nsouth,83\n')
    for (const flags of ['', ' --append']) await rdb(entry, `rdb db:import shop sales.csv${flags}`)
    expect(await rows('SELECT sum(n)::INT FROM sales')).toEqual([[406]])
  })

  it('an import ends with its notices, also with --strict', async () => {
    await writeFile(at('marks.csv'), 'name,n\nAnn,NA\nBo,2\n')
    const { code, stderr } = await rdb(entry, 'rdb db:import shop marks.csv --strict')
    expect(stderr).toMatch(/^notice: marks: Column n has null where the file has "NA"/)
    expect(code).toBe(0)
  })

  it('a table that exists and a database of files are refused', async () => {
    const [exists, files] = await Promise.all([
      rdb(entry, 'rdb db:import shop orders.csv'),
      rdb(entry, 'rdb db:import numbers orders.csv'),
    ])
    expect(exists.stderr).toContain('shop has a table orders already')
    expect(files.stderr).toContain('ERR_READ_ONLY')
  })
})
