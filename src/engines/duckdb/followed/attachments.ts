/** Gives out the DuckDB instances of a followed file, and keeps one that is no longer in use. */
import { join } from 'node:path'
import { waitAtMost } from '../../../base/time/clock.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import type { DuckDbOptions } from '../duckdb-options.ts'
import { spillFolder } from '../instance.ts'
import { Attachment, removeLeftLinks } from './attachment.ts'
import type { FollowedLog } from './followed-log.ts'

const SPARE_WAIT_MS_MAX = 200

export class Attachments {
  readonly #options: DuckDbOptions
  #spare: Attachment | null = null
  #openings = 0
  #lastOpeningMs = 0

  constructor(options: DuckDbOptions) {
    this.#options = options
  }

  /** Waits for an instance to be given back, but no longer than opening a new one takes. */
  async untilSpare(givenBack: readonly Promise<void>[]): Promise<void> {
    if (this.#spare !== null || givenBack.length === 0) return
    const first = Promise.allSettled([Promise.race(givenBack)])
    await waitAtMost(systemClock, Math.min(this.#lastOpeningMs, SPARE_WAIT_MS_MAX), first)
  }

  /**
   * @param log null if only DuckDB itself can read it
   * @throws the engine's own error; MeshError for the spill folder
   */
  async take(path: string, log: FollowedLog | null): Promise<Attachment> {
    const spare = this.#spare
    this.#spare = null
    if (spare !== null && log !== null && (await spare.attach(path, log))) return spare
    await spare?.close()
    const parent = await spillFolder(this.#options)
    if (parent !== '' && this.#openings === 0) await removeLeftLinks(parent)
    // Instances name their spill files alike, so each needs a folder of its own.
    const spillDir = parent === '' ? '' : join(parent, `state-${++this.#openings}`)
    const sinceMs = systemClock.nowMs()
    const opened = await Attachment.open(this.#options, path, spillDir)
    this.#lastOpeningMs = systemClock.nowMs() - sinceMs
    return opened
  }

  /** Resolves when its file is closed. */
  async giveBack(attachment: Attachment): Promise<void> {
    if ((await attachment.detach()) && this.#spare === null) this.#spare = attachment
    else await attachment.close()
  }

  /** Call it when all have been given back. */
  async close(): Promise<void> {
    const spare = this.#spare
    this.#spare = null
    await spare?.close()
  }
}
