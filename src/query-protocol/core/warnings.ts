/** Warnings beside a result: reasons why its rows may be wrong or incomplete. */
import { MeshError } from '../../base/errors.ts'

export interface QueryWarning {
  /** The table that is in doubt; null if the warning is about no single table. */
  readonly table: string | null
  /** Stable and short, such as `ambiguous-dates`. `more-warnings` counts those left off. */
  readonly kind: string
  readonly message: string
  /** Names the setting that settles the doubt. */
  readonly nextStep: string | null
  readonly file: string | null
  /** From 1. Null when the warning is about no single line. */
  readonly line: number | null
  readonly column: string | null
  /** Only with the kind `more-warnings`: how many warnings it stands for. */
  readonly count?: number
}

export interface WarningLimits {
  /** Warnings that are given in full. */
  readonly detailsMax: number
  /** Tables that get a count of their other warnings. All further tables share one count. */
  readonly tablesMax: number
}

export const WARNING_LIMITS: WarningLimits = { detailsMax: 20, tablesMax: 200 }
export const NO_WARNINGS: readonly QueryWarning[] = Object.freeze([])

const MORE = 'more-warnings'
const NAME_CHARACTERS_MAX = 256
const TEXT_CHARACTERS_MAX = 1_000
const LINE_MAX = Number.MAX_SAFE_INTEGER

/**
 * Bounds the number and size of warnings. Each table gets one place before any gets a second, and
 * so does each kind within a table. The others are counted. A second call changes nothing.
 */
export function boundWarnings(
  warnings: readonly QueryWarning[],
  { detailsMax, tablesMax }: WarningLimits = WARNING_LIMITS,
): readonly QueryWarning[] {
  const details = warnings.filter(({ kind }) => kind !== MORE)
  const byKind = inTurns(details, ({ table, kind }) => `${table}/${kind}`)
  const shown = new Set(inTurns(byKind, ({ table }) => table).slice(0, detailsMax))
  const counts = new Map<string | null, number>()
  for (const warning of warnings) {
    if (shown.has(warning)) continue
    const { table, count = 1 } = warning
    const key = counts.has(table) || counts.size < tablesMax ? table : null
    counts.set(key, (counts.get(key) ?? 0) + count)
  }
  return [
    ...details.filter((warning) => shown.has(warning)).slice(0, detailsMax),
    ...[...counts].map(([table, count]) => moreWarnings(table, count)),
  ].map(shortened)
}

/** Orders the first warning of every group before the second of any, and so on. */
function inTurns(
  warnings: readonly QueryWarning[],
  groupOf: (warning: QueryWarning) => string | null,
): QueryWarning[] {
  const sizes = new Map<string | null, number>()
  const turns: QueryWarning[][] = []
  for (const warning of warnings) {
    const group = groupOf(warning)
    const turn = sizes.get(group) ?? 0
    sizes.set(group, turn + 1)
    ;(turns[turn] ??= []).push(warning)
  }
  return turns.flat()
}

function moreWarnings(table: string | null, count: number): QueryWarning {
  const about = table === null ? '' : ' about this table'
  return {
    table,
    kind: MORE,
    message: `${count} more ${count === 1 ? `warning${about} is` : `warnings${about} are`} not shown.`,
    nextStep: 'Run rdb db:tables with the database and the table to see them all.',
    file: null,
    line: null,
    column: null,
    count,
  }
}

/** Bounds warnings, and completes those of custom engines, which JavaScript does not check. */
function shortened(warning: QueryWarning): QueryWarning {
  const { table, kind, message, nextStep, file, line, column, count } = warning
  return {
    table: cut(table, NAME_CHARACTERS_MAX),
    kind: cut(kind, NAME_CHARACTERS_MAX) ?? '',
    message: cut(message, TEXT_CHARACTERS_MAX) ?? '',
    nextStep: cut(nextStep, TEXT_CHARACTERS_MAX),
    file: cut(file, NAME_CHARACTERS_MAX),
    line: typeof line === 'number' && line >= 1 && line <= LINE_MAX ? Math.floor(line) : null,
    column: cut(column, NAME_CHARACTERS_MAX),
    ...(kind === MORE && count !== undefined ? { count } : {}),
  }
}

/** Cuts out the middle, because the end of a path or of a next step matters too. */
function cut(text: unknown, charactersMax: number): string | null {
  if (typeof text !== 'string') return null
  if (text.length <= charactersMax) return text
  const half = charactersMax / 2
  return `${text.slice(0, half - 1)}…${text.slice(-half)}`.replace(/\p{Cs}/gu, '\ufffd')
}

/** Control characters, line separators, and marks that reorder text. */
const control = /[\p{Cc}\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu

function printable(text: string): string {
  return text.replace(control, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** A warning for people. Each text is one line, which is safe to print whatever a file holds. */
export function describeWarning({ table, file, message, nextStep }: QueryWarning): {
  readonly message: string
  readonly nextStep: string | null
} {
  return {
    message: printable([table, file, message].filter((part) => part !== null).join(': ')),
    nextStep: nextStep === null ? null : printable(nextStep),
  }
}

/** The error of a query that a doubt fails. `others`: the further doubts that fail it. */
export function doubtError(first: QueryWarning, others: readonly QueryWarning[]): MeshError {
  const { message, nextStep } = describeWarning(shortened(first))
  const count = others.reduce((sum, warning) => sum + (warning.count ?? 1), 0)
  const more = count === 0 ? '' : ` (and ${count} more)`
  const { table, kind, file, line, column } = first
  const place = Object.entries({ table, kind, file, line, column }).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const],
  )
  return new MeshError('ERR_TABLE_FILE', `${message}${more}`, {
    nextStep: nextStep ?? 'Correct the data, or run the query without strict.',
    details: Object.fromEntries(place),
  })
}
