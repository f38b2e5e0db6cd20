import { describe, expect, it } from 'vitest'
import type { TableSettings } from '../../../../../src/engines/file-tables.ts'
import { ColumnConversion } from '../../../../../src/engines/files/conversion/column-conversion.ts'

/** Returns the type and the values, or why the column stays text. */
function read(cells: readonly string[], settings: TableSettings = {}): string {
  const column = new ColumnConversion(settings)
  for (const cell of cells) column.narrow(cell)
  const values = cells.map((cell) => column.convert(cell))
  const type = column.finish()
  return column.refusal ?? `${type} ${values.join('|')}`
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
    ['2019Q3|Q1 2020', 'DATE 2019-07-01|2020-01-01'],
    ['March 3rd, 2020', 'DATE 2020-03-03'],
    ['12:05 AM|4pm', 'TIME 0:05:00|16:00:00'],
    ['May 1, 2020 at 4:28 PM', 'TIMESTAMP 2020-05-01 16:28:00'],
    ['1 listopada 2019', 'may mean 2019-10-01 or 2019-11-01'],
    ['1/2/2019', 'may mean'],
    ['1,659 €', 'may mean'],
    ['1.234|1,5', 'may mean'],
    ['4:28 PM|5:10', 'differ in unit, format'],
    ['5 m|5 ms', 'differ in unit'],
    ['$5|5', 'differ in unit'],
    ['007 kg', 'leading zero'],
    ['2010/11|2011/12', 'may be codes'],
    ['1.1|1.10', 'may be codes'],
    [`$${'9'.repeat(39)}`, 'keeps all its digits'],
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
    expect(read([cell])).toContain(`"${cell}" is not`)
  })

  it('lets decimal and dateFormat decide', () => {
    expect(read(['1,659 €'], { decimal: ',' })).toBe('DOUBLE 1.659')
    expect(read(['1/2/2019'], { dateFormat: '%d.%m.%Y' })).toBe('DATE 2019-02-01')
  })
})
