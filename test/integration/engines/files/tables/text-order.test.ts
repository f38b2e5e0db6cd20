/** Only a query that relies on the order of text with dates, times or quantities gets a warning. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import type { QueryEngine } from '../../../../../src/engines/engine.ts'
import { suspect } from '../../../../../src/engines/files/order/text-order.ts'
import { readToEnd } from '../../../../../src/query-protocol/results/encoded-result.ts'
import { asCsv, localColumns, MEASURES, SORTABLE } from '../../../../support/text-columns.ts'
import { row, workbook } from '../../../../support/workbook.ts'
import { DataFolder } from './data-folder.ts'

const { signal } = new AbortController()
const MINUTES = ['99 min', '142 min']
let folder: DataFolder
let engine: DuckDbEngine

async function warned(
  sql: string,
  parameters: string[] = [],
  executor: Pick<QueryEngine, 'execute'> = engine,
): Promise<boolean> {
  const { warnings = [], batches } = await executor.execute({ sql, parameters, signal })
  await readToEnd(batches)
  return warnings.length > 0
}

beforeAll(async () => {
  folder = await DataFolder.create()
  await folder.put('t.csv', 'id,v,name\n1,99 min,Ann\n2,142 min,Bo\n')
  await folder.put('names.csv', asCsv(['Ann', 'Bo']))
  await folder.put('even.csv', asCsv(['10 kg', '70 kg']))
  await folder.put('heavy.csv', asCsv(['100 kg', '700 kg']))
  await folder.put('zips.csv', asCsv(['00-950', '12-345', '80-001']))
  await folder.put('spring.csv', asCsv(['Apr 2019', 'May 2019']))
  await folder.put('quarters.csv', asCsv(['2019-Q3', '2020-Q1']))
  await folder.put('late.csv', asCsv([...Array(9000).keys(), -991].map((at) => `${at + 1000} m`)))
  for (const name of ['accepted', 'typed']) await folder.put(`${name}.csv`, asCsv(MINUTES))
  await folder.put('j.json', JSON.stringify(MINUTES.map((v) => ({ s: { v, name: 'Bo' }, l: [v] }))))
  await folder.put('mixed.json', JSON.stringify([9, 10, '>10'].map((v) => ({ v }))))
  const rows = [row(1, ['id', 'v']), ...MINUTES.map((v, at) => row(at + 2, [at, v]))]
  await folder.put('book.xlsx', workbook([{ name: 'a', rows }]))
  engine = await folder.serve({
    tables: { accepted: { accept: ['stored-as-text'] }, typed: { types: { v: 'VARCHAR' } } },
  })
})
afterAll(async () => {
  await engine.close()
  await folder.remove()
})

describe('the rule', () => {
  const isDoubted = (values: string[]): boolean =>
    Array.isArray(suspect(new Map(values.map((value) => [value, 1])))?.misplaced)

  it('doubts dates, times and quantities of any language', () => {
    const locales = 'en de fr es pt ru pl fi hu cs tr el he ar-EG fa hi bn th vi ja ko zh id'
    const all = [...MEASURES, ...locales.split(' ').flatMap(localColumns)]
    expect(all.filter((values) => !isDoubted(values)).map(([, value]) => value)).toEqual([])
  })

  it('doubts numbers and dates among stray cells', () => {
    const upTo = (length: number): string[] => Array.from({ length }, (_, at) => String(at + 1))
    const columns = [
      ['1', '2', 'x'],
      ['12 kg', '7 kg', '105 kg'],
      ['0.7', '1.2', '<0.5'],
      [...Array.from({ length: 12 }, (_, at) => String(at * 137)), '>10000'],
      [...upTo(999), '100+'],
      [...upTo(17).map((n) => `${n}0000`), '50000-60000'],
      [...upTo(20).fill('<5'), ...upTo(80)],
      ['950 EUR', '950 EUR', '1200 EUR', '1200 EUR'],
      [...upTo(20).fill('5 kg'), ...upTo(15).map((n) => `${n} kg`)],
      [...upTo(20).fill('Never'), 'Sep 28, 2019', 'Dec 1, 2019'],
      ['Sep 28, 2019', 'Apr 3, 2021', '2022-01-01', '2022-01-02'],
      ['5%', '1', '2'],
      ['$5', '$12.50'],
      ['1.5', '2.5', '1e5'],
      ['+5', '+12', '-3'],
      ['1', '20', '300', '1e5'],
      ['R$ 5', 'R$ 12'],
    ]
    expect(columns.filter((values) => !isDoubted(values))).toEqual([])
  })

  it('doubts a quantity among dates, although their numbers rise, but no year', () => {
    expect(isDoubted(['2019-01', '2019-02', '45123'])).toBe(true)
    expect(isDoubted(['2019-01', '2019-02', '2020'])).toBe(false)
  })

  it('knows a single date by the name of its month', () => {
    const dates = [
      'Sep 28, 2019',
      'Sep-19',
      '1-Sep',
      "Sep '19",
      'Sat Sep 28 2019 13:05:07 GMT+0200 (Central European Summer Time)',
      '28-SEP-19 01.05.07.000000 PM',
      '28SEP19:13:05:07',
      '28/Sep/2019:13:05:07 +0000',
      '13:05, 28 September 2019',
      '28 Sep 2019 (Sat)',
      'segunda-feira, 5 de abril de 2021',
      'September 28th, 2019',
      '28 September 2019',
      'Sept. 28 2019',
      'Sep 2019',
      '2019-Sep-28',
      '28SEP2019',
      '28. März 2019',
      'Sat, 28 Sep 2019 10:00:00 GMT',
      'Sat Sep 28 10:00:00 2019',
      'Sep 28, 2019 1:05 PM',
    ]
    expect(dates.filter((date) => suspect(new Map([[date, 1]]))?.hasDates !== true)).toEqual([])
  })

  it('clears names, addresses, identifiers and measures that are in order', () => {
    expect(SORTABLE.filter(isDoubted).map(([, value]) => value)).toEqual([])
  })
})

describe('a query', () => {
  it.each([
    ...['v', '2', '#2', 'ALL', 'lower(T.V)', 'v::text', 't'].map((key) => `FROM t ORDER BY ${key}`),
    ...[
      'max(v)',
      'arg_max(id, v)',
      "greatest(v, '1')",
      'median(v)',
      'max(COLUMNS(*))',
      'max(v.trim())',
      'rank() OVER (ORDER BY v)',
      'list(id ORDER BY v)',
      'list_sort(list(v))',
      "list_aggregate(list(v), 'max')",
      'percentile_disc(0.5) WITHIN GROUP (ORDER BY v)',
      "v BETWEEN '1' AND '2'",
      "v AS w, w < '5'",
      "'5' > ALL (SELECT v FROM t)",
      "(SELECT 1 WHERE v > '5')",
    ].map((item) => `SELECT ${item} FROM t`),
    ...['book', 'mixed', 'late', "query_table('t')"].map((table) => `SELECT max(v) FROM ${table}`),
    'SELECT v AS name FROM t ORDER BY name',
    'WITH names(a, b) AS (FROM t) SELECT min(b) FROM (FROM names)',
    "WITH RECURSIVE r(a, n) AS (SELECT '', 0 UNION SELECT v, 1 FROM r, t) SELECT max(a) FROM r",
    'SELECT name FROM t UNION SELECT v FROM t ORDER BY name',
    'SELECT * EXCLUDE (id) FROM t ORDER BY 1',
    'SELECT max(w) FROM (SELECT * RENAME (v AS w) FROM t)',
    'SELECT rank() OVER w FROM t WINDOW w AS (ORDER BY v)',
    'FROM names JOIN t USING (id) ORDER BY 3',
    'SELECT max(v_1) FROM (FROM names, t)',
    'FROM t ASOF JOIN names USING (v)',
    'PIVOT t ON name USING max(v)',
    'FROM (UNPIVOT t ON v) ORDER BY value',
    'SUMMARIZE t',
    'SELECT max(s.v) FROM j',
    'SELECT max(x) FROM j, unnest(l) u(x)',
    "SELECT list_filter(l, lambda x: x > '5') FROM j",
    "FROM even WHERE v > '5 kg'",
    ...['Jun', 'Jun 2019'].map((bound) => `FROM spring WHERE v > '${bound}'`),
    'FROM even UNION FROM heavy ORDER BY v',
  ])('warns: %s', async (sql) => expect(await warned(sql)).toBe(true))

  it.each([
    ...[
      '1',
      '3',
      'name',
      'length(v)',
      "replace(v, ' min', '')::int",
      "try_strptime(v, '%j min')",
      "CASE v WHEN '99 min' THEN 1 END",
    ].map((key) => `FROM t ORDER BY ${key}`),
    ...['even', 'spring', 'accepted', 'typed'].map((table) => `SELECT max(v) FROM ${table}`),
    "SELECT count(*) FROM t WHERE v = '99 min' OR v LIKE '1%' OR v IN ('1 min')",
    'SELECT v, count(v) FROM t GROUP BY v HAVING count(DISTINCT v) > 0 ORDER BY 2',
    'SELECT arg_max(v, id) FROM t',
    "FROM zips WHERE v < '5' ORDER BY v",
    'SELECT lag(v) OVER (PARTITION BY v ORDER BY id) FROM t',
    'SELECT name AS v FROM t ORDER BY v',
    'FROM t, names ORDER BY names.v',
    "SELECT max(COLUMNS('id|name')) FROM t",
    'PIVOT t ON v USING max(id)',
    'EXPLAIN FROM t ORDER BY v',
    'DESCRIBE FROM t ORDER BY v',
    'SELECT max(s.name) FROM j',
    "FROM quarters WHERE v BETWEEN '2019' AND '2019-Q4'",
  ])('does not warn: %s', async (sql) => expect(await warned(sql)).toBe(false))

  it('is judged with its parameters', async () => {
    expect(await warned('FROM even WHERE v > ?', ['50 kg'])).toBe(false)
    expect(await warned('FROM even WHERE v > ?', ['5 kg'])).toBe(true)
  })

  it('is judged by the rows of its snapshot', async () => {
    const sql = 'SELECT max(v) FROM growing'
    await folder.put('growing.csv', asCsv(['98 min', '99 min']))
    const before = await engine.begin?.({ access: 'read', signal })
    await folder.append('growing.csv', '2,100 min\n')
    expect(await warned(sql)).toBe(true)
    expect(await warned(sql, [], before)).toBe(false)
    expect(await warned('SELECT max(v) FROM t', [], before)).toBe(true)
    await before?.rollback()
  })
})

it('reports the doubt about a column that no query has sorted', async () => {
  await folder.put('days.csv', asCsv(['Sep 28, 2019', 'Dec 1, 2019']))
  await warned('FROM days')
  const [notice] = (await engine.tables()).find(({ name }) => name === 'days')?.notices ?? []
  expect(notice).toMatchObject({ kind: 'dates-as-text', column: 'v', isDoubt: true })
  expect(notice?.nextStep).toContain('convertText')
})

it('notices a few quantities that are appended to many words', async () => {
  await folder.put('late.csv', asCsv(Array.from({ length: 1000 }, () => 'open')))
  expect(await warned('SELECT max(v) FROM late')).toBe(false)
  await folder.append('late.csv', '1,99 min\n2,100 min\n')
  expect(await warned('SELECT max(v) FROM late')).toBe(true)
})

it.each([
  ['brought', ['12345', '23456', '905.457'], ';', true],
  ['spoiled', ['1,5', '2,25', '3,5x'], ',', true],
  ['whole', ['12345', '23456', '905.45'], ';', false],
])(
  'doubts a decimal sign only if its proof hangs on a damaged cell: %s',
  async (name, cells, gap, warns) => {
    await folder.put(
      `${name}.csv`,
      `a${gap}b\n${cells.map((cell) => `"${cell}"${gap}1.250\n`).join('')}`,
    )
    expect(await warned(`SELECT b FROM ${name}`)).toBe(warns)
  },
)
