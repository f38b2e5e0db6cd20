import { describe, expect, it } from 'vitest'
import { createRandom, randomInteger } from '../../../../src/base/core/random.ts'
import {
  encodeColumnsBatch,
  encodeColumnsHeader,
} from '../../../../src/query-protocol/results/columns-format.ts'
import { createResultDecoder } from '../../../../src/query-protocol/results/decoder.ts'
import { shortestFloat } from '../../../../src/query-protocol/results/printed-numbers.ts'
import type { DecimalForm } from '../../../../src/query-protocol/results/types.ts'
import { toJson, toText } from '../../../../src/query-protocol/results/value-text.ts'
import { field, fixed, lists, texts } from './sample-columns.ts'

const one = [true]
const huge = '170141183460469231731687303715884105727'
const columns = [
  [field('hugeint', 'HUGEINT', { kind: 'utf8' }), texts([huge])],
  [field('varchar', 'VARCHAR', { kind: 'utf8' }), texts([huge])],
  [
    field('hugeint[]', 'HUGEINT[]', { kind: 'list' }, [field('item', 'HUGEINT', { kind: 'utf8' })]),
    lists([2], texts(['-5', null])),
  ],
  [field('float', 'FLOAT', { kind: 'float', bits: 32 }), fixed(Float32Array.of(21.3), one)],
  [field('nan', 'FLOAT', { kind: 'float', bits: 32 }), fixed(Float32Array.of(Number.NaN), one)],
  [field('double', 'DOUBLE', { kind: 'float', bits: 64 }), fixed(Float64Array.of(-0), one)],
  [
    field('decimal', 'DECIMAL(18,3)', { kind: 'decimal', precision: 18, scale: 3 }),
    fixed(BigInt64Array.of(12_340n, 0n), one),
  ],
  [field('numeric', 'numeric(5,1)', { kind: 'utf8' }), texts(['2.50'])],
  [field('numeric NaN', 'numeric', { kind: 'utf8' }), texts(['NaN'])],
] as const

function written(decimals: DecimalForm | null): Record<string, readonly [string, string]> {
  const fields = columns.map(([column]) => column)
  const data = columns.map(([, column]) => column)
  const decoder = createResultDecoder('columns', encodeColumnsHeader(fields), decimals)
  const batch = decoder.decode(encodeColumnsBatch(fields, data, 1))
  return Object.fromEntries(
    fields.map(({ name }, index) => {
      const value = batch.value(0, index)
      return [name, [toJson(value), value === null ? '' : toText(value)]]
    }),
  )
}

describe('numbers in text output', () => {
  it('have all their digits, and no more', () => {
    expect(written('text')).toEqual({
      hugeint: [huge, huge],
      varchar: [`"${huge}"`, huge],
      'hugeint[]': ['[-5,null]', '[-5,null]'],
      float: ['21.3', '21.3'],
      nan: ['"NaN"', 'NaN'],
      double: ['-0', '-0'],
      decimal: ['"12.340"', '12.340'],
      numeric: ['"2.50"', '2.50'],
      'numeric NaN': ['"NaN"', 'NaN'],
    })
  })

  it('include decimals on request', () => {
    expect(written('number')).toMatchObject({
      hugeint: [huge, huge],
      decimal: ['12.340', '12.340'],
      numeric: ['2.50', '2.50'],
      'numeric NaN': ['"NaN"', 'NaN'],
    })
  })

  it('leave the values of the library as they are', () => {
    expect(written(null)).toMatchObject({
      hugeint: [`"${huge}"`, huge],
      float: [String(Math.fround(21.3)), String(Math.fround(21.3))],
    })
  })
})

describe('the shortest form of a float', () => {
  it.each([21.3, 0.1, 1e-45, 3.4028235e38, 16_777_216, 1e20, -7.25, 123_456.79])(
    'of %s',
    (short) => {
      expect(shortestFloat(Math.fround(short))).toBe(short)
    },
  )

  it('always reads back as the same float, and has at most nine digits', () => {
    const random = createRandom(15)
    const bits = new Uint32Array(1)
    const float = new Float32Array(bits.buffer)
    const wrong: number[] = []
    for (let round = 0; round < 20_000; round++) {
      bits[0] = randomInteger(random, 2 ** 32)
      const value = float[0] as number
      const short = shortestFloat(value)
      const digits = short.toExponential().replace(/e.*|[-.]/g, '').length
      if (!Object.is(Math.fround(short), value) || (Number.isFinite(value) && digits > 9))
        wrong.push(value)
    }
    expect(wrong).toEqual([])
  })
})
