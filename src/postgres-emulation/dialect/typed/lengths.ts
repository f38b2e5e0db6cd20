/** The lengths of `varchar(n)` and `char(n)`. The latter has its padding in DuckDB, too. */
import { sqlString } from '../../../sql/quoting.ts'
import { tooLong } from '../../../sql/schema/table.ts'
import { fill, mayRepeat } from './sql-text.ts'
import type { Value } from './types.ts'

export function isPadded({ type }: Pick<Value, 'type'>): boolean {
  return type.name === 'text' && type.declared === 'bpchar'
}

/** Whether two texts that are equal in PostgreSQL may end with different numbers of spaces. */
export function padsDiffer(one: Value, other: Value): boolean {
  if (one.constant === null || other.constant === null) return false
  if (!isPadded(one) || !isPadded(other)) return isPadded(one) || isPadded(other)
  return new Set([one, other].flatMap(({ type }) => type.size ?? type.checkedLength ?? [])).size > 1
}

/** PostgreSQL drops the padding of a `char(n)` when it compares it, or takes it as a text. */
export function unpadded(value: Value): Value {
  if (!isPadded(value)) return value
  const { hasAsciiCase } = value.type
  return { sql: `rtrim(${value.sql}, ' ')`, type: { name: 'text', hasAsciiCase } }
}

/** Gives a text the length of a column, if only spaces are lost or added. */
export function fitted(value: Value, type: string | undefined, length: number): Value {
  const cut = withoutSurplusSpaces(value, length)
  if (type !== 'bpchar' || value.constant === null) return cut
  const sql = fill(
    `CASE WHEN length($1) < ${length} THEN rpad($1, ${length}, ' ') ELSE $1 END`,
    cut.sql,
  )
  return { sql, type: cut.type }
}

/** Makes a text fail as the check of its column would. */
export function checked({ sql, type }: Value, declared: string | undefined, length: number): Value {
  const failure = `error(${sqlString(tooLong(declared, length))})`
  return { sql: fill(`CASE WHEN length($1) > ${length} THEN ${failure} ELSE $1 END`, sql), type }
}

function withoutSurplusSpaces(value: Value, length: number): Value {
  const { sql, type, constant } = value
  if (constant === null || constant?.text.endsWith(' ') === false) return value
  if ((type.checkedLength ?? Infinity) <= length) return value
  // A pattern is slower, but computes the text only once. RE2 counts up to 1,000.
  if (!mayRepeat(sql) || /SELECT |unnest\(/.test(sql))
    return length > 1_000
      ? value
      : { sql: String.raw`regexp_replace(${sql}, '(?s)^(.{${length}}) +$', '\1')`, type }
  const template = `CASE WHEN suffix($1, ' ') THEN left($1, greatest(${length}, length(rtrim($1, ' ')))) ELSE $1 END`
  return { sql: fill(template, sql), type }
}
