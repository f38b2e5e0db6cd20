/** Reads a small text in memory, without DuckDB, promises or a scratch file. */
import type { TableSettings } from '../../file-tables.ts'
import { columnsWithEmptyTexts } from './empty-cells.ts'
import { findLayout, isTsvName, type TextLayout } from './layout.ts'
import { LineNotices } from './line-notices.ts'
import { type Row, TableRows } from './table-rows.ts'
import { RecordSplitter } from './text-records.ts'

export interface TextCells {
  readonly layout: TextLayout
  /** The names of the layout, and of the columns that later lines have added. */
  readonly names: readonly string[]
  readonly rows: readonly Row[]
  /** The columns in which an empty cell is a text. In the others it is null. */
  readonly emptyTexts: ReadonlySet<number>
  readonly lines: LineNotices
}

export function readTextCells(text: string, name: string, settings: TableSettings): TextCells {
  const layout = findLayout({ text, isWhole: true, isTsv: isTsvName(name) }, settings)
  const lines = new LineNotices(layout.findings)
  const table = new TableRows(layout, settings, lines)
  const splitter = new RecordSplitter(layout.dialect, layout.width, 1, layout.skipLines ?? 0)
  const rows = table.take(splitter.push(text, true), true)
  return {
    layout,
    names: table.names,
    rows,
    emptyTexts: columnsWithEmptyTexts(table.emptyCells),
    lines,
  }
}
