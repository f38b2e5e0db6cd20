/** Deletes history files that are too old, or that make the history too large. */
import { join } from 'node:path'
import type { TableFileSystem } from './csv-table.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { filesToDrop, type HistoryFile, type RetentionLimits } from '../core/retention.ts'
import { CLOCK_DOUBT_MS, WallClockTrust } from '../core/wall-clock-trust.ts'
import type { Log } from '../../../base/log.ts'
import { HISTORY_FOLDER } from './columns.ts'
import { readHistoryName } from './history-names.ts'

export interface HistoryPrunerDeps {
  readonly dataDir: string
  readonly limits: RetentionLimits
  readonly files: TableFileSystem
  readonly log: Log
}

export class HistoryPruner {
  readonly #deps: HistoryPrunerDeps
  readonly #trust = new WallClockTrust()
  #isFirst = true
  #closedBytes = 0

  constructor(deps: HistoryPrunerDeps) {
    this.#deps = deps
  }

  /** Size of the finished history files, as of the last `prune`. */
  get closedBytes(): number {
    return this.#closedBytes
  }

  /** @throws the error of the file system */
  async prune(
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
    {
      openNames,
      openBytes,
    }: { readonly openNames: ReadonlySet<string>; readonly openBytes: number },
  ): Promise<void> {
    const { dataDir, limits, files, log } = this.#deps
    const closed = await this.#closedFiles(openNames)
    const doubts = [
      ...this.#trust.handleWallTime(nowMs, wallMs),
      ...(this.#isFirst
        ? this.#trust.handleFilesFound(nowMs, { wallMs, days: closed.map(({ day }) => day) })
        : []),
    ]
    this.#isFirst = false
    for (const { stepMs } of doubts) {
      const hours = Math.round(stepMs / 3_600_000)
      log.warn(
        { stepMs },
        `the clock is ${Math.abs(hours)} h ${hours < 0 ? 'behind' : 'ahead of'} the expected time; no history file is deleted for its age in the next ${CLOCK_DOUBT_MS / 3_600_000} h`,
      )
    }
    const dropped = filesToDrop(wallMs, closed, {
      ...limits,
      bytesElsewhere: openBytes,
      isClockTrusted: this.#trust.isTrusted(nowMs),
    })
    for (const { name } of dropped)
      await files.unlink(join(dataDir, HISTORY_FOLDER, name)).catch(ignoreMissing)
    const bytesOf = (list: readonly HistoryFile[]): number =>
      list.reduce((sum, { bytes }) => sum + bytes, 0)
    this.#closedBytes = bytesOf(closed) - bytesOf(dropped)
    if (dropped.length > 0)
      log.info(
        { files: dropped.map(({ name }) => name) },
        `deleted ${dropped.length} history files that were too old or exceeded tables.sizeMax`,
      )
  }

  async #closedFiles(openNames: ReadonlySet<string>): Promise<HistoryFile[]> {
    const { dataDir, files } = this.#deps
    const folder = join(dataDir, HISTORY_FOLDER)
    const found: HistoryFile[] = []
    for (const name of await files.readdir(folder).catch((error: unknown) => {
      ignoreMissing(error)
      return []
    })) {
      const read = readHistoryName(name)
      if (read === null || openNames.has(name)) continue
      const { size } = await files.stat(join(folder, name))
      found.push({ name, resolution: read.resolution, day: read.day, bytes: size, isOpen: false })
    }
    return found
  }
}
