import { describe, expect, it } from 'vitest'
import { formatOf, groupTables } from '../../../../../src/engines/files/tables/table-files.ts'

const tables = (...names: string[]): Record<string, readonly string[]> =>
  Object.fromEntries(
    groupTables(names, 'Sales 2024').map(({ table, files }) => [
      table,
      files.map(({ name }) => name),
    ]),
  )

describe('data files', () => {
  it.each([
    ['a.csv', 'text'],
    ['A.TSV', 'text'],
    ['a.b.csv.zst', 'text'],
    ['a.ndjson.gz', 'json'],
    ['a.parquet', 'parquet'],
    ['a.parquet.gz', null],
    ['a.tar.gz', null],
    ['.a.csv', null],
    ['~$a.csv', null],
    ['#a.csv#', null],
    ['a.csv~', null],
    ['a.csv.tmp', null],
    ['a.csv.part', null],
    ['.csv', null],
  ])('%s has the format %s', (file, format) => {
    expect(formatOf(file)).toBe(format)
  })
})

describe('tables of a folder', () => {
  it('are its files and its subfolders', () => {
    expect(tables('b.csv', 'a/2.csv', 'a/1.csv', 'a/old/0.csv', 'notes.txt')).toEqual({
      a: ['a/1.csv', 'a/2.csv', 'a/old/0.csv'],
      b: ['b.csv'],
    })
  })

  it('take the names of partitions from the folders on the way', () => {
    const [orders] = groupTables(['orders/year=2024/city=K%C3%B6ln/0.parquet'], 'x')
    expect(orders).toMatchObject({
      table: 'orders',
      files: [{ partitions: { year: '2024', city: 'Köln' } }],
      problem: null,
    })
  })

  it('are one, named by the folder, when it holds partitions itself', () => {
    expect(tables('year=2023/0.csv', 'year=2024/0.csv')).toEqual({
      sales_2024: ['year=2023/0.csv', 'year=2024/0.csv'],
    })
  })

  it.each([
    [['Sales.csv', 'sales.json'], 'Sales.csv and sales.json would both be the table sales'],
    [['a-b.csv', 'a b/1.csv', 'a_b.csv'], 'a b/, a-b.csv and a_b.csv would both be the table a_b'],
    [['a/1.csv', 'a/2.parquet'], 'a/ holds files of different kinds: CSV, Parquet'],
  ])('have a problem with %j', (names, message) => {
    expect(groupTables(names, 'x')).toMatchObject([{ problem: { message } }])
  })
})
