/**
 * Turns finished CSV files of the history into Parquet, which takes about a fiftieth of the room
 * and from which a query reads only the metrics that it names. An engine process of its own does
 * that, one file at a time.
 */
import { join } from 'node:path'
import { ignoreMissing, isMissing } from '../../../base/files/atomic-write.ts'
import { type TableFileSystem, tableFileSystem } from './csv-table.ts'
import { dayOf } from '../core/retention.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import { figures, HISTORY_FOLDER, TABLE_FILES, csvSource } from './columns.ts'
import { type HistoryName, historyName, readHistoryName } from './history-names.ts'

export interface HistoryPackerDeps {
  readonly dataDir: string
  readonly clock: Clock
  readonly log: Log
  /** Runs a statement that may read and write the folder of the history. */
  readonly run: (sql: string) => Promise<void>
  readonly files?: TableFileSystem
}

/**
 * Days of latency aggregates that stay CSV, because a starting node restores them from CSV only.
 */
const LATENCY_DAYS = 2
const SORTED_BY = {
  latency: ['peer_id', 'timestamp'],
  load: ['timestamp'],
  p2p: ['metric', 'labels', 'timestamp'],
} as const
const TEMPORARY = '.tmp'

export class HistoryPacker {
  readonly #deps: HistoryPackerDeps
  readonly #files: TableFileSystem
  /** Files that could not be packed. They stay as they are until the next start. */
  readonly #refused = new Set<string>()
  #isPacking = false
  #isStopped = false

  constructor(deps: HistoryPackerDeps) {
    this.#deps = deps
    this.#files = deps.files ?? tableFileSystem
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Packs all finished files, the oldest first, and returns their number. Never rejects. */
  async pack(openNames: ReadonlySet<string>): Promise<number> {
    if (this.#isPacking) return 0
    this.#isPacking = true
    let packed = 0
    try {
      for (const name of await this.#finished(openNames)) {
        if (this.#isStopped) break
        if (await this.#packOne(name)) packed++
      }
    } catch (error) {
      this.#deps.log.warn({ err: error }, 'could not list the history to compress it')
    } finally {
      this.#isPacking = false
    }
    return packed
  }

  async #finished(openNames: ReadonlySet<string>): Promise<string[]> {
    const { dataDir, clock } = this.#deps
    const names = await this.#files.readdir(join(dataDir, HISTORY_FOLDER)).catch((error) => {
      ignoreMissing(error)
      return []
    })
    const firstUnpacked = dayOf(clock.wallMs()) - LATENCY_DAYS + 1
    return names
      .flatMap((name) => {
        const read = readHistoryName(name)
        const isNeeded =
          read?.table === 'latency' && read.resolution === '1m' && read.day >= firstUnpacked
        return read === null || read.isPacked || isNeeded || openNames.has(name)
          ? []
          : [{ name, day: read.day }]
      })
      .filter(({ name }) => !this.#refused.has(name))
      .sort((a, b) => a.day - b.day)
      .map(({ name }) => name)
  }

  async #packOne(name: string): Promise<boolean> {
    const { dataDir, log, run } = this.#deps
    const at = (file: string): string => join(dataDir, HISTORY_FOLDER, file)
    const read = readHistoryName(name) as HistoryName
    let packedName = historyName({ ...read, isPacked: true })
    try {
      const state = await this.#stateOf(at(name), at(packedName))
      if (state === 'taken') packedName = await this.#freeName(read)
      if (state !== 'packed') {
        await run(packingStatement(read, at(name), at(packedName + TEMPORARY)))
        await this.#sync(at(packedName + TEMPORARY))
        await this.#files.rename(at(packedName + TEMPORARY), at(packedName))
      }
      await this.#files.unlink(at(name))
      return true
    } catch (error) {
      await this.#files.unlink(at(packedName + TEMPORARY)).catch(() => undefined)
      // Retention may have deleted the file meanwhile.
      if (isMissing(error)) return false
      this.#refused.add(name)
      if (!this.#isStopped)
        log.warn({ err: error, file: name }, `could not compress ${name}; it stays a CSV file`)
      return false
    }
  }

  /**
   * `packed`: a crash came between writing the Parquet file and deleting the CSV file. `taken`: an
   * older version of the program has written another part under this name.
   */
  async #stateOf(path: string, packedPath: string): Promise<'new' | 'packed' | 'taken'> {
    const before = await this.#files.stat(path)
    try {
      const after = await this.#files.stat(packedPath)
      return after.mtimeMs >= before.mtimeMs ? 'packed' : 'taken'
    } catch (error) {
      if (isMissing(error)) return 'new'
      throw error
    }
  }

  async #freeName({ table, resolution, day }: HistoryName): Promise<string> {
    const names = await this.#files.readdir(join(this.#deps.dataDir, HISTORY_FOLDER))
    const parts = names
      .map(readHistoryName)
      .map((read) =>
        read?.table === table && read.resolution === resolution && read.day === day ? read.part : 0,
      )
    return historyName({ table, resolution, day, part: Math.max(...parts) + 1, isPacked: true })
  }

  async #sync(path: string): Promise<void> {
    const file = await this.#files.open(path, 'r+')
    try {
      await file.chmod(0o600)
      await file.sync()
    } finally {
      await file.close()
    }
  }
}

function packingStatement({ table, resolution }: HistoryName, from: string, to: string): string {
  const columns = TABLE_FILES[table][resolution === 'raw' ? 'raw' : 'aggregates']
  const isShortened = table === 'p2p' && resolution === '1m'
  const selected = columns.map(({ name }) =>
    isShortened && figures.includes(name)
      ? `${shortened(name)} AS ${sqlIdentifier(name)}`
      : sqlIdentifier(name),
  )
  return `COPY (SELECT ${selected.join(', ')} FROM ${csvSource(from, columns)} ORDER BY ${SORTED_BY[table].join(', ')}) TO ${sqlString(to)} (FORMAT parquet, PARQUET_VERSION V2, COMPRESSION zstd)`
}

/**
 * Most minutes have one value of a metric, so figures equal to the mean are null; see
 * `unpackedColumn`. Fractions keep five digits, whole numbers all.
 */
function shortened(name: string): string {
  const rounded = (column: string): string =>
    `CASE WHEN ${column} = floor(${column}) OR abs(${column}) < 1e-9 OR NOT isfinite(${column}) THEN ${column} ELSE round(${column}, 4 - floor(log10(abs(${column})))::INTEGER) END`
  return name === 'mean' ? rounded('mean') : `nullif(${rounded(name)}, ${rounded('mean')})`
}

/** Reads a column of a packed file as it was in the CSV file. */
export function unpackedColumn(
  { table, resolution }: Pick<HistoryName, 'table' | 'resolution'>,
  name: string,
): string {
  return table === 'p2p' && resolution === '1m' && figures.includes(name) && name !== 'mean'
    ? `coalesce(${sqlIdentifier(name)}, mean)`
    : sqlIdentifier(name)
}
