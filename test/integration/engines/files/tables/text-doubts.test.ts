/** A doubt about text warns each query that it can change, and no other. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { foreignSpelling, twoSpellings } from '../../../../../src/engines/files/order/spellings.ts'
import { suspect } from '../../../../../src/engines/files/order/text-order.ts'
import { readToEnd } from '../../../../../src/query-protocol/results/encoded-result.ts'
import { asCsv, localColumns, TWINS } from '../../../../support/text-columns.ts'
import { DataFolder } from './data-folder.ts'

const { signal } = new AbortController()
let folder: DataFolder
let engine: DuckDbEngine

async function warned(sql: string, parameters: string[] = []): Promise<boolean> {
  const { warnings = [], batches } = await engine.execute({ sql, parameters, signal })
  await readToEnd(batches)
  return warnings.length > 0
}

beforeAll(async () => {
  folder = await DataFolder.create()
  const columns = {
    named: ['Sep 28, 2019', 'Oct 1, 2019'],
    clocks: ['04:28 PM', '09:05 AM', '11:30 PM'],
    days: ['2019-09-28'],
    houses: ['7', '12a', '95', '100'],
    quarters: ['2019-Q3', '2019-Q4'],
    months: ['2019-01', '2019-02', '2019-03'],
    mixed: ['2024-01-15', '01/15/2024', '2024-03-01'],
    prices: ['$2.50', '$1,300.00', '$8.25'],
    errors: ['1.5', '#DIV/0!', '2'],
    words: ['$5', 'unknown', '$7', '$8'],
    classes: ['0-9', '10-19', '20+', 'None'],
  }
  for (const [name, cells] of Object.entries(columns)) await folder.put(`${name}.csv`, asCsv(cells))
  await folder.put('two.csv', 'name,amount\nAnn,1\nBo,2\nCy,3\n\ncity,people\nUlm,126000\n')
  const regions = 'North,10,11\nSouth,20,21\nEast,30,31\n\n'
  await folder.put('alike.csv', `Region,2022,2023\n${regions}Product,2022,2023\nHats,25,30\n`)
  await folder.put('years.csv', `Region,low,high\n${regions}Product,2022,2023\nHats,25,30\n`)
  await folder.put('gaps.csv', `Region,low,high\n${regions}West,2022,1999\nHats,25,30\n`)
  await folder.put('terms.csv', 'name,from,to\nAnn,2020,2021\n\nBo,2022,2023\nCy,2023,2024\n')
  await folder.put('several.csv', `name,n\n${'Ann,1\nBo,2\nCy,3\ncity,people\n'.repeat(5)}`)
  await folder.put('units.csv', 'name,x,y\nunit,m,1000\nAnn,1,2\nBo,3,4\nCy,5,6\n')
  await folder.put('sizes.csv', 'item,size,price\nCap,One Size,50\nA,36,20\nB,37,21\nC,38,22\n')
  await folder.put('pairs.csv', 'name,amount\nAnn,1\nBo,#DIV/0!\nCy,3\nDi,unknown\nEd,5\nFy,6\n')
  await folder.put('nested.json', JSON.stringify(columns.mixed.map((v) => ({ s: { v, n: 'Bo' } }))))
  engine = await folder.serve({})
})
afterAll(async () => {
  await engine.close()
  await folder.remove()
})

const hasDates = (values: string[]) =>
  suspect(new Map(values.map((value) => [value, 1])))?.hasDates === true

it('finds two spellings of one value', () => {
  expect(TWINS.filter((pair) => twoSpellings(pair, hasDates(pair)) === null)).toEqual([])
})

it('takes the dates and quantities of one locale for one spelling', () => {
  const columns = 'en de fr es pt ru pl fi tr el ja ko zh'.split(' ').flatMap(localColumns)
  const pairs = columns.flatMap((values) => [
    twoSpellings(values, hasDates(values)),
    foreignSpelling(values.slice(1), values.slice(0, 1), hasDates(values)),
  ])
  expect(pairs.filter((pair) => pair !== null)).toEqual([])
})

it.each([
  ...[
    "v = '2019-09-28'",
    "'Sep 28 2019' <> trim(v)",
    "v = 'Oct 01, 2019'",
    "v NOT IN ('Oct 1, 2019', 'September 28, 2019')",
    "v = ANY (['2019-09-28'])",
    "v LIKE '2019-09%'",
    "starts_with(v, '2019')",
    'v IN (SELECT v FROM quarters)',
    "v IN (VALUES ('2019-09-28'))",
    "v = ANY ('[2019-09-28]'::text[])",
    "v IN (WITH p AS (SELECT '2019-09-28' AS x) FROM p)",
    'v IN (SELECT v::text FROM days)',
    "v IN (SELECT strftime(v, '%d.%m.%Y') FROM days)",
    "v LIKE 'September%'",
    "v LIKE 'Oct 0%'",
    "v LIKE '2019-09' || '%'",
    "regexp_matches(v, '^2019-09')",
    "left(v, 4) = '2019'",
    "lower(v) = '2019-09-28'",
    "TRY_CAST(v AS date) = '2019-09-28'",
    'TRY(v::date) IS NULL',
    "lower(v) = lower('2019-09-28')",
    "try_strptime(v, '%Y-%m-%d') IS NULL",
    "substr(v, 6, 2) = '09'",
    "split_part(v, '-', 1) = '2019'",
    "position('2019-09' IN v) > 0",
    "v GLOB '2019-09*'",
    'v = current_date::text',
    'v = (today() - 1)::text',
  ].map((test) => `FROM named WHERE ${test}`),
  ...["'$2.5'", "'2.50'", "'$1300.00'"].map((value) => `FROM prices WHERE v = ${value}`),
  ...['count(DISTINCT v)', 'DISTINCT v', 'mode(v)', 'count(*) OVER (PARTITION BY v)'].map(
    (item) => `SELECT ${item} FROM mixed`,
  ),
  ...['1', 'w', 'ALL'].map((key) => `SELECT v[:7] AS w, count(*) FROM mixed GROUP BY ${key}`),
  "FROM mixed WHERE v = '2024-01-15'",
  'FROM mixed a JOIN mixed b USING (v)',
  'SELECT 1 FROM named a JOIN quarters b ON a.v = b.v',
  'SELECT v FROM mixed UNION SELECT NULL',
  'SELECT count(DISTINCT s.v) FROM nested',
  'SELECT max(today::text) FROM (SELECT v AS today FROM named)',
  "SELECT count(*) FROM nested WHERE s->>'v' = '2024-01-15'",
  "FROM months WHERE v BETWEEN '2019-01-01' AND '2019-03-31'",
  "FROM months WHERE v < '2019-03-01 00:00:00'",
  ...['errors', 'words'].flatMap((table) => [`SELECT count(v) FROM ${table}`, `FROM ${table}`]),
  ...['two', 'several', 'units', 'alike', 'years'].map((table) => `SELECT count(*) FROM ${table}`),
  'SELECT count(size) FROM sizes',
  "FROM houses WHERE v = '7.0'",
  "FROM prices WHERE v LIKE '2.%'",
  "FROM clocks WHERE v LIKE '16:%'",
  ...["replace(v, '$', '')", 'substr(v, 2)', "ltrim(v, '$')", "regexp_replace(v, '[$,]', '')"].map(
    (text) => `SELECT sum(TRY_CAST(${text} AS double)) FROM prices`,
  ),
  'PIVOT errors ON id USING count(*)',
  'PIVOT mixed ON id IN (1, 2) USING count(*) GROUP BY v',
  "PIVOT named ON v IN ('2019-09-28') USING count(*)",
])('warns: %s', async (sql) => expect(await warned(sql)).toBe(true))

it.each([
  ...[
    "v = 'Oct 1, 2019'",
    "v = 'Nov 12, 2020'",
    "v = ''",
    "v LIKE '%2019'",
    "v LIKE 'Sep%'",
    "right(v, 4) = '2019'",
    "left(v, 3) = 'Sep'",
    "lower(v) = 'oct 1, 2019'",
    "split_part(v, ', ', 2) = '2019'",
    "v IN (SELECT strftime(v, '%b %-d, %Y') FROM days)",
    "strptime(v, '%b %d, %Y') = '2019-09-28'",
    "try_strptime(v, '%b %d, %Y') IS NULL",
    'TRY_CAST(right(v, 4) AS int) = 2019',
    "v GLOB 'Sep*2019'",
  ].map((test) => `FROM named WHERE ${test}`),
  "FROM prices WHERE v = '$3.00'",
  "FROM clocks WHERE v LIKE '04:%'",
  ...[
    "replace(replace(v, '$', ''), ',', '')",
    "regexp_replace(v, '[^0-9.]', '', 'g')",
    "translate(v, '$,', '')",
    "replace(trim(v, '$'), ',', '')",
  ].map((text) => `SELECT sum(TRY_CAST(${text} AS double)) FROM prices`),
  "PIVOT named ON v IN ('Oct 1, 2019') USING count(*)",
  ...['named', 'prices', 'classes'].map((table) => `SELECT v, count(v) FROM ${table} GROUP BY v`),
  'FROM named a JOIN named b USING (v)',
  'FROM mixed WHERE id = 1',
  'SELECT v FROM mixed UNION ALL SELECT NULL',
  'SELECT count(DISTINCT s.n) FROM nested',
  ...['errors', 'words'].map((table) => `SELECT count(*), max(id) FROM ${table}`),
  'SELECT count(name) FROM pairs',
  'SELECT sum(price) FROM sizes',
  ...['7', '8', '14b'].map((number) => `FROM houses WHERE v = '${number}'`),
  'SELECT v FROM houses GROUP BY v',
  "SELECT count(*) FROM nested WHERE s->>'n' = '2024-01-15'",
  "FROM months WHERE v BETWEEN '2019-02' AND '2019-03-31'",
  ...['houses', 'gaps', 'terms'].map((table) => `FROM ${table}`),
  'SELECT x FROM errors JOIN (VALUES (1)) v (x) ON x = id, range(2)',
])('does not warn: %s', async (sql) => expect(await warned(sql)).toBe(false))

it('judges a statement by its values, and a table by its new rows', async () => {
  const sql = 'FROM named WHERE v = ?'
  expect([await warned(sql, ['Oct 1, 2019']), await warned(sql, ['2019-10-01'])]).toEqual([
    false,
    true,
  ])
  await folder.put('growing.csv', asCsv(Array.from({ length: 99 }, (_, at) => `$${at}`)))
  expect(await warned('FROM growing')).toBe(false)
  await folder.append('growing.csv', '99,#REF!\n')
  expect(await warned('FROM growing')).toBe(true)
})

it.each([
  'SELECT sum(v) FROM prices',
  'SELECT v * 2 FROM prices',
  'FROM prices WHERE v > 5',
  'SELECT v::float8 FROM prices',
  'SELECT year(v) FROM named',
  'SELECT v::date FROM named',
  "FROM named WHERE v > DATE '2019-01-01'",
  'SELECT coalesce(v, 0) FROM prices',
  'SELECT sum(x) FROM (SELECT trim(v) AS x FROM prices)',
])('names the remedy: %s', async (sql) => {
  await expect(warned(sql)).rejects.toMatchObject({
    message: expect.not.stringMatching(/Candidate|explicit/),
    nextStep: expect.stringContaining('convertText'),
  })
})

it.each([
  "FROM named WHERE id = 'abc'",
  'FROM named, pairs WHERE name > 100 ORDER BY v',
  'SELECT sum(name), max(v) FROM named, pairs',
])('blames no column that the query only shows or sorts: %s', async (sql) => {
  await expect(warned(sql)).rejects.toMatchObject({
    nextStep: expect.not.stringContaining('convertText'),
  })
})
