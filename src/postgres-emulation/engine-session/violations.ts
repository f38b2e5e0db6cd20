/** Words violated constraints as PostgreSQL does, because frameworks read these errors. */
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { nameValue } from '../../sql/quoting.ts'

export interface Violation {
  readonly code: string
  readonly message: string
  readonly detail?: string | undefined
  /** The fields `t`, `c` and `n`: the names of the table, the column and the constraint. */
  readonly names: ReportFields
}

type Read = (found: readonly string[]) => Violation

/** A name as DuckDB writes it in an error. Versions before 2.0 never put it in quotes. */
const NAME = '(?:"[^"]*")+|[^".]+?'
/** Begins the error of a check, and captures the table. The expression follows. */
export const FAILED_CHECK = String.raw`^Constraint Error: CHECK constraint failed on table (${NAME}) with expression CHECK\(`

/** Errors of DuckDB, and those that the checks and triggers of catalog/schema raise. */
const FORMS: ReadonlyArray<readonly [RegExp, Read]> = [
  [
    /^Invalid Input Error: ((?:insert or update|update or delete) on table "(.*?)" violates foreign key constraint "(.*?)"(?: on table "(.*?)")?)\n(.*)$/s,
    ([, message = '', table, n, child, detail]) => ({
      code: '23503',
      message,
      detail,
      names: { t: child ?? table, n },
    }),
  ],
  [
    /^Invalid Input Error: (DuckDB cannot run the ON \w+ action of foreign key constraint "(.*?)")\n(.*)$/s,
    ([, message = '', n, detail]) => ({ code: '0A000', message, detail, names: { n } }),
  ],
  [
    /^Constraint Error: CHECK .*value too long for type (character(?: varying)?\(\d+\))/s,
    ([, type]) => ({ code: '22001', message: `value too long for type ${type}`, names: {} }),
  ],
  [
    // The name is read from the check's expression, because the error after it has JSON's escapes.
    new RegExp(
      String.raw`${FAILED_CHECK}.*\('new row violates check constraint "((?:[^']|'')*)"'\)\) ELSE true END\) \(Error: .*new row violates check constraint `,
      's',
    ),
    ([, table = '', name = '']) => checkViolation(unquoted(table), name.replaceAll("''", "'")),
  ],
  [
    /^(?:Constraint Error: CHECK .*Error|Invalid Input Error): ([^"\n]* is not supported by DuckDB)/s,
    ([, message = '']) => ({ code: '0A000', message, names: {} }),
  ],
  [
    new RegExp(String.raw`^Constraint Error: NOT NULL constraint failed: (${NAME})\.(${NAME})$`),
    (found) => {
      const [, t, c] = found.map(unquoted)
      return {
        code: '23502',
        message: `null value in column "${c}" of relation "${t}" violates not-null constraint`,
        names: { t, c },
      }
    },
  ],
  [
    /^Constraint Error: Duplicate key "(.*)" violates (?:unique|primary key) constraint/s,
    ([, key = '']) => {
      const { columns, values } = guessedKey(key)
      return {
        code: '23505',
        message: 'duplicate key value violates unique constraint',
        detail: `Key (${columns.join(', ')})=(${values}) already exists.`,
        names: {},
      }
    },
  ],
]

/** Returns null for any other error of an engine. */
export function readViolation(message: string): Violation | null {
  for (const [pattern, read] of FORMS) {
    const found = pattern.exec(message)
    if (found !== null) return read(found)
  }
  return null
}

export function checkViolation(table: string, constraint: string): Violation {
  const message = `new row for relation "${table}" violates check constraint "${constraint}"`
  return { code: '23514', message, names: { t: table, n: constraint } }
}

export function unquoted(name: string): string {
  return name.startsWith('"') ? nameValue(name) : name
}

/** Splits DuckDB's `a: 1, b: 2` without knowing the columns. It takes each name for one word. */
export function guessedKey(key: string): { columns: string[]; values: string } {
  const pairs = key.split(/, (?=[\p{L}\p{M}\p{N}_]+: )/u).map((pair) => pair.split(': '))
  return {
    columns: pairs.map(([name = '']) => name),
    values: pairs.map(([, ...value]) => value.join(': ')).join(', '),
  }
}
