import { mkdir, readFile, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type {
  DuckDbEngine,
  DuckDbOptions,
} from '../../../../../src/engines/duckdb/duckdb-options.ts'
import type { TableNotice } from '../../../../../src/engines/file-tables.ts'
import { sqlString } from '../../../../../src/sql/quoting.ts'
import { collect } from '../../../../support/contracts/query-engine.ts'
import { openEngine } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

let folder: DataFolder
let engine: DuckDbEngine
let writer: DuckDBInstance
beforeAll(async () => {
  folder = await DataFolder.create()
  const accepted = ['t_parquet', 't_csv', 't_jsonl'].map((name) => [
    name,
    { accept: ['partition-differs'] },
  ])
  engine = await folder.serve({
    tables: Object.fromEntries(accepted) as DuckDbOptions['tables'] & {},
  })
  writer = await DuckDBInstance.create()
})
afterAll(async () => {
  writer.closeSync()
  await engine.close()
  await folder.remove()
})

/** Writes the rows of a query in the format that the name's ending gives. */
async function write(name: string, select: string, options = ''): Promise<void> {
  await mkdir(dirname(folder.at(name)), { recursive: true })
  const connection = await writer.connect()
  await connection.run(`COPY (${select}) TO ${sqlString(folder.at(name))} ${options}`)
  connection.closeSync()
}

async function notices(table: string): Promise<readonly TableNotice[]> {
  return (await engine.tables()).find(({ name }) => name === table)?.notices ?? []
}

describe.each(['parquet', 'csv', 'jsonl'])('partitions of %s files', (ending) => {
  it('are null without a value, are unescaped, and may differ in depth and keys', async () => {
    const paths = ['m=9/c=a%2Fb', 'm=12', 'm=__HIVE_DEFAULT_PARTITION__/c=x', 'm=', 'c=y', '.']
    for (const [n, path] of paths.entries())
      await write(`p_${ending}/${path}/0.${ending}`, `SELECT ${n} AS n`)
    expect(await rows(engine, `SELECT m, c FROM p_${ending} ORDER BY n`)).toEqual([
      [9n, 'a/b'],
      [12n, null],
      [null, 'x'],
      [null, null],
      [null, 'y'],
      [null, null],
    ])
    expect(await notices(`p_${ending}`)).toEqual([])
  })

  it('are one column with a stored one that agrees, and two columns otherwise', async () => {
    const table = `t_${ending}`
    await write(`${table}/y=1/0.${ending}`, 'SELECT 1::BIGINT AS y')
    await write(`${table}/y=/0.${ending}`, 'SELECT 5::BIGINT AS y')
    expect(await rows(engine, `FROM ${table} ORDER BY y`)).toEqual([[1n], [5n]])
    await write(`${table}/y=2/0.${ending}`, 'SELECT 3::BIGINT AS y')
    expect(await rows(engine, `SELECT y, y_in_file FROM ${table} ORDER BY y`)).toEqual([
      [1n, 1n],
      [2n, 3n],
      [null, 5n],
    ])
    expect(await notices(table)).toMatchObject([{ kind: 'partition-differs' }])
  })
})

it('doubts Parquet files of different types only where a value changes', async () => {
  await write('mixed/a.parquet', 'SELECT 9007199254740993 AS id, 1 AS n')
  await write('mixed/b.parquet', 'SELECT 1.5::DOUBLE AS id, 2::BIGINT AS n')
  expect(await rows(engine, 'SELECT max(n) FROM mixed')).toEqual([[2n]])
  await expect(rows(engine, 'FROM mixed')).rejects.toThrow('9007199254740993')
  expect(await notices('mixed')).toMatchObject([
    { kind: 'types-differ', column: 'id', file: 'mixed/a.parquet', isDoubt: true },
    { kind: 'types-differ', column: 'n', isDoubt: false },
  ])
})

it('reports decimals of more than 38 digits, at any depth', async () => {
  await write('wide.parquet', 'SELECT 1 AS id, {a: [9007199254740993::DECIMAL(38, 0)]} AS n')
  // DuckDB writes no such type, so the precision in the footer is changed from 38 to 39.
  const bytes = (await readFile(folder.at('wide.parquet'), 'latin1')).replaceAll(
    '\x15\x00\x15L',
    '\x15\x00\x15N',
  )
  await folder.put('wide.parquet', Buffer.from(bytes, 'latin1'))
  await rows(engine, 'FROM wide')
  expect(await notices('wide')).toMatchObject([
    { kind: 'rounded-numbers', column: 'n', isDoubt: false },
  ])
})

it('converts a few strings among JSON numbers, and refuses one among nested booleans', async () => {
  const lines = [
    '{"a":1,"b":[true],"c":"x"}',
    '{"a":2,"b":[false],"c":"y"}',
    '{"a":"3","b":["no"],"c":4}',
  ]
  await folder.put('strays.jsonl', `${lines.join('\n')}\n`)
  expect(await rows(engine, 'SELECT max(a), max(c) FROM strays')).toEqual([[3n, 'y']])
  await expect(rows(engine, 'SELECT b FROM strays')).rejects.toThrow('"no"')
})

describe('instants in a session in New York', () => {
  const noon = (type: string, more = ''): string =>
    `SELECT t, {n: 1, l: [t] ${more}} AS s, MAP {t: [t]} AS m FROM (SELECT '2024-01-01 12:00:00+00'::${type} AS t)`
  const INT96 = '(WRITE_TIMESTAMP_AS_INT96 true)'
  async function times(table: string, more = ''): Promise<unknown> {
    const sql = `SELECT DISTINCT unnest([t, s.l[1], map_keys(m)[1], map_values(m)[1][1] ${more}])::VARCHAR FROM ${table}`
    const { signal } = new AbortController()
    return (
      await collect(
        await engine.execute({ sql, parameters: [], signal, timeZone: 'America/New_York' }),
      )
    ).rows
  }

  it('stay the same in Parquet files of each kind', async () => {
    await write('spark/p=1/a.parquet', noon('TIMESTAMP'), INT96)
    expect(await times('spark')).toEqual([['2024-01-01 07:00:00-05']])
    await write('spark/p=2/b.parquet', noon('TIMESTAMPTZ', ', added: 2'))
    expect(await rows(engine, 'SELECT p, s.added FROM spark ORDER BY p')).toEqual([
      [1n, null],
      [2n, 2],
    ])
    expect((await notices('spark')).filter(({ isDoubt }) => isDoubt)).toEqual([])
    await write('spark/c.parquet', noon('TIMESTAMP_NS'))
    await expect(times('spark')).rejects.toThrow('changes the kind of values')
    expect((await notices('spark')).map(({ isDoubt }) => isDoubt)).toEqual([true, true, true])
  })

  it.each([
    ['timestamp', '2024-01-01 07:00:00-05'],
    ['timestamp_ntz', '2024-01-01 12:00:00'],
  ])('follow the Delta type %s', async (type, expected) => {
    const table = `d_${type}`
    const list = { type: 'array', elementType: type }
    const fields = [
      { name: 't', type },
      { name: 'p', type },
      { name: 's', type: { type: 'struct', fields: [{ name: 'L', type: list }] } },
      { name: 'm', type: { type: 'map', keyType: type, valueType: list } },
    ]
    await write(`${table}/0.parquet`, noon('TIMESTAMP'), INT96)
    await write(`${table}/1.parquet`, noon('TIMESTAMP_MS'))
    await write(`${table}/2.parquet`, noon('TIMESTAMPTZ'))
    const actions = [
      { protocol: { minReaderVersion: 1 } },
      { metaData: { schemaString: JSON.stringify({ fields }), partitionColumns: ['p'] } },
      ...['2024-01-01 12:00:00', '2024-01-01 12:00:00.000000', '2024-01-01T12:00:00Z'].map(
        (p, at) => ({ add: { path: `${at}.parquet`, partitionValues: { p } } }),
      ),
    ]
    await folder.put(
      `${table}/_delta_log/${'0'.repeat(20)}.json`,
      actions.map((action) => JSON.stringify(action)).join('\n'),
    )
    expect(await times(table, ', p')).toEqual([[expected]])
  })
})

describe('a Delta table', () => {
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'day', type: 'date' },
    { name: 'later', type: 'string' },
  ]
  const metaData = { schemaString: JSON.stringify({ fields }), partitionColumns: ['day'] }
  const start = [{ protocol: { minReaderVersion: 1 } }, { metaData }]
  const add = (path: string, day: string | null): object => ({
    add: { path, partitionValues: { day } },
  })
  const logName = (table: string, version: number, ending: string): string =>
    `${table}/_delta_log/${String(version).padStart(20, '0')}.${ending}`
  const commit = (table: string, version: number, actions: readonly object[]): Promise<void> =>
    folder.put(logName(table, version, 'json'), actions.map((a) => JSON.stringify(a)).join('\n'))

  it('has the files, partitions and columns of its newest commit, at any depth', async () => {
    await write('lake/sales/a b.parquet', 'SELECT 1 AS id')
    await write('lake/sales/c.parquet', 'SELECT 2 AS id')
    await commit('lake/sales', 0, start)
    expect(await rows(engine, 'FROM lake_sales')).toEqual([])
    await commit('lake/sales', 1, [add('a%20b.parquet', '2024-03-01')])
    const sql = 'SELECT id, day::VARCHAR, later FROM lake_sales'
    expect(await rows(engine, sql)).toEqual([[1n, '2024-03-01', null]])
    await commit('lake/sales', 2, [{ remove: { path: 'a%20b.parquet' } }, add('c.parquet', null)])
    expect(await rows(engine, sql)).toEqual([[2n, null, null]])
    const own = await openEngine(folder.at('lake/sales'), { tempDir: folder.root })
    expect(await rows(own, 'SELECT id FROM sales')).toEqual([[2n]])
    await own.close()
  })

  it('starts from a checkpoint when older commits are gone', async () => {
    for (const id of [1, 2, 3]) await write(`cp/${id}.parquet`, `SELECT ${id} AS id`)
    await write(
      logName('cp', 7, 'checkpoint.parquet'),
      `SELECT {minReaderVersion: 1} AS protocol UNION ALL BY NAME
       SELECT {schemaString: '${metaData.schemaString}', partitionColumns: ['day']} AS metaData
       UNION ALL BY NAME SELECT {path: '1.parquet', partitionValues: MAP {'day': NULL}} AS add`,
    )
    await commit('cp', 8, [add('3.parquet', null)])
    expect(await rows(engine, 'SELECT id FROM cp')).toEqual([[1n], [3n]])
    await rm(folder.at('cp/3.parquet'))
    await commit('cp', 9, [{ commitInfo: {} }])
    await expect(rows(engine, 'FROM cp')).rejects.toThrow('cp/3.parquet: the Delta log lists')
  })

  it.each([
    ['gap', 2, { commitInfo: {} }, 'version 1 is missing'],
    ['dv', 1, { add: { path: 'a', deletionVector: { pathOrInlineDv: 'x' } } }, 'deletion vectors'],
    [
      'mapped',
      1,
      { metaData: { ...metaData, configuration: { 'delta.columnMapping.mode': 'name' } } },
      'column mapping',
    ],
    ['future', 1, { protocol: { minReaderVersion: 3, readerFeatures: ['warp'] } }, 'feature warp'],
    ['remote', 1, add('s3://bucket/a.parquet', null), 'absolute paths'],
  ])('is refused by name: %s', async (table, version, action, reason) => {
    await commit(table, 0, start)
    await commit(table, version, [action])
    await expect(rows(engine, `FROM ${table}`)).rejects.toThrow(reason)
  })
})

it.each([
  ['Iceberg', 'metadata/v1.metadata.json'],
  ['Hudi', '.hoodie/hoodie.properties'],
  ['Paimon', 'schema/schema-0'],
  ['DuckLake', 'ducklake-01970b1c-1111-7222-8333-444455556666.parquet'],
])('refuses a table of %s by name', async (format, marker) => {
  await write(`${format}/data/0.parquet`, 'SELECT 1 AS id')
  await folder.put(`${format}/${marker}`, '{}')
  await expect(rows(engine, `FROM ${format}`)).rejects.toThrow(`in the ${format} format`)
})

it('names what it passes over, inside tables and beside them', async () => {
  const others = ['2024.txt', '_temporary/0/a.csv', 'README.md', '_SUCCESS', '.2023.csv.crc']
  for (const name of ['2023.csv', ...others]) await folder.put(`years/${name}`, 'n\n1\n')
  await folder.put('app.sqlite', 'SQLite format 3\0')
  expect((await notices('years')).map(({ file, isDoubt }) => [file, isDoubt])).toEqual([
    ['years/2024.txt', true],
    ['years/_temporary/', true],
    ['years/README.md', false],
  ])
  expect((await engine.tables())[0]?.passedOver).toMatchObject([{ file: 'app.sqlite' }])
  await expect(rows(engine, 'FROM app')).rejects.toMatchObject({
    nextStep: expect.stringContaining('app.sqlite is not read') as string,
  })
})
