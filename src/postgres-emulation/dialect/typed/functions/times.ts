/** Functions of dates, times and intervals. */
import { fixedOffset } from '../../../../postgres-protocol/settings/zone-offsets.ts'
import { abbreviatedOffset } from '../../../encoding/input/zone-names.ts'
import { NotPostgres } from '../context.ts'
import { convert } from '../casts.ts'
import { fill, listSql, refusalSql } from '../sql-text.ts'
import { castAs, decimal, FLOAT8, hasNanoseconds, type Value } from '../types.ts'
import { type Call, constantIn, type Rules, SAME } from './rule.ts'

const UNITS =
  /^(microsecond|millisecond|second|minute|hour|day|week|month|quarter|year|decade|century|millennium|epoch|dow|isodow|doy|isoyear|timezone(?:_hour|_minute)?)s?$/
const SHORT_UNITS: ReadonlyArray<readonly [RegExp, string]> = [
  [/^(?:y|yrs?)$/, 'year'],
  [/^qtr$/, 'quarter'],
  [/^mons?$/, 'month'],
  [/^w$/, 'week'],
  [/^d$/, 'day'],
  [/^(?:h|hrs?)$/, 'hour'],
  [/^(?:m|mins?)$/, 'minute'],
  [/^(?:s|secs?)$/, 'second'],
  [/^(?:ms|msecs?)$/, 'millisecond'],
  [/^(?:us|usecs?)$/, 'microsecond'],
]
/** Names of units that only DuckDB knows. */
const OWN_UNITS = /^(?:dayof\w+|weekofyear|weekday|yearweek|era)$/

function unitOf(call: Call): string | null {
  const name = constantIn(call, call.args[0], 'hour')?.toLowerCase() ?? ''
  if (OWN_UNITS.test(name)) throw new NotPostgres(name)
  return UNITS.exec(name)?.[1] ?? SHORT_UNITS.find(([short]) => short.test(name))?.[1] ?? null
}

export const isInUtc = ({ context }: Call): boolean =>
  context.timeZone === 'UTC' && !context.isStored
export const part = (unit: string): string => `date_part('${unit}', $1)`

/** PostgreSQL gives a year of an interval 365.25 days. */
const INTERVAL_MICROSECONDS = `(epoch_us($1) + ${part('year')} * 453600000000)`

/** Returns a field of `$1` as an integer, and the number of its decimal places. */
function fieldOf(unit: string, type: string): readonly [string, number] | null {
  if (unit === 'second') return [part('microsecond'), 6]
  if (unit === 'millisecond') return [part('microsecond'), 3]
  if (type === 'timetz' && unit === 'epoch') return null
  if (unit === 'epoch' && type === 'date') return ['(epoch_us($1) // 1000000)', 0]
  if (unit === 'epoch') return [type === 'interval' ? INTERVAL_MICROSECONDS : 'epoch_us($1)', 6]
  return [part(unit), 0]
}

const YEARS = /year|decade|century|millennium/

/** DuckDB has a year 0, and returns NULL where PostgreSQL returns an infinity. */
export function inUsualYears(template: string, { type }: Value): string {
  if (!/^(?:date|timestamp)/.test(type.name)) return template
  const refusal = refusalSql('this function of an infinite date, or of one before the year 1,')
  // Nanoseconds reach back only to 1677.
  const isEarly = hasNanoseconds(type) ? "= '-infinity'" : "< '0001-01-01'"
  return `CASE WHEN $1 ${isEarly} OR $1 = 'infinity' THEN ${refusal} ELSE ${template} END`
}

function extract(call: Call): Value | null {
  const [[, time], unit] = [call.args, unitOf(call)]
  const [field, scale] = (unit === null ? null : fieldOf(unit, time.type.name)) ?? []
  if (unit === null || field === undefined || scale === undefined) return null
  const sql = fill(
    YEARS.test(unit) || unit === 'epoch' ? inUsualYears(field, time) : field,
    time.sql,
  )
  if (call.name === 'date_part') return castAs(`CAST(${sql} AS DOUBLE) / 1e${scale}`, FLOAT8)
  const whole = unit === 'epoch' ? 13 : 10
  const integer = castAs(sql, decimal(whole + scale, 0))
  return scale === 0
    ? integer
    : castAs(`${integer.sql} * ${(0.1 ** scale).toFixed(scale)}`, decimal(whole, scale))
}

function truncate(call: Call): Value | null {
  const [[, time], unit] = [call.args, unitOf(call)]
  if (unit === null) return null
  const years = { century: 100, millennium: 1000 }[unit]
  if (time.type.name === 'interval')
    return /^(?:year|month|day|hour|minute|second)$/.test(unit)
      ? castAs(`date_trunc('${unit}', ${time.sql})`, call.result)
      : null
  if (years !== undefined) {
    // PostgreSQL's centuries begin with the year 1.
    const start = `make_date((${part('year')} - 1) // ${years} * ${years} + 1, 1, 1)`
    return castAs(fill(inUsualYears(start, time), time.sql), call.result)
  }
  // DuckDB would lose the offset in the hour that a zone has twice.
  const keepsOffset =
    time.type.name === 'timestamptz' && /second|minute|hour/.test(unit) && !isInUtc(call)
  const local = 'CAST($1 AS TIMESTAMP)'
  const template = keepsOffset
    ? `CASE WHEN isinf($1) THEN $1 ELSE make_timestamptz(epoch_us($1) - epoch_us(${local} - date_trunc('${unit}', ${local}))) END`
    : `date_trunc('${unit}', $1)`
  return castAs(
    fill(unit === 'decade' ? inUsualYears(template, time) : template, time.sql),
    call.result,
  )
}

/** PostgreSQL reads abbreviations as fixed offsets, and offsets with the sign of POSIX. */
const ZONE_NAME = '[A-Za-z]+/[\\w/+-]+|UTC|GMT|utc|gmt'

/** Converts between a moment and the local time of a zone that is always so far ahead of UTC. */
function atOffset(ahead: string, { sql, type }: Value): string {
  return type.name === 'timestamp'
    ? `timezone('UTC', ${sql} - ${ahead})`
    : `(timezone('UTC', ${sql}) + ${ahead})`
}

function atZone({ args: [{ sql, constant }, time] }: Call): string | null {
  const refusal = refusalSql('a computed time zone that is an abbreviation or an offset')
  const checked = `CASE WHEN NOT regexp_full_match($1, '${ZONE_NAME}') THEN ${refusal} ELSE $1 END`
  if (constant === undefined) return `timezone(${fill(checked, sql)}, ${time.sql})`
  if (constant === null || new RegExp(`^(?:${ZONE_NAME})$`).test(constant.text))
    return `timezone(${sql}, ${time.sql})`
  const seconds = abbreviatedOffset(constant.text.toLowerCase()) ?? fixedOffset(constant.text)
  return seconds === null ? null : atOffset(`to_seconds(${seconds})`, time)
}

/** DuckDB's `now()` is the start of the transaction, but a new UUID has the millisecond. */
const CLOCK = 'greatest(now(), uuid_extract_timestamp(uuidv7()))'

function statementTime({ context: { receivedAtMs, isStored } }: Call): string {
  if (isStored || receivedAtMs === undefined) return CLOCK
  return `greatest(now(), make_timestamptz(${Math.floor(receivedAtMs) * 1000}))`
}

/** PostgreSQL subtracts the local times. With one argument, it counts up to today's midnight. */
function age({ args }: Call): string {
  const moments = ['CAST(now() AS DATE)', ...args.map(({ sql }) => sql)].slice(-2)
  return fill(
    `CASE WHEN isinf($1) OR isinf($2) THEN ${refusalSql('the age of infinity')} ELSE age($1, $2) END`,
    ...moments.map((sql) => `CAST(${sql} AS TIMESTAMP)`),
  )
}

function dateBin({ args, result }: Call): string {
  const refusal = refusalSql('date_bin with an infinite origin, or a step in months or up to zero,')
  const rest = '((epoch_us($2) - epoch_us($3)) % epoch_us($1) + epoch_us($1)) % epoch_us($1)'
  const template = `CASE WHEN isinf($2) AND $1 IS NOT NULL AND $3 IS NOT NULL THEN $2
    WHEN isinf($3) OR epoch_us($1) <= 0 OR date_trunc('month', $1) <> to_days(0) THEN ${refusal}
    ELSE make_${result.name}(epoch_us($2) - ${rest}) END`
  return fill(template, ...args.map(({ sql }) => sql))
}

/**
 * PostgreSQL carries the fraction of a month into days, and that of a day into the time. DuckDB
 * does that for a product, but not for a quotient.
 */
const INTERVAL_QUOTIENT = `(date_trunc('day', $1) * (1 / $2)
  + to_microseconds(CAST(epoch_us($1 - date_trunc('day', $1)) / $2 AS BIGINT)))`

/** PostgreSQL adds months, then days, then the time. DuckDB begins with the time. */
function addInZone(call: Call): string {
  const { name, args } = call
  const [time, span] = args[0].type.name === 'interval' ? [args[1], args[0]] : args
  if (isInUtc(call))
    return `CAST(CAST(${time.sql} AS TIMESTAMP) ${name} ${span.sql} AS TIMESTAMPTZ)`
  const onCalendar = (moment: string, step: string): string =>
    `CASE WHEN ${step} = to_days(0) THEN ${moment} ELSE CAST(CAST(${moment} AS TIMESTAMP) ${name} ${step} AS TIMESTAMPTZ) END`
  const days = onCalendar(
    onCalendar('$1', "date_trunc('month', $2)"),
    "to_days(date_part('day', $2))",
  )
  const isOneStep = /^-?\d+ *(?:hour|minute|second)s?$/.test(span.constant?.text ?? '')
  return fill(
    isOneStep ? `($1 ${name} $2)` : `(${days} ${name} ($2 - date_trunc('day', $2)))`,
    time.sql,
    span.sql,
  )
}

export const TIME_RULES: Rules = {
  '+ - (timestamptz,interval|interval,timestamptz)': addInZone,
  // DuckDB would count the days of the session's zone, which have 23 to 25 hours.
  '- (timestamptz,timestamptz)': '(make_timestamp(epoch_us($1)) - make_timestamp(epoch_us($2)))',
  '- (time,time)': 'to_microseconds(epoch_us($1) - epoch_us($2))',
  '- (date,date)': '($1 - $2)',
  '+ - (interval|(date|time|timestamp|timestamptz|interval|int4),(date|time|timestamp|timestamptz|interval|int4))':
    SAME,
  '* (interval,float8|float8,interval)': SAME,
  '/ (interval,float8)': INTERVAL_QUOTIENT,
  age,
  date_bin: dateBin,
  'extract date_part': extract,
  'date_trunc (text,(timestamp(tz)?|interval))': truncate,
  'timezone (text,timestamp(tz)?)': atZone,
  'timezone (interval,timestamp(tz)?)': ({ args: [ahead, time] }) =>
    atOffset(`date_trunc('second', ${ahead.sql})`, time),
  'isfinite (date|timestamp.*)': SAME,
  'now transaction_timestamp': SAME,
  clock_timestamp: CLOCK,
  statement_timestamp: statementTime,
  make_date: 'make_date(CASE WHEN $1 < 0 THEN $1 + 1 ELSE $1 END, $2, $3)',
  make_time: SAME,
  'make_timestamp make_timestamptz (int4.*,float8)': ({ args, result, context }) => {
    const template = 'make_timestamp(CASE WHEN $1 < 0 THEN $1 + 1 ELSE $1 END, $2, $3, $4, $5, $6)'
    const sql = fill(template, ...args.map((each) => each.sql))
    return convert({ sql, type: { name: 'timestamp' } }, result, context)
  },
  'to_timestamp (float8)': SAME,
  'generate_series (timestamp.*)': ({ args }) => `generate_series(${listSql(args)})`,
}
