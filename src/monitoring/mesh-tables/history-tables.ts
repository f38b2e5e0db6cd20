/**
 * The tables of the mesh database that read the CSV files in the data folder: samples and minute
 * aggregates, one below the other. docs/guides/sql.md explains their columns. Each file is a part
 * of the view with its day as a constant, so that a query for one resolution or a few days opens no
 * other files.
 */
import { readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { sqlIdentifier, sqlString } from '../../sql/quoting.ts'
import type { TableResolution } from '../history/core/retention.ts'
import {
  count,
  figures,
  type FileColumn,
  HISTORY_FOLDER,
  number,
  TABLE_FILES,
  type TableName,
  text,
  timestamp,
  csvSource,
} from '../history/recording/columns.ts'
import { dayText, readHistoryName } from '../history/recording/history-names.ts'
import { unpackedColumn } from '../history/recording/history-packer.ts'

export interface HistoryTable {
  readonly name: string
  readonly file: TableName
  readonly columns: readonly FileColumn[]
  /**
   * Names of columns in the files of a resolution. Others have the same name there or, if missing,
   * are null.
   */
  readonly from: Readonly<Record<TableResolution, Readonly<Record<string, string>>>>
}

export interface TableFile {
  readonly table: TableName
  readonly resolution: TableResolution
  /** Null for the current file, whose rows contain their time. */
  readonly day: number | null
  readonly path: string
}

/**
 * Columns of every history table. Queries should choose a resolution, because both cover the same
 * time, and may choose days.
 */
const common: readonly FileColumn[] = [
  text('resolution'),
  { name: 'day', type: 'DATE' },
  count('count'),
]

export const HISTORY_TABLES: readonly HistoryTable[] = [
  {
    name: 'latency',
    file: 'latency',
    columns: [
      text('peer_id'),
      number('latency_ms'),
      timestamp,
      text('status'),
      ...common,
      count('lost'),
      ...figures.map((figure) => number(`${figure}_ms`)),
    ],
    from: { raw: {}, '1m': { latency_ms: 'mean_ms' } },
  },
  {
    name: 'load',
    file: 'load',
    columns: [
      number('cpu_percent'),
      number('memory_percent'),
      timestamp,
      ...common,
      ...['cpu', 'memory'].flatMap((what) =>
        figures.map((figure) => number(`${what}_${figure}_percent`)),
      ),
      text('node'),
    ],
    from: {
      raw: {},
      '1m': { cpu_percent: 'cpu_mean_percent', memory_percent: 'memory_mean_percent' },
    },
  },
  {
    name: 'metrics',
    file: 'p2p',
    columns: [
      text('metric'),
      text('labels'),
      number('value'),
      timestamp,
      ...common,
      ...figures.map((figure) => number(`${figure}_value`)),
      text('node'),
    ],
    from: {
      raw: {},
      '1m': {
        value: 'mean',
        ...Object.fromEntries(figures.map((figure) => [`${figure}_value`, figure])),
      },
    },
  },
]

/** Folders that queries may read from. */
export function tableFolders(dataDir: string): string[] {
  return [join(dataDir, HISTORY_FOLDER), join(dataDir, dirname(TABLE_FILES.p2p.path))]
}

/** Files outside those folders that queries may read. */
export function tablePaths(dataDir: string): string[] {
  return Object.values(TABLE_FILES).map(({ path }) => join(dataDir, path))
}

/** The existing files, by day. */
export async function findTableFiles(dataDir: string): Promise<TableFile[]> {
  const found: TableFile[] = []
  const list = async (folder: string): Promise<string[]> =>
    await readdir(join(dataDir, folder)).catch((error: unknown) => {
      ignoreMissing(error)
      return []
    })
  for (const name of await list(HISTORY_FOLDER)) {
    const read = readHistoryName(name)
    if (read !== null)
      found.push({
        table: read.table,
        resolution: read.resolution,
        day: read.day,
        path: join(dataDir, HISTORY_FOLDER, name),
      })
  }
  const present = new Set([
    ...(await list('.')),
    ...(await list(dirname(TABLE_FILES.p2p.path))).map((name) =>
      join(dirname(TABLE_FILES.p2p.path), name),
    ),
  ])
  for (const table of Object.keys(TABLE_FILES) as TableName[]) {
    const { path } = TABLE_FILES[table]
    if (present.has(path))
      found.push({ table, resolution: 'raw', day: null, path: join(dataDir, path) })
  }
  return found.sort(
    (a, b) => (a.day ?? Infinity) - (b.day ?? Infinity) || (a.path < b.path ? -1 : 1),
  )
}

/** `CREATE OR REPLACE VIEW …` over the existing files. `node`: name of this node. */
export function historyTableView(
  table: HistoryTable,
  files: readonly TableFile[],
  node: string,
): string {
  const { name, file, columns } = table
  const own = files.filter((one) => one.table === file)
  const parts = [
    ...(['raw', '1m'] as const).flatMap((resolution) =>
      packedPart(
        table,
        resolution,
        own.filter((one) => one.resolution === resolution && isPacked(one)),
        node,
      ),
    ),
    ...own.filter((one) => !isPacked(one)).map((one) => csvPart(table, one, node)),
  ]
  const none = `SELECT ${columns.map((column) => `NULL::${column.type} AS ${sqlIdentifier(column.name)}`).join(', ')} WHERE false`
  return `CREATE OR REPLACE VIEW ${sqlIdentifier(name)} AS ${parts.length === 0 ? none : parts.join(' UNION ALL ')}`
}

function csvPart(table: HistoryTable, { resolution, day, path }: TableFile, node: string): string {
  const inFile = columnsOf(table, resolution)
  const dayValue =
    day === null ? "CAST(timestamp AT TIME ZONE 'UTC' AS DATE)" : `DATE ${sqlString(dayText(day))}`
  return `SELECT ${selection(table, resolution, { day: dayValue, node })} FROM ${csvSource(path, inFile)}`
}

/**
 * Reads all packed files in one part, because DuckDB opens the file of each separate part before
 * every query. A condition on `day` still skips files.
 */
function packedPart(
  table: HistoryTable,
  resolution: TableResolution,
  files: readonly TableFile[],
  node: string,
): string[] {
  if (files.length === 0) return []
  const day = `CAST(regexp_extract(filename, '(\\d{4}-\\d{2}-\\d{2})[.0-9]*parquet$', 1) AS DATE)`
  const paths = files.map(({ path }) => sqlString(path)).join(', ')
  return [
    `SELECT ${selection(table, resolution, { day, node })} FROM read_parquet([${paths}], filename = true)`,
  ]
}

function isPacked({ path }: TableFile): boolean {
  return path.endsWith('.parquet')
}

function columnsOf({ file }: HistoryTable, resolution: TableResolution): readonly FileColumn[] {
  return TABLE_FILES[file][resolution === 'raw' ? 'raw' : 'aggregates']
}

/** Expressions for columns that the files do not have. */
interface Constants {
  readonly day: string
  readonly node: string
}

function selection(table: HistoryTable, resolution: TableResolution, constants: Constants): string {
  return table.columns
    .map(
      (column) =>
        `${sourceOf(table, resolution, column, constants)} AS ${sqlIdentifier(column.name)}`,
    )
    .join(', ')
}

function sourceOf(
  table: HistoryTable,
  resolution: TableResolution,
  { name, type }: FileColumn,
  { day, node }: Constants,
): string {
  if (name === 'resolution') return sqlString(resolution)
  if (name === 'day') return day
  if (name === 'node') return sqlString(node)
  const source = table.from[resolution][name] ?? name
  return columnsOf(table, resolution).some((column) => column.name === source)
    ? unpackedColumn({ table: table.file, resolution }, source)
    : `NULL::${type}`
}
