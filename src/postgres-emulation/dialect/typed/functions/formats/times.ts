/** Writes and reads dates, times and intervals by the formats of `to_char`. */
import { sqlString } from '../../../../../sql/quoting.ts'
import { fill, once } from '../../sql-text.ts'
import { castAs } from '../../types.ts'
import type { Call, Rules } from '../rule.ts'
import { inUsualYears, isInUtc, part } from '../times.ts'
import { LITERAL, literalText, ordinalSql, unsupportedPattern, withFormat } from './format.ts'

type Field = readonly [template: string, width: number]

const CLOCK_HOUR: Field = [`if(${part('hour')} % 12 = 0, 12, ${part('hour')} % 12)`, 2]
const SECONDS: Field = [`${part('hour')} * 3600 + ${part('minute')} * 60 + ${part('second')}`, 1]
const fraction = (width: number): Field => [
  `${part('microsecond')} % 1000000 // ${10 ** (6 - width)}`,
  width,
]
const lastDigits = (unit: string, width: number): Field => [`${part(unit)} % ${10 ** width}`, width]

const NUMBERS: Readonly<Record<string, Field>> = {
  ...{ YYYY: [part('year'), 4], IYYY: [part('isoyear'), 4], CC: [part('century'), 2] },
  ...{ YYY: lastDigits('year', 3), YY: lastDigits('year', 2), Y: lastDigits('year', 1) },
  ...{ IYY: lastDigits('isoyear', 3), IY: lastDigits('isoyear', 2), I: lastDigits('isoyear', 1) },
  ...{ Q: [part('quarter'), 1], MM: [part('month'), 2], IW: [part('week'), 2] },
  ...{ WW: [`(${part('doy')} + 6) // 7`, 2], W: [`(${part('day')} + 6) // 7`, 1] },
  ...{ DDD: [part('doy'), 3], DD: [part('day'), 2], D: [`${part('dow')} + 1`, 1] },
  ...{ IDDD: [`${part('week')} * 7 - 7 + ${part('isodow')}`, 3], ID: [part('isodow'), 1] },
  ...{ HH24: [part('hour'), 2], HH12: CLOCK_HOUR, HH: CLOCK_HOUR, MI: [part('minute'), 2] },
  ...{ SS: [part('second'), 2], SSSS: SECONDS, SSSSS: SECONDS, MS: fraction(3), US: fraction(6) },
  ...Object.fromEntries([1, 2, 3, 4, 5, 6].map((width) => [`FF${width}`, fraction(width)])),
  J: ["CAST($1 AS DATE) - DATE '2000-01-01' + 2451545", 1],
}

const named = (code: string, width = 0): Field => [`strftime($1, '${code}')`, width]
const halfDay = (end: string): Field => [`if(${part('hour')} % 24 < 12, 'A${end}', 'P${end}')`, 0]
const OFFSET_SIGN = `if(${part('timezone')} < 0, '-', '+')`
const OFFSET_HOURS = `${OFFSET_SIGN} || printf('%02d', abs(${part('timezone_hour')}))`
const OFFSET_MINUTES = `printf('%02d', abs(${part('timezone_minute')}))`

/** The case of these patterns decides that of the result. Years before 1 AD are refused. */
const WORDS: Readonly<Record<string, Field>> = {
  ...{ MONTH: named('%B', 9), MON: named('%b'), DAY: named('%A', 9), DY: named('%a') },
  ...{ AM: halfDay('M'), PM: halfDay('M'), 'A.M.': halfDay('.M.'), 'P.M.': halfDay('.M.') },
  ...{ AD: named('AD'), BC: named('AD'), 'A.D.': named('A.D.'), 'B.C.': named('A.D.') },
  ...{ TZ: named('UTC'), TZH: [OFFSET_HOURS, 0], TZM: [OFFSET_MINUTES, 0], FX: ["''", 0] },
  OF: [`${OFFSET_HOURS} || replace(':' || ${OFFSET_MINUTES}, ':00', '')`, 0],
  RM: [`string_split('I II III IV V VI VII VIII IX X XI XII', ' ')[${part('month')}]`, 4],
  'Y,YYY': [`printf('%d,%03d', ${part('year')} // 1000, ${part('year')} % 1000)`, 0],
}

/** The patterns that `strftime` has too. One call for several of them is faster. */
const CODES: Readonly<Record<string, string>> = {
  ...{ YYYY: '%Y', YY: '%y', IYYY: '%G', IW: '%V', ID: '%u', DDD: '%j', MM: '%m', DD: '%d' },
  ...{ HH24: '%H', HH12: '%I', HH: '%I', MI: '%M', SS: '%S', MS: '%g', US: '%f' },
  ...{ FMMM: '%-m', FMDD: '%-d', FMHH24: '%-H', FMHH12: '%-I' },
  ...{ FMMonth: '%B', Mon: '%b', FMDay: '%A', Dy: '%a', AM: '%p', PM: '%p' },
}
/** For reading, neither the case nor the padding of a word matters. */
const READ_CODES: Readonly<Record<string, string>> = {
  MONTH: '%B',
  MON: '%b',
  DAY: '%A',
  DY: '%a',
  AM: '%p',
  PM: '%p',
}
const OF_INTERVAL = /^(?:Y+|MM|DD|HH\d*|MI|S+|[MU]S|FF\d|[AP]\.?M\.?)$/

const PATTERNS = Object.keys({ ...NUMBERS, ...WORDS })
  .flatMap((name) => [name, name.toLowerCase()])
  .concat('Month', 'Mon', 'Day', 'Dy')
  .sort((a, b) => b.length - a.length)
  .join('|')
  .replaceAll('.', '\\.')
const TOKEN = new RegExp(`(FM|fm|TM|tm)?(?:(${PATTERNS})(TH|th|SP)?|(${LITERAL}|$))`, 'gsu')

/** Returns a token in the spelling of `strftime`, if it has one. */
function codeOf([token, , pattern = '', , literal]: RegExpExecArray): string | undefined {
  if (literal !== undefined) return literalText(literal).replaceAll('%', '%%')
  return CODES[pattern.toUpperCase() in NUMBERS ? token.toUpperCase() : token]
}

function templateOf(
  call: Call,
  [, prefix = '', pattern = '', suffix = '']: RegExpExecArray,
): string {
  const [name, type] = [pattern.toUpperCase(), call.args[0].type.name]
  const isTrimmed = prefix.toUpperCase() === 'FM' && !/^(?:[MU]S|FF\d)$/.test(name)
  if (name === 'TZ' && type === 'timestamp') return "''"
  // DuckDB does not know the abbreviations of zones.
  const isMissing = (name === 'TZ' && !isInUtc(call)) || (name === 'Y,YYY' && suffix !== '')
  if (isMissing || (type === 'interval' && !OF_INTERVAL.test(name)))
    throw unsupportedPattern(call, pattern + suffix)
  const [sql, width] = (NUMBERS[name] ?? WORDS[name]) as Field
  if (name in WORDS) {
    if (name === 'OF' && isTrimmed) return sql.replace('%02d', '%d')
    const isPadded = width > 0 && (name === 'RM' ? !isTrimmed : prefix === '')
    const word = isPadded ? `rpad(${sql}, ${width}, ' ')` : sql
    return /^[A-Z][a-z]/.test(pattern) ? word : `${pattern === name ? 'upper' : 'lower'}(${word})`
  }
  const padded = (length: number): string => `printf('%0${isTrimmed ? 1 : length}d', ${sql})`
  // These fields of an interval get one more place for a minus sign.
  const signed = type === 'interval' && /^(?:YY+|MM|HH\d*|MI|SS)$/.test(name)
  const whole = { H: part('hour'), Y: part('year') }[name.charAt(0)] ?? sql
  const digits = signed ? `if(${whole} < 0, ${padded(width + 1)}, ${padded(width)})` : padded(width)
  return /th/i.test(suffix) ? `${digits} || ${ordinalSql(digits, suffix)}` : digits
}

function writeTime(call: Call, format: string): string {
  const [time] = call.args
  const isInterval = time.type.name === 'interval'
  const pieces: Array<string | RegExpExecArray> = []
  for (const token of format.matchAll(TOKEN)) {
    const code = isInterval ? token[4] && literalText(token[4]) : codeOf(token)
    const last = pieces.at(-1)
    if (code !== undefined && typeof last === 'string') pieces[pieces.length - 1] = last + code
    else if (code !== '') pieces.push(code ?? token)
  }
  const write = (moment: string): string[] =>
    pieces.map((piece) => {
      if (typeof piece !== 'string') return fill(templateOf(call, piece), moment)
      return isInterval ? sqlString(piece) : `strftime(${moment}, ${sqlString(piece)})`
    })
  const checked = fill(inUsualYears('$1', time), time.sql)
  if (!isInterval && pieces.length === 1 && typeof pieces[0] === 'string')
    return `(${write(checked)[0]})`
  return once([checked], (moment) => {
    const text = write(moment).join(' || ') || (format === '' ? 'CAST(NULL AS VARCHAR)' : "''")
    return `CASE WHEN ${moment} IS NOT NULL THEN ${text} END`
  })
}

/** DuckDB's `strptime` reads these parts as PostgreSQL does, or fails. */
const PARSED_ALIKE = /^(?:%-?[YymdHMSbBIpaAgf]|[^%]*|%%)$/

function readTime(call: Call, format: string): string {
  const parts = Array.from(format.matchAll(TOKEN), (token) => {
    const code = codeOf(token) ?? READ_CODES[token[2]?.toUpperCase() ?? '']
    if (code === undefined || !PARSED_ALIKE.test(code)) throw unsupportedPattern(call, token[0])
    return code
  })
  const has = (codes: string): boolean =>
    parts.some((each) => new RegExp(`^%-?[${codes}]$`).test(each))
  if (has('p') && !has('I')) throw unsupportedPattern(call, 'AM')
  // PostgreSQL assumes the morning and the year 1 BC, which has the calendar of the year 2000.
  const [morning, year] = [has('I') && !has('p'), !has('Yy')]
  const start = (am: string, leap: string): string => (morning ? am : '') + (year ? leap : '')
  const [given, added] = [call.args[0].sql, start('AM|', '2000|')]
  const text = added === '' ? given : `'${added}' || ${given}`
  const read = `strptime(${text}, ${sqlString(start('%p|', '%Y|') + parts.join(''))})`
  // DuckDB takes the year 69 for 1969.
  const template = has('y')
    ? `if(${part('year')} = 1969, $1 + to_years(100), $1)`
    : year
      ? '$1 - to_years(2000)'
      : '$1'
  return castAs(fill(template, read), call.result).sql
}

export const TIME_FORMAT_RULES: Rules = {
  'to_char (timestamp.*|interval,text)': withFormat('DD', writeTime),
  'to_date to_timestamp (text,text)': withFormat('YYYY', readTime),
}
