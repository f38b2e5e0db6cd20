import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../../../src/engines/file-tables.ts'
import { readTextCells } from '../../../../../src/engines/files/text/text-cells.ts'
import { verdictOn } from '../../../../../src/engines/files/verdicts.ts'

/** The header and the rows with | between their cells, and the doubts with their first lines. */
function read(text: string, settings: TableSettings = {}): { table: string[]; doubts: string[] } {
  const { names, rows, lines } = readTextCells(
    text,
    text.includes('\t') ? 't.tsv' : 't.csv',
    settings,
  )
  const doubts = lines.notices('t').filter((notice) => verdictOn(notice) !== null)
  return {
    table: [names, ...rows].map((row) => names.map((_, at) => row[at] ?? '').join('|')),
    doubts: doubts.map(({ kind, message }) => `${kind} ${/\d+/.exec(message)?.[0]}`),
  }
}

const REGIONS = 'name,n\na,1231\nb,2342\nTotal North,3573\nc,3453\nd,4564\nTotal South,8017'

describe('a last row', () => {
  it('of bare delimiters is left out without a doubt, unless footer is 0', () => {
    const text = 'a,b,c\nx,1,2\ny,3,4\n,,\n'
    expect(read(text)).toEqual({ table: ['a|b|c', 'x|1|2', 'y|3|4'], doubts: [] })
    expect(read(text, { footer: 0 }).table.at(-1)).toBe('||')
  })

  it.each([
    'a,q,v\nA,10,600.25\nB,4,40.50\nAccount Total,,640.75',
    'd,a,v\n11/21/2023,Buy,-600.00\n10/31/2023,Fee,40.50\n10/17/2023,Sell,900\nMoves Total,,340.50',
    'a,v\nA,"$1,200.10"\nB,($200.00)\nC,$34.00\nAll accounts,"$1,034.10"',
    'a;v;p\nA;1.200,10 €;7\nB;3,5 €;8\nC;20 €;9\nInsgesamt;1.223,60 €;8',
    'a,v\n東,120\n西,NA\n南,45\n北,72\n合計,237',
    'a,v\nA,1\nB,5\nC,2\n,8',
    'a,v\nA,333.33\nB,333.33\nC,333.33\nD,12.12\nRazem,1012.12',
    `${REGIONS}\nTotal All Provinces,11590`,
    `${REGIONS}\nCountry,11590`,
    'name,n\na,1232\nb,2342\nNorth,3574\nc,3453\nd,4564\nSouth,8017\nCountry,11591',
    REGIONS,
    'a,v\nA,1\nB,4\nNorth Total,5\nC,3\nD,4\nSouth Total,7\nAll Total,12',
    'a,v\nA,1\nB,4\nNorth Total,5\nC,3\nSouth Total,3',
    'a,v\nTotal North,357\nA,123\nB,234\nTotal South,801\nC,345\nD,400\nTotal of all,1158',
    'a,v\nA,123\nB,234\nTotal North,357\nC,345\nTotal of all,702',
  ])('or a subtotal is doubted until it is left out: %j', (text) => {
    expect(read(`${text}\n`).doubts.join()).toMatch(/^total-row/)
    expect(read(`${text}\n`, { footer: 0 }).doubts).toEqual([])
  })

  it.each([
    'a,q,p\nWiper,10,6\nBulb,4,4\nMotor Oil Total,7,19',
    'id,a\n1,Wiper\n2,Bulb\n3,Motor Oil Total',
    'a,q,p\nWiper,1,6\nBulb,1,4\nMotor Oil Total,2,19',
    'a,v\nA,100\nB,200\nC,300\nD,600',
    'a,v\nA,0\nB,0\nC,1234.56\nD,1234.56',
    'a,v\nA,5\nB,-2\nC,-3\nColgate Total,0',
    'a,v\nColgate Total,5\nBulb,9\nTotal Recall,3\nMotor Oil Total,8',
    'a,v\nA,12345\nB,12345\nC,12345\nD,12345\nMotor Oil Total,12345',
    'a,v\nA,12345\nB,24690\nC,37035\nD,49380\nE,61725',
  ])('is not doubted for a word or for chance: %j', (text) => {
    expect(read(`${text}\n`).doubts).toEqual([])
  })
})

describe('readTextCells', () => {
  it.each<[string, ...string[]]>([
    ['a,n\n#1,1\n-- x,2\nb,4\n', 'a|n', '#1|1', '-- x|2', 'b|4'],
    ['a,b,n\nx,y,1\nSum,z,2\n', 'a|b|n', 'x|y|1', 'Sum|z|2'],
    ['a;b\n1\n2\n3\n', 'a;b', '1', '2', '3'],
    ['tag\n#a\nTotal\n', 'tag', '#a', 'Total'],
    ['#,name\n1,a\n', '#|name', '1|a'],
    ['a,b\n1,"C:\\dir\\"\n2,"{""k"": ""\\""x""}"\n', 'a|b', '1|C:\\dir\\', '2|{"k": "\\"x"}'],
    ['a,b\n1,"say \\"hi\\", go"\n', 'a|b', '1|say "hi", go'],
    ['a,b\nx;y;z,1\nu;v;w,2\n', 'a|b', 'x;y;z|1', 'u;v;w|2'],
    ['tags\na;b\nc;d;e\nf\n', 'tags', 'a;b', 'c;d;e', 'f'],
    ['a;b\n1,5;2,5\n', 'a|b', '1,5|2,5'],
    ['1,5;x\n2,5;y\n', 'column0|column1', '1,5|x', '2,5|y'],
    ['item,2024,2023\nsales,10,9\n', 'item|2024|2023', 'sales|10|9'],
    ['"a","b"\n"1",5,6\n"2",7,8\n', 'column0|a|b', '1|5|6', '2|7|8'],
    [',0,1\n0,5,7\n', 'column0|0|1', '0|5|7'],
    [' a, b\n x, y\n', 'a|b', ' x| y'],
    ['a,b\n1,10\n2,20\n3,3', 'a|b', '1|10', '2|20', '3|3'],
    ['a,b\n1,\n2,20\n3,', 'a|b', '1|', '2|20', '3|'],
    ['a\tb\n1\tx\t4\n2\ty\t5\n', 'column0|a|b', '1|x|4', '2|y|5'],
    ['a,b\n1,2,\n3,4,\n', 'a|b', '1|2', '3|4'],
    ['a,,\n1,2,3\n', 'a|column1|column2', '1|2|3'],
    ['a,b\n x , y\nz,  \n', 'a|b', ' x | y', 'z|  '],
    ['a,b\n1,2\n,\n3,4\n', 'a|b', '1|2', '3|4'],
    ['a\n1\n""\n', 'a', '1', ''],
    ['a\n\n1\n\n', 'a', '', '1', ''],
    ['a\tb\n1\t"x" y\n2\t"z"\n', 'a|b', '1|"x" y', '2|"z"'],
    ['a\tb\n1\t"5"" x"\n2\t"y\tz"\n', 'a|b', '1|5" x', '2|y\tz'],
    ['"a"\t"b"\n1\t"say \\"hi\\""\n', 'a|b', '1|say "hi"'],
    ['a\tb\n1\tC:\\dir\\temp\n', 'a|b', '1|C:\\dir\\temp'],
    ['a\tb\n\\N\tx\\ty\\\\\n2\t"z"\n', 'a|b', '|x\ty\\', '2|"z"'],
  ])('reads %j without a doubt', (text, ...table) => {
    expect(read(text)).toEqual({ table, doubts: [] })
  })

  it.each<[string, string, TableSettings, ...string[]]>([
    ['Title\n\na,b\n1,2\n', 'line-above-table 1', { skip: 2 }, 'a|b', '1|2'],
    ['size,36,38\nx,5,7\n', 'assumed-no-header 1', { header: true }, 'size|36|38', 'x|5|7'],
    [
      'a,b\nx,1,2\ny,3,4\n',
      'assumed-row-names 1',
      { rowNames: true },
      'column0|a|b',
      'x|1|2',
      'y|3|4',
    ],
    [
      'a,b\n1,x,4\n2,y,5\n',
      'assumed-row-names 1',
      { rowNames: true },
      'column0|a|b',
      '1|x|4',
      '2|y|5',
    ],
    ['"a","b"\n1,"x",4\n', 'assumed-row-names 1', { rowNames: true }, 'column0|a|b', '1|x|4'],
    ['"name","n"\n"x",1,2\n', 'assumed-row-names 1', { rowNames: true }, 'column0|name|n', 'x|1|2'],
    ['a\nx;y\nu;v\np;q\n', 'assumed-delimiter 1', { delimiter: ',' }, 'a', 'x;y', 'u;v', 'p;q'],
    ['a\nx\ny, z\nu\n', 'undivided-line 3', { delimiter: '\t' }, 'a', 'x', 'y, z', 'u'],
    ['a\tb\n1\t"x"\n', 'quotes-kept 2', { quote: '"' }, 'a|b', '1|x'],
    ["'a','b'\n1,2\n", 'quotes-removed 1', { quote: "'" }, 'a|b', '1|2'],
    ['a\tb\n1\tx\\\\y\n', 'backslashes-kept 2', { escape: 'backslash' }, 'a|b', '1|x\\y'],
    ['a\tb\n1\tC:\\temp\n', 'backslashes-kept 2', { escape: 'none' }, 'a|b', '1|C:\\temp'],
    [
      'a\tb\n1\t"x""y"\n\\N\t5" z\n',
      'quotes-removed 2',
      { quote: 'none', escape: 'backslash' },
      'a|b',
      '1|"x""y"',
      '|5" z',
    ],
    ['a,b\n1,"x\n2,y\n', 'stray-quote 2', { quote: 'none' }, 'a|b', '1|"x', '2|y'],
    ['a,b\n1,"x\n2,y"\n3,z\n', 'rows-in-cell 2', { quote: 'none' }, 'a|b', '1|"x', '2|y"', '3|z'],
    ['a,b\nx,y\nb,a\n', 'row-like-header 3', { header: true }, 'a|b', 'x|y', 'b|a'],
    ['a,b\n1,2\nTotal,2\n', 'total-row 3', { footer: 1 }, 'a|b', '1|2'],
    ['a,b\n1,2\n3,4\n(2 rows)\n', 'line-below-table 4', { footer: 1 }, 'a|b', '1|2', '3|4'],
    ['a\n1\n\n', 'line-below-table 3', { footer: 0 }, 'a', '1', ''],
  ])('doubts %j with %s until %j is set', (text, doubt, settings, ...table) => {
    expect(read(text).doubts).toEqual([doubt])
    expect(read(text, settings)).toEqual({ table, doubts: [] })
  })

  it.each([
    ['a,n\nx,1\nn,b,a\n2,y,z\n', 'new-header 3', 'a|n|b', 'x|1|', 'z|2|y'],
    ['a,b\nx,y\na,b\n', 'repeated-header 3', 'a|b', 'x|y'],
    ['a,b\n1,x\0y\n', 'zero-byte 2', 'a|b', '1|x\ufffdy'],
    ['a,b\n1,2\n3,\0\n5,6\n', 'zero-byte 3', 'a|b', '1|2', '5|6'],
    ['a,b\n1,2\n3,4\n5', 'line-too-short 4', 'a|b', '1|2', '3|4', '5|'],
    ['a,n\nx,1\ny, z,2\nu,3\n', 'line-too-long 3', 'a|n', 'x|1', 'u|3'],
    ['a;b\n1,5;x\n2,5\n3,5;y\n', 'line-too-short 3', 'a|b', '1,5|x', '2,5|', '3,5|y'],
    ['# a, b\nname,city\nx,y\n', 'line-above-table 1', 'name|city', 'x|y'],
    ['a,b\n1,2\n3,4\n5,', 'cut-line 4', 'a|b', '1|2', '3|4', '5|'],
    ['d\n2024-01-12\n2024-01-1', 'cut-line 3', 'd', '2024-01-12', '2024-01-1'],
    ['a,b\n1,2\n\ufeffa,b\n3,4\n', 'repeated-header 3', 'a|b', '1|2', '3|4'],
    ['"a","b"\n1,2\n\ufeff"a","b"\n3,4\n', 'repeated-header 3', 'a|b', '1|2', '3|4'],
    ['a,b\nx,1\n\u00a0\ny,2\n', 'line-too-short 3', 'a|b', 'x|1', '\u00a0|', 'y|2'],
    ['a\nx\ry\n', 'lone-return 2', 'a', 'x', 'y'],
  ])('names the damaged line of %j', (text, doubt, ...table) => {
    expect(read(text)).toEqual({ table, doubts: [doubt] })
  })

  it.each([
    'Name,City\nAnn,Boston\nBo,Denver\n',
    'Vorname;Ort\nAnn;Bonn\n',
    'ship,harbour\nAurora,Oslo\n',
    'Ship,Berth\nAurora,B-12\nVega,C-7\n',
    'key,value\nname,Ann\ncity,Oslo\n',
    '#\n1\n2\n',
    'Ship,2023,2024\nVega,good,bad\n',
    'q1,q2\ngood,bad\n',
  ])('finds evidence for the header of %j', (text) => {
    expect(read(text)).toEqual(read(text, { header: true }))
  })

  it.each([
    ['A-1,Boston,$5.00\nA-2,Denver,$6.00\n', 'assumed-no-header 1'],
    ['00123,Ann\n00124,Bo\n', 'assumed-no-header 1'],
    ['00123,Ann\n10124,Bo\n', 'assumed-header 1'],
    ['Ann,Kansas City\nBo,Denver\nCy,Austin\n', 'assumed-header 1'],
    ['Ann,ann@a.org\nBo,bo@b.org\n', 'assumed-header 1'],
    ['A-1,pending\nA-2,5\n', 'assumed-header 1'],
    ['apple\npear\n', 'assumed-header 1'],
  ])('doubts the first line of %j', (text, doubt) => {
    expect(read(text).doubts).toEqual([doubt])
    expect(read(text, { header: false }).doubts).toEqual([])
  })

  it.each(['Staff', '"Staff"', 'Staff;', 'Customers;\nMarch;', 'By;Ann\n', 'Staff;March'])(
    'leaves out the title %j above texts',
    (title) => {
      expect(read(`${title}\nName;City\nAnn;Oslo\nBo;Rome\nCy;Bern\n`)).toEqual({
        table: ['Name|City', 'Ann|Oslo', 'Bo|Rome', 'Cy|Bern'],
        doubts: ['line-above-table 1'],
      })
    },
  )

  it('puts each line into the header, a row or a notice', () => {
    const piece = fc.constantFrom(
      ',',
      ',',
      ',',
      ';',
      '\t',
      '"',
      '""',
      '\\',
      '#',
      ' ',
      '1',
      'Total',
      '\0',
    )
    const line = fc.tuple(fc.array(piece, { maxLength: 3 }), fc.array(piece, { maxLength: 3 }))
    const lines = fc.array(fc.option(line, { freq: 10 }), { maxLength: 60, size: 'max' })
    const property = fc.property(lines, fc.constantFrom('\n', '\r\n', '\r'), (parts, end) => {
      // A mark shows where each line that is not empty ends up.
      const written = parts.map((part, at) =>
        part?.map((side) => side.join('')).join(`<${at + 1}>`),
      )
      const found = readTextCells(written.join(end), 't.csv', {})
      const cells = [found.layout.header ?? [], ...found.rows].flat().join()
      const notices = found.lines.notices('t.csv')
      const ranges = notices.map(({ line: first, message }) => ({
        first: first ?? Infinity,
        last: Number(/(\d+):/.exec(message)?.[1]),
      }))
      const lost = written.flatMap((text, at) => {
        const isNamed = ranges.some(({ first, last }) => first <= at + 1 && at + 1 <= last)
        return text === undefined || isNamed || cells.includes(`<${at + 1}>`) ? [] : [at + 1]
      })
      expect(lost).toEqual([])
      for (const some of Map.groupBy(notices, ({ message }) => message.split(':')[1]).values())
        expect(some.length).toBeLessThanOrEqual(11)
    })
    fc.assert(property, { numRuns: 200, seed: 1 })
  })
})
