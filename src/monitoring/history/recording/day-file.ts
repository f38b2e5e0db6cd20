/**
 * The file for the rows that a table gets in one day. Samples go to the table's own file, which
 * moves to the history after its day; aggregates go to the history directly. A file that grows too
 * large is closed as one part of its day.
 */
import { join } from 'node:path'
import { CsvTable, type HealedTable, type TableFileSystem } from './csv-table.ts'
import { isMissing } from '../../../base/files/atomic-write.ts'
import { dayOf, isPartFull, type TableResolution } from '../core/retention.ts'
import type { Log } from '../../../base/log.ts'
import { columnNames, HISTORY_FOLDER, TABLE_FILES, type TableName } from './columns.ts'
import { type HistoryName, historyName, readHistoryName } from './history-names.ts'

export interface DayFileDeps {
  readonly table: TableName
  readonly resolution: TableResolution
  readonly dataDir: string
  readonly bytesMax: number
  readonly files: TableFileSystem
  readonly log: Log
}

export class DayFile {
  readonly #deps: DayFileDeps
  readonly #columns: readonly string[]
  #isOpen = false
  #file: CsvTable | null = null
  /** Day of the rows in the file; null without rows. */
  #day: number | null = null
  #bytes = 0
  #ended = 0

  constructor(deps: DayFileDeps) {
    this.#deps = deps
    const { raw, aggregates } = TABLE_FILES[deps.table]
    this.#columns = columnNames(deps.resolution === 'raw' ? raw : aggregates)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Number of files that were finished and left to the history. */
  get ended(): number {
    return this.#ended
  }

  /** Name in the history; null if the file is not there. */
  get historyName(): string | null {
    const { table, resolution } = this.#deps
    return resolution === 'raw' || this.#day === null
      ? null
      : historyName({ table, resolution, day: this.#day, part: 1 })
  }

  /**
   * Finishes the file of an earlier day or a full one; repairs the file of an earlier run.
   * @throws the error of the file system
   */
  async turnTo(day: number): Promise<void> {
    if (!this.#isOpen) await this.#open(day)
    this.#isOpen = true
    if (this.#day === null) return
    const isOver = day > this.#day
    if (!isOver && !isPartFull(this.#bytes, this.#deps)) return
    if (this.#deps.resolution === 'raw' || !isOver) await this.#rotate(this.#day)
    this.#day = null
    this.#bytes = 0
    this.#ended++
  }

  /**
   * Appends all lines or none. Lines of an earlier day, from a clock that was set back, go to the
   * current file.
   * @throws the error of the file system
   */
  async append(day: number, lines: string): Promise<void> {
    await this.turnTo(day)
    this.#file = this.#day === null || this.#file === null ? this.#fileOf(day) : this.#file
    const { bytes, healed } = await this.#file.append(lines)
    this.#day ??= day
    this.#bytes = bytes
    this.#logRepair(healed)
  }

  async #open(today: number): Promise<void> {
    const days =
      this.#deps.resolution === 'raw'
        ? [today]
        : (await this.#history())
            .filter(({ day, part, isPacked }) => day <= today && part === 1 && isPacked !== true)
            .map(({ day }) => day)
    if (days.length === 0) return
    const day = Math.max(...days)
    const file = this.#fileOf(day)
    const { row, bytes, healed } = await file.firstRow()
    this.#logRepair(healed)
    if (row === null) return
    const wallMs = Date.parse(row[this.#columns.indexOf('timestamp')] ?? '')
    this.#file = file
    this.#bytes = bytes
    this.#day = this.#deps.resolution === '1m' || Number.isNaN(wallMs) ? day : dayOf(wallMs)
  }

  async #rotate(day: number): Promise<void> {
    const { table, resolution, dataDir, files } = this.#deps
    const parts = (await this.#history()).filter((name) => name.day === day).map(({ part }) => part)
    // The current file of aggregates has the name of part 1.
    const part = Math.max(resolution === '1m' ? 1 : 0, ...parts) + 1
    await files.mkdir(join(dataDir, HISTORY_FOLDER), { recursive: true, mode: 0o700 })
    await this.#file?.moveTo(
      join(dataDir, HISTORY_FOLDER, historyName({ table, resolution, day, part })),
    )
  }

  async #history(): Promise<HistoryName[]> {
    const { table, resolution, dataDir, files } = this.#deps
    try {
      const names = await files.readdir(join(dataDir, HISTORY_FOLDER))
      return names
        .map(readHistoryName)
        .filter((name) => name?.table === table && name.resolution === resolution) as HistoryName[]
    } catch (error) {
      if (isMissing(error)) return []
      throw error
    }
  }

  #fileOf(day: number): CsvTable {
    const { table, resolution, dataDir, files } = this.#deps
    const path =
      resolution === 'raw'
        ? TABLE_FILES[table].path
        : join(HISTORY_FOLDER, historyName({ table, resolution, day, part: 1 }))
    return new CsvTable(join(dataDir, path), this.#columns, files)
  }

  #logRepair(healed: HealedTable | null): void {
    if (healed === null) return
    const { table, resolution, log } = this.#deps
    const header = {
      kept: '',
      added: ' Added the missing header.',
      replaced: ' The file had unknown content and was renamed to end in .unknown.',
    }[healed.header]
    log.warn(
      { table, resolution, ...healed },
      `repaired the history of ${table}: removed ${healed.bytesCut} bytes of an incomplete last line.${header}`,
    )
  }
}
