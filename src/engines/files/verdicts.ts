/** The verdict on each kind of doubt that a reader of data files can report. */
import { fold } from '../../sql/names.ts'
import type { TableNotice } from '../file-tables.ts'

/**
 * - `read`: the file has one meaning, and nobody needs to hear of it.
 * - `notice`: `rdb db:tables` shows what was assumed. Only the setting `strict` refuses it.
 * - `refuse table`, `refuse column`: the queries that use it fail, until a setting decides.
 */
export type Verdict = 'read' | 'notice' | 'refuse table' | 'refuse column'

const KINDS: Readonly<Record<Verdict, string>> = {
  read: 'repeated-header new-header lone-return',
  notice: `line-above-table line-below-table cell-beside-table other-sheets assumed-row-names
    leading-zeros rounded-numbers cut-times`,
  'refuse table': `line-left-out line-too-short line-too-long line-of-units second-table total-row
    stray-quote rows-in-cell zero-byte cut-line incomplete-line row-like-header not-a-record
    assumed-header assumed-no-header assumed-delimiter undivided-line quotes-kept quotes-removed
    backslashes-kept being-written passed-over columns-differ partition-differs`,
  'refuse column': `stray-text ambiguous-dates ambiguous-numbers two-digit-years mixed-dates
    mixed-zones merged-values error-cells formulas-without-results cut-numbers types-differ
    periods-as-numbers`,
}
const VERDICTS = new Map(
  Object.entries(KINDS).flatMap(([verdict, kinds]) =>
    kinds.split(/\s+/).map((kind) => [kind, verdict as Verdict] as const),
  ),
)

/** Returns null for a notice that only informs: one of another kind, or with `isDoubt: false`. */
export function verdictOn({ kind, isDoubt }: TableNotice): Verdict | null {
  return isDoubt === false ? null : (VERDICTS.get(kind) ?? null)
}

export function isRefusal(notice: TableNotice): boolean {
  return verdictOn(notice)?.startsWith('refuse') === true
}

/** @param columns the names that a query has, in lower case; undefined if it may read all */
export function concerns(notice: TableNotice, columns: ReadonlySet<string> | undefined): boolean {
  if (notice.column === null || columns === undefined) return true
  return verdictOn(notice) === 'refuse table' || columns.has(fold(notice.column))
}
