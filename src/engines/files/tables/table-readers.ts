/** The reader for each kind of data file. */
import { appendTextFile } from '../text/append-text.ts'
import { readJsonFiles } from '../json/json-files.ts'
import { appendJsonFile } from '../json/json-lines.ts'
import { updateJsonFiles } from '../json/json-update.ts'
import { readTextFiles, updateTextFiles } from '../text/read-text.ts'
import { converting } from '../conversion/converting-reader.ts'
import type { Reader, ReadFiles } from '../types.ts'
import { viewParquet } from '../lake/parquet-view.ts'
import { withPartitions } from '../columns/partition-columns.ts'
import type { TableFormat } from './table-files.ts'

/** Imports the workbook library on first use, because loading it would slow the engine's start. */
const readWorkbooks: ReadFiles = async (files, context) =>
  (await import('../workbook/workbook.ts')).readWorkbooks(files, context)

/** Imports the reader on first use, for the same reason. */
const viewDelta: ReadFiles = async (files, context) =>
  (await import('../lake/delta-view.ts')).viewDelta(files, context)

export const READERS: Readonly<Record<TableFormat, Reader>> = {
  text: converting({ read: readTextFiles, append: appendTextFile, update: updateTextFiles }),
  json: converting({ read: readJsonFiles, append: appendJsonFile, update: updateJsonFiles }),
  workbook: converting({ read: withPartitions(readWorkbooks), append: null }),
  parquet: { read: viewParquet, append: null },
  delta: { read: viewDelta, append: null },
}
