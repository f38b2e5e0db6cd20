/** Reads the response of a query for display, without trusting its form. */
import { type Problem, problemOf } from './node-requests.ts'

/** The node ends a query after this many rows. */
export const ROWS_SHOWN_MAX = 200

export interface ShownResult {
  readonly columns: ReadonlyArray<{ readonly name: string; readonly type: string }>
  readonly rows: ReadonlyArray<readonly unknown[]>
  readonly rowCount: number
  /** True if the result has more rows than those shown. */
  readonly hasMore: boolean
  readonly route: ShownRoute | null
  readonly engineMs: number | null
  readonly warnings: readonly ShownWarning[]
  /** Error that ended the query after its first rows. */
  readonly problem: Problem | null
}

export interface ShownWarning {
  /** The message, after its table and file. */
  readonly text: string
  readonly nextStep: string | null
}

export interface ShownRoute {
  readonly decision: string
  /** Name of the node that ran the query; null if unknown. */
  readonly node: string | null
  readonly latencyMs: number | null
  readonly reason: string
}

type Fields = Readonly<Record<string, unknown>>

export function readResult(body: unknown): ShownResult {
  const { columns, rows, route, stats, warnings, error } = fieldsOf(body)
  const allRows = listOf(rows).filter((row) => Array.isArray(row))
  return {
    columns: listOf(columns)
      .map(fieldsOf)
      .map(({ name, type }) => ({ name: String(name), type: String(type) })),
    rows: allRows.slice(0, ROWS_SHOWN_MAX),
    rowCount: allRows.length,
    hasMore: fieldsOf(stats)['hasMore'] === true || allRows.length > ROWS_SHOWN_MAX,
    route: typeof route === 'object' && route !== null ? readRoute(fieldsOf(route)) : null,
    engineMs: numberOf(fieldsOf(stats)['engineMs']),
    warnings: listOf(warnings).map(fieldsOf).map(readWarning),
    problem: error === undefined ? null : problemOf(200, error),
  }
}

/** Returns "Line 2, column 8: FORM users". */
export function positionText(sql: string, position: number): string {
  const before = sql.slice(0, position).split('\n')
  const rest = (sql.slice(position).split('\n', 1)[0] ?? '').slice(0, 40)
  const lineAndColumn = `Line ${before.length}, column ${(before.at(-1) ?? '').length + 1}`
  return rest.trim() === '' ? `${lineAndColumn}.` : `${lineAndColumn}: ${rest}`
}

function readWarning({ table, file, message, nextStep }: Fields): ShownWarning {
  const parts = [table, file, message].filter((part) => typeof part === 'string')
  return { text: parts.join(': '), nextStep: textOf(nextStep) }
}

function readRoute({ decision, executedBy, latencyMs, reason }: Fields): ShownRoute {
  return {
    decision: textOf(decision) ?? '',
    node: textOf(fieldsOf(executedBy)['name']),
    latencyMs: numberOf(latencyMs),
    reason: textOf(reason) ?? '',
  }
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null
}

function numberOf(value: unknown): number | null {
  return typeof value === 'number' ? value : null
}
