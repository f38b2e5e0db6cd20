import { describe, expect, expectTypeOf, it } from 'vitest'
import { toJson } from '../../../src/client/to-json.ts'
import type { QueryResult } from '../../../src/client/types.ts'

describe('toJson', () => {
  const row = { id: 2n ** 63n - 1n, inner: [{ id: -(2n ** 63n) }], name: 'a', none: null }

  it('keeps all digits of 64-bit integers, as numbers or as strings', () => {
    expect(toJson([row])).toBe(
      '[{"id":9223372036854775807,"inner":[{"id":-9223372036854775808}],"name":"a","none":null}]',
    )
    expect(JSON.parse(toJson(row, { bigint: 'string' }))).toMatchObject({
      id: '9223372036854775807',
      inner: [{ id: '-9223372036854775808' }],
    })
  })

  it('writes blobs and numbers that JSON lacks as rdb does, and the rest as JSON.stringify', () => {
    const values = [Uint8Array.of(0, 255), Buffer.of(1), NaN, -Infinity, new Date(0), undefined]
    expect(toJson(values)).toBe(
      '["\\\\x00ff","\\\\x01","NaN","-Infinity","1970-01-01T00:00:00.000Z",null]',
    )
  })

  it('takes rows of a stated type', () => {
    const rowsOf = (result: QueryResult) => result.rows<typeof row>()
    expectTypeOf(rowsOf).returns.toEqualTypeOf<AsyncIterable<typeof row>>()
  })
})
