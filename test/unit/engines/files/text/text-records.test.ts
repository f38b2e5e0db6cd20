import { describe, expect, it } from 'vitest'
import { CELLS_MAX, RecordSplitter } from '../../../../../src/engines/files/text/text-records.ts'

const dialect = { delimiter: ',', quote: '"', escape: '"' }

/** A text of two columns, and its records, each with its line. */
const CASES: ReadonlyArray<readonly [text: string, records: ReadonlyArray<[number, ...string[]]>]> =
  [
    [
      '1,2\r\n3,4\r5,6\n\n7,8',
      [
        [1, '1', '2'],
        [2, '3', '4'],
        [3, '5', '6'],
        [4, ''],
        [5, '7', '8'],
      ],
    ],
    [
      '1,"a\nb"\r\n3,4',
      [
        [1, '1', 'a\nb'],
        [3, '3', '4'],
      ],
    ],
    [
      '1,"a\n\n"\n2,3',
      [
        [1, '1', 'a\n\n'],
        [4, '2', '3'],
      ],
    ],
    ['"a""b",""', [[1, 'a"b', '']]],
    ['1, "x, y" \n', [[1, '1', 'x, y']]],
    // Quotes that are ordinary characters.
    ['1,5" pipe\n', [[1, '1', '5" pipe']]],
    [
      '1,"Big" Joe\n2,x',
      [
        [1, '1', '"Big" Joe'],
        [2, '2', 'x'],
      ],
    ],
    ['"Paris, FR","Big" Joe\n', [[1, 'Paris, FR', '"Big" Joe']]],
    ['"He said "hi" to me",5\n', [[1, 'He said "hi" to me', '5']]],
    ['"He said "hi, there" ok",5\n', [[1, 'He said "hi, there" ok', '5']]],
    // Quotes that never end.
    [
      '1,"5 inch\n2,x\n',
      [
        [1, '1', '"5 inch'],
        [2, '2', 'x'],
      ],
    ],
    [
      '1,"5 inch\n2,"x"\n',
      [
        [1, '1', '"5 inch'],
        [2, '2', 'x'],
      ],
    ],
    [
      '1,"a""\n2,3\n',
      [
        [1, '1', 'a"'],
        [2, '2', '3'],
      ],
    ],
  ]

describe('RecordSplitter', () => {
  it.each(CASES)('splits %j', (text, expected) => {
    const records = new RecordSplitter(dialect, 2).push(text, true)
    expect(records.map(({ line, cells }) => [line, ...cells])).toEqual(expected)
  })

  it.each(CASES)('splits %j the same when each character arrives alone', (text, expected) => {
    const splitter = new RecordSplitter(dialect, 2)
    const records = [...text].flatMap((character) => splitter.push(character, false))
    records.push(...splitter.push('', true))
    expect(records.map(({ line, cells }) => [line, ...cells])).toEqual(expected)
  })

  it('releases the records behind an open quote in batches', () => {
    const splitter = new RecordSplitter(dialect, 2)
    expect(splitter.push(`1,"a\n${`2,${'b'.repeat(100)}\n`.repeat(9999)}`, false)).toEqual([])
    const batches = [...splitter.batches('', true)]
    expect(batches.flat()).toHaveLength(10_000)
    expect(Math.max(...batches.map(({ length }) => length))).toBeLessThan(3000)
  })

  it('does not wait for the end of lines that each close a quote and open another', () => {
    const records = new RecordSplitter(dialect, 2).push('a","b\n'.repeat(100), false)
    expect(records.length).toBeGreaterThan(80)
  })

  it.each(['a,', '"a",'])('leaves the rest of an endless line of %s undivided', (cell) => {
    const [record] = new RecordSplitter(dialect, 2).push(`${cell.repeat(CELLS_MAX)}x,y`, true)
    expect(record?.cells.slice(CELLS_MAX)).toEqual(['x,y'])
  })

  it('reads quotes after a backslash', () => {
    const splitter = new RecordSplitter({ ...dialect, escape: '\\' }, 2)
    expect(splitter.push('1,"a \\"b\\", c"\n', true)[0]?.cells).toEqual(['1', 'a "b", c'])
  })
})
