/**
 * Finds out whether a primary can write. After a failure it tests the file, the disk and the
 * engine, because a statement may also fail for reasons of its own. A disk that hangs gives no
 * failure, so it is also tested while the primary stays busy.
 */
import { realpathSync } from 'node:fs'
import { open, realpath, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { background } from '../../../base/background.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import { followError } from '../follow-error.ts'
import { Scrubber } from '../source/scrubber.ts'
import type { Source } from '../source/source.ts'
import { setWatchdog } from '../../../base/process/watchdog.ts'

const CHECK_MS = 500
/** After a failed write the primary steps aside for this long, so that a follower can take over. */
const FAILED_WRITE_MS = 4_000
/** The size of the test write: a disk with less room cannot take a checkpoint. */
const PROBE_BYTES = 2 ** 20
/** A busy primary syncs a small file at this interval. Its disk hangs if that times out. */
const HANG_PROBE = { intervalMs: 5_000, timeoutMs: 10_000, bytes: 512 } as const
/** Errors that say nothing about the node. */
const OF_CLIENTS: ReadonlySet<string> = new Set([
  'ERR_SQL',
  'ERR_TRANSACTION_CONFLICT',
  'ERR_QUERY_CANCELLED',
  'ERR_NOT_PRIMARY',
])

export interface FaultWatchDeps {
  readonly database: string
  readonly source: Source
  readonly engine: () => Pick<RemoteEngine, 'open' | 'refusal'> | null
  /** Whether a follower would take over by itself. */
  readonly hasSuccessor: () => boolean
  readonly onChange: () => void
  readonly signal: AbortSignal
  readonly clock: Clock
}

export class FaultWatch {
  readonly #deps: FaultWatchDeps
  readonly #scrubber: Scrubber
  #found: MeshError | null = null
  #failedWrite: { readonly fault: MeshError; readonly untilMs: number } | null = null
  #watching: Promise<void> | null = null
  #isSuspect = false
  #hang: MeshError | null = null
  #busySinceMs: number | null = null
  #isProbingHang = false

  constructor(deps: FaultWatchDeps) {
    this.#deps = deps
    this.#scrubber = new Scrubber(deps)
  }

  /** Why the primary cannot write; null if it can. */
  get fault(): MeshError | null {
    return this.#deps.source.fault ?? this.#failedWrite?.fault ?? this.#found ?? this.#hang
  }

  /** Call it when the source or the engine may have changed. */
  refresh(): void {
    const { source, engine } = this.#deps
    const refusal = engine()?.refusal() ?? null
    if (refusal !== null) this.#noteFailedWrite(refusal)
    if ((refusal ?? source.fault ?? source.failure) !== null) this.#suspect()
    this.#watchForHang()
    if (this.fault === null) background(this.#scrubber.step())
  }

  /** Begins a check, unless the statement alone explains its error. */
  handleError(error: unknown): void {
    if (!(error instanceof MeshError)) return
    const isOfDisk = /^(?:IO|fatal)$/i.test(String(error.details['kind']))
    if (isOfDisk) this.#noteFailedWrite(error)
    if (isOfDisk || !OF_CLIENTS.has(error.code)) this.#suspect()
  }

  /** DuckDB names the file that it could not write. A spill file is no reason to step aside. */
  #noteFailedWrite({ message }: MeshError): void {
    const { source, hasSuccessor, clock } = this.#deps
    const real = realPathOf(source.path)
    const isNamed = (path: string): boolean =>
      [`"${path}"`, `"${path}.wal`].some((name) => message.includes(name))
    const isOfFile = [source.path, real].some(isNamed) && !message.includes('No files found')
    if (!isOfFile || !hasSuccessor() || this.#failedWrite !== null) return
    const fault = this.#diskFault(message)
    this.#failedWrite = { fault, untilMs: clock.nowMs() + FAILED_WRITE_MS }
  }

  /** Without a successor, a slow disk is better than no primary. */
  #watchForHang(): void {
    const { source, hasSuccessor, clock } = this.#deps
    const nowMs = clock.nowMs()
    const isWatched = source.isBusy && hasSuccessor() && !this.#isProbingHang
    this.#busySinceMs = isWatched ? (this.#busySinceMs ?? nowMs) : null
    if (nowMs - (this.#busySinceMs ?? nowMs) >= HANG_PROBE.intervalMs) background(this.#probeHang())
  }

  async #probeHang(): Promise<void> {
    const { source, clock, onChange } = this.#deps
    const { timeoutMs, bytes } = HANG_PROBE
    this.#isProbingHang = true
    this.#busySinceMs = null
    const timer = setWatchdog({ clock, limitMs: timeoutMs }, () => {
      this.#hang = this.#diskFault(`its disk has not answered for ${timeoutMs / 1000} s`)
      onChange()
    })
    // A disk that fails with an error also fails the write.
    await Promise.allSettled([probeBeside(source.path, bytes)])
    timer.cancel()
    this.#hang = null
    this.#isProbingHang = false
    onChange()
  }

  #suspect(): void {
    this.#isSuspect = true
    if (this.#watching !== null || this.#deps.signal.aborted) return
    this.#watching = this.#watch().finally(() => {
      this.#watching = null
    })
    background(this.#watching)
  }

  async #watch(): Promise<void> {
    const { clock, signal, onChange } = this.#deps
    while (!signal.aborted && (this.#isSuspect || this.fault !== null)) {
      this.#isSuspect = false
      this.#found = await this.#findFault()
      if (clock.nowMs() >= (this.#failedWrite?.untilMs ?? Infinity)) this.#failedWrite = null
      onChange()
      await pause(clock, CHECK_MS, signal)
    }
  }

  async #findFault(): Promise<MeshError | null> {
    const { database, source, engine } = this.#deps
    if ((source.fault ?? source.failure) !== null) await source.check()
    else await source.checkHeaders()
    if (source.fault !== null) return null
    const [written] = await Promise.allSettled([probeBeside(source.path, PROBE_BYTES)])
    if (written.status === 'rejected') return this.#diskFault(errorMessage(written.reason))
    const [opened] = await Promise.allSettled([engine()?.open()])
    if (opened.status === 'fulfilled') return source.failure
    return followError(
      `the engine of ${database} does not open it: ${errorMessage(opened.reason)}`,
      'Look at the log, the memory and the disk of that node.',
    )
  }

  #diskFault(reason: string): MeshError {
    const { database, source } = this.#deps
    return followError(
      `${source.path}, the source of ${database}, cannot be written: ${reason.replace(/\.$/, '')}`,
      `Free some space on its disk, or repair it. rdb db:promote ${database} at the synchronous follower moves the writes there.`,
    )
  }
}

function realPathOf(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    return path // The probe reports a file that cannot be found.
  }
}

/** Writes and syncs a file on the disk of another. @throws the file system's error */
async function probeBeside(path: string, bytes: number): Promise<void> {
  const real = await realpath(path)
  const probe = join(dirname(real), `.${basename(real)}.probe`)
  const file = await open(probe, 'w', 0o600)
  try {
    await file.writeFile(Buffer.alloc(bytes, 1))
    await file.datasync()
  } finally {
    await file.close()
    await rm(probe, { force: true })
  }
}
