/**
 * Tells from the log of a DuckDB file which tables have changed since a state. A follower asks this
 * for a read that would otherwise wait for the next state.
 */
import { closeSync, fstatSync, realpathSync } from 'node:fs'
import { Semaphore } from '../../../base/semaphore.ts'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import { hashOf, type OpenFile, openIfThere, readRecent, withOpen } from '../hashes.ts'
import type { TablesQuestion } from '../types.ts'
import { type Commits, NO_COMMITS, readCommits } from './committed-log.ts'

const HEAD = { offset: 0, length: DUCKDB_HEAD_BYTES } as const
/** Each follower has one question open at most. */
const WAITING_MAX = 1_024

/** The part of one log that has been read. */
interface ReadLog {
  readonly since: TablesQuestion
  commits: Commits
  /** The log offset of each table's last mention. The key null stands for an unreadable name. */
  readonly namedAtBytes: Map<string | null, number>
}

export class ChangedTables {
  readonly #path: string
  readonly #isWriting: () => boolean
  readonly #turns = new Semaphore({ slots: 1, waitingMax: WAITING_MAX })
  #read: ReadLog | null = null

  constructor({ path, isWriting }: { readonly path: string; readonly isWriting: () => boolean }) {
    this.#path = path
    this.#isWriting = isWriting
  }

  /**
   * Covers all that was committed before the call. Returns null if more than the rows of known
   * tables may have changed, as after a change of the schema or a checkpoint.
   */
  since(state: TablesQuestion): Promise<readonly string[] | null> {
    return this.#turns.run(async () => {
      const path = realpathSync.native(this.#path)
      const log = openIfThere(`${path}.wal`)
      try {
        const size = log === undefined ? 0 : fstatSync(log.fd).size
        // A large commit may be written as a checkpoint, and without a log nothing announces that.
        if (size < state.logBytes || (size === 0 && this.#isWriting())) return null
        const tables = log === undefined ? [] : await this.#readLog(log, size, state)
        // The order matters: a checkpoint is announced in the log until it has written a header.
        const head = hashOf(await withOpen(path, (file) => readRecent(file, HEAD)))
        return head === state.head ? tables : null
      } finally {
        if (log !== undefined) closeSync(log.fd)
      }
    })
  }

  async #readLog(log: OpenFile, size: number, since: TablesQuestion): Promise<string[] | null> {
    const { logBytes } = since
    if (this.#read === null || !covers(this.#read, since))
      this.#read = { since, commits: { ...NO_COMMITS, size: logBytes }, namedAtBytes: new Map() }
    const { commits, namedAtBytes } = this.#read
    this.#read.commits = await readCommits(log, size, commits, (table, atBytes) => {
      namedAtBytes.set(table, atBytes)
    })
    if (this.#read.commits.obstacle !== null) return null
    const tables = [...namedAtBytes].flatMap(([table, atBytes]) =>
      atBytes > logBytes ? [table] : [],
    )
    return tables.every((table) => table !== null) ? tables : null
  }
}

function covers({ since, commits }: ReadLog, { run, head, logBytes }: TablesQuestion): boolean {
  const isSameLog = since.run === run && since.head === head
  return isSameLog && since.logBytes <= logBytes && logBytes <= commits.size
}
