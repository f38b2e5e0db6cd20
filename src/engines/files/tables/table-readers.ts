/** The reader for each kind of data file. */
import { appendTextFile } from '../text/append-text.ts'
import { readJsonFiles } from '../json/json-files.ts'
import { appendJsonFile } from '../json/json-lines.ts'
import { readTextFiles } from '../text/read-text.ts'
import type { AppendFile, ReadFiles } from '../types.ts'
import { viewParquet } from './parquet-view.ts'
import type { TableFormat } from './table-files.ts'

interface Reader {
  readonly read: ReadFiles
  /** Null for formats that can only be read again in full. */
  readonly append: AppendFile | null
}

/** Imports the workbook library on first use, because loading it would slow the engine's start. */
const readWorkbooks: ReadFiles = async (files, context) =>
  (await import('../workbook/workbook.ts')).readWorkbooks(files, context)

export const READERS: Readonly<Record<TableFormat, Reader>> = {
  text: { read: readTextFiles, append: appendTextFile },
  json: { read: readJsonFiles, append: appendJsonFile },
  workbook: { read: readWorkbooks, append: null },
  parquet: { read: viewParquet, append: null },
}
