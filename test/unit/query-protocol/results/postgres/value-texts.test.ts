import { describe, expect, it } from 'vitest'
import {
  dimensionsOf,
  parseArrayLiteral,
} from '../../../../../src/query-protocol/results/postgres/array-literal.ts'
import {
  daysOf,
  microsOfDay,
  microsOfTimestamp,
} from '../../../../../src/query-protocol/results/postgres/temporal-text.ts'
import {
  dateText,
  timestampText,
  timeText,
} from '../../../../../src/query-protocol/results/calendar.ts'

describe('values as text', () => {
  it('arrays are read with quotes, nulls, dimensions and bounds, and nothing else is', () => {
    expect(parseArrayLiteral('{1,NULL,"NULL","a\\"\\\\b,}",""}')).toEqual([
      '1',
      null,
      'NULL',
      'a"\\b,}',
      '',
    ])
    expect(parseArrayLiteral('[1:1][0:1]={{a,b}}')).toEqual([['a', 'b']])
    expect(parseArrayLiteral('{(1,2);(3,4)}', ';')).toEqual(['(1,2)', '(3,4)'])
    expect([dimensionsOf([]), dimensionsOf(['1']), dimensionsOf([['1'], ['2']])]).toEqual([
      null,
      1,
      2,
    ])
    for (const text of ['', '1', '{', '{1', '{"a', '{"a"', '{1}x', '{1,{2}'])
      expect(() => parseArrayLiteral(text), text).toThrow(RangeError)
  })

  it('dates and times are counted as the reader counts them back', () => {
    for (const text of [
      '1970-01-01',
      '2000-02-29',
      '1900-03-01',
      '0001-01-01',
      '9999-12-31',
      'infinity',
      '-infinity',
    ])
      expect(dateText(daysOf(text))).toBe(text)
    expect(dateText(daysOf('4713-11-24 BC'))).toBe('-004712-11-24')
    for (const text of ['00:00:00', '23:59:59.999999', '24:00:00', '01:02:03.5'])
      expect(timeText(microsOfDay(text), 'microsecond')).toBe(text)
    expect(
      timestampText(microsOfTimestamp('1969-12-31 23:59:59.999999+00'), 'microsecond', true),
    ).toBe('1969-12-31T23:59:59.999999Z')
    for (const [text, instant] of [
      ['2024-06-01 10:00:00+02', '2024-06-01T08:00:00Z'],
      ['2024-01-01 02:00:00+05:30', '2023-12-31T20:30:00Z'],
      ['1883-11-18 12:00:00-04:56:02', '1883-11-18T16:56:02Z'],
      ['0044-03-15 00:00:00+00:53:28 BC', '-000043-03-14T23:06:32Z'],
    ] as const)
      expect(timestampText(microsOfTimestamp(text), 'microsecond', true), text).toBe(instant)
    for (const text of ['2024-01-01', '2024-01-01 10:00:00 +02', '294276-12-31 00:00:00'])
      expect(() => microsOfTimestamp(text), text).toThrow(RangeError)
  })
})
