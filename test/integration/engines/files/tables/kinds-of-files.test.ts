import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type SheetXml, workbook } from '../../../../support/workbook.ts'
import { openEngine, prepareFile } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('a folder of data files', () => {
  let folder: DataFolder
  beforeEach(async () => {
    folder = await DataFolder.create()
  })
  afterEach(() => folder.remove())

  it('makes a table of each CSV, JSON and Parquet file, compressed or not', async () => {
    await folder.put('plain.csv', 'id,name\n1,a\n2,"b; ""c"""\n')
    await folder.put('Tabs and spaces!.tsv', 'id\tname\n1\ta\n')
    await folder.put('zipped.csv.gz', gzipSync('id;name\n1;a\n'))
    await folder.put('2024 sales.json', '[{"id": 1, "tags": ["x"]}, {"id": 2}]')
    await folder.put('lines.jsonl', '{"id": 1}\n{"id": 2}\n')
    await folder.put('events.ndjson.gz', gzipSync('{"id": 1}\n'))
    await prepareFile(
      ':memory:',
      ['a', 'b'].map(
        (name) =>
          `COPY (SELECT '${name}' AS part) TO '${folder.path.replaceAll("'", "''")}/parts-${name}.parquet'`,
      ),
    )
    await folder.put("quote's.csv", 'it\'s,"say ""x""",day\n1,2,24/12/2024\n')
    await folder.put('.hidden.csv', 'x\n1\n')
    await folder.put('notes.txt', 'not a table')
    await mkdir(join(folder.path, 'folder.csv'))
    const engine = await folder.serve()
    expect((await engine.tables()).map((table) => table.name)).toEqual([
      '_2024_sales',
      'events',
      'lines',
      'parts_a',
      'parts_b',
      'plain',
      'quote_s',
      'tabs_and_spaces_',
      'zipped',
    ])
    expect(await rows(engine, 'SELECT * FROM plain ORDER BY id')).toEqual([
      [1n, 'a'],
      [2n, 'b; "c"'],
    ])
    expect(
      await rows(engine, 'SELECT name FROM zipped UNION ALL SELECT name FROM tabs_and_spaces_'),
    ).toEqual([['a'], ['a']])
    expect(await rows(engine, 'SELECT id, tags FROM _2024_sales ORDER BY id')).toEqual([
      [1n, ['x']],
      [2n, null],
    ])
    expect(await rows(engine, 'SELECT count(*) FROM lines, events')).toEqual([[2n]])
    expect(
      await rows(engine, 'SELECT part FROM parts_a UNION SELECT part FROM parts_b ORDER BY 1'),
    ).toEqual([['a'], ['b']])
    expect(await rows(engine, 'SELECT "it\'s", "say ""x""", day FROM quote_s')).toEqual([
      [1n, 2n, '2024-12-24'],
    ])
    await folder.put('plain.csv', 'id,name\n3,"quoted, now"\n')
    expect(await rows(engine, 'SELECT * FROM plain')).toEqual([[3n, 'quoted, now']])
    await engine.close()
  })

  it('makes a table of each sheet of a workbook, as the workbook changes', async () => {
    const sheet = (name: string, value: number): SheetXml => ({
      name,
      rows: [
        '<row r="1"><c r="A1" t="inlineStr"><is><t>a</t></is></c></row>',
        `<row r="2"><c r="A2"><v>${value}</v></c></row>`,
      ],
    })
    await folder.put('book.xlsx', workbook([sheet('Orders', 1)]))
    await folder.put('bad.xlsx', 'no workbook')
    const engine = await folder.serve()
    expect(await rows(engine, 'FROM book')).toEqual([[1n]])
    await folder.put('book.xlsx', workbook([sheet('Orders', 2), sheet('2024 / Q1', 3)]))
    await expect(rows(engine, 'FROM book')).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
      message: 'there is no table book any more: the sheets of book.xlsx have changed',
      nextStep: 'Write book_orders or book_2024_q1, which book.xlsx has now.',
    })
    expect(await rows(engine, 'SHOW TABLES')).toEqual([['book_2024_q1'], ['book_orders']])
    expect(await rows(engine, 'FROM book_orders, book_2024_q1')).toEqual([[2n, 3n]])
    await expect(rows(engine, 'FROM bad')).rejects.toMatchObject({ code: 'ERR_TABLE_FILE' })
    await folder.put('book_orders.csv', 'a\n1\n')
    await expect(rows(engine, 'FROM book_orders')).rejects.toMatchObject({
      message:
        'the sheet Orders of book.xlsx and book_orders.csv would both be the table book_orders',
    })
    await engine.close()
    const alone = await openEngine(folder.at('book.xlsx'), { tempDir: folder.root })
    expect(await rows(alone, 'SHOW TABLES')).toHaveLength(2)
    await alone.close()
  })

  it('is read-only at every node', async () => {
    await folder.put('plain.csv', 'id\n1\n')
    const engine = await folder.serve()
    await prepareFile(join(folder.root, 'file.duckdb'), ['CREATE TABLE t (id INTEGER)'])
    const file = await openEngine(join(folder.root, 'file.duckdb'))
    expect([engine.isReadOnly, file.isReadOnly]).toEqual([true, false])
    await Promise.all([engine.close(), file.close()])
  })
})
