/** Small pieces of DuckDB's SQL. */
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'

/** The keywords that DuckDB does not take as a name everywhere. */
const KEYWORDS: ReadonlySet<string> = new Set(
  `all analyse analyze and anti any array as asc asof asymmetric at authorization between bigint
  binary bit boolean both by case cast char character check coalesce collate collation column
  columns concurrently constraint create cross dec decimal default deferrable desc describe distinct
  do else end except exists extract false fetch float for foreign freeze from full generated glob
  group grouping grouping_id having ilike in initially inner inout int integer intersect interval
  into is isnull join lambda lateral leading left like limit map national natural nchar none not
  notnull null nullif numeric offset on only or order out outer overlaps overlay pivot pivot_longer
  pivot_wider placing position positional precision primary qualify real references returning right
  row select semi setof show similar smallint some struct substring summarize symmetric table
  tablesample then time timestamp to trailing treat trim true try_cast tuple union unique unpack
  unpivot user using values varchar variadic verbose when where window with`.split(/\s+/),
)
const VOLATILE = /\b(?:random|nextval|setval|gen_random_uuid|uuidv7)\(/
/** Longer operands are not repeated, or nested calls would grow exponentially. */
const REPEATED_CHARACTERS_MAX = 600

/** Quotes a name only if it needs quotes, because people read the result in logs and checks. */
export function nameSql(name: string): string {
  const isPlain = /^(?!xml|current_)[a-z_][a-z\d_]*$/.test(name) && !KEYWORDS.has(name)
  return isPlain ? name : sqlIdentifier(name)
}

export function listSql(values: ReadonlyArray<{ readonly sql: string }>): string {
  return values.map(({ sql }) => sql).join(', ')
}

/** Returns an expression that fails with 0A000, for a value that DuckDB would get wrong. */
export function refusalSql(what: string): string {
  return `error(${sqlString(`${what} is not supported by DuckDB`)})`
}

/** Stands for a parameter that is NULL, or not bound yet. */
export const NO_VALUE = 'NULL/*$*/'

export function hasParameter(sql: string): boolean {
  return sql.includes('$')
}

export function isVolatile(sql: string): boolean {
  return VOLATILE.test(sql)
}

export function mayRepeat(sql: string): boolean {
  return sql.length <= REPEATED_CHARACTERS_MAX && !isVolatile(sql)
}

type Body = (...operands: string[]) => string

/** Builds an expression that uses its operands several times, but computes each only once. */
export function once(operands: readonly string[], body: Body): string {
  return operands.every(mayRepeat) ? body(...operands) : bound(operands, body)
}

/** Binds operands to names. A lambda in `body` may then use them, even if they are subqueries. */
export function bound(operands: readonly string[], body: Body): string {
  const fields = operands.map((sql, at) => `'a${at}': ${sql}`)
  const names = operands.map((_, at) => `struct_extract(bound_, 'a${at}')`)
  return `list_extract(list_transform([{${fields.join(', ')}}], lambda bound_: ${body(...names)}), 1)`
}

/** Replaces `$1`, `$2`, … in a template that holds no text of the client. */
export function fill(template: string, ...operands: readonly string[]): string {
  const body: Body = (...names) =>
    template.replaceAll(/\$(\d)/g, (_, number) => names[Number(number) - 1] ?? 'NULL')
  return /(\$\d).*\1/s.test(template) ? once(operands, body) : body(...operands)
}
