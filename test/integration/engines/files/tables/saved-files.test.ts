/** A file as people save it gives the clean file's answer, or an error that names the cause. */
import { appendFile, open } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import type { TableSettings } from '../../../../../src/engines/file-tables.ts'
import { ALL_TABLES } from '../../../../../src/engines/files/table-options.ts'
import { row, workbook } from '../../../../support/workbook.ts'
import { DataFolder, rows } from './data-folder.ts'

const HEADER = 'name,day,amount'
const [A, B, C, D] = [
  'Ann,2019-09-28,1200',
  'Bo,2020-04-01,83',
  'Cy,2018-12-24,-65',
  'Di,2020-01-31,47',
]
const ASKED = 'count(*), sum(amount)::BIGINT, min(day)::VARCHAR, arg_max(name, amount)'
const CLEAN = [[4n, 1265n, '2018-12-24', 'Ann']]
/** So many rows make DuckDB read the file in place. */
const MANY = Array.from({ length: 40_000 }, (_, at) => `Eve ${at},2020-01-01,${(at % 7) + 1}`)

const text = (...lines: string[]): string => `${lines.join('\n')}\n`
const sheet = (...lines: string[]): Uint8Array => {
  const cells = (line: string) =>
    line.split(',').map((one) => (/^-?\d+$/.test(one) ? Number(one) : one))
  return workbook([
    {
      name: 'one',
      rows: lines.flatMap((line, at) => (line === '' ? [] : row(at + 1, cells(line)))),
    },
  ])
}

/** These lines also make workbooks. */
const SAME: Record<string, string[]> = {
  title: ['Sales report', '', HEADER, A, B, C, D],
  footnotes: [HEADER, A, B, C, D, '', 'Source: the shop', '* preliminary'],
  'a repeated header': [HEADER, A, B, HEADER, C, D],
  'an empty line': [HEADER, A, B, '', C, D],
  'a last total': [HEADER, A, B, C, D, 'Total,,1265'],
  'a first total': [HEADER, 'Total,,1265', A, B, C, D],
  'a total in the middle': [HEADER, A, B, 'Total,,1283', C, D],
  subtotals: [HEADER, A, B, 'North total,,1283', C, D, 'South total,,-18', 'Grand Total,,1265'],
  'an average below a total': [HEADER, A, B, C, D, 'Total,,1265', 'Average,,316', 'Max,,1200'],
  'a total above a footnote': [HEADER, A, B, C, D, 'Summe,,1265', '', 'Source: the shop'],
}
const SAME_TEXTS: Record<string, string[]> = {
  'empty rows': [HEADER, A, ',,', B, C, ' , , ', D, ',,', ',,'],
  'padded footnotes': [HEADER, A, B, C, D, ',,', 'Source: the shop,,', 'All in euros,,'],
  'a footnote with a comma': [HEADER, A, B, C, D, 'Source: ONS, 2024'],
  'a rule above a footnote': [HEADER, A, B, C, D, '__________', '© The shop'],
  'a comment': [HEADER, A, B, '# checked', C, D],
  'names of months, and dollars': [
    HEADER,
    'Ann,"Sep 28, 2019","$1,200"',
    'Bo,"Apr 1, 2020",$83',
    'Cy,"Dec 24, 2018",($65)',
    'Di,"Jan 31, 2020",$47',
  ],
  'plus signs': [
    'name;day;amount',
    'Ann;28.09.19;+1.200,00',
    'Bo;01.04.20;+83,00',
    'Cy;24.12.18;-65,00',
    'Di;31.01.20;+47,00',
  ],
  thousands: [HEADER, 'Ann,2019-09-28,"1,200"', B, C, D],
}
/** The lines, the kind of the doubt, and whether it concerns only the column `amount` or `day`. */
const REFUSED: Array<[string[], string, string?]> = [
  [[HEADER, A, 'Berg, Bo,2020-04-01,83', C, D], 'line-too-long'],
  [[HEADER, A, 'Bo,83', C, D], 'line-left-out'],
  [[HEADER, A, B, C, 'Di,2020-01-31'], 'line-too-short'],
  [[HEADER, ',date,EUR', A, B, C, D], 'line-of-units'],
  [[HEADER, 'who,date,EUR', A, B, C, D], 'line-of-units'],
  [[HEADER, A, B, C, D, 'item,since,price', 'pen,2020-01-01,3'], 'second-table'],
  [[HEADER, ...MANY, 'item,since,price', ...MANY], 'second-table'],
  [
    ['name,day,amount', 'Ann,Mon,much', 'Bo,Tue,none', '', 'product,colour,size', 'pen,red,big'],
    'second-table',
  ],
  [[HEADER, A, B, C, D, 'Total,,1000'], 'total-row'],
  [[HEADER, A, B, C, D, ',,1265'], 'total-row'],
  [[HEADER, A, 'Bo,2020-04-01,lots', C, D], 'stray-text', 'amount'],
  [[HEADER, A, 'Bo,2020-04-01,***', C, D], 'stray-text', 'amount'],
  [[HEADER, A, 'Bo,11:20,83', C, D], 'stray-text', 'day'],
  [[HEADER, 'Ann,01/02/2024,1', 'Bo,05/11/2023,2'], 'ambiguous-dates', 'day'],
  [[HEADER, 'Ann,28/09/55,1', 'Bo,24/12/88,2'], 'two-digit-years', 'day'],
  [
    ['name\tday\tamount', 'Ann\t2019-09-28\t1.250', 'Bo\t2020-04-01\t2.500'],
    'ambiguous-numbers',
    'amount',
  ],
]

/** These lines are refused as a text and as a workbook. */
const REFUSED_TABLES: Array<[string, string[]]> = [
  ['total-row', [HEADER, A, B, C, D, 'Total 2019,,1250']],
  ['total-row', ['name,amount', 'Shell,50', 'Total,50', 'BP,42']],
  ['total-row', [HEADER, A, B, '', 'Cy Miller,,', 'Di Long,,']],
  ['second-table', ['item,n', 'pen,10', 'ink,20', '', HEADER, A, B, C, D]],
  ['second-table', ['name,amount', 'Ann,10', 'Bo,20', '', 'product,2024', 'pen,5']],
  ['line-of-units', ['name,Sales,Sales', ',2023,2024', 'Ann,10,20', 'Bo,30,40']],
]

const LATIN = Buffer.from('id,name\n1,Ann\n2,Dvo\xf8\xe1k\n', 'latin1')
const SETTINGS: Record<string, TableSettings> = {
  accepted: { accept: ['line-too-long'] },
  strays: { accept: ['stray-text'] },
  kept_total: { footer: 0 },
  strict: { strict: true },
  czech: { encoding: 'windows-1250' },
  marked: { encoding: 'windows-1250' },
  mislabelled: { encoding: 'windows-1250' },
}

let folder: DataFolder
let engine: DuckDbEngine
let count = 0
async function put(content: string | Uint8Array, ending = 'csv'): Promise<string> {
  const table = `t${++count}`
  await folder.put(`${table}.${ending}`, content)
  return table
}
const refusal = (kind: string) => ({ code: 'ERR_TABLE_FILE', details: { kind } })

beforeAll(async () => {
  folder = await DataFolder.create()
  engine = await folder.serve({ tables: SETTINGS })
})
afterAll(async () => {
  await engine.close()
  await folder.remove()
})

describe('a file with one meaning', () => {
  it.each(Object.entries({ ...SAME, ...SAME_TEXTS }))('may have %s', async (_, lines) => {
    expect(await rows(engine, `SELECT ${ASKED} FROM ${await put(text(...lines))}`)).toEqual(CLEAN)
  })

  it.each(Object.entries(SAME))('may be a workbook with %s', async (_, lines) => {
    const table = await put(sheet(...lines), 'xlsx')
    expect(await rows(engine, `SELECT ${ASKED} FROM ${table}`)).toEqual(CLEAN)
  })

  it.each([',,', 'Total,,159995'])('may be long, with %j in its middle', async (line) => {
    const table = await put(text(HEADER, ...MANY, line, ...MANY))
    expect(await rows(engine, `SELECT count(*), sum(amount)::BIGINT FROM ${table}`)).toEqual([
      [80_000n, 319_990n],
    ])
  })

  it('may get a total and further rows later', async () => {
    const table = await put(text(HEADER, A, B, C))
    await rows(engine, `FROM ${table}`)
    await appendFile(folder.at(`${table}.csv`), text('Total sales,,1218', D))
    expect(await rows(engine, `SELECT ${ASKED} FROM ${table}`)).toEqual(CLEAN)
  })

  it('keeps products with a word for a total, and repeats no header among texts', async () => {
    const sales = await put(
      text('item,n', 'Colgate Total,5', 'Bulb,9', 'Total Recall,3', 'Total,17'),
    )
    const costs = await put(
      text('item,n', 'rent,1200', 'power,310', 'gas,90', 'Account Total,1600'),
    )
    expect(await rows(engine, `FROM ${costs}`)).toHaveLength(3)
    const fuel = await put(text('firm,litres', 'Shell,40', 'Total,35', 'Aral,20', 'Esso,31'))
    expect(await rows(engine, `FROM ${fuel}`)).toHaveLength(4)
    const texts = await put(text('name,city', 'Ann,Oslo', 'name,city', '', 'Bo,Rome'))
    expect(
      await rows(
        engine,
        `FROM (SELECT sum(n)::BIGINT FROM ${sales}), (SELECT count(*) FROM ${texts})`,
      ),
    ).toEqual([[17n, 2n]])
  })
})

describe('a file with two meanings', () => {
  it.each(REFUSED.map(([lines, kind, column]) => ({ lines, kind, column })))(
    'is refused for $kind: %#',
    async ({ lines, kind, column }) => {
      const table = await put(text(...lines))
      await expect(
        rows(engine, `SELECT max(${column ?? 'name'}) FROM ${table}`),
      ).rejects.toMatchObject(refusal(kind))
      expect(await rows(engine, `DESCRIBE ${table}`)).not.toEqual([])
      const others = rows(engine, `SELECT count(name) FROM ${table}`)
      if (column === undefined) await expect(others).rejects.toMatchObject(refusal(kind))
      else expect(await others).toEqual([[BigInt(lines.length - 1)]])
    },
  )

  it.each(REFUSED_TABLES)('is refused for %s, also as a workbook: %j', async (kind, lines) => {
    for (const table of [await put(text(...lines)), await put(sheet(...lines), 'xlsx')])
      await expect.soft(rows(engine, `FROM ${table}`)).rejects.toMatchObject(refusal(kind))
  })

  it('may list Total as a category', async () => {
    const lines = Array.from({ length: 12 }, (_, at) => [
      `c${at},men,${at + 100}`,
      `c${at},women,7`,
      `c${at},Total,${at + 107}`,
    ])
    const table = await put(text('city,sex,people', ...lines.flat()))
    await expect(rows(engine, `FROM ${table} WHERE sex = 'Total'`)).rejects.toMatchObject(
      refusal('total-row'),
    )
  })

  it('is decided by the settings of its table', async () => {
    await folder.put('accepted.csv', text(HEADER, A, 'Berg, Bo,2020-04-01,83', C, D))
    await folder.put('kept_total.csv', text(HEADER, A, B, 'Total,,1283'))
    await folder.put('strays.csv', text('name,grade,room', 'A,1,11', 'B,K,Gym', 'C,2,12', 'D,3,14'))
    expect(await rows(engine, 'FROM strays')).toHaveLength(4)
    await folder.put('strict.csv', text('Sales report', '', HEADER, A, B))
    expect(
      await rows(engine, 'SELECT count(*) FROM accepted UNION ALL SELECT count(*) FROM kept_total'),
    ).toEqual([[3n], [3n]])
    await expect(rows(engine, 'FROM strict')).rejects.toMatchObject(refusal('line-above-table'))
  })
})

describe('the encoding of a text', () => {
  it.each([
    ['csv', LATIN],
    ['jsonl', Buffer.from('{"id":0}\n{"id":1}\n{"name":"Dvo\xf8\xe1k"}\n', 'latin1')],
  ])('is not guessed for %s', async (ending, bytes) => {
    await expect(rows(engine, `FROM ${await put(bytes, ending)}`)).rejects.toMatchObject({
      details: { line: 3 },
      nextStep: expect.stringContaining('encoding: windows-1252'),
    })
  })

  it('is that of its mark, or else of the settings', async () => {
    await folder.put('czech.csv', LATIN)
    await folder.put('marked.csv', Buffer.from('\ufeffid,name\n2,Dvořák\n', 'utf16le'))
    await folder.put('mislabelled.csv', 'id,name\n2,Dvořák\n')
    for (const table of ['czech', 'marked'])
      expect(await rows(engine, `SELECT name FROM ${table} WHERE id = 2`)).toEqual([['Dvořák']])
    await expect(rows(engine, 'FROM mislabelled')).rejects.toThrow('the text is UTF-8')
  })

  it('may be that of the database', async () => {
    const other = await DataFolder.create()
    await other.put('t.csv', LATIN)
    const served = await other.serve({ tables: { [ALL_TABLES]: { encoding: 'windows-1250' } } })
    expect(await rows(served, 'SELECT max(name) FROM t')).toEqual([['Dvořák']])
    await served.close()
    await other.remove()
  })
})

describe('a last line that is not complete', () => {
  it('fails a file that nobody writes', async () => {
    const table = await put('{"n":1}\n{"n":2}\n{"n', 'jsonl')
    await expect(rows(engine, `FROM ${table}`)).rejects.toMatchObject(refusal('incomplete-line'))
  })

  it.runIf(process.platform === 'linux').each([
    ['csv', 'at,n\na,1\nb,2\nc,3', '0\n'],
    ['jsonl', '{"n":1}\n{"n":2}\n{"n":3', '0}\n'],
  ])('waits for its end in a log of %s', async (ending, start, rest) => {
    await using log = await open(folder.at(`log_${ending}.${ending}`), 'a')
    const sum = () => rows(engine, `SELECT sum(n)::BIGINT FROM log_${ending}`)
    await log.write(start)
    expect(await sum()).toEqual([[3n]])
    await log.write(rest + start.slice(start.lastIndexOf('\n') + 1))
    expect(await sum()).toEqual([[33n]])
  })
})
