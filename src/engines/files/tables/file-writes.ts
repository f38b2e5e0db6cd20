/**
 * Decides whether a program is still writing a file that has changed.
 *
 * | the file is open        | the write has ended                                        |
 * | ----------------------- | ---------------------------------------------------------- |
 * | only to append          | at once: the file is a log                                 |
 * | to write in another way | when the file is closed, or turns out to be a log          |
 * | by no visible process   | after an append at once, otherwise when the file has rested |
 */
import { type FileStat, isSameStat } from './file-stat.ts'
import type { OpenWriters, WriterSearch } from './open-writers.ts'

export interface WatchedFile {
  readonly path: string
  readonly stat: FileStat | null
  /** The state in which an earlier process has read the file. */
  readonly cached?: FileStat | undefined
}

export interface UnfinishedWrite {
  /** `grown`: the old part is unchanged, but a new writer has not opened the file to append. */
  readonly kind: 'new' | 'grown' | 'rewritten'
  /** False for a new file that is merely too young to tell. */
  readonly hasEvidence: boolean
  /** The time until which it is worth waiting for the end of the write. */
  readonly waitUntilMs: number
}

interface Write {
  readonly kind: UnfinishedWrite['kind']
  readonly sinceMs: number
  /** The time and size from which the writer's speed is measured: an empty file does not count. */
  from: { readonly wallMs: number; readonly bytes: number }
  /** The size of the file before the write. */
  readonly oldBytes: number
  hadWriter: boolean
  /** The process that had the file open at the last check. */
  pid?: number | undefined
  /** How the file has grown between the last two checks that found a change. */
  growth: 'none' | 'slow' | 'fast'
  /** Whether that growth was less than the buffer with which an export writes. */
  hasGrownByLines: boolean
}

interface Seen {
  stat: FileStat
  seenAtMs: number
  changedAtMs: number
  /** Whether a program keeps the file open as its log, although not in append mode. */
  hasLogger: boolean
  /** Whether the node has seen rows being appended to the file. */
  wasAppended: boolean
  write: Write | null
}

/** A file that stays open counts as complete after this time without a change. */
const OPEN_REST_MS = 15_000
/** A writer counts as a logger after a minute if it is slower than an export, or after an hour. */
const SLOW_WRITE_MS_MAX = 60_000
const WRITE_MS_MAX = 3_600_000
const EXPORT_BYTES_PER_MS = 500
/** Times without a change after which a file with no visible writer counts as complete. */
const SHORT_REST_MS = 250
const LONG_REST_MS = 1_000
/** A query waits this long for an open file. After 0.5 s, it would leave for another copy. */
const OPEN_WAIT_MS = 300
const LOG_NAME = /\.(?:jsonl|ndjson|log)$/i
/** Programs write whole buffers, whose size is a multiple of this, until they close the file. */
const BUFFER_BYTES = 4_096
const LARGE_BYTES = 2 ** 20

export class FileWrites {
  readonly #deps: WriterSearch
  #seen = new Map<string, Seen>()

  constructor(deps: WriterSearch) {
    this.#deps = deps
  }

  /**
   * Returns the unfinished writes by path, and forgets all other files than the given ones. A file
   * that has grown counts as appended to, unless `handleRewrite` reports otherwise.
   */
  check(files: Iterable<WatchedFile>, wallMs: number): Map<string, UnfinishedWrite> {
    const unfinished = new Map<string, UnfinishedWrite>()
    const all = new Map<string, Seen>()
    let writers: OpenWriters | undefined
    for (const { path, stat, cached } of files) {
      if (stat === null) continue
      const seen = this.#seen.get(path) ?? this.#firstSeen(stat, cached, wallMs)
      all.set(path, seen)
      noteChange(seen, stat, wallMs)
      if (seen.write === null) continue
      writers ??= this.#deps.findWriters()
      const found = judge(path, seen, seen.write, writers, wallMs)
      if (found !== null) unfinished.set(path, found)
      else {
        seen.wasAppended ||= seen.write.kind === 'grown'
        seen.write = null
      }
    }
    this.#seen = all
    return unfinished
  }

  /** Reports that the old part of a file has changed, although the file has grown. */
  handleRewrite(path: string, wallMs: number): void {
    const seen = this.#seen.get(path)
    if (seen === undefined) return
    seen.wasAppended = false
    seen.write ??= begin('rewritten', seen.stat, seen.stat.size, wallMs)
  }

  #firstSeen(stat: FileStat, cached: FileStat | undefined, wallMs: number): Seen {
    const { start } = this.#deps
    const open = start.files.get(stat.ino)
    const hasLogger =
      open !== undefined &&
      stat.size >= open.size &&
      isSlow(stat.size - open.size, wallMs - start.wallMs)
    const isOld = hasLogger || (open === undefined && stat.ctimeMs < start.wallMs)
    return {
      stat: cached ?? stat,
      seenAtMs: -Infinity,
      changedAtMs: Math.min(stat.ctimeMs, wallMs),
      hasLogger,
      wasAppended: false,
      write: cached !== undefined || isOld ? null : begin('new', stat, 0, wallMs),
    }
  }
}

function begin(kind: Write['kind'], stat: FileStat, oldBytes: number, sinceMs: number): Write {
  const from = { wallMs: sinceMs, bytes: stat.size }
  return { kind, sinceMs, from, oldBytes, hadWriter: false, growth: 'none', hasGrownByLines: false }
}

function noteChange(seen: Seen, stat: FileStat, wallMs: number): void {
  const { stat: before, write } = seen
  if (write !== null && before.size === 0) write.from = { wallMs, bytes: stat.size }
  if (!isSameStat(before, stat)) {
    // The clock of a file server may be ahead or behind.
    seen.changedAtMs = Math.max(seen.seenAtMs, Math.min(stat.ctimeMs, wallMs))
    // An append sets the time of a file a moment before its size.
    const mayBeAppending = seen.hasLogger || seen.wasAppended || write !== null
    const isRewritten = stat.size < before.size || (stat.size === before.size && !mayBeAppending)
    if (stat.ino !== before.ino) seen.write = begin('new', stat, 0, wallMs)
    // No query may have seen the end of the last export, so a file that shrinks begins a new one.
    else if (isRewritten && (write?.kind !== 'rewritten' || stat.size < before.size))
      seen.write = begin('rewritten', stat, before.size, wallMs)
    else if (write === null) seen.write = begin('grown', stat, before.size, wallMs)
    else if (isRewritten) write.growth = 'none'
    else if (stat.size > before.size) {
      write.growth = isSlow(stat.size - before.size, wallMs - seen.seenAtMs) ? 'slow' : 'fast'
      write.hasGrownByLines = before.size > 0 && stat.size < before.size + BUFFER_BYTES
    }
  }
  seen.stat = stat
  seen.seenAtMs = wallMs
}

/** Returns null if the write has ended. */
function judge(
  path: string,
  seen: Seen,
  write: Write,
  writers: OpenWriters,
  wallMs: number,
): UnfinishedWrite | null {
  const { stat, changedAtMs } = seen
  const { kind, sinceMs } = write
  const open = writers.files.get(stat.ino)
  if (open?.isAppendOnly === true) return null
  if (open !== undefined && write.hadWriter && open.pid !== write.pid)
    write.from = { wallMs, bytes: stat.size }
  write.pid = open?.pid ?? write.pid
  const ageMs = wallMs - write.from.wallMs
  const isLog =
    ageMs >= WRITE_MS_MAX ||
    (ageMs >= SLOW_WRITE_MS_MAX && isSlow(stat.size - write.from.bytes, ageMs))
  if (open !== undefined) {
    // An export leaves its file empty for as long as its query runs.
    const hasRested = stat.size > 0 && wallMs - changedAtMs >= OPEN_REST_MS
    seen.hasLogger =
      isLog || hasRested || writesLines(path, stat, write) || (kind === 'grown' && seen.hasLogger)
    write.hadWriter = true
    return seen.hasLogger ? null : { kind, hasEvidence: true, waitUntilMs: sinceMs + OPEN_WAIT_MS }
  }
  const isCovered = writers.covers(path)
  if (isCovered) seen.hasLogger = false
  // A log may be new to the node, or have been emptied by its rotation.
  const mayBeLog = kind === 'new' || seen.wasAppended || isCovered
  if (isLog || kind === 'grown' || (mayBeLog && write.growth === 'slow')) return null
  // While open() empties a file, the file has its old time and its writer is not listed yet.
  const isEmptied = kind === 'rewritten' && stat.size === 0
  const endMs = Math.max(
    changedAtMs + restMsOf(seen, write, isCovered),
    isEmptied ? sinceMs + LONG_REST_MS : -Infinity,
  )
  if (wallMs >= endMs) return null
  return {
    kind,
    hasEvidence: kind === 'rewritten' || write.growth !== 'none',
    waitUntilMs: endMs <= wallMs + LONG_REST_MS ? endMs : sinceMs + LONG_REST_MS,
  }
}

/**
 * Whether a program writes single lines to the file, as after `program > events.jsonl`. A file that
 * replaces an earlier version is more often an export, unless its format is that of logs.
 */
function writesLines(path: string, { size }: FileStat, { kind, hasGrownByLines }: Write): boolean {
  if (size % BUFFER_BYTES === 0) return false
  if (LOG_NAME.test(path)) return size < BUFFER_BYTES || hasGrownByLines
  return kind === 'new' && hasGrownByLines
}

/** How long a file must be unchanged if no visible process has it open. */
function restMsOf({ stat, wasAppended }: Seen, write: Write, isCovered: boolean): number {
  const hasGrown = write.growth !== 'none'
  // A rename sets only ctime, and so does a program that restores the time of a finished copy.
  if (stat.size > 0 && stat.ctimeMs > stat.mtimeMs && !hasGrown) return 0
  if (write.hadWriter && (isCovered || stat.size > 0)) return 0
  // Root can write the owner's file unseen.
  if (isCovered) return stat.size < LARGE_BYTES ? 0 : hasGrown ? LONG_REST_MS : SHORT_REST_MS
  const bytes = Math.max(stat.size, write.oldBytes)
  if (bytes < BUFFER_BYTES) return 0
  if (write.kind === 'new' && !hasGrown) return SHORT_REST_MS
  const isRotated = wasAppended && stat.size === 0
  if (stat.size % BUFFER_BYTES === 0 && !isRotated) return OPEN_REST_MS
  return hasGrown || bytes >= LARGE_BYTES ? LONG_REST_MS : SHORT_REST_MS
}

function isSlow(bytes: number, ms: number): boolean {
  return bytes <= Math.max(BUFFER_BYTES, ms * EXPORT_BYTES_PER_MS)
}
