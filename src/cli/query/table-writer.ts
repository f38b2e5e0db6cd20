/**
 * Results as a table of any length. Rows are measured block by block: where later ones need more
 * width, a line with the new borders comes before them. On a terminal, texts are cut when the table
 * would be too wide, and rows become records, a line per column, when even that is not enough.
 */
import type { ResultBatch, ResultColumn } from '../../query-protocol/results/types.ts'
import { toText } from '../../query-protocol/results/value-text.ts'
import type { TextOutput } from '../context.ts'
import { cutToWidth, displayWidth, visible } from '../output/display-width.ts'
import { formatCount } from '../output/format.ts'
import { ChunkedText, type ResultWriter } from './chunked-text.ts'
import { rowBlocks } from './row-blocks.ts'
import { type ColumnNeed, columnWidths, isNumeric, ruleLine } from './table-layout.ts'

/** A longer text fits no terminal, so it is cut before it is measured. */
const cellCharactersMax = 10_000

export const writeTable: ResultWriter = async (result, output) => {
  const { columns } = result
  const text = new ChunkedText(output)
  if (isPlan(columns)) {
    for await (const batch of result) {
      for (let row = 0; row < batch.rowCount; row++)
        text.add(planText(batch.value(row, columns.length - 1)))
      await text.flush()
    }
    return 0
  }
  const table = new Table(columns, text, output)
  for await (const rows of rowBlocks(result, (batch, row) => table.cellsOf(batch, row)))
    await table.add(rows)
  await table.end()
  return table.cutValues
}

/** Recognizes the result of EXPLAIN in DuckDB and PostgreSQL: a drawing of several lines. */
function isPlan(columns: readonly ResultColumn[]): boolean {
  const names = columns.map(({ name }) => name).join()
  return names === 'explain_key,explain_value' || names === 'QUERY PLAN'
}

function planText(value: ReturnType<ResultBatch['value']>): string {
  if (value === null) return ''
  const lines = toText(value).replace(/\n$/, '').split('\n')
  return `${lines.map(visible).join('\n')}\n`
}

class Table {
  readonly #columns: readonly ResultColumn[]
  readonly #titles: readonly string[]
  readonly #needs: readonly ColumnNeed[]
  readonly #text: ChunkedText
  readonly #output: TextOutput
  /** Widths of the open table; null before the first row and among records. */
  #widths: readonly number[] | null = null
  #rows = 0
  cutValues = 0

  constructor(columns: readonly ResultColumn[], text: ChunkedText, output: TextOutput) {
    this.#columns = columns
    this.#titles = columns.map(({ name }) => visible(name))
    this.#needs = columns.map((column, index) => ({
      isNumeric: isNumeric(column),
      titleWidth: displayWidth(this.#titles[index] ?? ''),
      valueWidth: 0,
    }))
    this.#text = text
    this.#output = output
  }

  cellsOf(batch: ResultBatch, row: number): readonly string[] {
    return this.#columns.map((_, column) => {
      const value = batch.value(row, column)
      if (value === null) return 'NULL'
      const text = toText(value)
      return this.#output.isTerminal && text.length > cellCharactersMax
        ? `${visible(text.slice(0, cellCharactersMax))}…`
        : visible(text)
    })
  }

  async add(rows: ReadonlyArray<readonly string[]>): Promise<void> {
    for (const [index, need] of this.#needs.entries())
      for (const cells of rows)
        need.valueWidth = Math.max(need.valueWidth, displayWidth(cells[index] ?? ''))
    const widths = columnWidths(this.#needs, this.#terminalColumns())
    this.#changeTo(widths)
    for (const cells of rows) {
      this.#rows++
      if (widths === null) this.#addRecord(cells)
      else this.#addRow(cells, widths)
      if (this.#text.isFull) await this.#text.flush()
    }
    await this.#text.flush()
  }

  async end(): Promise<void> {
    if (this.#rows === 0) {
      await this.add([])
      if (this.#widths === null) this.#text.add(`${this.#titles.join('\n')}\n`)
    }
    this.#changeTo(null)
    await this.#text.flush()
  }

  #terminalColumns(): number {
    return this.#output.isTerminal ? this.#output.columns() : Infinity
  }

  /** Draws the border between what was written last and rows of these widths. */
  #changeTo(widths: readonly number[] | null): void {
    const last = this.#widths
    this.#widths = widths
    if (last?.join() === widths?.join()) return
    this.#text.add(ruleLine(last, widths))
    if (last !== null || widths === null) return
    this.#addRow(this.#titles, widths, { isCounted: false })
    this.#text.add(ruleLine(widths, widths))
  }

  #addRow(
    cells: readonly string[],
    widths: readonly number[],
    { isCounted } = { isCounted: true },
  ): void {
    const drawn = cells.map((cell, column) =>
      this.#fitted(cell, widths[column] ?? 0, {
        isRight: this.#needs[column]?.isNumeric === true,
        isCounted,
      }),
    )
    this.#text.add(`│ ${drawn.join(' │ ')} │\n`)
  }

  #addRecord(cells: readonly string[]): void {
    const terminalColumns = this.#terminalColumns()
    const titleWidth = Math.min(
      Math.max(...this.#needs.map((need) => need.titleWidth)),
      Math.max(1, Math.floor(terminalColumns / 2) - 2),
    )
    const head = `─ ${formatCount(this.#rows)} `
    this.#text.add(`${head}${'─'.repeat(Math.max(0, terminalColumns - head.length))}\n`)
    const room = Math.max(1, terminalColumns - titleWidth - 3)
    for (const [column, cell] of cells.entries()) {
      const title = this.#fitted(this.#titles[column] ?? '', titleWidth, { isCounted: false })
      const isWhole = this.#needs[column]?.isNumeric === true || displayWidth(cell) <= room
      const shown = isWhole ? cell : this.#fitted(cell, room, { isCounted: true })
      this.#text.add(`${title} │ ${shown}\n`)
    }
  }

  /** Pads or cuts a text to the width. */
  #fitted(
    text: string,
    width: number,
    { isRight = false, isCounted }: { readonly isRight?: boolean; readonly isCounted: boolean },
  ): string {
    const excess = displayWidth(text) - width
    if (excess > 0) {
      if (isCounted) this.cutValues++
      const cut = cutToWidth(text, width)
      return cut + ' '.repeat(Math.max(0, width - displayWidth(cut)))
    }
    const padding = ' '.repeat(-excess)
    return isRight ? padding + text : text + padding
  }
}
