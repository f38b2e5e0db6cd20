/** Cells of files on their way into the columns of an existing table. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../src/engines/file-tables.ts'
import { type LoadingNode, startLoadingNode } from '../../support/processes/loading-node.ts'
import { postgresBin } from '../../support/processes/postgres.ts'
import { row, workbook } from '../../support/workbook.ts'

let node: LoadingNode
beforeAll(async () => {
  node = await startLoadingNode()
})
afterAll(() => node.stop())

const UUID = 'ABABABAB-ABAB-ABAB-ABAB-ABABABABABAB'
const WRITERS = {
  csv: (cells: string[]) => `id,v\n${cells.map((cell) => `1,"${cell}"\n`).join('')}`,
  jsonl: (cells: string[]) => cells.map((cell) => `{"id":1,"v":${cell}}\n`).join(''),
  xlsx: (cells: string[]) =>
    workbook([
      {
        name: 'S',
        rows: [row(1, ['id', 'v']), ...cells.map((cell, at) => row(at + 2, [1, cell]))],
      },
    ]),
}
type Case = [
  ending: keyof typeof WRITERS,
  cells: string,
  type: string,
  expected: string,
  settings?: TableSettings,
]

const stored = async (): Promise<string> => (await node.run('SELECT v::VARCHAR FROM t')).join('|')

/** Returns the stored values, and then the kinds of the warnings and notices. */
async function append([ending, cells, type, , settings]: Case): Promise<string> {
  const path = join(node.folder, `t.${ending}`)
  await writeFile(path, WRITERS[ending](cells.split('|')))
  await node.run(`CREATE OR REPLACE TABLE t (id INTEGER, v ${type})`)
  const { warnings, notices } = await node.import(path, 't', settings)
  return [await stored(), ...[...warnings, ...notices].map(({ kind }) => kind)].join('; ')
}

it('stores quantities as numbers', async () => {
  const path = join(node.folder, 'films.csv')
  await writeFile(path, WRITERS.csv(['99 min', '142 min', '8 min']))
  await node.import(path, 'films')
  expect(await node.run('SELECT max(v)::VARCHAR FROM films')).toEqual([['142']])
})

it.each([
  ['id,v\n1,99\n2,142\n3,oops\n', 'stray-text'],
  ['weight,length\nkg,cm\n12,30\n7,41\n19,8\n4,55\n', 'line-of-units'],
  ['id,name,n\n1,Ann,10\n2,Berg, Bo,20\n3,Cy,30\n', 'line-too-long'],
])('stores nothing of %j', async (text, kind) => {
  const path = join(node.folder, 'odd.csv')
  await writeFile(path, text)
  await expect(node.import(path, 'odd')).rejects.toMatchObject({ details: { kind } })
  expect(await node.run("FROM duckdb_tables() WHERE table_name = 'odd'")).toEqual([])
})

it('appends an empty JSON Lines file', async () => {
  const path = join(node.folder, 'none.jsonl')
  await writeFile(path, '')
  await node.run('CREATE TABLE none (id INTEGER)')
  expect(await node.import(path, 'none')).toMatchObject({ rows: 0 })
})

describe('an import into an existing column', () => {
  it.each<Case>([
    ['csv', '01/02/24', 'DATE', '2024-02-01', { dateFormat: '%d/%m/%y' }],
    ['csv', '20240201', 'DATE', '2024-02-01', { dateFormat: '%Y%m%d' }],
    ['csv', '007|NA', 'INTEGER', '7|; missing-marks; converted'],
    ['csv', 'NA|NA', 'DATE', '|; missing-marks'],
    ['csv', 'yes|yes', 'BOOLEAN', 'true|true'],
    ['csv', 'yes|no', "ENUM('yes', 'no')", 'yes|no'],
    ['csv', '1.50|2', 'JSON', '1.50|2'],
    ['csv', '2024-01-02 10:00:00+02', 'TIMESTAMP', '2024-01-02 08:00:00; converted'],
    ['jsonl', '"31.12.2024"|"NA"', 'VARCHAR', '31.12.2024|NA'],
    ['jsonl', '1.50|2|1e3', 'VARCHAR', '1.50|2|1e3'],
    ['jsonl', '["31.12.2024"]', 'VARCHAR[]', '[31.12.2024]'],
    ['jsonl', '{"a":"31.12.2024"}|{"v":1.50}', 'JSON', '{"a":"31.12.2024"}|{"v":1.50}'],
    ['jsonl', '{"a":"31.12.2024","n":1}', 'VARCHAR', '{"a":"31.12.2024","n":1}'],
    ['jsonl', '"7"|"31.12.2024"|"[x]"|1.50|"[1]"', 'JSON', '"7"|"31.12.2024"|"[x]"|1.50|[1]'],
    ['jsonl', `"${UUID}"`, 'VARCHAR', UUID],
    ['jsonl', '["7",{"a":1},null]', 'JSON[]', '["7", {"a":1}, NULL]'],
    ['jsonl', '[1.50,1e3,null]|[]|null', 'VARCHAR[]', '[1.50, 1e3, NULL]|[]|'],
    ['jsonl', '[1.50,"NA",true,[2.0]]', 'VARCHAR[]', "[1.50, NA, true, '[2.0]']"],
    ['jsonl', '"[a, 1.50]"', 'VARCHAR[]', '[a, 1.50]'],
    ['jsonl', '["2024-01-02T10:00:00+02:00"]', 'VARCHAR[]', "['2024-01-02T10:00:00+02:00']"],
    ['jsonl', '{"a":1.50}', 'STRUCT(a VARCHAR)', "{'a': 1.5}; converted"],
    ['jsonl', '{"a":1.50,"b":"x"}', 'STRUCT(a FLOAT, b VARCHAR)', "{'a': 1.5, 'b': x}"],
    ['jsonl', '["2024-01-02 10:00:00+02"]', 'TIMESTAMP[]', "['2024-01-02 08:00:00']; converted"],
    ['jsonl', '["2024-01-02 10:00:00"]', 'TIMESTAMPTZ[]', "['2024-01-02 10:00:00+00']; converted"],
    ['jsonl', '[["a","b c"]]', 'VARCHAR[]', `['["a","b c"]']`],
    ['csv', '1:30', 'INTERVAL', '01:30:00'],
    ['csv', '[1.0, NULL]', 'INT[]', '[1, NULL]', { types: { v: 'INT[]' } }],
    ['jsonl', '["2024-01-31"]', 'DATE[]', '[2024-01-31]', { types: { v: 'DATE[]' } }],
    ['xlsx', '31/12/24', 'DATE', '2024-12-31; two-digit-years'],
    ['xlsx', '1.234,5', 'DECIMAL(9,2)', '1234.50; converted-text'],
    ['csv', '1 day|2 days', 'INTERVAL', '1 day|2 days'],
  ])('%s: %s as %s is %s', async (...given) => {
    expect(await append(given)).toBe(given[3])
  })

  it.each<Case>([
    ['csv', '01/02/24|04/05/24', 'DATE', 'the day or the month first'],
    ['csv', '01/02/24|2024-05-04', 'DATE', '01/02/24'],
    ['csv', '01/02/24|2024-05-04', 'DATE', '01/02/24', { types: { v: 'DATE' } }],
    ['csv', '01/02/24', 'DATE', 'row 1', { types: { v: 'VARCHAR' } }],
    ['csv', '007|1.5', 'INTEGER', 'row 2: the value "1.5"'],
    ['csv', '+9007199254740993', 'DOUBLE', 'without a change'],
    ['csv', '[01/02/24]', 'DATE[]', '01/02/24', { types: { v: 'DATE[]' } }],
    ['jsonl', '[1.5]', 'INT[]', '1.5', { types: { v: 'INT[]' } }],
    ['jsonl', '5', 'BOOLEAN', '5', { types: { v: 'BOOLEAN' } }],
    ['csv', '1|x', 'INTEGER', 'INTEGER'],
    ['jsonl', '"1"|"x"', 'INTEGER', 'INTEGER'],
    ['jsonl', '"01-02-03 10:00"', 'TIMESTAMP', 'the day or the month first'],
    ['jsonl', '["01/02/24"]', 'DATE[]', 'the day or the month first'],
    ['xlsx', '31/12/2024 10:00', 'DATE', 'row 1'],
  ])('%s: %s as %s is refused: %s', async (...given) => {
    await expect(append(given)).rejects.toThrow(given[3])
  })

  it.each([
    ['t.jsonl', '{"B":200,"b":2}\n'],
    ['t.csv', 'B,b\n200,2\n'],
  ])('refuses names of %s that fit two columns', async (name, text) => {
    await writeFile(join(node.folder, name), text)
    await node.run('CREATE OR REPLACE TABLE t (b INTEGER, B_1 INTEGER)')
    await expect(node.import(join(node.folder, name), 't')).rejects.toThrow('may mean b or B_1')
  })

  it.each(['UUID', 'JSON', 'VARCHAR[]'])(
    'reads "" beside an empty cell as a null %s',
    async (type) => {
      await writeFile(join(node.folder, 't.csv'), 'id,v\n1,""\n2,\n')
      await node.run(`CREATE OR REPLACE TABLE t (id INTEGER, v ${type})`)
      await node.import(join(node.folder, 't.csv'), 't')
      expect((await node.run('SELECT id FROM t WHERE v IS NULL')).join()).toBe('1,2')
    },
  )

  it('has no doubt about 1.1 and 1.10 in a column of numbers', async () => {
    await append(['csv', '1.1|1.10', 'DOUBLE', ''])
    expect(await node.import(join(node.folder, 't.csv'), 't')).toMatchObject({
      warnings: [],
      notices: [{ kind: 'merged-values' }],
    })
  })

  it('reports the sheets and columns that it passes over', async () => {
    const path = join(node.folder, 'book.xlsx')
    const rows = [row(1, ['id']), row(2, [1])]
    await writeFile(
      path,
      workbook([
        { name: 'A', rows },
        { name: 'B', rows },
        { name: 'C', rows, state: 'hidden' },
      ]),
    )
    await node.run('CREATE OR REPLACE TABLE t (id INTEGER, v DATE)')
    const { notices } = await node.import(path, 't', {}, 'A')
    expect(notices.map(({ message }) => message.split(': ')[1])).toEqual(['C.', 'v.', 'B.'])
  })
})

describe.skipIf(postgresBin === null)('COPY', () => {
  it.each([
    ['01/02/24', 'DATE', 'ERROR', ''],
    ['1.5', 'HUGEINT', 'ERROR', ''],
    ['{1.5}', 'UBIGINT[]', 'ERROR', ''],
    ['2.0', 'UBIGINT', '', '2'],
    ['1.005', 'DECIMAL(9,2)', 'NOTICE', '1.01'],
    ['1.500', 'DECIMAL(9,2)', '', '1.50'],
    ['{1.005}', 'DECIMAL(9,2)[]', 'NOTICE', '[1.01]'],
    ['9007199254740993', 'DOUBLE', 'NOTICE', '9007199254740992.0'],
    ['1234567890123456.78', 'DOUBLE', 'NOTICE', '1234567890123456.8'],
    ['0.30000000000000004', 'DOUBLE', '', '0.30000000000000004'],
    ['16777217', 'FLOAT', 'NOTICE', '16777216.0'],
    ['2024-01-02 10:00', 'DATE', 'NOTICE', '2024-01-02'],
    ['2024-01-02 10:00+02', 'TIMESTAMP', 'NOTICE', '2024-01-02 10:00:00'],
    ['2024-01-02 10:00:00.6', 'TIMESTAMP_S', 'NOTICE', '2024-01-02 10:00:01'],
    ['{"a": "01/02/24"}', 'STRUCT(a DATE)', 'ERROR', ''],
    ['{"a": "2024-01-02", "b": null}', 'STRUCT(a DATE, b INT)', '', "{'a': 2024-01-02, 'b': NULL}"],
    ['[[1.5]]', 'INTEGER[][]', 'ERROR', ''],
    ['[[1, NULL], []]', 'INTEGER[][]', '', '[[1, NULL], []]'],
    ['{a=1.5}', 'MAP(VARCHAR, INTEGER)', 'ERROR', ''],
    ['{a=1}', 'MAP(VARCHAR, INTEGER)', '', '{a=1}'],
  ])('of %s as %s says %j and stores %j', async (cell, type, severity, value) => {
    await node.run(`CREATE OR REPLACE TABLE t (v ${type})`)
    const said = await node.copy('COPY t FROM STDIN', `${cell}\n`)
    expect([said.split(':')[0], await stored()], said).toEqual([severity, value])
    expect(said).toMatch(/^$|line 1/)
  })
})
