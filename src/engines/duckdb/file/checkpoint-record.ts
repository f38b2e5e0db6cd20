/**
 * Tells the checkpoints of a primary's own engine from those of another program, across restarts.
 * The file cannot: an older copy that DuckDB has edited counts on, and may even get equal headers.
 *
 * So the engine keeps a record in the data folder. It announces each checkpoint there, and then
 * notes the result. A file must have the noted checkpoint, or the announced one after it.
 */
import { hash } from 'node:crypto'
import { closeSync, constants, existsSync, fdatasync, openSync } from 'node:fs'
import { readFileSync, readSync, writeSync } from 'node:fs'
import { promisify } from 'node:util'
import { parseFields } from '../../../base/json-fields.ts'
import type { Log } from '../../../base/log.ts'
import { checkpointOf, FreeList, HEAD_BYTES, offsetOfBlock, WORD_BYTES } from './file-format.ts'

/** The record is overwritten in place. One sector is written whole, also on a full disk. */
const RECORD_BYTES = 512
const BLOCKS_SAMPLED = 64

interface Recorded {
  readonly number: number
  /** The hash of the checkpoint's header. */
  readonly header: string
  /** The hash of the checksums of some blocks in use, which only a checkpoint changes. */
  readonly blocks: string
  /** The number of checkpoints that the engine may have made since. */
  readonly announced: number
}

interface Found extends Omit<Recorded, 'announced'> {
  readonly previousHeader: string
}

export interface CheckpointRecordDeps {
  readonly database: string
  /** The open database file. */
  readonly descriptor: number
  readonly log: Log
}

/** The engine's side. A record that cannot be written fails no statement, and is tried again. */
export class CheckpointRecord {
  readonly #deps: CheckpointRecordDeps
  #path: string | null = null
  #last: Found | null = null
  #head: Buffer = Buffer.alloc(0)
  #announced = 0
  #hasFailed = false

  constructor(deps: CheckpointRecordDeps) {
    this.#deps = deps
  }

  get isKept(): boolean {
    return this.#path !== null
  }

  /** Records the file as it is now, and its later checkpoints. Null ends that. */
  async keepAt(path: string | null): Promise<void> {
    this.#path = path
    await this.#save()
  }

  /** Runs work that makes at most `count` checkpoints. */
  async announce<T>(work: () => Promise<T>, count = 1): Promise<T> {
    this.#announced += count
    try {
      await this.#save()
      return await work()
    } finally {
      this.#announced -= count
      await this.#save()
    }
  }

  /** Repeats a failed save, and records a checkpoint that a statement has hidden in a macro. */
  async catchUp(): Promise<void> {
    if (this.#path === null || this.#announced > 0) return
    if (this.#hasFailed || this.#hasNextCheckpoint()) await this.#save()
  }

  #hasNextCheckpoint(): boolean {
    const { descriptor } = this.#deps
    try {
      if (readAt(descriptor, 0, HEAD_BYTES).equals(this.#head)) return false
      return readCheckpoint(descriptor)?.previousHeader === this.#last?.header
    } catch {
      // The node reports a file that cannot be read.
      return false
    }
  }

  async #save(): Promise<void> {
    const { database, descriptor, log } = this.#deps
    const path = this.#path
    if (path === null) return
    try {
      this.#head = readAt(descriptor, 0, HEAD_BYTES)
      this.#last = readCheckpoint(descriptor) ?? this.#last
      if (this.#last === null) return
      const { number, header, blocks } = this.#last
      await writeRecord(path, { number, header, blocks, announced: this.#announced })
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed)
        log.warn({ database, err: error }, `Could not record a checkpoint in ${path}.`)
      this.#hasFailed = true
    }
  }
}

/**
 * Whether a file has a checkpoint that the engine has not made. The engine may run meanwhile.
 * Returns false without a record, and for damaged headers. @throws the file system's error
 */
export function hasForeignCheckpoint(descriptor: number, recordPath: string): boolean {
  const before = readRecord(recordPath)
  const found = before.length === 0 ? null : readCheckpoint(descriptor)
  if (found === null || isCovered(found, parseRecord(before))) return false
  // Only an engine that has checked the file changes the record.
  return before.equals(readRecord(recordPath))
}

/** The highest number of a checkpoint that the engine may have made; null without a record. */
export function lastRecordedCheckpoint(recordPath: string): number | null {
  const recorded = parseRecord(readRecord(recordPath))
  return recorded && recorded.number + recorded.announced
}

function isCovered(found: Found, recorded: Recorded | null): boolean {
  if (recorded === null) return false
  const { number, header, blocks, announced } = recorded
  const made = found.number - number
  if (made < 0 || made > announced) return false
  // A checkpoint rewrites blocks of metadata before its header.
  if (made === 0) return found.header === header && (announced > 0 || found.blocks === blocks)
  return made > 1 || found.previousHeader === header
}

/** Returns null if a header is damaged. */
function readCheckpoint(descriptor: number): Found | null {
  const checkpoint = checkpointOf(readAt(descriptor, 0, HEAD_BYTES))
  if (checkpoint === null) return null
  const { number, blockCount, catalogBlock, header, previousHeader } = checkpoint
  const sampled = new Set(catalogBlock < blockCount ? [catalogBlock] : [])
  const step = Math.ceil(blockCount / BLOCKS_SAMPLED)
  for (let block = blockCount - 1; block >= 0; block -= step) sampled.add(block)
  const free = new FreeList(checkpoint)
  for (let page = free.nextPage; page !== null && page.block < blockCount; page = free.nextPage)
    for (const block of free.parse(readAt(descriptor, page.offset, page.length)))
      sampled.delete(block)
  const checksums = [...sampled].map((block) =>
    readAt(descriptor, offsetOfBlock(checkpoint, block), WORD_BYTES),
  )
  return {
    number,
    header: hash('sha256', header),
    previousHeader: hash('sha256', previousHeader),
    blocks: hash('sha256', Buffer.concat(checksums)),
  }
}

/** Bytes beyond the end of the file are zero. */
function readAt(descriptor: number, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  readSync(descriptor, bytes, 0, length, offset)
  return bytes
}

/** Returns no bytes without a record, as after a kill during its creation. */
function readRecord(path: string): Buffer {
  return existsSync(path) ? readFileSync(path) : Buffer.alloc(0)
}

function parseRecord(bytes: Buffer): Recorded | null {
  const { number, header, blocks, announced } = parseFields(bytes)
  if (typeof number !== 'number' || typeof announced !== 'number') return null
  if (typeof header !== 'string' || typeof blocks !== 'string') return null
  return { number, header, blocks, announced }
}

/** Writes before it returns, so that overlapping calls keep their order. */
async function writeRecord(path: string, recorded: Recorded): Promise<void> {
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o600)
  try {
    writeSync(file, JSON.stringify(recorded).padEnd(RECORD_BYTES), 0)
    await promisify(fdatasync)(file)
  } finally {
    closeSync(file)
  }
}
