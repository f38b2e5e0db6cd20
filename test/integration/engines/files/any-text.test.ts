import fc from 'fast-check'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { TextReader } from './text-reader.ts'

let reader: TextReader
beforeAll(async () => {
  reader = await TextReader.open()
})
afterAll(() => reader.close())

const characters = ['a', 'é', ' ', ',', ';', '\t', '|', '"', "'", '#', '\n', '\r\n', '1']
const cell = fc.oneof(
  { weight: 1, arbitrary: fc.constant('') },
  {
    weight: 6,
    arbitrary: fc
      .array(fc.constantFrom(...characters), { maxLength: 8 })
      .map((middle) => `x${middle.join('')}y`),
  },
)
const table = fc.integer({ min: 2, max: 5 }).chain((width) =>
  fc.array(fc.array(cell, { minLength: width, maxLength: width }), {
    minLength: 1,
    maxLength: 30,
  }),
)
const dialect = fc.record({
  delimiter: fc.constantFrom(',', ';', '\t', '|'),
  lineEnd: fc.constantFrom('\n', '\r\n', '\r'),
  quotesAll: fc.boolean(),
  endsLine: fc.boolean(),
  encoding: fc.constantFrom('utf8', 'latin1', 'utf16le'),
})

it('reads back any text in any dialect and encoding', async () => {
  const property = fc.asyncProperty(table, dialect, async (cells, options) => {
    const { delimiter, lineEnd, quotesAll, endsLine, encoding } = options
    const rows = cells.filter((row) => row.some((value) => value !== ''))
    const written = (value: string): string =>
      quotesAll || /["\r\n]/.test(value) || value.includes(delimiter)
        ? `"${value.replaceAll('"', '""')}"`
        : value
    const header = (cells[0] ?? []).map((_, index) => `h${index}`)
    const lines = [header, ...rows].map((row) => row.map(written).join(delimiter))
    const text = lines.join(lineEnd) + (endsLine ? lineEnd : '')
    const file = await reader.put('a.csv', Buffer.from(text, encoding as BufferEncoding))
    const settings = { encoding: encoding.replace('utf', 'utf-') }
    expect((await reader.read([file], settings)).rows).toEqual(rows.map((row) => row.join('|')))
  })
  await fc.assert(property, { numRuns: 80, seed: 1 })
})
