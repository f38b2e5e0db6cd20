import { describe, expect, it } from 'vitest'
import { findFault } from '../../../../../src/engines/files/json/json-check.ts'
import { keepsDigits } from '../../../../../src/engines/files/columns/number-digits.ts'
import { JsonScan } from '../../../../../src/engines/files/json/json-scan.ts'
import { quoteNumbers } from '../../../../../src/engines/files/json/json-tokens.ts'

/** Splits the text into chunks of the given size. */
async function* chunks(text: string, bytes: number): AsyncGenerator<Buffer> {
  const all = Buffer.from(text)
  for (let at = 0; at < all.length; at += bytes)
    yield await Promise.resolve(all.subarray(at, at + bytes))
}

describe('JSON that arrives in pieces', () => {
  it.each([
    ['[{"a":[1,{"b":2}]}]', { deepest: 4 }],
    ['{"a":"[[[\\\\\\"[[["}', { deepest: 1 }],
    ['{"a":1}\n{"a":2}\n', { lineEnds: 2, hasWholeLines: true }],
    ['{\n"a":1}\n', { lineEnds: 2, hasWholeLines: false }],
    ['[1.5,12345678901234567]', { hasLongInteger: true, hasLongFraction: false }],
    ['[0.123456789012345678]', { hasLongInteger: false, hasLongFraction: true }],
    ['["0.123456789012345678",0.1234567890123456]', { hasLongFraction: false }],
    ['0.123456789012345678', { hasLongFraction: true }],
  ])('looks through %j', async (text, found) => {
    for (let bytes = 1; bytes <= text.length; bytes++) {
      const scan = new JsonScan()
      for await (const chunk of chunks(text, bytes)) scan.read(chunk)
      scan.end()
      expect(scan, `${bytes} bytes a piece`).toMatchObject(found)
    }
  })

  it('puts long numbers in quotes and leaves strings as they are', async () => {
    const text = '{"é 1":-1.50,\n "b":["2\\"3",4E500,true, null]}'
    for (let bytes = 1; bytes <= text.length; bytes++) {
      let quoted = ''
      for await (const part of quoteNumbers(chunks(text, bytes))) quoted += part
      expect(quoted).toBe('{"é 1":-1.50,\n"b":["2\\"3","4E500",true,null]}')
    }
  })

  it('finds a fault in the same line', async () => {
    const text = '{"a":"b"}\n{"a":"c",}\n'
    for (let bytes = 1; bytes <= text.length; bytes++)
      expect(await findFault(chunks(text, bytes))).toEqual({
        line: 2,
        what: '} stands where a key in quotes belongs',
      })
  })
})

it.each([
  ['0.1', true],
  ['0.30000000000000004', true],
  ['0.10000000000000001', true],
  ['0.1000000000000000055511151231257827', true],
  ['1.50000000000000000000', true],
  ['0.12345678901234567890', false],
  ['12345678901234.567', false],
])('a DOUBLE keeps the digits of %s: %s', (number, keeps) => {
  expect(keepsDigits(number)).toBe(keeps)
})
