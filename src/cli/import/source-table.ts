/** Reads the files of an import in the command's own process, with the readers of a node. */
import { mkdtemp, rm } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Closers, openPlane, type Stoppable } from '../../base/closers.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { silentLog } from '../../base/log.ts'
import { grantedMemoryBytes } from '../../base/process/granted.ts'
import type { TableColumn, TableSettings } from '../../engines/file-tables.ts'
import { openDataFiles } from '../../engines/files/tables/open-data-files.ts'
import { whereSettingsGo } from '../../engines/files/tables/table-doubts.ts'
import type { QueryWarning } from '../../query-protocol/core/warnings.ts'
import { createResultDecoder } from '../../query-protocol/results/decoder.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import type { SourceFiles } from './source-files.ts'

const DATABASE = 'import'
const SETTINGS_AS_FLAGS =
  'Each setting is a flag of rdb db:import, such as --date-format for dateFormat.'
const MEMORY_BYTES_MAX = 1 << 30
/** Each thread of DuckDB's readers holds buffers of its own within the memory limit. */
const THREADS_MAX = 4

export interface SourceTable extends Stoppable {
  /** The name of the table in `query`, quoted. */
  readonly name: string
  readonly columns: readonly TableColumn[]
  readonly rows: number
  readonly doubts: readonly QueryWarning[]
  /** The notices that are no open doubts. */
  readonly notices: readonly QueryWarning[]
  query(sql: string): AsyncGenerator<ResultBatch, void, void>
}

/**
 * Text, JSON and workbooks are read whole into a temporary database first, because the types of
 * their columns depend on all rows.
 * @throws MeshError ERR_TABLE_FILE, ERR_DATABASE_PATH, ERR_QUERY_CANCELLED
 */
export async function openSourceTable(
  { root, table }: SourceFiles,
  settings: TableSettings,
  signal: AbortSignal,
): Promise<SourceTable> {
  return await openPlane(silentLog, async (closers) => {
    const folder = await temporaryFolder(closers)
    const listed = new Map([[table.table, table]])
    const { engine, cache } = await openDataFiles(
      {
        database: DATABASE,
        path: root,
        role: 'replica',
        memoryLimitBytes: Math.min(MEMORY_BYTES_MAX, grantedMemoryBytes() / 4),
        threads: Math.min(THREADS_MAX, availableParallelism()),
        tempDir: join(folder, 'spill'),
        cacheDir: join(folder, 'tables'),
        // The snapshot, and the report of the table.
        concurrentQueriesMax: 2,
        tables: { [table.table]: settings },
        log: silentLog,
      },
      {
        kind: 'folder',
        path: root,
        realPath: root,
        listing: { tables: () => listed, passedOver: [] },
        refusesDoubts: false,
      },
    )
    closers.add('engine', async () => {
      await engine.close()
      cache.release()
    })
    // One snapshot gives the columns and the rows, even if the files change meanwhile.
    const snapshot = await engine.begin({ access: 'read', signal })
    closers.add('snapshot', () => snapshot.rollback())
    async function* query(sql: string): AsyncGenerator<ResultBatch, void, void> {
      const { format, header, batches } = await snapshot.execute({ sql, parameters: [], signal })
      const decoder = createResultDecoder(format, header)
      for await (const { bytes } of batches) yield decoder.decode(bytes)
    }
    const name = sqlIdentifier(table.table)
    const columns: TableColumn[] = []
    for await (const batch of query(`DESCRIBE FROM ${name}`))
      for (let row = 0; row < batch.rowCount; row++)
        columns.push({ name: batch.value(row, 0) as string, type: batch.value(row, 1) as string })
    let rows = 0
    for await (const batch of query(`SELECT count(*) FROM ${name}`))
      rows = Number(batch.value(0, 0))
    const found = (await engine.tables()).flatMap(({ notices }) => notices)
    const reported = (areDoubts: boolean): QueryWarning[] =>
      found
        .filter((notice) => (notice.isDoubt === true) === areDoubts)
        .map(({ kind, message, nextStep, file, line, column }) =>
          withFlags({ table: table.table, kind, message, nextStep, file, line, column }),
        )
    return { name, columns, rows, doubts: reported(true), notices: reported(false), query }
  })
}

/** An import reads no configuration file. */
function withFlags(warning: QueryWarning): QueryWarning {
  const { table, nextStep } = warning
  if (table === null || nextStep === null) return warning
  const inFile = whereSettingsGo(DATABASE, table)
  return { ...warning, nextStep: nextStep.replace(inFile, SETTINGS_AS_FLAGS) }
}

export async function temporaryFolder(closers: Closers): Promise<string> {
  try {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-import-'))
    closers.add('temporary folder', () => rm(folder, { recursive: true, force: true }))
    return folder
  } catch (cause) {
    throw new MeshError('ERR_TABLE_FILE', `no temporary folder: ${errorMessage(cause)}`, {
      nextStep: 'Set TMPDIR to a folder with room for the table.',
      cause,
    })
  }
}
