import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import duckdb from '@duckdb/node-bindings'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readJsonFiles } from '../../../../src/engines/files/json/json-files.ts'
import { appendJsonFile } from '../../../../src/engines/files/json/json-lines.ts'
import type { ReadContext, ReadTable } from '../../../../src/engines/files/types.ts'
import { openDatabase, runStatement, strings } from '../../../../src/engines/duckdb/raw-database.ts'
import type { TableSettings } from '../../../../src/engines/file-tables.ts'

const HASH = 'ab'.repeat(16)
const UUID = 'abababab-abab-abab-abab-abababababab'

/** Content, its columns with their types, and its rows as DuckDB prints them. */
const TABLES: ReadonlyArray<readonly [string | Buffer, string, readonly string[]]> = [
  // Shapes of files.
  ['[{"a":1},{"a":2}]', 'a BIGINT', ['1', '2']],
  ['{"a":1}\r\n\r\n{"a":2}', 'a BIGINT', ['1', '2']],
  ['{\n "a": 1\n}\n{\n "a": 2\n}\n', 'a BIGINT', ['1', '2']],
  ['{"a":1,"b":{"c":[1]}}', 'a BIGINT, b STRUCT(c BIGINT[])', ["1|{'c': [1]}"]],
  ['\ufeff[{"a":1},\n{"a":2}]', 'a BIGINT', ['1', '2']],
  [Buffer.from('\ufeff{"a":"é"}\n', 'utf16le'), 'a VARCHAR', ['é']],
  [Buffer.from('\ufeff{"a":"é"}\n', 'utf16le').swap16(), 'a VARCHAR', ['é']],
  ['[1,2]', 'json BIGINT', ['1', '2']],
  ['[{"a":1}]\n[{"a":2}]\n', 'json STRUCT(a BIGINT)[]', ["[{'a': 1}]", "[{'a': 2}]"]],
  ['[\n{"a":1}]\n[\n{"a":2}]', 'json STRUCT(a BIGINT)[]', ["[{'a': 1}]", "[{'a': 2}]"]],
  ['[1,"x"]', 'json VARCHAR', ['1', 'x']],
  ['', 'json VARCHAR', []],
  ['[]', 'json VARCHAR', []],
  // Keys.
  ['[{"a":1},{"b":true}]', 'a BIGINT, b BOOLEAN', ['1|null', 'null|true']],
  [
    '[{"Id":1,"id":2},{"ID":3}]',
    'Id BIGINT, id_1 BIGINT, ID_2 BIGINT',
    ['1|2|null', 'null|null|3'],
  ],
  ['[{"o":{"Id":1,"id":"x"}}]', 'o JSON', ['{"Id":1,"id":"x"}']],
  ['[{"":1,"C0":2}]', 'C0_ BIGINT, C0 BIGINT', ['1|2']],
  ['[{"":1,"b":2}]', 'C0 BIGINT, b BIGINT', ['1|2']],
  [
    '[{"At":"10:30:00.123456789","at":"2024-01-31 10:30:00.123456789"}]',
    'At VARCHAR, at_1 TIMESTAMP_NS',
    ['10:30:00.123456789|2024-01-31 10:30:00.123456789'],
  ],
  [
    '{"Id":1,"id":{"id":2},"id_1":"id"}',
    'Id BIGINT, id_1 STRUCT(id BIGINT), id_1_1 VARCHAR',
    ["1|{'id': 2}|id"],
  ],
  // Mixtures and nulls.
  ['[{"a":1},{"a":"x"},{"a":null},{"a":true}]', 'a VARCHAR', ['1', 'x', 'null', 'true']],
  ['[{"a":"x"},{"a":{"b":1}}]', 'a JSON', ['"x"', '{"b":1}']],
  ['[{"a":null}]', 'a VARCHAR', ['null']],
  ['[{"a":[]},{"a":[1,"x"]}]', 'a VARCHAR[]', ['[]', "['1', 'x']"]],
  // Numbers keep their digits.
  ['[{"a":1},{"a":-1}]', 'a BIGINT', ['1', '-1']],
  ['[{"a":12345678901234567890}]', 'a HUGEINT', ['12345678901234567890']],
  ['[{"a":-9223372036854775809},{"a":1}]', 'a HUGEINT', ['-9223372036854775809', '1']],
  ['[{"a":1.5},{"a":12345678901234567}]', 'a DECIMAL(38,1)', ['1.5', '12345678901234567.0']],
  [
    '[{"a":0.123456789012345678},{"a":0}]',
    'a DECIMAL(38,18)',
    ['0.123456789012345678', '0.000000000000000000'],
  ],
  [`[{"a":1.5},{"a":${'9'.repeat(40)}}]`, 'a VARCHAR', ['1.5', '9'.repeat(40)]],
  [
    '[{"a":0.30000000000000004},{"a":0.10000000000000001}]',
    'a DOUBLE',
    ['0.30000000000000004', '0.1'],
  ],
  ['[{"a":1E5},{"a":-2.50}]', 'a DOUBLE', ['100000', '-2.5']],
  ['[{"a":"01067","b":"1E5","c":"12"}]', 'a VARCHAR, b VARCHAR, c VARCHAR', ['01067|1E5|12']],
  [
    '[{"a":{"b":[0.123456789012345678]},"c":"7"}]',
    'a STRUCT(b DECIMAL(38,18)[]), c VARCHAR',
    ["{'b': [0.123456789012345678]}|7"],
  ],
  ['[{"a":1e400},{"a":1.5}]', 'a VARCHAR', ['1e400', '1.5']],
  ['[{"a":0.123456789012345678},{"a":"x"}]', 'a VARCHAR', ['0.123456789012345678', 'x']],
  ['[{"a":1,"b":true},{"a":"NA","b":"-"}]', 'a BIGINT, b BOOLEAN', ['1|true', 'null|null']],
  ['[{"n":1,"o":{"Id":1,"id":2}}]', 'n BIGINT, o JSON', ['1|{"Id":1,"id":2}']],
  ['[{"":1,"b":"x"}]', 'C0 BIGINT, b VARCHAR', ['1|x']],
  ['[{"A":null,"a":{"b":null}}]', 'A VARCHAR, a_1 STRUCT(b VARCHAR)', ["null|{'b': NULL}"]],
  // Hashes are no UUIDs.
  [`[{"a":"${HASH}","b":"${UUID}"}]`, 'a VARCHAR, b UUID', [`${HASH}|${UUID}`]],
  [
    `[{"a":["${HASH}"],"a_1":"10:30:00.123456789"}]`,
    'a VARCHAR[], a_1 VARCHAR',
    [`['${HASH}']|10:30:00.123456789`],
  ],
  // Dates in strings.
  ['[{"a":"31/12/2024"},{"a":"N/A"}]', 'a DATE', ['2024-12-31', 'null']],
  ['[{"a":"10:30:00.123456789"}]', 'a VARCHAR', ['10:30:00.123456789']],
  ['[{"a":"2024-01-31"},{"a":null}]', 'a DATE', ['2024-01-31', 'null']],
  [
    '[{"a":"2024-01-31 10:00:00"},{"a":"2024-01-31T10:00:00.5"}]',
    'a TIMESTAMP',
    ['2024-01-31 10:00:00', '2024-01-31 10:00:00.5'],
  ],
  [
    '[{"a":"2024-01-31T10:00:00Z"},{"a":"2024-01-31T10:00:00+02:00"}]',
    'a TIMESTAMP WITH TIME ZONE',
    ['2024-01-31 10:00:00+00', '2024-01-31 08:00:00+00'],
  ],
  [
    '[{"a":{"b":["2024-01-31T10:00:00-05:00"]}}]',
    'a STRUCT(b TIMESTAMP WITH TIME ZONE[])',
    ["{'b': [2024-01-31 15:00:00+00]}"],
  ],
  ['[{"a":"10:30"}]', 'a TIME', ['10:30:00']],
  ['[{"a":"31-12-2024"},{"a":"02-03-2024"}]', 'a DATE', ['2024-12-31', '2024-03-02']],
  ['[{"a":"1-2-3"},{"a":"99-12-31"}]', 'a VARCHAR', ['1-2-3', '99-12-31']],
  ['[{"a":"infinity"}]', 'a VARCHAR', ['infinity']],
  ['[{"a":"2024-01-31"},{"a":"soon"}]', 'a VARCHAR', ['2024-01-31', 'soon']],
]

/** Content that is refused, and the message. */
const FAULTS: ReadonlyArray<readonly [string, string]> = [
  ['{"a":1}\n{"a":\n{"a":3}\n', 'line 2: the line ends in the middle of a record.'],
  ['[\n{"a":1},\n{"a":2}', 'line 3: the file ends in the middle of a value.'],
  ['[{"a":1},\n{"a":2},\n]', 'line 3: ] stands where a value belongs.'],
  ['{"a":"x}\n{"a":"y"}\n', 'line 1: a text has no closing quote.'],
  ['[{"a":1},\n{"b":1,"b":2}]', 'line 2: the key "b" occurs twice in an object.'],
  ['{"a":1}\n{"a":"\\ud83d"}\n', 'line 2: the text "\\ud83d" has half of an escaped character.'],
]

describe('JSON files', () => {
  let folder: string
  let connection: duckdb.Connection
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'json-files-'))
    connection = await duckdb.connect(await openDatabase(':memory:', { errors_as_json: true }))
  })
  afterAll(async () => {
    duckdb.disconnect_sync(connection)
    await rm(folder, { recursive: true })
  })

  const options = (scratchDir: string): Omit<ReadContext, 'settings'> => ({
    connection,
    scratchDir,
    target: 't',
    signal: new AbortController().signal,
    onProgress: () => undefined,
  })

  async function read(
    files: Readonly<Record<string, string | Buffer>>,
    settings: TableSettings = {},
  ): Promise<{ table: ReadTable; columns: string; rows: string[] }> {
    const scratchDir = await mkdtemp(join(folder, 'scratch-'))
    const sources = await Promise.all(
      Object.entries(files).map(async ([name, content]) => {
        const path = join(scratchDir, 'files', name)
        await mkdir(join(path, '..'), { recursive: true })
        await writeFile(path, content)
        return {
          path,
          name,
          partitions: Object.fromEntries(
            [...name.matchAll(/(\w+)=([^/]+)/g)].map(([, key, value]) => [key, value]),
          ),
        }
      }),
    )
    await runStatement(connection, 'DROP TABLE IF EXISTS t')
    const table = await readJsonFiles(sources, { ...options(scratchDir), settings })
    const rows = await strings(await duckdb.query(connection, 'FROM t'))
    expect(table.rows).toBe(rows.length)
    return {
      table,
      columns: table.columns.map(({ name, type }) => `${name} ${type}`).join(', '),
      rows: rows.map((row) => row.join('|')),
    }
  }

  it.each(TABLES)('reads %s', async (content, columns, rows) => {
    expect(await read({ 'a.json': content })).toMatchObject({ columns, rows })
  })

  it.each(FAULTS)('refuses %j', async (content, message) => {
    await expect(read({ 'a.json': content })).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
      message: `a.json, ${message}`,
    })
  })

  it('finds a decimal, a date that is none, and a key after thousands of records', async () => {
    const line = '{"price":10,"day":"2024-01-31","at":{"day":"2024-01-31"}}\n'
    const last = '{"price":19.99,"day":"soon","at":{"day":"soon"},"new":1}\n'
    const { columns, rows } = await read({ 'a.jsonl': line.repeat(30_000) + last })
    expect(columns).toBe('price DOUBLE, day VARCHAR, at STRUCT("day" VARCHAR), new BIGINT')
    expect(rows.at(-1)).toBe("19.99|soon|{'day': 'soon'}|1")
  })

  it('makes columns of many keys of one type', async () => {
    const record = Object.fromEntries(Array.from({ length: 250 }, (_, i) => [`key${i}`, i]))
    const { table } = await read({ 'a.json': JSON.stringify([record, record]) })
    expect(table.columns).toHaveLength(250)
  })

  it('reads a record larger than 16 MB', async () => {
    const { columns } = await read({ 'a.json': `{"a":"${'x'.repeat(17 * 2 ** 20)}"}` })
    expect(columns).toBe('a VARCHAR')
  })

  it.each([1_001, 200_000])('refuses %i levels instead of crashing', async (levels) => {
    const content = `{"a":${'['.repeat(levels)}${']'.repeat(levels)}}`
    await expect(read({ 'a.json': content })).rejects.toThrow(
      'a.json: the file has values nested deeper',
    )
  })

  it('puts several files together, packed ones too, with their partitions', async () => {
    const { columns, rows } = await read({
      'year=2023/a[1].json': '[{"a":1}]',
      'year=2023/a1.jsonl.gz': gzipSync('{"b":"x"}\n{"a":1.5}\n'),
      'year=2024/old.json': Buffer.from('\ufeff[{"b":"é"}]', 'utf16le'),
    })
    expect(columns).toBe('a DOUBLE, b VARCHAR, year BIGINT')
    expect(rows).toEqual(['1|null|2023', 'null|x|2023', '1.5|null|2023', 'null|é|2024'])
  })

  it('leaves out a last line that is being written', async () => {
    const { rows, table } = await read({ 'a.jsonl': '{"a":1}\n{"a":2}\n{"a":3' })
    expect(rows).toEqual(['1', '2'])
    expect(table.notices).toMatchObject([{ kind: 'incomplete-line', file: 'a.jsonl', line: 3 }])
    const complete = await read({ 'a.jsonl': '{"a":1}\n{"a":NaN}' })
    expect(complete).toMatchObject({ rows: ['1', 'NaN'], table: { notices: [] } })
  })

  it('takes another encoding than UTF-8 only from the settings', async () => {
    const content = Buffer.from('[{"a":"\xb3"}]', 'latin1')
    await expect(read({ 'a.json': content })).rejects.toThrow('the text is not UTF-8')
    const configured = await read({ 'a.json': content }, { encoding: 'iso-8859-2' })
    expect(configured).toMatchObject({
      rows: ['ł'],
      table: { encodings: ['iso-8859-2'], notices: [] },
    })
  })

  it('keeps dates with two meanings as text, until a setting decides', async () => {
    const content = '[{"a":"02-03-2024"},{"a":"04-05-2024"}]'
    const { columns, table } = await read({ 'a.json': content })
    expect(columns).toBe('a VARCHAR')
    expect(table.notices).toMatchObject([{ kind: 'ambiguous-dates', column: 'a' }])
    const configured = await read({ 'a.json': content }, { dateFormat: '%m-%d-%Y' })
    expect(configured).toMatchObject({ columns: 'a DATE', rows: ['2024-02-03', '2024-04-05'] })
  })

  it('takes types from the settings', async () => {
    const content = '[{"Id":7,"day":"2024-1-31","n":"1.50"},{"Id":8,"day":"x","n":null}]'
    const types = { id: 'VARCHAR', day: 'VARCHAR', n: 'DECIMAL(9,2)' }
    const { columns, rows } = await read({ 'a.json': content }, { types })
    expect(columns).toBe('Id VARCHAR, day VARCHAR, n DECIMAL(9,2)')
    expect(rows).toEqual(['7|2024-1-31|1.50', '8|x|null'])
    await expect(read({ 'a.json': content }, { types: { day: 'DATE' } })).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
      nextStep: 'Correct the value, or change types of the table.',
    })
  })

  it('refuses a partition that its configured type would change', async () => {
    const settings = { types: { n: 'int' } }
    expect((await read({ 'n=07/a.json': '{"a":1}' }, settings)).rows).toEqual(['1|7'])
    await expect(read({ 'n=1.5/a.json': '{"a":1}' }, settings)).rejects.toThrow('folder n=1.5')
    await expect(
      read({ 'n=01-02-24/a.json': '{"a":1}' }, { types: { n: 'DATE' } }),
    ).rejects.toThrow('folder n=01-02-24')
  })

  it('reports long numbers that become strings among objects, until the type is JSON', async () => {
    const files = { 'a.json': '[{"a":{"n":1},"b":{"n":1}},{"a":0.123456789012345678,"b":2}]' }
    expect((await read(files)).table.notices).toMatchObject([{ kind: 'kept-as-text', column: 'a' }])
    const { rows, table } = await read(files, { types: { a: 'JSON' } })
    expect([rows[1], table.notices]).toEqual(['0.123456789012345678|2', []])
  })

  it.each(['"12"', '"1.50"', '["1.5","2"]', '{"b":"-3"}', '["1,250.5","NA",""]', '"(3.5)"'])(
    'reports the quoted numbers of %s',
    async (value) => {
      const { table } = await read({ 'a.jsonl': `{"a":${value}}\n` })
      expect(table.notices).toMatchObject([{ kind: 'kept-as-text', column: 'a' }])
    },
  )

  it('reports texts among numbers', async () => {
    const { table } = await read({ 'a.json': '[{"a":1},{"a":"soon"},{"a":2.5}]' })
    expect(table.notices).toMatchObject([{ kind: 'stray-text', column: 'a' }])
  })

  it.each([
    [{ 'a.json': '[{"a":{"b":["02/03/2024"]}}]' }, {}, 'ambiguous-dates'],
    [{ 'a.json': '[{"a":"31/12/24"}]' }, {}, 'two-digit-years'],
    [{ 'a.json': '[{"a":"31/12/2024"}]', 'b.json': '[{"a":"02/03/2024"}]' }, {}, 'ambiguous-dates'],
    [{ 'a.json': '[{"a":"31/12/2024"}]', 'b.json': '[{"a":"12/31/2024"}]' }, {}, 'mixed-dates'],
    [{ 'a.json': '[{"a":19.99}]' }, { types: { a: 'BIGINT' } }, 'rounded-numbers'],
    [{ 'a.jsonl': '{"a":1}\n5\n' }, {}, 'not-a-record'],
  ])('has a doubt about %j', async (files, settings, kind) => {
    expect((await read(files, settings)).table.notices).toMatchObject([{ kind }])
  })

  /** Lines of a file, lines added to it, and whether these fit the table that the others make. */
  const ADDED: ReadonlyArray<readonly [string, string, boolean]> = [
    ['{"a":1,"b":"2024-01-31"}\n', '{"a":2,"b":"2024-02-01"}\n{"b":null}\n', true],
    ['{"a":1.5,"b":{"c":1,"d":2}}\n', '{"a":2,"b":{"d":3}}\n', true],
    ['{"a":1}\n{"a"', ':2}\n{"a":3}\n{"a"', true],
    ['{"a":1}\n', '{"a":1.5}\n', false],
    ['{"a":1.5}\n', '{"a":12345678901234567}\n', false],
    ['{"a":"2024-01-31"}\n', '{"a":"soon"}\n', false],
    ['{"a":"soon"}\n', '{"a":"2024-1-31"}\n', false],
    ['{"a":"31/12/2024"}\n', '{"a":"12/31/2024"}\n', false],
    ['{"a":"02/03/2024"}\n', '{"a":"04/05/2024"}\n', true],
    ['{"a":0.123456789012345678}\n', '{"a":0.1234567890123456789}\n', false],
    ['{"a":1}\n', '{"b":1}\n', false],
    ['{"Id":1,"id":2,"id_1":3}\n', '{"Id":4,"id_1":6,"id":5}\n', false],
    ['{"Id":1}\n', '{"id":2}\n', false],
    ['{"a":1}\n', '{"a":\n', false],
    ['[{"a":1}]\n', '[{"a":2}]\n', false],
  ]

  it.each(ADDED)('after %j reads on with %j: %s', async (old, added, fits) => {
    const before = await read({ 'a.jsonl': old })
    const scratchDir = await mkdtemp(join(folder, 'scratch-'))
    const file = { path: join(scratchDir, 'a.jsonl'), name: 'a.jsonl', partitions: {} }
    await writeFile(file.path, old + added)
    const after = await appendJsonFile(file, before.table, { ...options(scratchDir), settings: {} })
    expect(after !== null).toBe(fits)
    const rows = await strings(await duckdb.query(connection, 'FROM t'))
    const lines = rows.map((row) => row.join('|'))
    if (!fits) return expect(lines).toEqual(before.rows)
    const anew = await read({ 'a.jsonl': old + added })
    // A file that grows is a log, whose incomplete line is no doubt.
    const places = (table: ReadTable) => table.notices.map(({ kind, line }) => [kind, line])
    expect({ ...after, notices: after && places(after) }).toEqual({
      ...anew.table,
      notices: places(anew.table),
    })
    expect(lines).toEqual(anew.rows)
  })
})
