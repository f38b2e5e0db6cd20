/**
 * Names of history files: `latency-2026-11-20.csv` for samples, `latency-1m-2026-11-20.csv` for
 * aggregates, `….2.csv` for further parts of a day, `….parquet` once a finished file is packed.
 */
import { DAY_MS, type TableResolution } from '../core/retention.ts'
import { TABLE_FILES, type TableName } from './columns.ts'

export interface HistoryName {
  readonly table: TableName
  readonly resolution: TableResolution
  readonly day: number
  /** Counts from 1. */
  readonly part: number
  /** True for a Parquet file; absent for CSV. */
  readonly isPacked?: true
}

const form = new RegExp(
  `^(${Object.keys(TABLE_FILES).join('|')})-(1m-)?(\\d{4}-\\d{2}-\\d{2})(?:\\.([1-9]\\d{0,5}))?\\.(csv|parquet)$`,
)

export function historyName({ table, resolution, day, part, isPacked }: HistoryName): string {
  return `${table}-${resolution === '1m' ? '1m-' : ''}${dayText(day)}${part === 1 ? '' : `.${part}`}.${isPacked ? 'parquet' : 'csv'}`
}

/** Returns null unless the name is that of a history file. */
export function readHistoryName(name: string): HistoryName | null {
  const [, table, aggregate, date, part = '1', format] = form.exec(name) ?? []
  if (table === undefined || date === undefined) return null
  const day = Date.parse(date) / DAY_MS
  const read: HistoryName = {
    table: table as TableName,
    resolution: aggregate === undefined ? 'raw' : '1m',
    day,
    part: Number(part),
    ...(format === 'parquet' ? { isPacked: true } : {}),
  }
  return Number.isInteger(day) && historyName(read) === name ? read : null
}

/** Formats a day as `2026-11-20`. */
export function dayText(day: number): string {
  return new Date(day * DAY_MS).toISOString().slice(0, 10)
}
