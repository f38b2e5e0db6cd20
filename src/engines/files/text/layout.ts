/** Finds the table in a text: how its cells are separated, its header, and where its rows begin. */
import type { TableSettings } from '../../file-tables.ts'
import { CELL_FORMATS, type CellFormat } from '../columns/cell-formats.ts'
import { matching } from '../columns/column-evidence.ts'
import { columnNames } from '../columns/column-names.ts'
import { findDialect, isBlank } from './dialect.ts'
import { columnFormats, findTableStart } from './table-start.ts'
import { type Dialect, RecordSplitter, type TextRecord } from './text-records.ts'

export interface TextLayout {
  readonly dialect: Dialect
  readonly names: readonly string[]
  /** Cells of the header; null without one. */
  readonly header: readonly string[] | null
  /** Number of lines above the first row; null while there is no row. */
  readonly skipLines: number | null
  /** Whether each line above the first row is a record of its own. */
  readonly isRegular: boolean
  /** Whether lines that begin with # are remarks among the rows. */
  readonly hasNotes: boolean
  /** Whether a space follows each delimiter. */
  readonly isSpaced: boolean
  /** Formats of the first rows; null for a column of text. */
  readonly formats: ReadonlyArray<readonly CellFormat[] | null>
  /** Lines above the table that are neither its header nor blank. */
  readonly passedOver: readonly number[]
}

const COMPARED_MAX = 200
const SPACED_SHARE = 0.5

/** @param text the start of a file, in whole lines */
export function findLayout(text: string, settings: TableSettings): TextLayout {
  const skipped = settings.skip ?? 0
  const body = text.slice(lineStart(text, skipped))
  const { dialect, width: usual, preludeLines } = findDialect(body, settings.delimiter)
  const splitter = new RecordSplitter(dialect, usual, skipped + preludeLines + 1)
  const all = splitter.push(body.slice(lineStart(body, preludeLines)), true)
  const noted = all.filter(isNote)
  const notes = noted.length <= all.length / 2 ? noted : []
  const records = all.filter((record) => !notes.includes(record))
  const start = findTableStart(records, usual, settings.header)
  const first = records[start.first]
  const header =
    start.header ?? (settings.header === false ? null : namesInNote(notes, first, usual))
  const width = Math.max(usual, header?.cells.length ?? 0)
  const rows = records
    .slice(start.first)
    .filter((record) => !isBlank(record))
    .slice(0, COMPARED_MAX)
  const skipRecords = first === undefined ? all.length : all.indexOf(first)
  const skipLines = first === undefined ? null : first.line - 1
  return {
    dialect,
    names: columnNames(header?.cells ?? null, width),
    header: header?.cells ?? null,
    skipLines,
    isRegular: skipLines === skipped + preludeLines + skipRecords,
    hasNotes: first !== undefined && notes.some(({ line }) => line > first.line),
    isSpaced: isSpaced(header === null ? rows : [header, ...rows]),
    formats: columnFormats(rows, width),
    passedOver: [...start.passedOver, ...notes]
      .filter((record) => record !== header && record.line < (first?.line ?? Infinity))
      .map(({ line }) => line),
  }
}

function isNote({ cells }: TextRecord): boolean {
  return cells[0]?.startsWith('#') === true
}

/** Whether a space follows each delimiter. A share is enough: quoted cells have lost theirs. */
function isSpaced(records: readonly TextRecord[]): boolean {
  const [first = [], ...others] = records.map(({ cells }) =>
    cells.slice(1).filter((cell) => cell !== ''),
  )
  return first.length > 0 && [first, others.flat()].every(areMostlySpaced)
}

function areMostlySpaced(cells: readonly string[]): boolean {
  const spaced = cells.filter((cell) => cell.startsWith(' '))
  return spaced.length >= cells.length * SPACED_SHARE
}

/**
 * The header of a table whose names stand in a note, as in `#chrom,start,end`. Null when the last
 * note above the first row looks otherwise.
 */
function namesInNote(
  notes: readonly TextRecord[],
  first: TextRecord | undefined,
  width: number,
): TextRecord | null {
  const last = notes.findLast(({ line }) => line < (first?.line ?? Infinity))
  return last !== undefined &&
    width > 1 &&
    last.cells.length === width &&
    last.cells.every((cell) => matching(CELL_FORMATS, [cell]).length === 0)
    ? last
    : null
}

/** Returns the offset at which the text continues after some lines. */
function lineStart(text: string, lines: number): number {
  const ends = /\r\n|\n|\r/g
  let position = 0
  for (let line = 0; line < lines; line++) {
    if (ends.exec(text) === null) return text.length
    position = ends.lastIndex
  }
  return position
}
