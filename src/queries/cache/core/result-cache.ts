/**
 * Keeps results of reads as the engine encoded them, so that a hit costs only sending. Off unless
 * `bytesMax` is above 0.
 *
 * A result is true as of some moment between its start and its end. To store one, take the
 * generation of the database before the engine starts and record the result with it. A write or a
 * new version raises the generation, drops the stored results and invalidates all older recordings.
 * Report a write when it has ended and before its caller learns of it; then nobody who knows of the
 * write receives an older result.
 *
 * The caller decides who may see a result: the key contains a scope (result-key.ts).
 *
 * Bounds: bytes and number of stored results, least recently used first; age; bytes of all
 * recordings together.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import {
  bytes,
  completeOptions,
  count,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'

export const CACHE_OPTIONS = {
  bytesMax: bytes(
    0,
    [0, 1e12],
    'Memory for cached results; 0KB turns the cache off. Set it when clients repeat the same reads. Results that are still being read take up to as much again.',
  ),
  entryBytesMax: bytes(1 << 20, [1, 2 ** 32], 'Largest result that is cached.'),
  entriesMax: count(10_000, [1, 1_000_000], 'Maximum number of cached results.'),
  ageMsMax: duration(
    10_000,
    [1, 24 * HOUR_MS],
    'Longest time that a cached result is served. Writes through this node, and changes that PostgreSQL and DuckDB report, drop it sooner. Lower it if data changes unseen, behind a foreign table or in a custom engine.',
  ),
}

export type CacheOptions = { readonly [Name in keyof typeof CACHE_OPTIONS]: number }

export interface CachedBatch {
  readonly bytes: Uint8Array
  readonly rows: number
}

export interface CachedResult {
  readonly format: string
  readonly header: Uint8Array
  readonly warnings?: readonly QueryWarning[] | undefined
  readonly batches: readonly CachedBatch[]
}

export interface CacheCounters {
  hits: number
  misses: number
  stored: number
  /** Not stored because of their size. */
  tooLarge: number
  /** Not stored because of a write or new version between start and end. */
  outdated: number
  /** Dropped to make room. */
  evicted: number
  /** Dropped because of their age. */
  expired: number
  /** Dropped by a write or a new version. */
  invalidated: number
}

interface Entry {
  readonly database: string
  readonly result: CachedResult
  readonly bytes: number
}

interface Database {
  generation: number
  version: string | null
  readonly keys: Set<string>
}

/** Approximate memory of an entry besides its bytes: objects, map slots, deadline. */
const entryOverheadBytes = 512
const batchOverheadBytes = 128

type RecordingStart = Pick<Recording, 'key' | 'database' | 'generation' | 'format' | 'header'> &
  Pick<CachedResult, 'warnings'>

/** A result in transit. Its owner adds the batches, then stores or abandons it. */
export class Recording {
  readonly key: string
  readonly database: string
  readonly generation: number
  readonly format: string
  readonly header: Uint8Array
  readonly warnings: CachedResult['warnings']
  readonly batches: CachedBatch[] = []
  bytes: number
  /**
   * Part of `bytes` in the sum of all recordings; 0 until the first batch, so that a recording
   * without one need not be abandoned.
   */
  countedBytes = 0
  isOpen = true

  constructor(start: RecordingStart) {
    this.key = start.key
    this.database = start.database
    this.generation = start.generation
    this.format = start.format
    this.header = start.header
    this.warnings = start.warnings
    const warningCharacters =
      start.warnings === undefined ? 0 : JSON.stringify(start.warnings).length
    this.bytes =
      2 * (start.key.length + warningCharacters) + start.header.byteLength + entryOverheadBytes
  }
}

export class ResultCache {
  readonly options: CacheOptions
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>()
  /** Databases of this node by name. */
  readonly #databases = new Map<string, Database>()
  readonly #deadlines = new Deadlines<string>()
  readonly #counters: CacheCounters = {
    hits: 0,
    misses: 0,
    stored: 0,
    tooLarge: 0,
    outdated: 0,
    evicted: 0,
    expired: 0,
    invalidated: 0,
  }
  #bytes = 0
  #recordingBytes = 0

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<CacheOptions>> = {}) {
    this.options = completeOptions('cache', CACHE_OPTIONS, options)
  }

  get isOn(): boolean {
    return this.options.bytesMax > 0
  }

  get size(): number {
    return this.#entries.size
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Bytes of results in transit. */
  get recordingBytes(): number {
    return this.#recordingBytes
  }

  get counters(): Readonly<CacheCounters> {
    return { ...this.#counters }
  }

  /** Changes with each write and version. Read it before the engine starts, for `record`. */
  generation(database: string): number {
    return this.#databases.get(database)?.generation ?? 0
  }

  /** True if `lookup` would find the key. Does not count as a use. */
  isHeld(nowMs: number, key: string): boolean {
    return (this.#deadlines.atMs(key) ?? -Infinity) > nowMs
  }

  lookup(nowMs: number, key: string): CachedResult | null {
    this.handleTimeout(nowMs)
    const entry = this.#entries.get(key)
    if (entry === undefined) {
      if (this.isOn) this.#counters.misses++
      return null
    }
    this.#counters.hits++
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return entry.result
  }

  /** Begins to record a result that started at `generation`; null if it could not be stored. */
  record(start: RecordingStart): Recording | null {
    if (!this.isOn || this.#countIfOutdated(start)) return null
    const recording = new Recording(start)
    return this.#isTooLarge(recording) ? null : recording
  }

  /** Returns false, and abandons the recording, if the result is too large or outdated. */
  add(recording: Recording, batch: CachedBatch): boolean {
    if (!recording.isOpen) return false
    if (this.#countIfOutdated(recording)) {
      this.abandon(recording)
      return false
    }
    recording.bytes += batch.bytes.byteLength + batchOverheadBytes
    this.#recordingBytes += recording.bytes - recording.countedBytes
    recording.countedBytes = recording.bytes
    recording.batches.push(batch)
    return !this.#isTooLarge(recording)
  }

  /** Stores a complete, successful result; returns false if it is outdated. */
  store(nowMs: number, recording: Recording): boolean {
    if (!recording.isOpen) return false
    const isOutdated = this.#countIfOutdated(recording)
    const { key, database, format, header, warnings, batches, bytes } = recording
    const kept = [...batches]
    this.abandon(recording)
    if (isOutdated) return false
    this.handleTimeout(nowMs)
    this.#drop(key)
    while (
      this.#entries.size > 0 &&
      (this.#bytes + bytes > this.options.bytesMax || this.#entries.size >= this.options.entriesMax)
    ) {
      const [oldest] = this.#entries.keys()
      this.#drop(oldest as string)
      this.#counters.evicted++
    }
    this.#entries.set(key, { database, result: { format, header, warnings, batches: kept }, bytes })
    this.#bytes += bytes
    this.#database(database).keys.add(key)
    this.#deadlines.set(key, nowMs + this.options.ageMsMax)
    this.#counters.stored++
    return true
  }

  /** Ends a recording whose result failed, was cancelled or is not needed. */
  abandon(recording: Recording): void {
    if (!recording.isOpen) return
    recording.isOpen = false
    recording.batches.length = 0
    this.#recordingBytes -= recording.countedBytes
  }

  /** A write ended, successfully or not. */
  handleWrite(_nowMs: number, database: string): void {
    this.#invalidate(database)
  }

  /** Sets the version of the data; returns true and drops the results if it changed. */
  handleVersion(_nowMs: number, database: string, version: string): boolean {
    const known = this.#database(database)
    if (known.version === version) return false
    known.version = version
    this.#invalidate(database)
    return true
  }

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): void {
    for (const key of this.#deadlines.takeAllDue(nowMs)) {
      this.#drop(key)
      this.#counters.expired++
    }
  }

  #countIfOutdated({ database, generation }: Pick<Recording, 'database' | 'generation'>): boolean {
    if (generation === this.generation(database)) return false
    this.#counters.outdated++
    return true
  }

  #isTooLarge(recording: Recording): boolean {
    const { bytesMax, entryBytesMax } = this.options
    if (recording.bytes <= Math.min(bytesMax, entryBytesMax) && this.#recordingBytes <= bytesMax)
      return false
    this.#counters.tooLarge++
    this.abandon(recording)
    return true
  }

  #invalidate(name: string): void {
    const database = this.#database(name)
    database.generation++
    this.#counters.invalidated += database.keys.size
    for (const key of [...database.keys]) this.#drop(key)
  }

  #drop(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#bytes -= entry.bytes
    this.#databases.get(entry.database)?.keys.delete(key)
    this.#deadlines.delete(key)
  }

  #database(name: string): Database {
    const known = this.#databases.get(name)
    if (known !== undefined) return known
    const created: Database = { generation: 0, version: null, keys: new Set() }
    this.#databases.set(name, created)
    return created
  }
}
