import { rm, writeFile } from 'node:fs/promises'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TextReader } from './text-reader.ts'
import { TEXT_SAMPLES } from './text-samples.ts'
import { isRefusal } from '../../../../src/engines/files/verdicts.ts'

describe('readTextFiles', () => {
  let reader: TextReader
  beforeAll(async () => {
    reader = await TextReader.open()
  })
  afterAll(() => reader.close())

  it.each(TEXT_SAMPLES)('reads $of', async ({ text, columns, rows, notices = [], settings }) => {
    const found = await reader.read([await reader.put('a.csv', text)], settings)
    expect(found.columns).toBe(columns)
    expect(found.rows).toEqual(rows)
    expect(found.table.rows).toBe(rows.length)
    expect(
      found.table.notices.map(({ kind, line }) => (line === null ? kind : `${kind} ${line}`)),
    ).toEqual(notices)
  })

  const many = (delimiter: string): string =>
    `id${delimiter}note\n${`1${delimiter}${'x'.repeat(300)}\n`.repeat(2000)}`

  it.each([
    ['a.csv', ',', '#2,a\n', ['#2|a'], []],
    ['a.csv', ',', ',\n2,"C:\\"\n', ['2|C:\\'], ['line-below-table']],
    ['a.csv', ',', '2\n', ['2|'], ['line-too-short']],
    ['a.csv', ',', '2,"a\n3,b"\n', ['2|a\n3,b'], ['rows-in-cell']],
    ['a.csv', ',', 'id,note\n2,a\n', ['2|a'], ['repeated-header']],
    ['a.tsv', '\t', '2\t"a"\n3\t5" b\n', ['2|"a"', '3|5" b'], []],
    ['a.tsv', '\t', '2\t\\N\n3\ta\\\\b\n', ['2|', '3|a\\b'], []],
  ])(
    'judges a long %s with %j by its late lines %j',
    async (name, delimiter, late, rows, kinds) => {
      const text = many(delimiter) + late + `4${delimiter}${'y'.repeat(300)}\n`.repeat(100)
      const found = await reader.read([await reader.put(name, text)])
      expect(found.rows.slice(2000, -100)).toEqual(rows)
      const aboutLines = found.table.notices.filter(({ column }) => column === null)
      expect(aboutLines.map(({ kind, line }) => [kind, line])).toEqual(
        kinds.map((kind) => [kind, 2002]),
      )
    },
  )

  it('reads a cell of many megabytes', async () => {
    const cell = 'a line, and more\n'.repeat(600_000)
    const { rows, table } = await reader.read([
      await reader.put('a.csv', `id,note\n1,"${cell}"\n2,b\n`),
    ])
    expect(rows.map((row) => row.length)).toEqual([cell.length + 2, 3])
    expect(table.notices).toEqual([])
  })

  it('reads a cell of many lines that is longer than the buffer of DuckDB', async () => {
    const cell = `"${`${'x'.repeat(997)},y\n`.repeat(40_000)}"`
    const rows = '1,a\n'.repeat(20_000)
    const { table } = await reader.read([
      await reader.put('a.csv', `id,note\n${rows}2,${cell}\n${rows}`),
    ])
    expect(table).toMatchObject({ rows: 40_001, notices: [] })
  })

  it('matches the columns of several files by name', async () => {
    const files = [
      {
        ...(await reader.put('a.csv', 'id,Name\n1,x\n')),
        partitions: { year: '2023', month: '01' },
      },
      { ...(await reader.put('b.csv', 'name;id;price\ny;2;1,5\n')), partitions: { year: '2024' } },
    ]
    expect(await reader.read(files)).toMatchObject({
      columns: 'id BIGINT, Name VARCHAR, price DOUBLE, year BIGINT, month VARCHAR',
      rows: ['1|x||2023|01', '2|y|1.5|2024|'],
    })
  })

  it('reads only the file that it was given', async () => {
    const file = await reader.put('a[1].csv', 'a\n1\n')
    await writeFile(file.path.replace('[1]', '1'), 'a\n2\n')
    expect((await reader.read([file])).rows).toEqual(['1'])
  })

  it.each([
    ['binary data', 'first\0second\n', /^bad\.csv: .*zero byte/],
    ['half of a Zstandard frame', zstdCompressSync('a,b\n1,2\n').subarray(0, -2), /unpacked/],
    [
      'text after an archive',
      Buffer.concat([gzipSync('a\n1\n'), Buffer.from('\0\n2')]),
      /unpacked/,
    ],
    ['three bytes of an archive', zstdCompressSync('a\n').subarray(0, 3), /unpacked/],
    ['a workbook', Buffer.from('PK\u0003\u0004\0\0'), /^bad\.csv: .*workbook/],
    ['half of a gzip file', gzipSync('a,b\n1,2\n').subarray(0, 20), /^bad\.csv: .*unpacked/],
  ])('refuses %s', async (_, text, message) => {
    const error = { code: 'ERR_TABLE_FILE', message: expect.stringMatching(message) as string }
    await expect(reader.read([await reader.put('bad.csv', text)])).rejects.toMatchObject(error)
  })

  it('names the cell that does not have the type from the settings', async () => {
    const file = await reader.put('a.csv', 'id,sum\n1,5\n2,soon\n')
    await expect(reader.read([file], { types: { sum: 'DECIMAL(9,2)' } })).rejects.toMatchObject({
      message: 'a.csv, line 3: column sum has "soon", which is no DECIMAL(9,2).',
      details: { file: 'a.csv', line: 3, column: 'sum' },
    })
  })

  it.each([
    [['31/12/2024', '02/03/2024'], 'day DATE', 'ambiguous-dates'],
    [['31/12/2024', '12/31/2024', '02/03/2024'], 'day VARCHAR', 'mixed-dates'],
  ])('doubts the order of day and month in the files %j', async (days, columns, kind) => {
    const files = await Promise.all(days.map((day) => reader.put('a.csv', `day\n${day}\n`)))
    const notices = [{ kind }]
    expect(await reader.read(files)).toMatchObject({ columns, table: { notices } })
  })

  it('says that a file is gone', async () => {
    const file = { ...(await reader.put('a.csv', '')), name: 'gone.csv' }
    await rm(file.path)
    await expect(reader.read([file])).rejects.toThrow('gone.csv: the file is gone.')
  })
})

it('names a line of a long file whose surplus cell is empty', async () => {
  const reader = await TextReader.open()
  const half = 'one,two,three\nfour,five,\n'.repeat(20_000)
  const file = await reader.put('a.csv', `a,b,c\n${half}six, and,seven,\n${half}`)
  const { table } = await reader.read([file])
  await reader.close()
  expect(table.notices).toMatchObject([{ line: 40_002, kind: 'line-too-long' }])
})

it.each([
  ['a,12.5\n', 'All,1000000', 80_001],
  ['a,12.5\nb,-2.5\n', 'Account Total,800000', 160_000],
])('finds the total of a long file of %j', async (lines, total, rows) => {
  const reader = await TextReader.open()
  const file = await reader.put('a.csv', `name,amount\n${lines.repeat(80_000)}${total}\n`)
  const { table } = await reader.read([file])
  await reader.close()
  expect(table).toMatchObject({ rows, notices: [{ kind: 'total-row' }] })
  expect(table.notices.some(isRefusal)).toBe(total.startsWith('All'))
})
