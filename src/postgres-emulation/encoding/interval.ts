/** Intervals of months, days and microseconds, as both DuckDB and PostgreSQL store them. */
export interface Interval {
  readonly months: number
  readonly days: number
  readonly micros: bigint
}

const MICROS: Readonly<Record<string, bigint>> = {
  week: 604_800_000_000n,
  hour: 3_600_000_000n,
  min: 60_000_000n,
  minute: 60_000_000n,
  sec: 1_000_000n,
  second: 1_000_000n,
  millisecond: 1_000n,
  microsecond: 1n,
}
const UNIT =
  /([+-]?(?<!\d)\d+) (year|month|mon|week|day|hour|minute|min|second|sec|millisecond|microsecond)s?\b/g
const CLOCK = /(?:^|\s)([+-]?)(\d+):(\d\d)(?::(\d\d)(?:\.(\d{1,6})\d*)?)?$/

/**
 * Parses what an engine prints, such as `1 year -2 months 3 days -04:05:06.5`.
 * @throws RangeError
 */
export function parseInterval(text: string): Interval {
  const clock = CLOCK.exec(text)
  const units = clock === null ? text : text.slice(0, clock.index)
  if (units.replaceAll(UNIT, '').trim() !== '' || text.trim() === '')
    throw new RangeError(`not an interval: ${text.slice(0, 80)}`)
  let [months, days, micros] = [0, 0, 0n]
  for (const [, count, unit = ''] of units.matchAll(UNIT)) {
    if (unit === 'year') months += 12 * Number(count)
    else if (unit.startsWith('mon')) months += Number(count)
    else if (unit === 'day') days += Number(count)
    else if (unit === 'week') days += 7 * Number(count)
    else micros += BigInt(count as string) * (MICROS[unit] as bigint)
  }
  const [, sign, hours = '0', minutes = '0', seconds = '0', fraction = ''] = clock ?? []
  const ofDay =
    BigInt(3_600 * Number(hours) + 60 * Number(minutes) + Number(seconds)) * 1_000_000n +
    BigInt(fraction.padEnd(6, '0'))
  return { months, days, micros: micros + (sign === '-' ? -ofDay : ofDay) }
}

/** Formats an interval as PostgreSQL does with `IntervalStyle = postgres`. */
export function intervalText({ months, days, micros }: Interval): string {
  const parts: string[] = []
  let isAfterNegative = false
  const units: ReadonlyArray<readonly [number, string]> = [
    [Math.trunc(months / 12), 'year'],
    [months % 12, 'mon'],
    [days, 'day'],
  ]
  for (const [count, unit] of units) {
    if (count === 0) continue
    parts.push(
      `${isAfterNegative && count > 0 ? '+' : ''}${count} ${unit}${count === 1 ? '' : 's'}`,
    )
    isAfterNegative = count < 0
  }
  if (micros !== 0n || parts.length === 0) {
    const sign = micros < 0n ? '-' : isAfterNegative ? '+' : ''
    parts.push(sign + clockText(micros < 0n ? -micros : micros))
  }
  return parts.join(' ')
}

/** Formats an interval as PostgreSQL does with `IntervalStyle = iso_8601`. */
export function isoIntervalText({ months, days, micros }: Interval): string {
  const part = (count: number | bigint | string, unit: string): string =>
    Number(count) === 0 ? '' : `${count}${unit}`
  const seconds = (Number(micros % 60_000_000n) / 1e6).toFixed(6).replace(/\.?(?<!0)0+$/, '')
  const date = part(Math.trunc(months / 12), 'Y') + part(months % 12, 'M') + part(days, 'D')
  const time =
    part(micros / 3_600_000_000n, 'H') +
    part((micros / 60_000_000n) % 60n, 'M') +
    part(seconds, 'S')
  if (time === '') return date === '' ? 'PT0S' : `P${date}`
  return `P${date}T${time}`
}

function clockText(micros: bigint): string {
  const two = (value: bigint): string => String(value).padStart(2, '0')
  const seconds = micros / 1_000_000n
  const fraction = String(micros % 1_000_000n)
    .padStart(6, '0')
    .replace(/(?<!0)0+$/, '')
  const clock = `${two(seconds / 3_600n)}:${two((seconds / 60n) % 60n)}:${two(seconds % 60n)}`
  return fraction === '' ? clock : `${clock}.${fraction}`
}
