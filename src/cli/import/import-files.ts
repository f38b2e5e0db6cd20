/**
 * Loads files into a table of a DuckDB database. The files are read on this host, and their rows go
 * to the primary as ordinary statements of one transaction. So the primary never opens a path for a
 * client, and keeps all rows or none.
 */
import type { Client } from '../../client/types.ts'
import type { TableColumn, TableSettings } from '../../engines/file-tables.ts'
import { doubtError, type QueryWarning } from '../../query-protocol/core/warnings.ts'
import { TIMEOUT_MS_MAX } from '../../query-protocol/wire/messages.ts'
import type { LoadedColumn } from './exact-casts.ts'
import { importNotices } from './import-notices.ts'
import { explainRefusal, explainUnread } from './long-rows.ts'
import { openPrintedRows } from './printed/printed-rows.ts'
import { openDataFileRows, type RowSource } from './row-source.ts'
import type { SourceFiles } from './source-files.ts'
import { type Target, TargetTable } from './target-table.ts'

export interface ImportOptions {
  readonly files: SourceFiles
  readonly settings: TableSettings
  readonly target: Target
  readonly signal: AbortSignal
  /** Called before anything is written. A doubt then fails the import. */
  readonly onRead: (source: Pick<RowSource, 'doubts' | 'rows'>) => Promise<void>
  readonly onLoaded: (rows: number) => void
}

export interface ImportView extends Pick<Target, 'database' | 'table'> {
  readonly rows: number
  /** The columns that got values, with their types in the table. */
  readonly columns: readonly TableColumn[]
  /** Always empty, because a doubt fails the import. */
  readonly warnings: readonly QueryWarning[]
  /** Everything that was changed, left out or passed over, with the accepted doubts. */
  readonly notices: readonly QueryWarning[]
}

/** @throws MeshError; only after ERR_QUERY_AMBIGUOUS may the table have changed */
export async function importFiles(client: Client, options: ImportOptions): Promise<ImportView> {
  const { files, settings, target, signal, onRead } = options
  const { database, table } = target
  const atPrimary = <T>(work: (table: TargetTable) => Promise<T>): Promise<T> =>
    client.transaction(
      database,
      (transaction) => work(new TargetTable(transaction, target, signal)),
      { signal, timeoutMs: TIMEOUT_MS_MAX },
    )
  // Reading may take long. Find a wrong target before it, and hold no transaction open meanwhile.
  const existing = (await atPrimary((found) => found.inspect())) ?? []
  const source =
    (await openPrintedRows(files, settings, existing, signal)) ??
    (await openDataFileRows(files, settings, existing, signal).catch(async (error: unknown) => {
      throw await explainUnread(error, files)
    }))
  try {
    await onRead(source)
    const [doubt] = source.doubts
    if (doubt !== undefined)
      throw doubtError({ ...doubt, message: `${doubt.message} Nothing was written.` }, [])
    // An empty JSON file has no keys, so its reader has made up this column.
    const isEmpty = source.rows === 0 && source.columns.every(({ name }) => name === 'json')
    if (isEmpty && existing.length > 0)
      return { database, table, rows: 0, columns: [], warnings: [], notices: [] }
    return await atPrimary(async (into) => {
      const loaded = await into.prepare(source.columns)
      const rows = await load(source, into, loaded, options)
      const columns = loaded.map(({ name, targetType }) => ({ name, type: targetType }))
      const notices = importNotices(files, source.notices, loaded, existing, target.mode)
      return { database, table, rows, columns, warnings: [], notices }
    })
  } finally {
    await source.stop()
  }
}

/** Reads the next batch while the primary stores the last one. Returns the number of rows. */
async function load(
  source: RowSource,
  into: TargetTable,
  columns: readonly LoadedColumn[],
  { files, onLoaded }: ImportOptions,
): Promise<number> {
  const batches = source.batches(columns)
  const values = source.valuesSql(columns)
  let rows = 0
  for (let next = await batches.next(); next.done !== true;) {
    const { rowCount, parameter } = next.value
    const stored = into.insert(columns, values, parameter).catch((error: unknown) => {
      // A long row is alone in its batch.
      throw rowCount === 1 ? explainRefusal(error, files, rows + 1, parameter) : error
    })
    const [read] = await Promise.all([batches.next(), stored])
    next = read
    rows += rowCount
    onLoaded(rowCount)
  }
  return rows
}
