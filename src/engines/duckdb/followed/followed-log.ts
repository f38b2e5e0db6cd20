/**
 * The growing log of a followed DuckDB file, in a form that is cheap to replay. Most of a replay's
 * cost is for each commit, so neighbouring commits that only insert are joined. Their rows keep
 * their order, and with it the row ids that later entries refer to.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs'
import {
  ENTRY_TYPE,
  FRAME_HEAD_BYTES,
  FRAMED_START,
  headerBytesOf,
  ROW_ENTRY_TYPES,
  TYPE_AT,
} from '../file/log-file.ts'
import { loggedTable } from '../file/logged-table.ts'

/** A longer log is not held in memory. Its replay costs more than a new instance. */
const LOG_BYTES_MAX = 8 * 2 ** 20
/** Each has up to 2,048 rows. DuckDB stores a commit differently once it fills a row group. */
const JOINED_INSERTS_MAX = 50

export class FollowedLog {
  readonly #path: string
  /** The entries of each commit, then its end unless the next commit is joined to it. */
  readonly #parts: Buffer[] = []
  /** The log offset of each table's last mention. */
  readonly #namedAtBytes = new Map<string, number>()
  /** The inserts of the last joined commit; Infinity if nothing may be joined to it. */
  #inserts = Infinity
  #bytes = 0

  constructor(path: string) {
    this.#path = path
  }

  /** The end of the last whole commit that was read. */
  get bytes(): number {
    return this.#bytes
  }

  hasChanged(table: string, sinceBytes: number): boolean {
    return (this.#namedAtBytes.get(table) ?? 0) > sinceBytes
  }

  joined(): Buffer {
    return Buffer.concat(this.#parts)
  }

  /** Reads new commits. Returns false unless the log is short and changes only known tables. */
  readOn(): boolean {
    const size = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0
    if (size === this.#bytes) return true
    if (size < this.#bytes || size > LOG_BYTES_MAX) return false
    const end = Buffer.allocUnsafe(size - this.#bytes)
    const file = openSync(this.#path, 'r')
    try {
      return readSync(file, end, 0, end.length, this.#bytes) === end.length && this.#add(end)
    } finally {
      closeSync(file)
    }
  }

  /** Leaves out a last commit that is still being appended. */
  #add(end: Buffer): boolean {
    const offset = this.#bytes
    if (offset === 0 && !end.subarray(0, FRAMED_START.length).equals(FRAMED_START)) return false
    let inserts = 0
    for (let at = offset === 0 ? headerBytesOf(end) : 0; at + TYPE_AT < end.length;) {
      const next = at + FRAME_HEAD_BYTES + Number(end.readBigUInt64LE(at))
      if (next > end.length) break
      const type = end.readUInt8(at + TYPE_AT)
      if (type === ENTRY_TYPE.commit) {
        this.#addCommit(end.subarray(this.#bytes - offset, at), end.subarray(at, next), inserts)
        inserts = 0
      } else if (type === ENTRY_TYPE.table) {
        const table = loggedTable(end.subarray(at + FRAME_HEAD_BYTES, next))
        if (table === null) return false
        this.#namedAtBytes.set(table, offset + next)
      } else if (type === ENTRY_TYPE.insert) inserts++
      else if (!ROW_ENTRY_TYPES.has(type) && type !== ENTRY_TYPE.blocks) return false
      else if (type !== ENTRY_TYPE.sequence) inserts = Infinity
      at = next
    }
    return true
  }

  /** @param inserts Infinity for a commit that changes rows in any other way */
  #addCommit(entries: Buffer, commitEnd: Buffer, inserts: number): void {
    const isJoined = this.#inserts + inserts <= JOINED_INSERTS_MAX
    if (isJoined) this.#parts.pop()
    this.#parts.push(entries, commitEnd)
    this.#inserts = isJoined ? this.#inserts + inserts : inserts
    this.#bytes += entries.length + commitEnd.length
  }
}
