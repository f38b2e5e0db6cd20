/** The rows of an import as batches, and how the general readers of data files give them. */
import { MeshError } from '../../base/errors.ts'
import type { TableColumn, TableSettings } from '../../engines/file-tables.ts'
import { type CellSql, RowBatch } from '../../sql/row-batch.ts'
import { type LoadedColumn, selectRows, travelCast } from './exact-casts.ts'
import { openForColumns } from './existing-columns.ts'
import { withByteColumns, withHexBytes } from './hex-bytes.ts'
import type { SourceFiles } from './source-files.ts'
import type { SourceTable } from './source-table.ts'

export interface Batch {
  readonly rowCount: number
  readonly parameter: string
}

export interface RowSource extends Omit<SourceTable, 'name' | 'query'> {
  valuesSql(columns: readonly LoadedColumn[]): CellSql[]
  batches(columns: readonly LoadedColumn[]): AsyncGenerator<Batch, void, void>
}

/** @throws MeshError ERR_TABLE_FILE, ERR_DATABASE_PATH, ERR_QUERY_CANCELLED */
export async function openDataFileRows(
  files: SourceFiles,
  settings: TableSettings,
  existing: readonly TableColumn[],
  signal: AbortSignal,
): Promise<RowSource> {
  const opened = await openForColumns(files, settings, existing, signal)
  const decoding =
    existing.length > 0 || !['text', 'json'].includes(files.table.format)
      ? withHexBytes(opened, existing, settings)
      : withByteColumns(opened, settings)
  const source = await decoding.catch(async (error: unknown) => {
    await opened.stop()
    throw error
  })
  return {
    ...source,
    valuesSql: (columns) => columns.map((column) => (cell) => cell + travelCast(column)),
    batches: (columns) => rowBatches(source, columns, files.table.format === 'text'),
  }
}

async function* rowBatches(
  source: SourceTable,
  columns: readonly LoadedColumn[],
  isText: boolean,
): AsyncGenerator<Batch, void, void> {
  const batch = new RowBatch()
  let rows = 0
  for await (const read of source.query(selectRows(source.name, columns, isText)))
    for (let index = 0; index < read.rowCount; index++) {
      rows++
      const misfit = read.value(index, 1)
      if (typeof misfit === 'string') throw misfitError(misfit, rows, columns)
      const row = read.value(index, 0) as string
      if (batch.endsBefore(row)) yield { rowCount: batch.rowCount, parameter: batch.take() }
      batch.add(row)
      if (batch.isFull) yield { rowCount: batch.rowCount, parameter: batch.take() }
    }
  if (batch.rowCount > 0) yield { rowCount: batch.rowCount, parameter: batch.take() }
}

function misfitError(misfit: string, row: number, columns: readonly LoadedColumn[]): MeshError {
  const colon = misfit.indexOf(':')
  const { name, type, targetType } = columns[Number(misfit.slice(0, colon))] as LoadedColumn
  const text = misfit.slice(colon + 1)
  const value =
    /^DECIMAL.*\)$/.test(type) && text.includes('.') ? text.replace(/\.?(?<!0)0*$/, '') : text
  return new MeshError(
    'ERR_TABLE_FILE',
    `row ${row}: the value ${JSON.stringify(value)} of column ${name} cannot be loaded as ${targetType} without a change`,
    {
      nextStep:
        type === targetType
          ? 'Write that column as JSON or with one fixed type, and import the new file.'
          : 'Correct the value, or change the type of the column with ALTER TABLE.',
      details: { row, column: name, value, type: targetType },
    },
  )
}
