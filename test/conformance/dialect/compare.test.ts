import { describe, expect, it } from 'vitest'
import { differenceOf, isOrdered } from './compare.ts'
import { verdictOf } from './judge.ts'
import type { Result } from './session.ts'

const [INT8, TEXT, JSONB, FLOAT8, NUMERIC] = [20, 25, 3802, 701, 1700]

function result(typeId: number, ...values: Array<string | null>): Result {
  const rows = values.map((value) => [value])
  return { columns: [{ name: 'v', typeId }], rows, count: rows.length, warnings: [] }
}

describe('the comparison of results', () => {
  it.each([
    [NUMERIC, '1.50', '1.5', null],
    [NUMERIC, '100', '1', 'values'],
    [NUMERIC, '0.33333333333333333333', '0.333333333333333', null],
    [NUMERIC, '0.33333333333333333333', '0.333333333333', 'values'],
    [INT8, '9007199254740993', '9007199254740992', 'values'],
    [FLOAT8, '0.30000000000000004', '0.3', null],
    [FLOAT8, '1234567.89', '1234567.9', 'values'],
    [FLOAT8, 'Infinity', '1', 'values'],
    [JSONB, '{"a": 1.0, "b": 2}', '{"b":2,"a":1}', null],
    [JSONB, '1', '"1"', 'values'],
    [TEXT, '1.50', '1.5', 'values'],
    [TEXT, '', null, 'values'],
  ])('type %i: %s and %s differ in %s', (typeId, expected, actual, difference) => {
    expect(differenceOf(result(typeId, expected), result(typeId, actual), false)).toBe(difference)
  })

  it('counts the order of rows only under an outer ORDER BY', () => {
    const [one, other] = [result(TEXT, 'a', 'b'), result(TEXT, 'b', 'a')]
    expect(differenceOf(one, other, isOrdered('SELECT f(v ORDER BY v) FROM t'))).toBeNull()
    expect(differenceOf(one, other, isOrdered('SELECT v FROM t ORDER BY v'))).toBe('order of rows')
  })

  it('tells a silent difference from a warning, a refusal and another error', () => {
    const answers = [
      result(TEXT, 'a'),
      result(TEXT, 'b'),
      { ...result(TEXT, 'b'), warnings: ['differs'] },
      { ...result(TEXT, 'a'), warnings: ['unusual'] },
      { code: '0A000', message: '' },
      { code: '42601', message: '' },
    ]
    const outcomes = answers.map((answer) => verdictOf('', result(TEXT, 'a'), answer).outcome)
    expect(outcomes).toEqual(['equal', 'silent', 'silent', 'warned', 'refused', 'failed'])
  })
})
