import duckdb from '@duckdb/node-bindings'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { mergeEvidence } from '../../../../src/engines/files/columns/column-evidence.ts'
import { findEvidence } from '../../../../src/engines/files/columns/find-evidence.ts'
import { cellFormats, typeColumns } from '../../../../src/engines/files/columns/typed-columns.ts'
import {
  nullableStrings,
  openDatabase,
  runStatement,
} from '../../../../src/engines/duckdb/raw-database.ts'
import { sqlString } from '../../../../src/sql/quoting.ts'
import type { TableNotice, TableSettings } from '../../../../src/engines/file-tables.ts'
import { isRefusal } from '../../../../src/engines/files/verdicts.ts'

/** `values` holds what the cells become, if that is another text. */
type Case = [
  cells: string[],
  type: string,
  values?: Array<string | null> | undefined,
  settings?: TableSettings,
]

const CASES: Case[] = [
  [['1', '-20', '0'], 'BIGINT'],
  [[' 5', '6 '], 'BIGINT', ['5', '6']],
  [['1', '2.50'], 'DOUBLE', ['1.0', '2.5']],
  [['.5', '1e-05', '1.250E+01', 'NaN'], 'DOUBLE', ['0.5', '1e-05', '12.5', 'nan']],
  [['0.30000000000000004', '1'], 'DOUBLE', ['0.30000000000000004', '1.0']],
  // Digits stay as they were written.
  [['1', '01067'], 'VARCHAR'],
  [['1E5', '12E3'], 'VARCHAR'],
  [['+4930123'], 'VARCHAR'],
  [['12345678901234567890', '-1'], 'HUGEINT'],
  [['9'.repeat(39)], 'VARCHAR'],
  [['9223372036854775807', '-9223372036854775808'], 'BIGINT'],
  [['1234567890123456789'], 'BIGINT'],
  [['9007199254740993', '1.5'], 'DECIMAL(38,1)', ['9007199254740993.0', '1.5']],
  [['9007199254740993', '1e-07'], 'VARCHAR'],
  [['1e+400', '1.5'], 'VARCHAR'],
  [['1.000000000000000056e-01'], 'DOUBLE', ['0.1']],
  [
    ['1e+20', 'inf', '-Infinity', '-0.0', '5e-324'],
    'DOUBLE',
    ['1e+20', 'inf', '-inf', '-0.0', '5e-324'],
  ],
  [['1', 'nan'], 'DOUBLE', ['1.0', 'nan']],
  [['0.123456789012345678'], 'DECIMAL(38,18)'],
  [['0x10', '1'], 'VARCHAR'],
  [['(310.1)', '\u22122', '1e\u221205'], 'DOUBLE', ['-310.1', '-2.0', '1e-05']],
  [[' (1.234,50) ', '7', '-'], 'DOUBLE', ['-1234.5', '7.0', null]],
  [['(1)', '(2)'], 'VARCHAR'],
  [['(1)', '+2'], 'BIGINT', ['-1', '2'], { types: { v: 'BIGINT' } }],
  [['(030)', '5'], 'VARCHAR'],
  // Marks for missing values.
  [['NA', '9', '\\N', ' - ', ' '], 'BIGINT', [null, '9', null, null, null]],
  [['None', '2024-01-31'], 'DATE', [null, '2024-01-31']],
  [['t', '#N/A', 'f'], 'BOOLEAN', ['true', null, 'false']],
  [['NA', 'DE'], 'VARCHAR'],
  [['NA', 'NO'], 'VARCHAR'],
  [['NA', 'NULL'], 'VARCHAR'],
  // Decimal commas and thousands.
  [['2 500', '12\u202f000', "1'000", '7'], 'BIGINT', ['2500', '12000', '1000', '7']],
  [['114 55', '2 500'], 'VARCHAR'],
  [['192.168.100.200'], 'VARCHAR'],
  [['1,5', '1.234,56'], 'DOUBLE', ['1.5', '1234.56']],
  [['1,234.50', '5'], 'DOUBLE', ['1234.5', '5.0']],
  [['1,234,567', '5'], 'BIGINT', ['1234567', '5']],
  [['1\u00a0234,5', "1'234"], 'DOUBLE', ['1234.5', '1234.0']],
  [['123 456 789'], 'VARCHAR'],
  [['1,234', '5,678'], 'VARCHAR'],
  [['1,234', '5,678'], 'BIGINT', ['1234', '5678'], { decimal: '.' }],
  [['1,234', '5,678'], 'DOUBLE', ['1.234', '5.678'], { decimal: ',' }],
  // Dates and times.
  [['2024-01-31', '2024-2-1'], 'DATE', ['2024-01-31', '2024-02-01']],
  [['31/12/2024', '01/02/2024'], 'DATE', ['2024-12-31', '2024-02-01']],
  [['12/31/24', '1/2/24'], 'DATE', ['2024-12-31', '2024-01-02']],
  [['31.12.2024', '01.02.2024'], 'DATE', ['2024-12-31', '2024-02-01']],
  [['01.02.24'], 'DATE', ['2024-02-01']],
  [['31-Dec-2024'], 'DATE', ['2024-12-31']],
  [['02/03/2024', '04/05/2024'], 'VARCHAR'],
  [['02/03/2024'], 'DATE', ['2024-02-03'], { dateFormat: '%m/%d/%Y' }],
  [['01/02/24 10:00'], 'TIMESTAMP', ['2024-02-01 10:00:00'], { dateFormat: '%d/%m/%Y %H:%M' }],
  [['1 March 24'], 'VARCHAR', undefined, { dateFormat: '%d %B %Y' }],
  [['20240203'], 'BIGINT'],
  [['Sat 3 Feb 2024'], 'DATE', ['2024-02-03'], { dateFormat: '%a %d %b %Y' }],
  [['2024-02-30'], 'VARCHAR'],
  [['2024-01-31', '31/12/2024'], 'VARCHAR'],
  [['1-2-3', '10.11.12.13', '1.2.3'], 'VARCHAR'],
  [
    ['2024-01-31T12:00', '2024-01-31 12:00:01.5'],
    'TIMESTAMP',
    ['2024-01-31 12:00:00', '2024-01-31 12:00:01.5'],
  ],
  [['31.12.2024 8:05'], 'TIMESTAMP', ['2024-12-31 08:05:00']],
  [['12/31/2024 1:05 PM'], 'TIMESTAMP', ['2024-12-31 13:05:00']],
  [['2024-01-31T12:00:00+02:00'], 'TIMESTAMP WITH TIME ZONE', ['2024-01-31 10:00:00+00']],
  [
    ['2024-01-31 12:00:00.5+05:30', '2024-01-31 12:00 UTC', '2024-01-31 12:00:00 -0100'],
    'TIMESTAMP WITH TIME ZONE',
    ['2024-01-31 06:30:00.5+00', '2024-01-31 12:00:00+00', '2024-01-31 13:00:00+00'],
  ],
  [['2024-01-31 12:00:00.123456789'], 'TIMESTAMP_NS'],
  [['9999-12-31 12:00:00.123456789'], 'VARCHAR'],
  [['2024-01-31 12:00:00.123456789+00'], 'VARCHAR'],
  [['2024-01-31 12:00:00+02', '2024-01-31 12:00:00'], 'VARCHAR'],
  [['12:00:00.123456789'], 'VARCHAR'],
  [['02-03-2024 10:00'], 'TIMESTAMP', ['2024-03-02 10:00:00'], { dateFormat: '%d/%m/%Y' }],
  [['Sat 3 Feb 2024', 'Sat 33 Feb 2024'], 'VARCHAR', undefined, { dateFormat: '%a %d %b %Y' }],
  [
    ['2024-01-31 12:00:00.5+02'],
    'TIMESTAMP',
    ['2024-01-31 10:00:00.5'],
    { types: { v: 'TIMESTAMP' } },
  ],
  [['12:30', '1:02:03'], 'TIME', ['12:30:00', '01:02:03']],
  // Booleans, in one format.
  [['true', 'FALSE'], 'BOOLEAN', ['true', 'false']],
  [['yes', 'No'], 'BOOLEAN', ['true', 'false']],
  [['true', 'no'], 'VARCHAR'],
  [['NO', 'NO'], 'VARCHAR', ['NO', 'NO']],
  [['t'], 'VARCHAR', ['t']],
  [['0', '1'], 'BIGINT'],
  // Types from the configuration.
  [['1067', '01067'], 'VARCHAR', undefined, { types: { V: 'VARCHAR' } }],
  [['1', '2'], 'VARCHAR', undefined, { types: { v: 'VARCHAR' } }],
  [['1.234,50'], 'DECIMAL(18,2)', ['1234.50'], { types: { v: 'DECIMAL(18,2)' } }],
  [['123 456'], 'BIGINT', ['123456'], { types: { v: 'BIGINT' } }],
  [['7', 'NULL', '\\N'], 'BIGINT', ['7', null, null], { types: { v: 'BIGINT' } }],
  [
    ['-1.234,50', '+12,00', '3'],
    'DOUBLE',
    ['-1234.5', '12.0', '3.0'],
    { types: { v: 'DOUBLE' }, decimal: ',' },
  ],
  [
    ['31.12.2024', 'NULL'],
    'DATE',
    ['2024-12-31', null],
    { types: { v: 'DATE' }, dateFormat: '%d.%m.%Y' },
  ],
]

/** `kinds` are those of the notices, with ! for a doubt. */
type Notices = [cells: string[], kinds: string, settings?: TableSettings]

const NOTICES: Notices[] = [
  [['1.250', '0.125'], ''],
  [['1.250'], ''],
  [['1,250'], 'ambiguous-numbers!'],
  [['1,250'], '', { decimal: '.' }],
  [['1,250'], 'ambiguous-numbers!', { types: { v: 'DOUBLE' } }],
  [['1,250', '1,234,567'], ''],
  [['123 456 789'], 'ambiguous-numbers!'],
  [['123 456 789'], '', { types: { v: 'BIGINT' } }],
  [['31/12/24'], 'two-digit-years!'],
  [['31/12/24'], '', { dateFormat: '%d/%m/%y' }],
  [['24/12/31'], '', { dateFormat: '%y/%m/%d' }],
  [['02/03/2024'], 'ambiguous-dates!'],
  [['31/12/2024', '12/31/2024'], 'mixed-dates!'],
  [['2024-01-31 12:00Z', '2024-01-31 12:00'], 'mixed-zones!'],
  [['2024-01-31 12:00Z', '2024-01-31 12:00'], '', { types: { v: 'VARCHAR' } }],
  [['1', 'NA', 'NA'], 'missing-marks'],
  [['DE', 'NA', '7', 'FR'], ''],
  [['10:15', '11:30', '25:10'], 'kept-as-text'],
  [['2024-01-31', '0000-00-00'], 'kept-as-text'],
  [
    ['2024-01-31 12 GMT', '2024-07-31 12 BST'],
    'ambiguous-dates!',
    { dateFormat: '%Y-%m-%d %H %Z' },
  ],
  [['2024-01-31 12 GMT', '2024-01-31 12 EST'], '', { dateFormat: '%Y-%m-%d %H %Z' }],
  [['1', 'x'], ''],
  [['15 min', '30 min', '1 h'], ''],
  [['64 GB', '128 GB', '64 GB', '64 GB'], ''],
  [['OUT-1001', 'OUT-1002'], ''],
  [['Set 10', 'Set 11'], ''],
  [['12 May Street', '3 June Road'], ''],
  [['Set 10', 'Gen 12', 'April'], ''],
  [['1', '2', 'x'], '', { types: { v: 'VARCHAR' } }],
  [['(1)', '(2)'], 'ambiguous-numbers!'],
  [['2.300', '850'], 'ambiguous-numbers!'],
  [['2.300', '850'], '', { decimal: ',' }],
  [['2.300', '850'], '', { decimal: '.' }],
  [['1.1', '1.10'], 'merged-values!'],
  [['1.1', '1.10'], '', { types: { v: 'DOUBLE' } }],
  [['1.1', '1.20'], ''],
  [['2024.09', '2024.10'], 'merged-values!'],
  [['2024.09', '2024.10'], '', { types: { v: 'DOUBLE' } }],
  [['2024.09', '2024.10', '2024.50'], ''],
  [['1', '-', '?'], 'missing-marks'],
  [['1', '-', '?'], 'missing-marks', { types: { v: 'BIGINT' } }],
  [['+49', '+1'], 'kept-as-text'],
  [['+2.300', '850'], 'ambiguous-numbers!', { types: { v: 'DOUBLE' } }],
  [['+2.300', '850'], '', { types: { v: 'DOUBLE' }, decimal: ',' }],
  [['+2.300', '0.5'], '', { types: { v: 'DOUBLE' } }],
  [['2024-01-31 10:00'], 'cut-times', { types: { v: 'TIME' } }],
  [['1', '007'], 'kept-as-text'],
  [['t', 't'], 'kept-as-text'],
  [['12:00:00.1234567'], 'kept-as-text'],
  [['19.99'], 'rounded-numbers', { types: { v: 'BIGINT' } }],
  [['19.00', '1.5e3'], '', { types: { v: 'BIGINT' } }],
  [['1,234.567'], 'rounded-numbers', { types: { v: 'DECIMAL(18,2)' } }],
  [['1,234.560'], '', { types: { v: 'DECIMAL(18,2)' } }],
  [['9007199254740993'], 'rounded-numbers', { types: { v: 'DOUBLE' } }],
  [['16777217'], 'rounded-numbers', { types: { v: 'FLOAT' } }],
  [['2024-01-31 10:00'], 'cut-times', { types: { v: 'DATE' } }],
  [['2024-01-31 00:00:00'], '', { types: { v: 'DATE' } }],
]

function kinds(notices: readonly TableNotice[]): string {
  return notices.map((notice) => notice.kind + (isRefusal(notice) ? '!' : '')).join(' ')
}

const listed = (cells: readonly string[]): string =>
  `(SELECT unnest([${cells.map(sqlString).join(', ')}]) AS v)`

describe('types of text columns', () => {
  let connection: duckdb.Connection
  beforeAll(async () => {
    connection = await duckdb.connect(await openDatabase(':memory:', { threads: 2 }))
    await runStatement(connection, "SET TimeZone = 'UTC'")
  })
  afterAll(() => duckdb.disconnect_sync(connection))

  async function convert(
    cells: readonly string[],
    settings: TableSettings = {},
  ): Promise<{ type: string | undefined; values: Array<string | null> }> {
    const list = cells.map(sqlString).join(', ')
    await runStatement(connection, `CREATE OR REPLACE TABLE cells AS SELECT unnest([${list}]) AS v`)
    const evidence = await findEvidence(connection, 'cells', ['v'], cellFormats(settings))
    const { columns } = typeColumns(['v'], evidence, settings, null)
    const sql = `SELECT CAST(${columns[0]?.value('v')} AS VARCHAR) FROM cells`
    const rows = await nullableStrings(await duckdb.query(connection, sql))
    return { type: columns[0]?.type, values: rows.map(([value]) => value ?? null) }
  }

  it.each(CASES)('reads %j as %s', async (...[cells, type, values, settings]: Case) => {
    expect(await convert(cells, settings)).toEqual({ type, values: values ?? cells })
  })

  it.each(NOTICES)('reports about %j: %s', async (...[cells, expected, settings = {}]: Notices) => {
    const evidence = await findEvidence(connection, listed(cells), ['v'], cellFormats(settings))
    expect(kinds(typeColumns(['v'], evidence, settings, '.').notices)).toBe(expected)
  })

  it('names the cell that does not fit the dateFormat', async () => {
    const [cells, dateFormat] = [['Sep 28, 2019', 'Dec 1, 2019', 'TBD'], '%b %d, %Y']
    await expect(convert(cells, { dateFormat, types: { v: 'TIMESTAMP' } })).rejects.toThrow('TBD')
  })

  it('finds the same evidence in a long column as in its parts', async () => {
    // DuckDB judges most cells of a long column, and JavaScript all cells of a short one.
    const columns = [
      ['1', '-20.125', 'NA'],
      ['1.5', '0.30000000000000004', '0.123456789012345678'],
      ['NA', '2 500', '1,5'],
      ['7', 'x', ' - '],
      ['word', '12', 'None'],
      ['2024-01-31 10:00', '2024-01-31 10:00:00.123456789', '2024-01-31 10:00Z'],
      ['02/03/2024', '31/12/2024', '12/31/2024'],
      ['1.5', '(2.50)', '\u22123'],
      ['x', 'true', '(2)'],
      ['t', 'f', '\\N'],
    ].flatMap((cells) => [cells, cells])
    const names = columns.map((_, at) => `c${at}`)
    const formats = cellFormats({ types: { v: 'DECIMAL(18,2)' } })
    const rows = (from: number, to: number): string => {
      const cells = columns.map((all, at) => {
        const list = `[${all.map(sqlString).join(', ')}]`
        const rare = at % 2 === 0 ? 'i >= 2100' : 'i % 40 = 1'
        return `${list}[CASE WHEN ${rare} THEN 1 + (i // 3) % ${all.length} ELSE 1 END] AS c${at}`
      })
      return `(SELECT ${cells.join(', ')} FROM range(${from}, ${to}) r(i))`
    }
    const first = await findEvidence(connection, rows(0, 1200), names, formats)
    const second = await findEvidence(connection, rows(1200, 2400), names, formats)
    expect(await findEvidence(connection, rows(0, 2400), names, formats)).toEqual(
      first.map((evidence, at) => ({
        ...mergeEvidence(evidence, second[at] ?? null),
        examples: expect.anything() as unknown,
      })),
    )
  })

  it.each([
    ['1.10', '"1.1" and "1.10"'],
    ['7.5-', '"7.5-"'],
    ['7,5', '"7,5"'],
  ])('names %s after thousands of numbers, and in another file', async (last, named) => {
    const cells = Array.from({ length: 3000 }, (_, index) => `${index}.1`)
    const [whole = null] = await findEvidence(connection, listed([...cells, last]), ['v'])
    const [start = null] = await findEvidence(connection, listed(cells), ['v'])
    const [end = null] = await findEvidence(connection, listed([last]), ['v'])
    for (const evidence of [whole, mergeEvidence(start, end)])
      expect(typeColumns(['v'], [evidence], {}, '.').notices[0]?.message).toContain(named)
  })

  it('reads all rows of a wide source, and reports its failure', async () => {
    const names = Array.from({ length: 501 }, (_, at) => `c${at}`)
    const source = (last: string): string =>
      `(SELECT CASE WHEN i < 2999 THEN '1' ELSE ${last} END AS c0, ${names
        .slice(1)
        .map((name) => `NULL::VARCHAR AS ${name}`)
        .join(', ')} FROM range(3000) r(i))`
    const evidence = await findEvidence(connection, source("'1.5'"), names)
    expect(typeColumns(names, evidence, {}, '.').columns[0]?.type).toBe('DOUBLE')
    await expect(findEvidence(connection, source("error('torn')"), names)).rejects.toThrow('torn')
  })

  it('passes over cells without a value', async () => {
    const nulls = "SELECT CASE WHEN i % 2 = 0 THEN DATE '2024-01-01' + i::INTEGER END::VARCHAR AS v"
    await runStatement(connection, `CREATE OR REPLACE TABLE cells AS ${nulls} FROM range(9) r(i)`)
    const evidence = await findEvidence(connection, 'cells', ['v'])
    expect(typeColumns(['v'], evidence, {}, null).columns[0]?.type).toBe('DATE')
  })

  it('finds a decimal, a text and a date after thousands of others', async () => {
    const whole = Array.from({ length: 3000 }, (_, index) => String(index + 10))
    expect((await convert([...whole, '19.99'])).type).toBe('DOUBLE')
    expect((await convert([...whole, '01067'])).type).toBe('VARCHAR')
    expect((await convert([...whole.map(() => '02/03/2024'), '31/03/2024'])).type).toBe('DATE')
  })
})
