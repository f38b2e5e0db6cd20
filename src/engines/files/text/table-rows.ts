/**
 * Picks the rows of a table from the records of a text, and writes them as plain CSV that DuckDB
 * reads unambiguously: commas, quotes where needed, and the same number of cells in each row.
 */
import { matching } from '../columns/column-evidence.ts'
import { isBlank } from './dialect.ts'
import type { TextLayout } from './layout.ts'
import type { LineNotices } from './line-notices.ts'
import type { TextRecord } from './text-records.ts'
import { looksLikeTotal } from './total-row.ts'

/**
 * Lines that may be a footer are held back until a row follows. Beyond this count they are rows.
 */
const HELD_MAX = 100

export class TableRows {
  readonly #layout: TextLayout
  readonly #lines: LineNotices
  #held: TextRecord[] = []
  #afterBlank = false
  rows = 0
  /** Number of cells in the longest record. */
  widest = 0
  /** An upper bound for the bytes of the longest row. */
  longestBytes = 0
  last: TextRecord | null = null

  constructor(layout: TextLayout, lines: LineNotices) {
    this.#layout = layout
    this.#lines = lines
  }

  /** Returns the rows among the records as CSV. */
  write(records: readonly TextRecord[]): string {
    const { names, hasNotes, skipLines } = this.#layout
    let csv = ''
    for (const record of records) {
      if (record.line <= (skipLines ?? Infinity)) continue
      const isEmpty = isBlank(record)
      if (!isEmpty && hasNotes && record.cells[0]?.startsWith('#')) continue
      // An empty line is a row only where a row has one cell.
      const isHeld =
        isEmpty && names.length === 1
          ? true
          : !isEmpty && isFooter(record, this.#layout, this.#afterBlank)
      this.#afterBlank = isEmpty
      if (isHeld && this.#held.length < HELD_MAX) this.#held.push(record)
      else if (!isEmpty || isHeld) csv += this.#release() + this.#row(record)
    }
    return csv
  }

  /** Whether the last lines are held back: they are rows only if other rows follow. */
  get isHoldingBack(): boolean {
    return this.#held.length > 0
  }

  /** Whether the last lines could mean something else if others followed. */
  get isFinal(): boolean {
    return (
      this.isHoldingBack || this.#afterBlank || (this.last !== null && looksLikeTotal(this.last))
    )
  }

  /** Reports the lines below the last row. */
  end(): void {
    for (const record of this.#held) if (!isBlank(record)) this.#lines.add('footer', record.line)
  }

  #release(): string {
    const held = this.#held
    this.#held = []
    return held.map((record) => this.#row(record)).join('')
  }

  #row(record: TextRecord): string {
    const { cells, line } = record
    const { names, header } = this.#layout
    if (
      cells.length > names.length &&
      cells.slice(names.length).some((cell) => cell.trim() !== '')
    ) {
      this.widest = Math.max(this.widest, cells.length)
      this.#lines.add('too-long', line)
      return ''
    }
    if (header !== null && isRepeated(header, cells)) {
      this.#lines.add('repeated-header', line)
      return ''
    }
    this.rows++
    let row = ''
    for (let index = 0; index < names.length; index++)
      row += (index === 0 ? '' : ',') + written(cells[index] ?? '')
    this.last = record
    this.longestBytes = Math.max(this.longestBytes, 3 * row.length + 1)
    return row + '\n'
  }
}

function isRepeated(header: readonly string[], cells: readonly string[]): boolean {
  return header.length === cells.length && header.every((name, index) => name === cells[index])
}

function written(cell: string): string {
  if (/[",\r\n]/.test(cell)) return `"${cell.replaceAll('"', '""')}"`
  return cell.trim() === '' ? '' : cell
}

/**
 * Whether a line may stand below the rows: a word such as Total where the table has numbers or
 * dates, or a remark of its own after an empty line.
 */
function isFooter(
  record: TextRecord,
  { formats, names }: Pick<TextLayout, 'formats' | 'names'>,
  afterBlank: boolean,
): boolean {
  const { cells } = record
  const index = cells.findIndex((cell) => cell.trim() !== '')
  const cell = cells[index]
  if (cell === undefined || names.length === 1) return false
  const isAlone = cells.every((other, position) => position === index || other.trim() === '')
  if (!isAlone && !looksLikeTotal(record)) return false
  const expected = formats[index] ?? null
  // Text copied from a chat or a README ends with a code fence.
  return expected === null
    ? isAlone && index === 0 && (afterBlank || cell === '```')
    : matching(expected, [cell]).length === 0
}
