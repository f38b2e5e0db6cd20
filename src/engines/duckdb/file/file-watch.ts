/**
 * Tells the engine's own changes of a DuckDB file and its log from those of other programs. Calls
 * are synchronous and cheap, so that each statement can make one.
 *
 * Closing any descriptor of a file drops the process's locks on it. So a watch opens the file
 * before DuckDB does, and must be closed after DuckDB has closed it.
 */
import { createHash } from 'node:crypto'
import {
  type BigIntStats,
  closeSync,
  fstatSync,
  openSync,
  readSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { HEAD_BYTES } from './file-format.ts'
import { claimFile, type FileUse, inodeOf } from './file-owners.ts'
import { type FileId, isSameFile, type LogOwner, logPathOf, ownerPathOf } from './log-file.ts'

/** `replaced`: the path leads to another file, or to none. `touched`: only the time is new. */
export type FileChange = 'replaced' | 'overwritten' | 'touched'

const BLOCK_BYTES = 256 << 10
const BLOCKS_SAMPLED = 64

export class FileWatch {
  /** The path without symbolic links. The log lies beside it. */
  readonly realPath: string
  readonly file: FileId
  readonly #path: string
  readonly #isWritable: boolean
  readonly #descriptor: number
  readonly #release: () => void
  readonly #hasBirths: boolean
  /** The file as it was when no write ran. */
  #stamp: string
  #fingerprint: string
  #log: FileId | null = null
  #logStamp = ''
  #writing = 0
  /** Resolves when writes may begin again. */
  #unwritten: Promise<unknown> | null = null
  #change: FileChange | null = null
  /** The content of the owner file, as far as this watch has written it. */
  #recorded = ''

  /** @throws the file system's error; MeshError ERR_DATABASE_PATH if the file has another owner */
  constructor(use: FileUse) {
    const { path, role } = use
    this.#path = path
    this.#isWritable = role === 'primary'
    this.realPath = realpathSync(path)
    const folder = statSync(dirname(this.realPath), { bigint: true })
    this.#release = claimFile(use, inodeOf(statSync(this.realPath, { bigint: true })))
    try {
      this.#descriptor = openSync(this.realPath, 'r')
    } catch (error) {
      this.#release()
      throw error
    }
    const stats = fstatSync(this.#descriptor, { bigint: true })
    // Without birth times, Node.js reports zero or the time of the last change.
    this.#hasBirths = [stats, folder].some((s) => s.birthtimeNs > 0n && s.birthtimeNs !== s.ctimeNs)
    this.file = this.#idOf(stats)
    this.#stamp = stampOf(stats)
    this.#fingerprint = this.#readFingerprint()
    this.adoptLog()
  }

  /** For reading the file. Opening and closing another descriptor would drop DuckDB's lock. */
  get descriptor(): number {
    return this.#descriptor
  }

  get logBytes(): number {
    return Number(statOf(logPathOf(this.realPath))?.size ?? 0)
  }

  get bytes(): number {
    return fstatSync(this.#descriptor).size
  }

  /** Null without a log. */
  get owner(): LogOwner | null {
    if (this.#log === null) return null
    const file = this.#change === 'overwritten' ? null : this.file
    return { file, log: this.#log, logStamp: this.#logStamp }
  }

  /** Whether the log beside this file was written for another one. */
  isLogOfAnother(owner: LogOwner | null): boolean {
    if (owner === null || isSameFile(owner.file, this.file)) return false
    // If the log is another one, too, then both were copied together.
    return isSameFile(owner.log, this.#log) && (owner.logStamp ?? this.#logStamp) === this.#logStamp
  }

  /** Once the file has changed, the answer stays. */
  change(): FileChange | null {
    this.#change ??= this.#findChange()
    return this.#change
  }

  /** Returns what another program has done to the log. */
  logChange(): 'removed' | 'foreign' | null {
    if (this.#writing > 0) return null
    const stats = statOf(logPathOf(this.realPath))
    if (stats === null) return this.#log === null ? null : 'removed'
    const isOwn = isSameFile(this.#idOf(stats), this.#log) && stampOf(stats) === this.#logStamp
    // A writer keeps its log open, so a new time alone changes nothing for it.
    return isOwn || (this.#isWritable && isSameFile(this.#idOf(stats), this.#log))
      ? null
      : 'foreign'
  }

  /** Whether a checkpoint would write the right file, and remove no log but its own. */
  mayCheckpoint(): boolean {
    if (this.change() === 'overwritten' || this.logChange() === 'foreign') return false
    return this.#isThisFile(statOf(this.realPath))
  }

  /** Runs work that may write the file or the log. */
  async write<T>(work: () => Promise<T>): Promise<T> {
    while (this.#unwritten !== null) await this.#unwritten
    this.#writing++
    try {
      return await work()
    } finally {
      this.#writing--
      this.#handleWritten()
    }
  }

  /** Runs short work while new writes wait. Returns false, without running it, if a write runs. */
  async whileUnwritten(work: () => Promise<void>): Promise<boolean> {
    if (this.#writing > 0 || this.#unwritten !== null) return false
    const working = work().finally(() => {
      this.#unwritten = null
    })
    this.#unwritten = Promise.allSettled([working])
    await working
    return true
  }

  /** Takes the log that is there now for that of this file. */
  adoptLog(): void {
    const stats = statOf(logPathOf(this.realPath))
    this.#log = stats && this.#idOf(stats)
    this.#logStamp = stats === null ? '' : stampOf(stats)
  }

  /**
   * Records beside the log which file it belongs to, for the case that the file is replaced after a
   * kill. `isFinal` says that the log gets no more writes.
   * @throws the file system's error
   */
  recordOwner(isFinal: boolean): void {
    const { owner } = this
    if (!this.#isWritable) return
    if (owner === null) {
      if (!isFinal) return
      rmSync(ownerPathOf(this.realPath), { force: true })
      return
    }
    const text = JSON.stringify(isFinal ? owner : { file: owner.file, log: owner.log })
    if (text !== this.#recorded) writeFileSync(ownerPathOf(this.realPath), text)
    this.#recorded = text
  }

  close(): void {
    closeSync(this.#descriptor)
    this.#release()
  }

  #handleWritten(): void {
    const stamp = stampOf(fstatSync(this.#descriptor, { bigint: true }))
    const log = statOf(logPathOf(this.realPath))
    const hasLogEnded = this.#log !== null && !isSameFile(log && this.#idOf(log), this.#log)
    // Only a checkpoint ends a log, and that writes the file. Otherwise the log is the new file's.
    const isNewFilesLog =
      hasLogEnded && stamp === this.#stamp && !this.#isThisFile(statOf(this.realPath))
    if (!isNewFilesLog) this.adoptLog()
    // The clock of the file system is coarse, so a checkpoint may leave the time as it was.
    if (hasLogEnded && !isNewFilesLog) this.#stamp = ''
    if (this.#writing > 0 || stamp === this.#stamp) return
    this.#stamp = stamp
    this.#fingerprint = this.#readFingerprint()
  }

  #findChange(): FileChange | null {
    const stats = statOf(this.#path)
    if (stats === null || !this.#isThisFile(stats)) return 'replaced'
    if (this.#writing > 0 || stampOf(stats) === this.#stamp) return null
    if (this.#readFingerprint() !== this.#fingerprint) return 'overwritten'
    // A reader loses nothing by opening again, and the fingerprint has gaps.
    if (!this.#isWritable) return 'touched'
    this.#stamp = stampOf(stats)
    return null
  }

  #isThisFile(stats: BigIntStats | null): boolean {
    return stats !== null && isSameFile(this.#idOf(stats), this.file)
  }

  #idOf({ ino, birthtimeNs }: BigIntStats): FileId {
    return { inode: String(ino), birth: this.#hasBirths ? String(birthtimeNs) : null }
  }

  /** Hashes the size, the headers, and the checksums of some blocks. */
  #readFingerprint(): string {
    const { bytes: size } = this
    const bytes = Buffer.alloc(HEAD_BYTES)
    const hash = createHash('sha256').update(String(size))
    hash.update(bytes.subarray(0, readSync(this.#descriptor, bytes, 0, HEAD_BYTES, 0)))
    const step = Math.ceil(size / BLOCK_BYTES / BLOCKS_SAMPLED) * BLOCK_BYTES
    for (let at = HEAD_BYTES; at < size; at += step)
      hash.update(bytes.subarray(0, readSync(this.#descriptor, bytes, 0, 8, at)))
    return hash.digest('hex')
  }
}

/** Returns null if the path cannot be reached. Opening it then reports why. */
export function statOf(path: string): BigIntStats | null {
  try {
    return statSync(path, { bigint: true, throwIfNoEntry: false }) ?? null
  } catch {
    return null
  }
}

export function stampOf({ size, mtimeNs }: BigIntStats): string {
  return `${size} ${mtimeNs}`
}
