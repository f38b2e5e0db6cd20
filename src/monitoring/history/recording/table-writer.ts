/**
 * Buffers the rows of one table, within a limit, until they are written to the file of their day.
 */
import { dayOf } from '../core/retention.ts'
import { type Cell, csvLines } from './csv-lines.ts'
import type { DayFile } from './day-file.ts'

export interface TableRow {
  readonly wallMs: number
}

/** Maximum number of buffered rows: some megabytes, or minutes of a busy mesh. */
export const PENDING_ROWS_MAX = 20_000
/** Rows beyond the maximum before the oldest are dropped, because dropping moves all others. */
const PENDING_ROWS_SLACK = 1_000
/** Rows per write, which bounds the size of the generated text. */
const WRITTEN_ROWS_MAX = 5_000

export class TableWriter<Row extends TableRow> {
  readonly file: DayFile
  readonly #cells: (row: Row) => Cell[]
  #pending: Row[] = []
  #written = 0
  #dropped = 0

  /** `cells` converts a row when it is written. */
  constructor(file: DayFile, cells: (row: Row) => Cell[]) {
    this.file = file
    this.#cells = cells
  }

  get pending(): number {
    return this.#pending.length
  }

  get written(): number {
    return this.#written
  }

  /** Rows dropped because too many were waiting. */
  get dropped(): number {
    return this.#dropped
  }

  /** Adds a row; drops the oldest ones if there are too many. */
  push(row: Row): void {
    this.#pending.push(row)
    if (this.#pending.length > PENDING_ROWS_MAX + PENDING_ROWS_SLACK) this.#dropOldest()
  }

  /**
   * Writes the buffered rows; after an error they stay buffered.
   * @throws the error of the file system
   */
  async write(nowWallMs: number): Promise<void> {
    for (let batch = this.#takeBatch(); batch.rows.length > 0; batch = this.#takeBatch()) {
      try {
        await this.file.append(batch.day, csvLines(batch.rows.map((row) => this.#cells(row))))
        this.#written += batch.rows.length
      } catch (error) {
        this.#pending = [...batch.rows, ...this.#pending]
        this.#dropOldest()
        throw error
      }
    }
    // Finish the file of yesterday even without a new row.
    await this.file.turnTo(dayOf(nowWallMs))
  }

  #dropOldest(): void {
    const excess = this.#pending.length - PENDING_ROWS_MAX
    if (excess <= 0) return
    this.#pending.splice(0, excess)
    this.#dropped += excess
  }

  /** Rows of one day, and of earlier days if the clock was set back. */
  #takeBatch(): { readonly day: number; readonly rows: Row[] } {
    const [first] = this.#pending
    if (first === undefined) return { day: 0, rows: [] }
    const day = dayOf(first.wallMs)
    const later = this.#pending.findIndex(({ wallMs }) => dayOf(wallMs) > day)
    return {
      day,
      rows: this.#pending.splice(
        0,
        Math.min(WRITTEN_ROWS_MAX, later === -1 ? this.#pending.length : later),
      ),
    }
  }
}
