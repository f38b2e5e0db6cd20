import { describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../../../src/engines/file-tables.ts'
import { findLayout, type TextLayout } from '../../../../../src/engines/files/text/layout.ts'

function layoutOf(text: string, settings: TableSettings): TextLayout {
  return findLayout({ text, isWhole: true, isTsv: false }, settings)
}

/** A text, its delimiter, its columns, and the line of its first row. */
const CASES: ReadonlyArray<
  readonly [text: string, delimiter: string | null, columns: string, firstRow: number | null]
> = [
  ['a,b\n1,2\n', ',', 'a b', 2],
  ['a;b\n1,5;2\n1,7;3\n', ';', 'a b', 2],
  ['1,5;2,5\n3,5;4,5\n', ';', 'column0 column1', 1],
  ['id\ttext\n1\tHello, you\n2\tHi, me\n', '\t', 'id text', 2],
  ['a|b\n1|x, y\n', '|', 'a b', 2],
  ['sep=;\na;b\n1;2\n', ';', 'a b', 3],
  ['a, b, c\n1, 2, x\n', ',', 'a b c', 2],
  ['a,b,\n1,2,\n', ',', 'a b column2', 2],
  // One column.
  ['amount\n1,5\n2,7\n', null, 'amount', 2],
  ['Hello!\nThis is text\nyes, no, maybe\n', null, 'Hello!', 2],
  ['Name\nSmith, John\nBrown, Ann\n', null, 'Name', 2],
  ['1\n2\n', null, 'column0', 1],
  // Headers, or none.
  ['1,2\n3,4\n', ',', 'column0 column1', 1],
  ['a,1\nb,2\n', ',', 'column0 column1', 1],
  ['a,b\nc,d\n', ',', 'a b', 2],
  ['2024-01-01,GET,n/a\n2024-01-02,PUT,5\n', ',', 'column0 column1 column2', 1],
  ['1,n/a\n2,5\n', ',', 'column0 column1', 1],
  ['id,2024\n1,5\n', ',', 'id 2024', 2],
  ['country,2019,2020\nde,1,2\n', ',', 'country 2019 2020', 2],
  ['a,b\n1,2,3\n1,5,6\n', ',', 'a b', 2],
  ['a,b,c\n1\n2,3\n4\n', ',', 'a b c', 2],
  ['#id,name\n1,a\n2,b\n', ',', '#id name', 2],
  ['a,b\n', ',', 'a b', 2],
  ['', null, 'column0', null],
  // Lines above the table.
  ['Report 2024,,\n,,\nid,name,x\n1,a,2\n2,b,3\n', ',', 'id name x', 4],
  [
    'Account:,12345\n\nDate,Payee,Amount\n2024-01-01,x,5\n2024-01-02,y,6\n',
    ',',
    'Date Payee Amount',
    4,
  ],
  ['# x\n# y, z\nid,name\n1,a\n2,b\n3,c\n', ',', 'id name', 4],
  ['id,name,amount\n,,$\n1,a,2\n2,b,3\n', ',', 'id name amount', 3],
  ['Person,,Sale,\nid,name,amount,day\n1,a,2,2024-01-01\n', ',', 'id name amount day', 3],
  // Rows that lack cells are rows.
  ['1,,\n2,x,y\n3,z,w\n', ',', 'column0 column1 column2', 1],
]

describe('findLayout', () => {
  it.each(CASES)('finds the table in %j', (text, delimiter, columns, firstRow) => {
    const layout = layoutOf(text, {})
    expect(layout.names.join(' ')).toBe(columns)
    expect(layout.skipLines).toBe(firstRow === null ? null : firstRow - 1)
    if (delimiter !== null) expect(layout.dialect.delimiter).toBe(delimiter)
  })

  it('follows the settings of the table', () => {
    const text = 'x\na;b,c\n1;2,3\n'
    expect(layoutOf(text, { skip: 1, delimiter: ',' }).names).toEqual(['a;b', 'c'])
    expect(layoutOf('a,b\nc,d\n', { header: false })).toMatchObject({
      names: ['column0', 'column1'],
      skipLines: 0,
    })
    expect(layoutOf('1,2\n3,4\n', { header: true })).toMatchObject({
      names: ['1', '2'],
      skipLines: 1,
    })
  })

  it('numbers repeated names as DuckDB does', () => {
    expect(layoutOf('a,A,a_1,,a\n1,2,3,4,5\n', {}).names).toEqual([
      'a',
      'A_1',
      'a_1_1',
      'column3',
      'a_2',
    ])
  })
})
