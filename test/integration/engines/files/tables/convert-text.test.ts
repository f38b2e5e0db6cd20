import { DuckDBInstance } from '@duckdb/node-api'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import type { TableNotice, TableSettings } from '../../../../../src/engines/file-tables.ts'
import { READERS } from '../../../../../src/engines/files/tables/table-readers.ts'
import { sqlString } from '../../../../../src/sql/quoting.ts'
import { row, workbook } from '../../../../support/workbook.ts'
import { DataFolder, rows } from './data-folder.ts'

/** The frequency, `ordinal` and `start_time` of periods in pandas 3.0. */
const PERIODS = [
  ['Y-JUN', 50, '2019-07-01 00:00:00'],
  ['Q-MAR', 201, '2019-07-01 00:00:00'],
  ['M', 596, '2019-09-01 00:00:00'],
  ['W-MON', 2596, '2019-09-24 00:00:00'],
  ['B', 12976, '2019-09-27 00:00:00'],
  ['D', 18166, '2019-09-27 00:00:00'],
  ['min', 26160028, '2019-09-27 16:28:00'],
] as const

const csv = (...cells: string[]): string =>
  `id,v\n${cells.map((cell, at) => `${at},"${cell}"\n`).join('')}`

describe('the conversion of text', () => {
  let folder: DataFolder
  let engine: DuckDbEngine
  beforeEach(async () => {
    folder = await DataFolder.create()
  })
  afterEach(async () => {
    await engine.close()
    await folder.remove()
  })
  const serve = async (tables: Record<string, TableSettings> = {}): Promise<void> => {
    engine = await folder.serve({ tables })
  }
  const values = async (table = 't'): Promise<unknown[]> =>
    (await rows(engine, `SELECT v::VARCHAR FROM ${table}`)).flat()
  const notices = async (): Promise<TableNotice[]> =>
    (await engine.tables()).flatMap((table) => table.notices)

  it('takes no time of day for a decimal', async () => {
    await folder.put('t.csv', csv('10.30 Uhr', '9.00 Uhr'))
    await serve()
    expect(await values()).toEqual(['10.30 Uhr', '9.00 Uhr'])
  })

  it('takes brackets for a minus around money, and not around other words', async () => {
    await folder.put('t.csv', csv('(340 reviews)', '(95 reviews)'))
    await folder.put('losses.csv', csv('(340 EUR)', '95 EUR'))
    await serve()
    expect(await values()).toEqual(['(340 reviews)', '(95 reviews)'])
    expect(await values('losses')).toEqual(['-340', '95'])
  })

  it('reads CSV, JSON and workbooks alike, and leaves no doubt', async () => {
    const cells = ['Sep 28, 2019', 'N/A', 'Apr 1, 2020']
    await folder.put('a.csv', csv(...cells))
    await folder.put('b.json', JSON.stringify(cells.map((v) => ({ v }))))
    const lines = [row(1, ['id', 'v']), ...cells.map((v, at) => row(at + 2, [at, v]))]
    await folder.put('c.xlsx', workbook([{ name: 'one', rows: lines }]))
    await serve()
    for (const table of 'abc')
      expect(await values(table)).toEqual(['2019-09-28', null, '2020-04-01'])
    expect(new Set((await notices()).map(({ kind }) => kind))).toEqual(
      new Set(['converted-text', 'missing-marks']),
    )
  })

  it('follows appended rows, and is refused after one that does not fit', async () => {
    await folder.put('t.csv', csv('142 min', '99 min'))
    await serve()
    expect(await values()).toEqual(['142', '99'])
    await folder.append('t.csv', '3,1.5 min\n')
    expect(await values()).toEqual(['142.0', '99.0', '1.5'])
    await folder.append('t.csv', '4,2 h\n')
    await expect(values()).rejects.toThrow('such as "2 h"')
  })

  it.each([
    ['csv', (v: string) => `1,"${v}"\n`],
    ['jsonl', (v: string) => `{"id":1,"v":"${v}"}\n`],
  ] as const)('reads only the appended lines of %s, and only new files', async (ending, line) => {
    const start = (ending === 'csv' ? 'id,v\n' : '') + line('Sep 28, 2019').repeat(3)
    await folder.put(`t.${ending}`, start)
    await folder.put(`parts/1.${ending}`, start)
    await serve()
    await rows(engine, 'FROM t, parts')
    const read = vi.spyOn(READERS[ending === 'csv' ? 'text' : 'json'], 'read')
    await folder.append(`t.${ending}`, line('Apr 1, 2020'))
    await folder.put(`parts/2.${ending}`, start + line('Apr 1, 2020'))
    expect((await values()).slice(2)).toEqual(['2019-09-28', '2020-04-01'])
    await expect.poll(async () => (await values('parts')).at(6)).toBe('2020-04-01')
    expect(read).not.toHaveBeenCalled()
    read.mockRestore()
  })

  it('finds a misfit after thousands of values', async () => {
    await folder.put('t.csv', csv(...Array.from({ length: 5000 }, (_, at) => `${at} %`), '<1 %'))
    await serve()
    await expect(values()).rejects.toThrow('such as "<1 %"')
  })

  it('refuses a further file that may have another order of day and month', async () => {
    await folder.put('t/1.csv', csv('9/28/2019, 4:28 PM'))
    await serve()
    expect(await values()).toEqual(['2019-09-28 16:28:00'])
    await folder.put('t/2.csv', csv('1/2/2019, 4:28 AM'))
    await expect
      .poll(() => values().catch((error: unknown) => error))
      .toMatchObject({ details: { kind: 'ambiguous-dates' } })
  })

  it('yields to the settings of a table, and rebuilds the cache', async () => {
    for (const table of 'abc') await folder.put(`${table}.csv`, csv('12 %'))
    await serve({ '*': { convertText: false } })
    expect(await values('a')).toEqual(['12 %'])
    await engine.close()
    await serve({ b: { convertText: false }, c: { types: { v: 'VARCHAR' } } })
    expect(await rows(engine, 'SELECT a.v, b.v, c.v FROM a, b, c')).toEqual([[12n, '12 %', '12 %']])
  })

  it('reads the periods of pandas as their starts, unless the settings say no', async () => {
    const columns = PERIODS.map(([name]) => ({ field_name: name, numpy_type: `period[${name}]` }))
    const cells = PERIODS.map(([name, ordinal]) => `${ordinal}::BIGINT AS "${name}"`)
    const writer = await DuckDBInstance.create()
    const connection = await writer.connect()
    for (const table of 'ab')
      await connection.run(`COPY (SELECT ${cells.join(', ')})
        TO ${sqlString(folder.at(`${table}.parquet`))}
        (KV_METADATA {pandas: ${sqlString(JSON.stringify({ columns }))}})`)
    connection.closeSync()
    writer.closeSync()
    await serve({ b: { convertText: false } })
    expect(await rows(engine, 'SELECT COLUMNS(*)::TIMESTAMP::VARCHAR FROM a')).toEqual([
      PERIODS.map(([, , start]) => start),
    ])
    expect(await rows(engine, 'FROM b')).toEqual([PERIODS.map(([, ordinal]) => BigInt(ordinal))])
    expect((await notices()).at(-1)).toMatchObject({ kind: 'periods-as-numbers', isDoubt: false })
  })
})
