/** The files and columns of the history in the data folder. The mesh tables use the same list. */
import { sqlString } from '../../../sql/quoting.ts'

export type TableName = 'latency' | 'load' | 'p2p'

/** `type` is the name of a DuckDB type. */
export interface FileColumn {
  readonly name: string
  readonly type: 'VARCHAR' | 'DOUBLE' | 'BIGINT' | 'TIMESTAMPTZ' | 'DATE'
}

export interface TableFiles {
  /** File with the samples of the current day, relative to the data folder. */
  readonly path: string
  readonly raw: readonly FileColumn[]
  readonly aggregates: readonly FileColumn[]
}

/** Paths relative to the data folder. */
export const HISTORY_FOLDER = 'history'
export const NODES_FILE = 'nodes.csv'

export const text = (name: string): FileColumn => ({ name, type: 'VARCHAR' })
export const number = (name: string): FileColumn => ({ name, type: 'DOUBLE' })
export const count = (name: string): FileColumn => ({ name, type: 'BIGINT' })
export const timestamp: FileColumn = { name: 'timestamp', type: 'TIMESTAMPTZ' }

/** Aggregates of a minute; percentiles by nearest rank. */
export const figures = ['min', 'mean', 'max', 'p50', 'p99']

export const TABLE_FILES: Readonly<Record<TableName, TableFiles>> = {
  latency: {
    path: 'latency.csv',
    raw: [text('peer_id'), number('latency_ms'), timestamp, text('status')],
    aggregates: [
      text('peer_id'),
      timestamp,
      count('count'),
      count('lost'),
      ...figures.map((figure) => number(`${figure}_ms`)),
    ],
  },
  load: {
    path: 'load.csv',
    raw: [number('cpu_percent'), number('memory_percent'), timestamp],
    aggregates: [
      timestamp,
      count('count'),
      ...['cpu', 'memory'].flatMap((what) =>
        figures.map((figure) => number(`${what}_${figure}_percent`)),
      ),
    ],
  },
  p2p: {
    path: 'metrics/p2p.csv',
    raw: [text('metric'), text('labels'), number('value'), timestamp],
    aggregates: [text('metric'), text('labels'), timestamp, count('count'), ...figures.map(number)],
  },
}

export const NODES_COLUMNS = [
  'name',
  'peer_id',
  'state',
  'status',
  'latency_ms',
  'cpu_percent',
  'memory_percent',
  'in_flight',
  'databases',
  'timestamp',
] as const

export function columnNames(columns: readonly FileColumn[]): string[] {
  return columns.map(({ name }) => name)
}

/**
 * Reads a CSV table in DuckDB, in the format in which it is written. Incomplete lines of a
 * concurrent write are skipped.
 */
export function csvSource(path: string, columns: readonly FileColumn[]): string {
  return `read_csv(${sqlString(path)}, auto_detect = false, delim = ',', quote = '"', escape = '"', new_line = '\\n', header = true, ignore_errors = true, columns = {${columns.map(({ name, type }) => `${sqlString(name)}: ${sqlString(type)}`).join(', ')}})`
}
