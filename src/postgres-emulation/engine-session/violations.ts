/** Words violated constraints as PostgreSQL does, because frameworks read these errors. */
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'

export interface Violation {
  readonly code: string
  readonly message: string
  readonly detail?: string | undefined
  /** The fields `t`, `c` and `n`: the names of the table, the column and the constraint. */
  readonly names: ReportFields
  /** The columns of a duplicate key, joined by commas. */
  readonly columns?: string
}

type Read = (found: readonly string[]) => Violation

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
    /^Constraint Error: CHECK constraint failed on table "?(.*?)"? with .*Error: .*new row violates check constraint \\?"(.*?)\\?"/s,
    ([, t, n]) => ({
      code: '23514',
      message: `new row for relation "${t}" violates check constraint "${n}"`,
      names: { t, n },
    }),
  ],
  [
    /^(?:Constraint Error: CHECK .*Error|Invalid Input Error): ([^"\n]* is not supported by DuckDB)/s,
    ([, message = '']) => ({ code: '0A000', message, names: {} }),
  ],
  [
    /^Constraint Error: NOT NULL constraint failed: "?([^.\n]*?)"?\."?(.*?)"?$/,
    ([, t, c]) => ({
      code: '23502',
      message: `null value in column "${c}" of relation "${t}" violates not-null constraint`,
      names: { t, c },
    }),
  ],
  [
    /^Constraint Error: Duplicate key "(.*)" violates (?:unique|primary key) constraint/s,
    ([, key = '']) => {
      const pairs = key.split(/, (?=\w+: )/).map((pair) => /^(.*?): (.*)$/s.exec(pair) ?? [])
      const [columns = '', values] = [1, 2].map((at) => pairs.map((pair) => pair[at]).join(', '))
      return {
        code: '23505',
        message: 'duplicate key value violates unique constraint',
        detail: `Key (${columns})=(${values}) already exists.`,
        columns,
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
