/** SQL conditions under which DuckDB's cast of a text gives the value that the text spells. */

export const NUMBER_TYPE =
  /^(?:U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER|BIGNUM|FLOAT|DOUBLE|DECIMAL\(.*\))$/
export const NESTED_TYPE = /^(?:STRUCT|MAP|UNION|TUPLE)\b|\]$/

/**
 * Whether a date begins with its whole year, and has no words that a cast to `type` ignores. DuckDB
 * takes any first number for the year, so it reads 01/02/24 as a day in the year 1.
 */
export function isYearFirst(text: string, type: string): string {
  const zoneName = /TZ|WITH TIME ZONE/i.test(type) ? String.raw`| [a-z][\w/+-]+` : ''
  const day = String.raw`-?\d{4,}[-/ ]\d\d?[-/ ]\d\d?( \(BC\))?`
  const clock = String.raw`[ T]+[\d:.]+(Z| UTC| ?[-+][\d:]+${zoneName})?`
  return String.raw`regexp_full_match(${text}, '(?i)\s*(${day}(${clock})?|-?infinity|epoch)\s*')`
}

/** The digits of a number's text before the exponent, without zeros at either end. */
export function significantDigitsSql(text: string): string {
  return String.raw`trim(regexp_replace(${text}, '[eE].*|\D', '', 'g'), '0')`
}

/** A text may spell its value in another way than DuckDB does, so it is compared by its parts. */
export function textTests(text: string, value: string, type: string): string[] {
  const same = (part: (of: string) => string): string =>
    `${part(text)} = ${part(`${value}::VARCHAR`)}`
  const sameFraction = same((of) => String.raw`regexp_extract(${of}, '\.(\d*[1-9])', 1)`)
  if (NESTED_TYPE.test(type))
    return [same((of) => String.raw`regexp_replace(${of}, '[\s''"]', '', 'g')`)]
  if (NUMBER_TYPE.test(type)) return [same(significantDigitsSql)]
  if (type === 'DATE' || type.startsWith('TIMESTAMP'))
    return [isYearFirst(text, type), sameFraction, same((of) => `TRY_CAST(${of} AS TIMESTAMPTZ)`)]
  if (type.startsWith('TIME')) {
    const zone = type === 'TIME WITH TIME ZONE' ? String.raw`(Z|[+-][\d:]+)?` : ''
    return [sameFraction, String.raw`regexp_full_match(trim(${text}), '[\d:.]+${zone}')`]
  }
  return type === 'INTERVAL' ? [String.raw`NOT regexp_matches(${text}, '\.\d{6}\d*[1-9]')`] : []
}
