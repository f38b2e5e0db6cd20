import { describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../../../src/engines/file-tables.ts'
import { keyOf } from '../../../../../src/engines/files/conversion/cell-readings.ts'
import {
  countCell,
  noCounts,
} from '../../../../../src/engines/files/conversion/column-conversion.ts'
import { judgeColumn } from '../../../../../src/engines/files/conversion/column-verdict.ts'
import { isRefusal } from '../../../../../src/engines/files/verdicts.ts'

/** Returns the type and the values, `text`, or why the column is refused. */
function read(cells: readonly string[], settings: TableSettings = {}, isMixed = false): string {
  const counts = noCounts()
  const readings = cells.map((cell) => countCell(counts, cell, 1, settings))
  const column = { name: 'v', counts, isMixed, hasSeveralFiles: false }
  const { converted, notices } = judgeColumn(column, settings)
  if (converted === undefined) return notices.find(isRefusal)?.message ?? 'text'
  const values = readings.map((all) => all.find((one) => keyOf(one) === converted.key)?.value)
  return `${converted.type} ${values.join('|')}`
}

const LOCALES =
  'en en-GB en-IN de de-CH fr es pt it nl sv da nb fi pl cs hr hu ro ru uk el tr he hi id ja ko zh'.split(
    ' ',
  )
const DATES = Array.from({ length: 24 }, (_, at) => new Date(Date.UTC(2019, at, at + 4, at, 28)))

describe('the conversion of a text column', () => {
  it.each(LOCALES)('reads what Intl writes for %s', (locale) => {
    const check = (
      style: Intl.DateTimeFormatOptions,
      type: string,
      value: (date: Date) => string,
    ): void => {
      const format = new Intl.DateTimeFormat(locale, { ...style, timeZone: 'UTC' })
      expect
        .soft(read(DATES.map((date) => format.format(date))))
        .toBe(`${type} ${DATES.map(value).join('|')}`)
    }
    for (const dateStyle of ['full', 'long', 'medium'] as const)
      check({ dateStyle }, 'DATE', (date) => date.toISOString().slice(0, 10))
    check(
      { year: 'numeric', month: 'long' },
      'DATE',
      (date) => `${date.toISOString().slice(0, 8)}01`,
    )
    // These languages write times with a point, like decimal numbers.
    if (!['da', 'fi', 'id'].includes(locale))
      check({ timeStyle: 'short', hour12: true }, 'TIME', (date) => `${date.getUTCHours()}:28:00`)
    for (const style of [
      { style: 'currency', currency: 'USD', currencySign: 'accounting' },
      { style: 'currency', currency: 'EUR' },
      { style: 'unit', unit: 'percent' },
    ] as const)
      expect
        .soft(read([1234567.25, -0.75].map((number) => number.toLocaleString(locale, style))))
        .toBe('DOUBLE 1234567.25|-0.75')
  })

  it.each([
    ["'-47|12", 'BIGINT -47|12'],
    ['$1,200|$950', 'BIGINT 1200|950'],
    ['1 day|2 days', 'BIGINT 1|2'],
    ['5kg|7.5 kg', 'DOUBLE 5|7.5'],
    ['12 mins|3 mins', 'BIGINT 12|3'],
    ['$12345678901234567.89', 'DECIMAL(38,2) 12345678901234567.89'],
    ['09/2019|1/2020', 'DATE 2019-09-01|2020-01-01'],
    ['+120,00|-18,40', 'DOUBLE 120.00|-18.40'],
    ['+ $64.20|- $13.75', 'DOUBLE 64.20|-13.75'],
    ['2024-01-01|2024-01-02 10:00', 'TIMESTAMP 2024-01-01|2024-01-02 10:00:00'],
    ['65.10-|１２.５', 'DOUBLE -65.10|12.5'],
    ['$0.30000000000000004|$1250.5', 'DOUBLE'],
    ['2019|2020|1990-', 'text'],
    ['9|120|n/a', 'BIGINT 9|120|'],
    ['March 3rd, 2020', 'DATE 2020-03-03'],
    ['12:05 AM|4pm', 'TIME 0:05:00|16:00:00'],
    ['May 1, 2020 at 4:28 PM', 'TIMESTAMP 2020-05-01 16:28:00'],
    ['1 listopada 2019', 'may mean 2019-10-01 or 2019-11-01'],
    ['1/2/2019', 'may mean'],
    ['1,659 €', 'may mean'],
    ['4:28 PM|5:10', 'such as "5:10"'],
    ['5 m|7 m|5 ms', 'such as "5 ms"'],
    ['$5|€7|£9', 'such as "€7", "£9"'],
    ['$5|$6|5', 'such as "5"'],
    ['1.1|1.10', 'may be versions'],
    ['9|120|unknown', 'such as "unknown"'],
    ['9|120|30|?!|?!|?!|?!', 'such as "?!"'],
    ['2019|2020|later', 'such as "later"'],
    ['9|120|<5', 'such as "<5"'],
    ['9|120|30|1O5', 'such as "1O5"'],
    ['9|120|30|1.2M|3M', 'such as "1.2M", "3M"'],
    ['true|false|ture', 'such as "ture"'],
    ['2021/03/19|2021/03/18|11:20', 'such as "11:20"'],
  ])('reads %s: %s', (cells, expected) => {
    expect(read(cells.split('|'))).toContain(expected)
  })

  it.each([
    'A12',
    '12A',
    '12b',
    '$1.2M',
    '$5m',
    '$1.5 Bn',
    '₹5 lac',
    '5万',
    '33.5 S',
    '28.09.2019 10:00-11:00',
    '1990s',
    '3 May',
    'Sep-19',
    '+4930123456',
    'Feb 30, 2019',
    'Mon, Sep 28, 2019',
    'May 5-6, 2019',
    '13:00 PM',
    '4:28 PM EST',
    'May 1, 2020 4:28 GMT+2',
    'May 2020 4:28 GMT-2',
    'May 1, 2020 PM',
  ])('keeps %s as text', (cell) => {
    expect(read([cell])).toBe('text')
  })

  it.each([
    '2019-Q3|2020-Q1',
    '2019-09|2020-01|open',
    '2010/11|2011/12',
    '90210|10001',
    '80331|10115|01067',
    '90210|10001|10001-1234',
    '536365|536366|536367|C536379',
    '113803|9|17463|A/5 21171|PC 17599',
    '12|7|130|12a|3b',
    `${'12|7|'.repeat(20)}12a|3b`,
    '2125551234|2125551235|(415) 555-1234',
    '1.2|1.4|2.0|1.2.3|1.4.1',
    '0|1|2|3+',
    '15551234567|4930123|+4930123456',
    '7 Up',
    '12 Main|14 Oak|9 Elm',
    '1917|Heat|Alien',
    '007 kg',
    `$${'9'.repeat(39)}`,
  ])('takes %s for codes or names', (cells) => {
    expect(read(cells.split('|'))).toBe('text')
  })

  it('converts codes with convertText, and beside cells that are stored as numbers', () => {
    expect(read(['2019Q3', 'Q1 2020'], { convertText: true })).toBe('DATE 2019-07-01|2020-01-01')
    expect(read(['1200', '3400'], {}, true)).toBe('BIGINT 1200|3400')
    expect(read(['1.234', '1,5'], {}, true)).toContain('may mean')
  })

  it('lets decimal and dateFormat decide', () => {
    expect(read(['1,659 €'], { decimal: ',' })).toBe('DOUBLE 1.659')
    expect(read(['1/2/2019'], { dateFormat: '%d.%m.%Y' })).toBe('DATE 2019-02-01')
  })
})
