import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../../src/engines/file-tables.ts'
import type { ReadTable } from '../../../../src/engines/files/types.ts'
import { listSheets, readWorkbooks } from '../../../../src/engines/files/workbook/workbook.ts'
import { openDatabase, runStatement, strings } from '../../../../src/engines/duckdb/raw-database.ts'
import { row, workbook, type WorkbookOptions, zip } from '../../../support/workbook.ts'
import { isRefusal, verdictOn } from '../../../../src/engines/files/verdicts.ts'

type Cell = string | number | boolean | null

const FORMATS = [
  'yyyy\\-mm\\-dd',
  'd/m/yy h:mm',
  'h:mm',
  '0%',
  '[$-407]d. mmmm yyyy',
  '[h]:mm:ss',
  '0.0 &quot;days&quot;',
]
const styled = (style: number, value: number): string => `<c s="${style}"><v>${value}</v></c>`

/** Cells of one column below its name, its type, and its values as DuckDB prints them. */
const COLUMNS: ReadonlyArray<readonly [string, readonly Cell[], string, readonly string[]]> = [
  ['whole numbers', [1, -2, null], 'BIGINT', ['1', '-2', 'null']],
  ['numbers', [1, 19.99], 'DOUBLE', ['1', '19.99']],
  ['sums', [0.30000000000000004, 1], 'DOUBLE', ['0.30000000000000004', '1']],
  ['percentages', [styled(4, 0.125), styled(4, 1)], 'DOUBLE', ['0.125', '1']],
  ['texts of digits', ['01067', '1067'], 'VARCHAR', ['01067', '1067']],
  ['texts with line ends', ['a\nb,"c"', 'd'], 'VARCHAR', ['a\nb,"c"', 'd']],
  ['texts and numbers', ['A1', 7], 'VARCHAR', ['A1', '7']],
  ['truth values', [true, false], 'BOOLEAN', ['true', 'false']],
  ['dates', [styled(1, 45322), styled(5, 45323)], 'DATE', ['2024-01-31', '2024-02-01']],
  [
    'dates and times',
    [styled(2, 45322), styled(1, 45322.4375)],
    'TIMESTAMP',
    ['2024-01-31 00:00:00', '2024-01-31 10:30:00'],
  ],
  ['times', [styled(3, 0.5), styled(3, 0.75)], 'TIME', ['12:00:00', '18:00:00']],
  [
    'formulas',
    ['<c t="str"><f>"x"</f><v>x</v></c>', '<c t="s"><v>0</v></c>'],
    'VARCHAR',
    ['x', 'shared & "q"'],
  ],
  ['formulas with errors', ['<c t="e"><f>1/0</f><v>#DIV/0!</v></c>', 5], 'BIGINT', ['null', '5']],
  ['formulas without results', ['<c t="n"><f>1+2</f><v/></c>', 5], 'BIGINT', ['null', '5']],
  ['texts that look like errors', ['#DIV/0!', 'a'], 'VARCHAR', ['#DIV/0!', 'a']],
  ['texts that look like numbers', ['1,5', '2'], 'VARCHAR', ['1,5', '2']],
  ['marks among numbers', ['n/a', 1.234], 'DOUBLE', ['null', '1.234']],
  ['spaces among numbers', [1, ' ', 2], 'BIGINT', ['1', 'null', '2']],
  ['numbers of days', [styled(7, 2.5)], 'DOUBLE', ['2.5']],
  [
    'durations',
    [styled(6, 0.3125), styled(6, 5 / 3), styled(6, -1 / 12), styled(3, 1.5)],
    'INTERVAL',
    ['07:30:00', '40:00:00', '-02:00:00', '36:00:00'],
  ],
  [
    'dates around the false leap day',
    [styled(1, 59), styled(1, 60), styled(1, 61)],
    'DATE',
    ['1900-02-28', 'null', '1900-03-01'],
  ],
  ['dates in ISO 8601', ['<c t="d"><v>2024-01-31T00:00:00Z</v></c>'], 'DATE', ['2024-01-31']],
  ['integers above 2^53', ['<c t="n"><v>9007199254740993</v></c>'], 'BIGINT', ['9007199254740993']],
  [
    'such integers among fractions',
    ['<c t="n"><v>9007199254740993</v></c>', 0.5],
    'VARCHAR',
    ['9007199254740993', '0.5'],
  ],
  [
    'runs, escapes and hints for pronunciation',
    ['<c t="inlineStr"><is><r><t>a_x000D_</t></r><r><t>\r\nb</t></r><rPh><t>c</t></rPh></is></c>'],
    'VARCHAR',
    ['a\r\nb'],
  ],
]

const AB = ['a', 'b']

/** Rows of a sheet, its settings, the table's columns and rows, and its doubts with their rows. */
const LAYOUTS: ReadonlyArray<
  readonly [string, ReadonlyArray<readonly Cell[]>, TableSettings, string, string]
> = [
  [
    'a remark beside a row',
    [
      ['a', 'b'],
      [1, 2, null, 'look'],
      [3, 4],
      [null, null, null, 'legend'],
    ],
    {},
    'a,b 1,2 3,4',
    'cell-beside-table 2',
  ],
  ['a column without a name', [['a'], ['x', 'look'], ['y']], {}, 'a,column1 x,look y,null', ''],
  [
    'an index',
    [
      [null, 'a'],
      ['x', 'y'],
      ['z', 'w'],
    ],
    {},
    'column0,a x,y z,w',
    '',
  ],
  ['a title', [['Report'], ['a', 'b'], [1, 2]], {}, 'a,b 1,2', 'line-above-table 1'],
  ['names of people only', [['Ann'], ['Bo']], {}, 'Ann Bo', 'assumed-header 1'],
  ['codes only', [['001'], ['002']], {}, 'column0 001 002', 'assumed-header 1'],
  ['a title above texts', [['Staff'], [], ['Name'], ['Bo']], {}, 'Name Bo', 'line-above-table 1'],
  ['a title that is skipped', [['Report'], ['a', 'b'], [1, 2]], { skip: 1 }, 'a,b 1,2', ''],
  [
    'years as names',
    [
      ['a', 2019, 2024],
      ['x', 1, 2],
    ],
    {},
    'a,2019,2024 x,1,2',
    '',
  ],
  [
    'no header',
    [
      [1, 2],
      [3, 4],
    ],
    {},
    'column0,column1 1,2 3,4',
    'assumed-header 1',
  ],
  [
    'numbers as names',
    [
      [1, 2],
      [3, 4],
    ],
    { header: true },
    '1,2 3,4',
    '',
  ],
  ['a footnote', [['a', 'b'], [1, 2], [], ['Source']], {}, 'a,b 1,2', 'line-below-table 4'],
  ['a gap', [['a', 'b'], ['x', 2], [], ['y'], ['z', 3]], {}, 'a,b x,2 y,null z,3', ''],
  [
    'a second header',
    [
      ['a', 'b'],
      [1, 2],
      ['a', 'b'],
      [3, 4],
    ],
    {},
    'a,b 1,2 3,4',
    '',
  ],
  [
    'a total',
    [
      ['a', 'b'],
      ['x', 2],
      ['Total', 2],
    ],
    {},
    'a,b x,2',
    '',
  ],
  [
    'a remark beside the end',
    [AB, [1, 2], [null, null, 'hm']],
    {},
    'a,b 1,2',
    'line-below-table 3',
  ],
  [
    'a total after a word',
    [AB, ['x', 2], ['y', 5], ['Net Total', 7]],
    {},
    'a,b x,2 y,5 Net Total,7',
    'total-row 4',
  ],
  ['a name like a total', [AB, ['x', 1], ['Sum Ting', 2]], {}, 'a,b x,1 Sum Ting,2', ''],
  ['a total with more words', [AB, ['x', 2], ['Total net', 2]], {}, 'a,b x,2 Total net,2', ''],
  ['a remark below numbers', [AB, [1, 2], ['Source']], {}, 'a,b 1,2', 'line-below-table 3'],
  ['a remark further right', [AB, [1, 'x'], [], [null, 'By']], {}, 'a,b 1,x', 'line-below-table 4'],
  ['a remark of two cells', [AB, [1, 2], [], ['By', 'Bo']], {}, 'a,b 1,2', 'line-below-table 4'],
  ['a total below numbers', [AB, [1, 2], ['Total', 2]], {}, 'a,b 1,2', 'line-below-table 3'],
  [
    'a total without a label',
    [AB, [1, 2], [2, 2], [3, 3], [null, 7]],
    {},
    'a,b 1,2 2,2 3,3 null,7',
    'total-row 5',
  ],
  [
    'a last row that is no sum',
    [AB, [1, 2], [2, 2], [3, 3], [null, 8]],
    {},
    'a,b 1,2 2,2 3,3 null,8',
    '',
  ],
  ['a footer that is set', [AB, ['x', 2], [], ['Total', 2]], { footer: 2 }, 'a,b x,2', ''],
  ['no footer', [AB, ['x', 2], [], ['Total']], { footer: 0 }, 'a,b x,2 Total,null', ''],
  [
    'a second table',
    [AB, ['x', 1], [], ['c', 'd'], ['y', 'z'], ['v', 'w'], ['u', 2]],
    { types: { b: 'VARCHAR' } },
    'a,b x,1 c,d y,z v,w u,2',
    'second-table 4',
  ],
  [
    'a second table of years',
    [['a', 'b', 'c'], ['x', 1, 2], [], ['d', 2022, 2023], ['y', 3, 4]],
    {},
    'a,b,c x,1,2 d,2022,2023 y,3,4',
    'second-table 4',
  ],
  [
    'a title as wide as the table',
    [['By', 'Bo'], [], AB, ['x', 2]],
    {},
    'a,b x,2',
    'line-above-table 1',
  ],
  ['an empty row below the header', [AB, [], ['x', 2], ['y', 3]], {}, 'a,b x,2 y,3', ''],
  [
    'a mark in the first row',
    [
      ['x', 'n/a'],
      ['y', 2],
    ],
    {},
    'x,n/a y,2',
    'assumed-header 1',
  ],
  [
    'the names of pandas',
    [
      [null, 0, 1],
      [0, 5, 6],
    ],
    {},
    'column0,0,1 0,5,6',
    '',
  ],
  ['some numbers as texts', [['a'], [1], ['2'], [3], ['4']], {}, 'a 1 2 3 4', 'stray-text 2'],
  ['a text among numbers', [['a'], [1], [2], ['soon']], {}, 'a 1 2 soon', 'stray-text 4'],
  ['codes as texts', [['a'], ['10115'], ['01067']], {}, 'a 10115 01067', ''],
  ['decimal commas', [['a'], [1.234], ['1,5']], { decimal: ',' }, 'a 1.234 1.5', ''],
  [
    'a type that rounds',
    [['a'], [1], [2.75]],
    { types: { a: 'BIGINT' } },
    'a 1 3',
    'rounded-numbers 3',
  ],
]

describe('Excel workbooks', () => {
  let folder: string
  let connection: duckdb.Connection
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'workbooks-'))
    connection = await duckdb.connect(await openDatabase(':memory:', { errors_as_json: true }))
  })
  afterAll(async () => {
    duckdb.disconnect_sync(connection)
    await rm(folder, { recursive: true })
  })

  async function read(
    content: Buffer,
    sheet?: string,
    settings: TableSettings = {},
  ): Promise<{ table: ReadTable; rows: string[][] }> {
    const scratchDir = await mkdtemp(join(folder, 'scratch-'))
    const path = join(scratchDir, 'a.xlsx')
    await writeFile(path, content)
    await runStatement(connection, 'DROP TABLE IF EXISTS t')
    const table = await readWorkbooks(
      [{ path, name: 'a.xlsx', partitions: {}, ...(sheet === undefined ? {} : { sheet }) }],
      {
        connection,
        scratchDir,
        target: 't',
        settings,
        signal: new AbortController().signal,
        onProgress: () => undefined,
      },
    )
    return { table, rows: await strings(await duckdb.query(connection, 'FROM t')) }
  }

  async function sheets(content: Buffer): Promise<readonly string[]> {
    const path = join(await mkdtemp(join(folder, 'sheets-')), 'a.xlsx')
    await writeFile(path, content)
    return await listSheets({ path, name: 'a.xlsx', partitions: {} })
  }

  const oneSheet = (rows: readonly string[], options?: WorkbookOptions): Buffer =>
    workbook([{ name: 'Sales', rows }], { formats: FORMATS, ...options })

  it('reports times that it rounds to milliseconds, but not the error of 15 digits', async () => {
    const times = [45322.3333333333, 45322.5 + 0.0004 / 86_400]
    const rows = [row(1, ['at']), ...times.map((time, at) => row(at + 2, [styled(2, time)]))]
    const { table } = await read(workbook([{ name: 'S', rows }], { formats: FORMATS }))
    expect(table.columns).toEqual([{ name: 'at', type: 'TIMESTAMP' }])
    expect(table.notices).toMatchObject([{ kind: 'cut-times', line: 3 }])
  })

  it.each([
    ['A2:A3', [2]],
    ['A4:B4', [4]],
    ['A1:B1', []],
    ['A7:B8', []],
    ['"<', []],
  ])('reports the merged cells %s in the rows %j', async (range, lines) => {
    const rows = [AB, ['x', 1], [null, 2], ['y'], ['z', 9]].map((cells, at) => row(at + 1, cells))
    const gap = ' '.repeat(2 ** 17)
    const after = `${gap}<mergeCells><mergeCell ref="${range}"/></mergeCells>${gap}`
    const { table } = await read(workbook([{ name: 'S', rows, after }]))
    expect(table.notices).toMatchObject(lines.map((line) => ({ kind: 'merged-values', line })))
    expect(table.notices.some(isRefusal)).toBe(range === 'A2:A3')
  })

  it.each(COLUMNS)('reads %s', async (_, cells, type, values) => {
    // The first column keeps rows with an empty cell from being empty lines.
    const rows = cells.map((cell, index) => row(index + 2, [`n${index}`, cell]))
    const content = oneSheet([row(1, ['key', 'value']), ...rows], {
      sharedStrings: ['shared &amp; "q"'],
    })
    const { table, rows: found } = await read(content)
    expect(table.columns[1]).toEqual({ name: 'value', type })
    expect(found.map(([, value]) => value)).toEqual(values)
  })

  it.each<[string, Cell[], TableSettings]>([
    ['missing-marks', [1, '-', '?', 2], {}],
    ['cut-numbers', [1234567890123450000], {}],
    ['cut-times', [styled(2, 45322.5)], { types: { value: 'DATE' } }],
  ])('reports %s', async (kind, cells, settings) => {
    const rows = [row(1, ['key', 'value']), ...cells.map((cell, at) => row(at + 2, [at, cell]))]
    const { table } = await read(oneSheet(rows), undefined, settings)
    expect(table.notices).toMatchObject([{ kind }])
  })

  it('has no doubt about a few numbers and their category', async () => {
    const rows = [1, 2, '3+', 1, 2].map((cell, at) => row(at + 2, [at, cell]))
    const { table } = await read(oneSheet([row(1, ['key', 'value']), ...rows]))
    expect(table.notices).toMatchObject([{ kind: 'stray-text', isDoubt: false }])
  })

  it.each([
    ['00000', 123, '00123'],
    ['000\\-00\\-0000', 12345678, '012-34-5678'],
    ['[&lt;=99999]00000;00000\\-0000', 21341234, '02134-1234'],
    ['&quot;0&quot;General', 171, '0171'],
    ['000.0', -1.25, '-001.25'],
    ['00000', 12345, '12345'],
    ['#,##0.00', 0.5, '0.5'],
  ])('keeps any zeros that %s shows before %d', async (code, value, shown) => {
    const content = oneSheet([row(1, ['zip']), row(2, [styled(1, value)])], { formats: [code] })
    const { table, rows } = await read(content)
    expect(rows).toEqual([[shown]])
    expect(table.notices).toMatchObject(shown === String(value) ? [] : [{ kind: 'leading-zeros' }])
    expect(await read(content, undefined, { types: { zip: 'VARCHAR' } })).toMatchObject({
      rows: [[shown]],
      table: { notices: [] },
    })
  })

  it('reads dates of the 1904 system', async () => {
    const rows = [row(1, ['key', 'day']), row(2, ['a', styled(1, 43860)])]
    expect((await read(oneSheet(rows, { is1904: true }))).rows).toEqual([['a', '2024-01-31']])
  })

  it('finds the header below a title, and reports cells with errors and cut numbers', async () => {
    const rows = [
      row(1, ['Report']),
      row(3, ['id', 'price']),
      row(4, [1234567890123450000, '<c t="e"><v>#N/A</v></c>']),
      row(5, [2, 19.5]),
    ]
    const { table, rows: found } = await read(oneSheet(rows))
    expect(table.columns.map(({ name }) => name)).toEqual(['id', 'price'])
    expect(found).toEqual([
      ['1234567890123450000', 'null'],
      ['2', '19.5'],
    ])
    expect(table.notices.map(({ kind }) => kind)).toEqual([
      'line-above-table',
      'cut-numbers',
      'error-cells',
    ])
    expect(table.notices[2]?.message).toContain('B4')
  })

  it.each(LAYOUTS)('reads a sheet with %s', async (_, cells, settings, expected, doubts) => {
    const content = oneSheet(cells.map((values, index) => row(index + 1, values)))
    const { table, rows } = await read(content, undefined, settings)
    expect([table.columns.map(({ name }) => name), ...rows].join(' ')).toBe(expected)
    const found = table.notices.filter(
      (notice) =>
        verdictOn(notice) !== null || (doubts.includes('-text') && notice.kind.endsWith('-text')),
    )
    expect(found.map(({ kind, line }) => `${kind} ${line}`).join()).toBe(doubts)
  })

  it('doubts a column whose type differs between workbooks', async () => {
    const scratchDir = await mkdtemp(join(folder, 'scratch-'))
    const files = ['a.xlsx', 'b.xlsx'].map((name) => ({
      name,
      path: join(scratchDir, name),
      partitions: {},
    }))
    for (const [index, { path }] of files.entries())
      await writeFile(path, oneSheet([row(1, ['v']), row(2, [index === 0 ? 1.5 : 'x'])]))
    const { signal } = new AbortController()
    const context = { connection, scratchDir, target: 'two', settings: {}, signal }
    const { notices } = await readWorkbooks(files, { ...context, onProgress: () => undefined })
    expect(notices).toMatchObject([{ kind: 'types-differ', column: 'v' }])
  })

  it('distrusts a result of 0 from a writer that asks for a calculation', async () => {
    const rows = [row(1, ['a']), row(2, ['<c t="n"><f>1+2</f><v>0</v></c>'])]
    expect((await read(oneSheet(rows))).rows).toEqual([['0']])
    const { table, rows: found } = await read(oneSheet(rows, { needsCalculation: true }))
    expect(found).toEqual([['null']])
    expect(table.notices).toMatchObject([{ kind: 'formulas-without-results', line: 2 }])
  })

  it('names the cell that does not fit the type from the settings', async () => {
    const content = oneSheet([row(1, ['a']), row(2, [1]), row(3, ['soon'])])
    await expect(read(content, undefined, { types: { a: 'BIGINT' } })).rejects.toMatchObject({
      message: 'a.xlsx, sheet Sales, line 3: column a has "soon", which is no BIGINT.',
    })
  })

  it('refuses a sheet that ends early, instead of returning its first rows', async () => {
    const content = oneSheet([row(1, ['a']), row(2, [1]), '<row r="3"><c><v>2</v>'])
    await expect(read(content)).rejects.toMatchObject({ code: 'ERR_TABLE_FILE' })
  })

  it('lists visible sheets with cells, and reads each', async () => {
    const content = workbook([
      { name: 'Cover', rows: [] },
      { name: 'Chart', rows: [row(1, ['x'])], isChart: true },
      { name: 'My sales', rows: [row(1, ['a']), row(2, [1])] },
      { name: 'Old', rows: [row(1, ['b']), row(2, [2])], state: 'hidden' },
      { name: 'Staff', rows: [row(1, ['c']), row(2, [3])] },
    ])
    expect(await sheets(content)).toEqual(['My sales', 'Staff'])
    const first = await read(content)
    expect(first.table.columns).toEqual([{ name: 'a', type: 'BIGINT' }])
    expect(first.table.notices).toMatchObject([{ kind: 'other-sheets' }, { kind: 'hidden-sheets' }])
    expect((await read(content, 'Staff')).rows).toEqual([['3']])
  })

  const compound = Buffer.from('d0cf11e0a1b11ae1', 'hex')
  it.each([
    [
      'only hidden sheets',
      workbook([{ name: 'Old', rows: [row(1, ['a'])], state: 'veryHidden' }]),
      'Unhide the sheet Old',
    ],
    ['empty sheets', workbook([{ name: 'One', rows: [] }]), 'Take it out of the folder.'],
    ['a workbook of Excel 97', compound, 'Save it as an Excel workbook (.xlsx) or as CSV.'],
    [
      'a password',
      Buffer.concat([compound, Buffer.from('EncryptedPackage', 'utf16le')]),
      'Save it without one',
    ],
    [
      'an OpenDocument spreadsheet',
      zip({ 'application/vnd.oasis.opendocument.spreadsheet': '' }),
      'Save it as an Excel workbook (.xlsx) or as CSV.',
    ],
    ['a text', Buffer.from('a,b\n1,2\n'), 'Save it in Excel again'],
    ['another archive', zip({ 'a.txt': 'a' }), 'Open it in Excel and save it again'],
    [
      'half of a workbook',
      oneSheet([row(1, ['a'])]).subarray(0, 700),
      'Open it in Excel and save it again',
    ],
    [
      'parts of 3 GB',
      zip({ 'xl/sharedStrings.xml': '' }, { 'xl/sharedStrings.xml': 3e9 }),
      'Save each sheet as CSV.',
    ],
  ])('refuses %s', async (_, content, nextStep) => {
    const message = expect.stringMatching(/^a\.xlsx: /) as string
    await expect(sheets(content)).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
      message,
      nextStep: expect.stringContaining(nextStep) as string,
    })
  })
})
