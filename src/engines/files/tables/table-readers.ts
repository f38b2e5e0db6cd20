/** The reader for each kind of data file. */
import { appendTextFile } from '../text/append-text.ts'
import { readJsonFiles } from '../json/json-files.ts'
import { appendJsonFile } from '../json/json-lines.ts'
import { updateJsonFiles } from '../json/json-update.ts'
import { readTextFiles, updateTextFiles } from '../text/read-text.ts'
import type { AppendFile, ReadFiles, UpdateFiles } from '../types.ts'
import { viewParquet } from '../lake/parquet-view.ts'
import { withPartitions } from '../columns/partition-columns.ts'
import type { TableFormat } from './table-files.ts'

interface Reader {
  readonly read: ReadFiles
  /** Null for formats that can only be read again in full. */
  readonly append: AppendFile | null
  /** Absent for formats that read all files again when one changes. */
  readonly update?: UpdateFiles
}

/** Imports the workbook library on first use, because loading it would slow the engine's start. */
const readWorkbooks: ReadFiles = async (files, context) =>
  (await import('../workbook/workbook.ts')).readWorkbooks(files, context)

/** Imports the reader on first use, for the same reason. */
const viewDelta: ReadFiles = async (files, context) =>
  (await import('../lake/delta-view.ts')).viewDelta(files, context)

/** Adds the setting `convertText` to a reader. Its code loads only for tables that have it. */
function converting(read: ReadFiles): ReadFiles {
  return async (files, context) => {
    const table = await read(files, context)
    if (context.settings.convertText !== true) return table
    return (await import('../conversion/convert-text.ts')).convertText(files, table, context)
  }
}

export const READERS: Readonly<Record<TableFormat, Reader>> = {
  text: { read: converting(readTextFiles), append: appendTextFile, update: updateTextFiles },
  json: { read: converting(readJsonFiles), append: appendJsonFile, update: updateJsonFiles },
  workbook: { read: converting(withPartitions(readWorkbooks)), append: null },
  parquet: { read: viewParquet, append: null },
  delta: { read: viewDelta, append: null },
}
