import { describe, expect, it } from 'vitest'
import { checkNesting, exceededLimit } from '../../../src/sql/nesting.ts'

const nested = (open: string, close: string, levels: number): string =>
  `SELECT ${open.repeat(levels)}1${close.repeat(levels)}`

const isDeeperThan = (sql: string, levels: number): boolean =>
  exceededLimit(sql, { levels, withQueries: 100 }) !== null

describe('the nesting of a statement', () => {
  it.each([
    ['(', ')'],
    ['(', ''],
    ['[', ']'],
    ['{a: ', '}'],
    ['1 + abs(', ')'],
    ['(SELECT ', ')'],
    ['* FROM (((SELECT ', ')))'],
    ['case when t.end then ', ' end'],
  ])('counts each %s', (open, close) => {
    expect(isDeeperThan(nested(open, close, 5), 5)).toBe(false)
    expect(isDeeperThan(nested(open, close, 6), 5)).toBe(true)
  })

  it.each(['NOT ', 'NOT a = ', '- ', '+', '-+', '~ ', '- /* */ '])(
    'counts a chain of %s',
    (operator) => {
      expect(isDeeperThan(nested(operator, '', 2), 5)).toBe(false)
      expect(isDeeperThan(nested(operator, '', 7), 5)).toBe(true)
    },
  )

  it('adds up levels of different kinds', () => {
    expect(isDeeperThan('SELECT NOT NOT NOT (CASE WHEN [- - 1]', 5)).toBe(true)
  })

  it.each([
    "'(((' || ",
    '"(((", ',
    '$$((($$, ',
    '/* ((( */ ',
    '-- (((\n',
    '(1), [2], {a: 3}, ',
    'CASE WHEN a THEN 1 END + ',
    't.case AS case, ',
    '(SELECT 1 case), ',
    'NOT a AND b * -1 < -c OR ',
  ])('does not grow with a long row of %j', (part) => {
    expect(isDeeperThan(nested(part, '', 100), 2)).toBe(false)
  })

  it('has a higher limit for the parentheses around a query', () => {
    const union = (parts: number) =>
      `${'('.repeat(parts)}SELECT 1${' UNION SELECT 1)'.repeat(parts)}`
    expect([isDeeperThan(union(100), 5), isDeeperThan(union(101), 5)]).toEqual([false, true])
  })

  it('is refused above the limit', () => {
    expect(() => checkNesting(nested('(', ')', 2_000))).not.toThrow()
    expect(() => checkNesting(nested('(', ')', 2_001))).toThrow('nested too deeply')
  })
})
