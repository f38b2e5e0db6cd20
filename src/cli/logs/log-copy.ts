/**
 * Copies the log of a node in the foreground to node.log, for `rdb logs`. Writes are asynchronous,
 * so that a stalled disk does not stall the node. Stdout has every line in any case.
 */
import { open, rename } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '../../base/log.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import { systemClock } from '../../base/time/system-clock.ts'
import { nodeLogName, rotatedLogName } from '../node-process/start-file.ts'

export const LOG_COPY_BYTES_MAX = 8 << 20
const waitingCharactersMax = 1 << 20
const flushMs = 1_000
/** Lines of this time share a write, which costs more than most events that are logged. */
const gatherMs = 100

export class LogCopy {
  readonly #dataDir: string
  #log: Pick<Log, 'warn'> | null = null
  #waiting = ''
  #dropped = 0
  #hasFailed = false
  #gathering: NodeJS.Timeout | undefined
  #writing: Promise<void> | null = null

  constructor(dataDir: string) {
    this.#dataDir = dataDir
  }

  add(line: string): void {
    if (this.#waiting.length < waitingCharactersMax) this.#waiting += line
    else this.#dropped++
    this.#gathering ??= setTimeout(() => this.#write(), gatherMs)
  }

  /** Begins to write. Until the node has started, the folder may belong to another node. */
  start(log: Pick<Log, 'warn'>): void {
    this.#log = log
    // Create the file even without a line, so that it can be followed.
    this.#writing = this.#drain(log)
  }

  async flush(): Promise<void> {
    this.#write()
    if (this.#writing !== null) await waitAtMost(systemClock, flushMs, this.#writing)
  }

  #write(): void {
    clearTimeout(this.#gathering)
    this.#gathering = undefined
    if (this.#log !== null && this.#waiting !== '') this.#writing ??= this.#drain(this.#log)
  }

  async #drain(log: Pick<Log, 'warn'>): Promise<void> {
    const path = join(this.#dataDir, nodeLogName)
    do {
      const gap = this.#dropped === 0 ? '' : `${this.#dropped} more lines went only to stdout\n`
      const lines = this.#waiting + gap
      this.#waiting = ''
      this.#dropped = 0
      try {
        if ((await append(path, lines)) >= LOG_COPY_BYTES_MAX)
          await rename(path, join(this.#dataDir, rotatedLogName))
        this.#hasFailed = false
      } catch (error) {
        if (!this.#hasFailed)
          log.warn({ err: error }, `rdb logs misses lines: cannot write ${path}`)
        this.#hasFailed = true
      }
    } while (this.#waiting !== '')
    this.#writing = null
  }
}

/** Returns the new size. Opens the file each time, because it may have been moved or deleted. */
async function append(path: string, text: string): Promise<number> {
  const file = await open(path, 'a', 0o600)
  try {
    await file.appendFile(text)
    return (await file.stat()).size
  } finally {
    await file.close()
  }
}
