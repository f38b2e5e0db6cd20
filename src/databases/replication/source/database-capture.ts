/**
 * Takes the states of a DuckDB file while this node writes it, at the cost of what has changed.
 *
 * A state is the file as of one checkpoint, and its log up to the end of a commit. DuckDB leaves
 * both in place until the next checkpoint, which it announces in the log and ends by writing a
 * header. So a capture reads without a lock, and is valid if it has seen neither of the two.
 * Otherwise it keeps the hashes and tries again; after some attempts, new writes wait for it.
 *
 * Small commits change only the log. For all others the engine says which blocks it has written.
 * When it cannot, the whole file is hashed. No state has a damaged block, nor one that has
 * changed although the engine's list lacks it.
 */
import { closeSync, fdatasync, fstatSync, realpathSync, statSync } from 'node:fs'
import { promisify } from 'node:util'
import { background } from '../../../base/background.ts'
import { createCache } from '../../../base/core/cache.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { pause, type Timer } from '../../../base/time/clock.ts'
import type { WrittenSince } from '../../../engines/duckdb/duckdb-options.ts'
import {
  blockAt,
  blockCount,
  blockRange,
  type ByteRange,
  DUCKDB_HEAD_BYTES,
} from '../core/blocks.ts'
import { type BlockPlace, type FileEntry, logNameOf } from '../core/state.ts'
import { followError, NoStateError, PreventedCheckpoint, SourceFault } from '../follow-error.ts'
import {
  forEachBlock,
  hashOf,
  type OpenFile,
  openIfThere,
  readRange,
  readRecent,
  withOpen,
} from '../hashes.ts'
import type { Capture, CaptureDeps, Captured } from './capture.ts'
import { checkpointOf } from '../../../engines/duckdb/file/file-format.ts'
import { findDamaged, mayHoldData, unsoundIn } from './checksums.ts'
import { type Commits, NO_COMMITS, readCommits } from './committed-log.ts'
import { originOf } from './history-file.ts'

/** The last valid capture. */
interface Taken {
  readonly inode: bigint
  readonly head: Buffer
  /** Tells the log from a later one. */
  readonly logId: string | null
  readonly commits: Commits
  readonly file: FileEntry
  readonly log: FileEntry | null
}

const HEAD = { offset: 0, length: DUCKDB_HEAD_BYTES } as const
/** The first bit of the flags in the first header. */
const ENCRYPTED_AT = 20
/** 32 MiB at most. */
const CACHED_BLOCKS = 128

/** A follower replays the log for each state that it opens. This much of it is cheap. */
const REPLAY = { commits: 100, bytes: 4 * 2 ** 20 } as const
/** The time between two checkpoints for that reason, as a multiple of the time that one takes. */
const CHECKPOINT_SPACING = 20
const CHECKPOINT_SPACING_MS_MAX = 10_000
/** A log that has rested is checkpointed, so that closing an idle engine writes nothing. */
const REST_MS = 10_000
const FORGET_MS = 120_000
const WATCH_MS = 500
/** DuckDB lists a write only after it, so a reader may see the new bytes a little earlier. */
const LISTED_WITHIN_MS = 2_000

const FREE_ATTEMPTS = 3
const HOLD_MS = 1_000
/** The time between two holds of one capture. A long checkpoint must not keep writes out. */
const UNHELD_MS = 3_000
const RETRY_MS = 5
const ATTEMPTS_MS_MAX = 10_000

export class DatabaseCapture implements Capture {
  readonly #deps: CaptureDeps
  readonly #logName: string
  /** The changed blocks of recent states, by hash. */
  readonly #cache = createCache<Buffer>(CACHED_BLOCKS)
  #realPath = ''
  #taken: Taken | null = null
  /** The hash of each block as it was read last, also in an attempt that failed. */
  #hashes: string[] = []
  /** DuckDB's numbers of the blocks with a wrong checksum, by the index of their hash. */
  readonly #unsound = new Map<number, readonly number[]>()
  /** The damage that the last attempt found. A block being written looks damaged only once. */
  #damage: string | null = null
  #hashedInode: bigint | null = null
  #hashedBytes = 0
  /** Blocks that were written since they were read. */
  #stale: Set<number> | 'all' = 'all'
  /** Blocks to read again, although the engine has not listed them. */
  readonly #suspects = new Set<number>()
  /** Blocks that have changed without a listed write, each with the time when that was found. */
  readonly #unlisted = new Map<number, number>()
  /** Blocks read while the log refers to blocks. Only the next checkpoint may cut them off. */
  readonly #maybeLogged = new Set<number>()
  /** The engine's last answer; null if it was closed. */
  #listed: WrittenSince | null = null
  /**
   * While the file has this stat, the hashes hold without a list. A write within the same tick of
   * the file system's clock matters only once a header or a commit refers to it, which clears this.
   */
  #unwrittenStat: string | null = null
  /** New writes wait until then, or until the capture has ended. */
  #holdUntilMs = -Infinity
  #nextHoldMs = -Infinity
  #wantsCheckpoint = false
  /** The earliest time of the next checkpoint; Infinity while a checkpoint runs. */
  #nextCheckpointMs = -Infinity
  #watch: Timer | null = null

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    this.#logName = logNameOf(deps.layout)
    deps.signal.addEventListener('abort', () => this.#watch?.cancel())
  }

  async take(suspects: readonly BlockPlace[]): Promise<Captured> {
    const { database, path, layout } = this.#deps
    this.#watch?.cancel()
    for (const { file, index } of suspects) {
      if (file === layout.root) this.#suspects.add(index)
      else if (this.#taken !== null) this.#taken = { ...this.#taken, logId: null }
    }
    try {
      const fileStats = this.#fileStats()
      const { inode, head, file, log } = await this.#takeValid()
      this.#watchFor(fileStats)
      const files = new Map([[layout.root, file]])
      if (log !== null) files.set(this.#logName, log)
      return { files, origin: originOf(inode, head, log?.size ?? 0) }
    } catch (error) {
      if (error instanceof MeshError) throw error
      throw new SourceFault(
        `${path}, the source of ${database}, cannot be read: ${errorMessage(error)}`,
        'Put it back, or mount its disk. Followers keep their data meanwhile.',
        error,
      )
    } finally {
      const isHolding = this.#holdUntilMs > this.#deps.clock.nowMs()
      this.#holdUntilMs = this.#nextHoldMs = -Infinity
      if (isHolding) await this.#list()
    }
  }

  cached(hash: string): Uint8Array | null {
    return this.#cache.get(hash) ?? null
  }

  async read(file: string, range: ByteRange): Promise<Uint8Array | null> {
    const path = file === this.#logName ? `${this.#realPath}.wal` : this.#realPath
    const bytes = await withOpen(path, (open) => readRange(open, range)).catch(ignoreMissing)
    return bytes?.length === range.length ? bytes : null
  }

  async #takeValid(): Promise<Taken> {
    const { database, path, clock, signal } = this.#deps
    let untilMs = Infinity
    for (let attempt = 1; ; attempt++) {
      this.#realPath = realpathSync.native(path)
      if (attempt > FREE_ATTEMPTS && clock.nowMs() >= this.#nextHoldMs) {
        this.#holdUntilMs = clock.nowMs() + HOLD_MS
        this.#nextHoldMs = this.#holdUntilMs + UNHELD_MS
        await this.#list()
      }
      const outcome = await withOpen(this.#realPath, (file) => this.#attempt(file))
      if (typeof outcome === 'object') {
        this.#taken = outcome
        await this.#keepReplayShort(outcome.commits)
        return outcome
      }
      // The time ends here, so that a long wait for a checkpoint is followed by an attempt.
      if (clock.nowMs() >= untilMs) break
      if (attempt === FREE_ATTEMPTS) untilMs = clock.nowMs() + ATTEMPTS_MS_MAX
      // This also waits for a checkpoint that the engine has begun, and recovers after a kill.
      if (outcome === 'schema' || (outcome !== 'changed' && attempt > FREE_ATTEMPTS))
        await this.#checkpointFor(outcome)
      await pause(clock, RETRY_MS * attempt, signal)
      signal.throwIfAborted()
    }
    throw new NoStateError(
      `the file of ${database} is being rewritten, and no whole state of it could be read yet`,
      'Wait: the copy goes on by itself once the checkpoint has ended.',
    )
  }

  async #attempt(file: OpenFile): Promise<Taken | 'changed' | NonNullable<Commits['obstacle']>> {
    const head = await readRecent(file, HEAD)
    this.#checkHead(head)
    const log = openIfThere(`${this.#realPath}.wal`)
    try {
      const { ino: inode } = fstatSync(file.fd, { bigint: true })
      if (inode !== this.#hashedInode) this.#stale = 'all'
      this.#hashedInode = inode
      const logStats = log && fstatSync(log.fd, { bigint: true })
      const logId = logStats === undefined ? null : `${logStats.ino} ${logStats.birthtimeNs}`
      const logSize = Number(logStats?.size ?? 0)
      const last =
        this.#taken?.inode === inode && this.#taken.head.equals(head) ? this.#taken : null
      const known = last?.logId === logId && last.commits.size <= logSize ? last : null
      const before = known?.commits ?? NO_COMMITS
      const commits = log === undefined ? before : await readCommits(log, logSize, before)
      if (last === null || commits.withBlocks > before.withBlocks) this.#unwrittenStat = null
      if (commits.obstacle === 'schema' && (await this.#isCheckpointed(file, head)))
        return 'changed'
      if (commits.obstacle !== null) return commits.obstacle

      const fileStat = statOf(this.#realPath)
      const hasStale = this.#stale === 'all' || this.#stale.size + this.#suspects.size > 0
      const isListed =
        hasStale || this.#unwrittenStat !== fileStat || last?.file.hashes !== this.#hashes
      const entry =
        last !== null && !isListed ? last.file : await this.#hashFile(file, head, fileStat, commits)
      if (entry === null) return 'changed'
      const damage = isListed ? await this.#findDamage(file, head) : null
      let logEntry = known?.log ?? null
      if (log !== undefined && commits.size > before.size) {
        logEntry = await this.#hashLog(log, commits.size, logEntry)
        if (logEntry === null) return 'damage'
        // A follower must not get a commit that a power cut can take from the source.
        await promisify(fdatasync)(log.fd)
      }

      // The order matters: the announcement disappears only after the header is written.
      if (isListed && (await this.#isCheckpointing(commits))) return 'changed'
      if (!head.equals(await readRecent(file, HEAD))) return 'changed'
      if (statSync(this.#deps.path, { bigint: true }).ino !== inode) return 'changed'
      const isConfirmed = damage === this.#damage
      this.#damage = damage
      if (damage !== null && isConfirmed) throw this.#damageError(damage)
      if (damage !== null) return 'changed'
      return { inode, head, logId, commits, file: entry, log: logEntry }
    } finally {
      if (log !== undefined) closeSync(log.fd)
    }
  }

  /** Returns null if the file has changed in ways that are unknown. */
  async #hashFile(
    file: OpenFile,
    head: Buffer,
    fileStat: string,
    commits: Commits,
  ): Promise<FileEntry | null> {
    const { layout, signal } = this.#deps
    await this.#list()
    const { size } = fstatSync(file.fd)
    const count = blockCount(layout, layout.root, size)
    const [stale, old] = [this.#stale, this.#hashes]
    const hashes = [this.#keep(head), ...old.slice(1, count)]
    // The length of the last block changes with that of the file.
    const indexes = Array.from({ length: count - 1 }, (_, index) => index + 1).filter(
      (index) =>
        stale === 'all' ||
        stale.has(index) ||
        this.#suspects.has(index) ||
        index >= hashes.length - 1,
    )
    const rangeOf = (index: number): ByteRange => blockRange(layout, layout.root, size, index)
    const checkpoint = checkpointOf(head)
    await forEachBlock(file, indexes, rangeOf, (index, bytes) => {
      signal.throwIfAborted()
      const hash = (hashes[index] = hashOf(bytes))
      const unsound = checkpoint === null ? [] : unsoundIn(checkpoint, rangeOf(index).offset, bytes)
      if (unsound.length > 0) this.#unsound.set(index, unsound)
      else this.#unsound.delete(index)
      const isInFlux = stale === 'all' ? hash !== old[index] : stale.has(index)
      if (old.length > 0 && isInFlux) this.#cache.set(hash, Buffer.from(bytes))
    })
    // With smaller blocks than ours, the last one also changes when the file grows or shrinks.
    const lastFull = blockAt(layout, layout.root, Math.min(size, this.#hashedBytes)) - 1
    if (hashes[0] !== old[0]) this.#maybeLogged.clear()
    // Without a list, only a wrong checksum shows that a change was not the engine's.
    const isUnlisted = (index: number): boolean =>
      stale === 'all' ? this.#maybeLogged.has(index) && this.#unsound.has(index) : !stale.has(index)
    const unlisted = indexes.filter(
      (index) => isUnlisted(index) && index <= lastFull && hashes[index] !== old[index],
    )
    this.#suspects.clear()

    const isLogged = commits.withBlocks > 0
    const matters = async (index: number): Promise<boolean> =>
      this.#maybeLogged.has(index) ||
      (checkpoint !== null && (await mayHoldData(file, checkpoint, rangeOf(index), isLogged)))
    for (const index of unlisted) {
      if (!(await matters(index))) continue
      // The state keeps the sound hash, so that no follower takes the new bytes.
      hashes[index] = old[index] as string
      this.#suspects.add(index)
      if (!this.#unlisted.has(index)) this.#unlisted.set(index, this.#deps.clock.nowMs())
    }
    if (isLogged) for (const index of indexes) this.#maybeLogged.add(index)
    for (const index of this.#unlisted.keys())
      if (!this.#suspects.has(index)) this.#unlisted.delete(index)
    this.#hashes = hashes
    this.#hashedBytes = size
    this.#stale = new Set()
    this.#unwrittenStat = fileStat
    return this.#listed !== null || statOf(this.#realPath) === fileStat ? { size, hashes } : null
  }

  /** Names a damaged part of the file, which the next attempt reads again. */
  async #findDamage(file: OpenFile, head: Buffer): Promise<string | null> {
    const checkpoint = checkpointOf(head)
    if (checkpoint === null) {
      this.#stale = 'all'
      return 'a header'
    }
    for (const index of this.#unsound.keys())
      if (index >= this.#hashes.length) this.#unsound.delete(index)
    const block = await findDamaged(file, checkpoint, [...this.#unsound.values()].flat())
    const isOverdue = (atMs: number): boolean => this.#deps.clock.nowMs() - atMs >= LISTED_WITHIN_MS
    if (block === null) return [...this.#unlisted.values()].some(isOverdue) ? 'a block' : null
    for (const index of this.#unsound.keys()) this.#markStale(index)
    return `block ${block}`
  }

  #damageError(damage: string): SourceFault {
    const { database, path } = this.#deps
    return new SourceFault(
      `${path}, the source of ${database}, is damaged: ${damage} is cut off, has a wrong checksum, or was not written by its engine`,
      'Check its disk. Followers keep their sound data: let one take over, or restore a backup.',
    )
  }

  /** Returns null if commits have changed that were read before. */
  async #hashLog(log: OpenFile, size: number, old: FileEntry | null): Promise<FileEntry | null> {
    const { layout } = this.#deps
    const hashes = old?.hashes.slice(0, blockAt(layout, this.#logName, old.size)) ?? []
    while (hashes.length < blockCount(layout, this.#logName, size)) {
      const range = blockRange(layout, this.#logName, size, hashes.length)
      const bytes = await readRecent(log, range)
      const before = old?.hashes[hashes.length]
      const oldBytes = (old?.size ?? 0) - range.offset
      if (before !== undefined && hashOf(bytes.subarray(0, oldBytes)) !== before) return null
      hashes.push(this.#keep(bytes))
    }
    return { size, hashes }
  }

  #keep(bytes: Buffer): string {
    const hash = hashOf(bytes)
    this.#cache.set(hash, bytes)
    return hash
  }

  /** Whether a checkpoint may have begun, and so rewritten a block while it was read. */
  async #isCheckpointing(commits: Commits): Promise<boolean> {
    const later = await withOpen(`${this.#realPath}.wal`, (log) =>
      readCommits(log, fstatSync(log.fd).size, commits),
    ).catch(ignoreMissing)
    return (later?.obstacle ?? null) !== null
  }

  /**
   * Whether a checkpoint has ended since `head` was read. It first waits for a change of the schema
   * that is committing, which may be in the log for a moment before its own checkpoint.
   */
  async #isCheckpointed(file: OpenFile, head: Buffer): Promise<boolean> {
    await this.#list()
    return !head.equals(await readRecent(file, HEAD))
  }

  /** Learns which blocks the engine has written, and passes on how long writes are held. */
  async #list(): Promise<void> {
    const { layout, engine, clock } = this.#deps
    const before = this.#listed
    const holdMs = Math.max(0, this.#holdUntilMs - clock.nowMs())
    const listed = (await engine()?.writtenBlocks(holdMs)) ?? null
    this.#listed = listed
    if (listed === null || listed.session !== before?.session) {
      if (this.#unwrittenStat !== statOf(this.#realPath)) this.#stale = 'all'
    } else if (listed.ranges === null || listed.turn !== before.turn + 1) this.#stale = 'all'
    for (const { offset, length } of listed?.ranges ?? []) {
      const last = blockAt(layout, layout.root, offset + length - 1)
      for (let index = blockAt(layout, layout.root, offset); index <= last; index++)
        if (index > 0) this.#markStale(index)
    }
  }

  #markStale(index: number): void {
    if (this.#stale !== 'all') this.#stale.add(index)
  }

  /** @throws MeshError ERR_FOLLOW */
  async #checkpointFor(obstacle: NonNullable<Commits['obstacle']>): Promise<void> {
    const { database, engine, log } = this.#deps
    if (obstacle === 'damage') {
      // An engine that is closed no longer has the rows, and cannot open such a log.
      const [outcome] = await Promise.allSettled([engine()?.checkpoint()])
      if (outcome.status === 'rejected' || outcome.value !== true)
        throw this.#damageError('its log')
      log.warn(
        { database },
        `The log of ${database} was damaged, and a checkpoint has replaced it. Check the disk.`,
      )
      return
    }
    if ((await engine()?.checkpoint()) === true || obstacle === 'checkpoint') return
    throw new PreventedCheckpoint(database)
  }

  /** Begins a checkpoint if followers would replay too much. The next state has its blocks. */
  async #keepReplayShort({ count, size }: Commits): Promise<void> {
    const { clock, shortenLog, onChange } = this.#deps
    const isLong = count >= REPLAY.commits || size >= REPLAY.bytes
    const isDue = this.#wantsCheckpoint || (isLong && clock.nowMs() >= this.#nextCheckpointMs)
    this.#wantsCheckpoint = false
    if (!isDue || size === 0 || this.#nextCheckpointMs === Infinity) return
    // An engine that was opened since the last list begins its own now.
    await this.#list()
    if (this.#listed === null) return
    this.#nextCheckpointMs = Infinity
    const sinceMs = clock.nowMs()
    background(
      shortenLog().finally(() => {
        const spacingMs = CHECKPOINT_SPACING * (clock.nowMs() - sinceMs)
        this.#nextCheckpointMs = clock.nowMs() + Math.min(spacingMs, CHECKPOINT_SPACING_MS_MAX)
        onChange()
      }),
    )
  }

  /** Reports changes that no client's write has caused, once. */
  #watchFor(fileStats: string, sinceMs = this.#deps.clock.nowMs()): void {
    const { clock, signal, onChange } = this.#deps
    if (signal.aborted) return
    this.#watch = clock.setTimer(WATCH_MS, () => {
      const restMs = clock.nowMs() - sinceMs
      if (restMs >= FORGET_MS) this.#cache.clear()
      if (this.#fileStats() !== fileStats || this.#unlisted.size > 0) return onChange()
      if (restMs < REST_MS || this.#taken?.log === null) return this.#watchFor(fileStats, sinceMs)
      this.#wantsCheckpoint = true
      onChange()
    })
  }

  #fileStats(): string {
    return `${statOf(this.#deps.path)} ${statOf(`${this.#realPath}.wal`)}`
  }

  /** @throws MeshError ERR_FOLLOW */
  #checkHead(head: Buffer): void {
    const { database, path } = this.#deps
    if (head.length < HEAD.length || head.toString('latin1', 8, 12) !== 'DUCK')
      throw new SourceFault(
        `${path}, the source of ${database}, is no longer a DuckDB file`,
        'Put the file back. Followers keep their data meanwhile.',
      )
    if ((head.readUInt8(ENCRYPTED_AT) & 1) === 1)
      throw followError(
        `${database} cannot be followed: ${path} is encrypted, and nodes have no key to read it`,
        'Copy its tables into a file without encryption (COPY FROM DATABASE), and serve that.',
      )
  }
}

/** Differs after a change of the file, except within one tick of the file system's clock. */
function statOf(path: string): string {
  try {
    const stats = statSync(path, { bigint: true, throwIfNoEntry: false })
    return `${stats?.ino} ${stats?.size} ${stats?.mtimeNs} ${stats?.ctimeNs}`
  } catch (error) {
    return errorMessage(error)
  }
}
