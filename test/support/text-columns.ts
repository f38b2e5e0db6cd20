/** Generated columns of text. Each lists its values in their true order. */

const series = (write: (at: number) => string, length = 40): string[] =>
  Array.from({ length }, (_, at) => write(at))
const amounts = (pattern: string): string[] =>
  series((at) => pattern.replace('#', String(3 + at * 7)))
const padded = (number: number, width = 2): string => String(number).padStart(width, '0')
const pick = (words: string, at: number): string =>
  words.split('|')[at % words.split('|').length] ?? ''

function dates(
  locale: string,
  style: Intl.DateTimeFormatOptions,
  hours = 37 * 24,
  length = 40,
): string[] {
  const format = new Intl.DateTimeFormat(locale, { ...style, timeZone: 'UTC' })
  return series((at) => format.format(Date.UTC(2018, 0, 3) + at * hours * 3_600_000), length)
}

function numbers(locale: string, style: Intl.NumberFormatOptions): string[] {
  const format = new Intl.NumberFormat(locale, style)
  return series((at) => format.format(2.5 * 1.4 ** at))
}

export function localColumns(locale: string): string[][] {
  return [
    dates(locale, { dateStyle: 'long' }),
    dates(locale, { dateStyle: 'full' }),
    dates(locale, { dateStyle: 'medium', timeStyle: 'short' }, 7, 120),
    dates(locale, { month: 'long', year: 'numeric' }),
    dates(locale, { timeStyle: 'short', hour12: true }, 0.55),
    numbers(locale, { style: 'currency', currency: 'EUR' }),
    numbers(locale, { style: 'unit', unit: 'kilometer', unitDisplay: 'long' }),
  ]
}

/** Text order is wrong for each of these. */
export const MEASURES: readonly string[][] = [
  ...[
    '# min',
    '#kg',
    '# %',
    '$#',
    'R$ #',
    'USD #',
    'USD#',
    'kr #',
    '$#.5M',
    '#.5k',
    '# °C',
    '# m²',
    '# km/h',
    '#円',
    "'#",
    '# days ago',
    '#h 30m',
    'PT#M',
    '#.5 Mio. EUR',
    '+#.5',
    '#.5D+03',
    '#\u00a0',
    '#,23,456',
    '# Seasons',
    '# Years Old',
    'Week #',
    '# Sq Ft',
    '# Mio. Euro',
    'vor # Tagen',
    'ca. #',
  ].map(amounts),
  ...['–#', "'-#", '#-', '($#)'].map((pattern) => amounts(pattern).reverse()),
  ['<1', ...series((at) => String(at + 1), 12)],
  ['unknown', ...series((at) => String(at + 10))],
  ['TBD', ...series((at) => `${1980 + at}-01-31`)],
  ['9 min', ...series((at) => `${1000 + at} min`, 3000)],
  ['1-10', '11-50', '51-200', '201-500', '>10000'],
  ['Less than 1 year', '1 to 5 years', '6 to 10 years', 'More than 10 years'],
  ['12.5', '99.9', '0123', '1200', '3400'],
  ['7', '8', '12a', '13b', '95', '100', '1200'],
  ["Q4'19", "Q1'20"],
  ['4Q19', '1Q20'],
  ['3/8 in', '1/2 in'],
  ['500-999', '800-1200', '2000'],
  ['500-3000', '800-4500', '5000'],
  ['52-2019', '13-2020'],
  ['31-12-19', '15-01-20'],
  ['2 weeks', '15 days'],
  ['May 2019', 'Apr 2020'],
  ['11:00 AM', '10:00 PM'],
  ['1/2 09:00 PM', '1/10 09:00 AM'],
  ['Winter 2018', 'Spring 2019'],
  ['Januar', 'Februar', 'März', 'April'],
  ['900 MHz', '2 GHz'],
  ['28 Mai', '1 Okt', '5 Dez'],
  ['5K', '3M', '1B'],
  ['3 Tage', '2 Wochen', '1 Monat'],
  ['15 min', '30 min', '1 h'],
  ['512 MB', '1 GB', '64 GB', '128 GB'],
  ['Sep-19', 'Oct-19', 'Jan-20'],
  ['28SEP2019', '01DEC2019', '03FEB2020'],
  ['September 28th, 2019', 'December 1st, 2019'],
  ['28-SEP-19 01.05.07.000000 PM', '01-DEC-19 01.05.07.000000 AM'],
  ['28/Sep/2019:13:05:07 +0000', '01/Dec/2019:13:05:07 +0000'],
  ['Sat Sep 28', 'Mon Sep 30'].map(
    (day) => `${day} 2019 13:05:07 GMT+0200 (Central European Summer Time)`,
  ),
  ['28-Mai-19', '01-Okt-19', '05-Dez-19'],
  ['Okt 03 19', 'Dez 01 19'],
  dates('en', { month: '2-digit', year: 'numeric' }),
  dates('en', { month: 'long' }, 31 * 24, 12),
  dates('de', { weekday: 'long' }, 24, 7),
  series((at) => `Q${(at % 4) + 1} ${2010 + (at >> 2)}`),
  series((at) => `2019-W${at + 1}`),
]

/** Text order is right for each of these. */
export const SORTABLE: readonly string[][] = [
  ...[
    'Customer #',
    'user_#',
    'OUT-#',
    'A#',
    '# Main Street',
    'Hauptstraße #',
    'a#@example.com',
    '10.0.0.#',
    'INV-2019-#',
    '+49 30 1234#',
    'img#.png',
    '#.jpg',
  ].map(amounts),
  series(
    (at) => `${at * 9 + 1} ${pick('May Street|Oak Ave|rue Victor Hugo|5th Ave|Broadway', at)}`,
  ),
  series((at) => pick('Ann|April|May|June|Bo|李|Ölaf', at), 7),
  series((at) => `${pick('Ford|Audi|Fiat', at)} ${1980 + at}`),
  series((at) => `${at + 1}${pick('A|B|C|F', at)}`),
  series((at) => `${1000 + at * 97} ${pick('AB|XK|CD', at)}`),
  series((at) => `${1000 + at * 97}-${pick('VHVEG|GNVDE|QPYBK', at)}`),
  series((at) => `${10115 + at * 997} ${pick('Berlin|Bonn|Ulm', at)}`),
  series((at) => padded(at * 2111, 5)),
  series((at) => (Math.imul(at + 1, 2654435761) >>> 0).toString(16)),
  series((at) => `(${200 + at}) 555-${padded(at, 4)}`),
  series((at) => `${2010 + (at >> 2)}-Q${(at % 4) + 1}`),
  series((at) => `${2010 + (at >> 2)}-${padded((at % 4) * 3 + 1)}`),
  series((at) => `2019-W${padded(at + 1)}`),
  series((at) => `${1980 + at}/${padded((81 + at) % 100)}`),
  series((at) => `${10 + at} kg`),
  series((at) => padded(at * 21, 3)),
  series((at) => `${padded(at * 21, 3)}-45-${1900 + at * 50}`),
  series((at) => `${at * 3}-${(at * 37) % 130}`, 120),
  ['+491422', '+49143', '0385', '6E5', '9E0'],
  ['00-950', '12-345', '80-001', 'n/a'],
  ['12-345', '31-154', '10115', '8001', 'brak'],
  ['12-345', '7-001', '100-2'],
  ['00-950 Warszawa', '31-154 Kraków', '90-001 Łódź'],
  ['20-2553', '24-3530', '71-2015', '71-5771'],
  ['20-45-77', '40-47-84', '60-16-13'],
  ['33-B87', '43-A35'],
  ['1 day', '2 weeks', '3 months'],
  ['128 GB', '2 TB'],
  ['09:00 AM', '10:00 PM'],
  ['Apr 2019', 'May 2019', 'Oct 2020'],
  ['7 Up', 'Fanta'],
  ['7 Up', '7UP', '100 Plus', '5 Hour Energy', 'Sprite'],
  ['3M', '23andMe', '1Password', 'Apple'],
  ['50 Cent', '2Pac', '21 Savage', '112 Crew'],
  ['12 Monkeys', '28 Days Later', '2 Fast 2 Furious', 'Alien'],
  ['0-9', '10-19', '20-29', '30+'],
  ['1', '2', '3', '4 or more'],
  ['1st', '2nd', '3rd'],
  ['1 star', '2 stars', '3 stars'],
  ['1-URGENT', '2-HIGH', '3-MEDIUM', '5-LOW'],
  ['1. Lead', '2. Offer', '3. Won'],
].map((values) => values.sort())

/** Each pair is one value in two spellings. */
export const TWINS: readonly string[][] = [
  ...['2019-09-08', '09/08/2019', 'Sep 08, 2019', 'September 8, 2019', 'SEP 8, 2019', '8 Sep 2019']
    .concat('Sep 8 2019', 'Sep 8th, 2019', 'Sep 8, 19', 'Sep. 8, 2019')
    .map((other) => ['Sep 8, 2019', other]),
  ...['$1200.50', '$1,200.5', '1,200.50', '1,200.50 USD', '$ 1,200.50'].map((other) => [
    '$1,200.50',
    other,
  ]),
  ...['60min', '60 minutes', '1 h', '60.0 min', '60 MIN', '60 min '].map((other) => [
    '60 min',
    other,
  ]),
  ['Q3 2019', '2019-Q3'],
  ['12.5 %', '12,5 %'],
]

/** The column `id` has the true order of the column `v`. */
export function asCsv(values: readonly string[]): string {
  return `id,v\n${values.map((value, id) => `${id},"${value}"\n`).join('')}`
}
