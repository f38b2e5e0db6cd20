/**
 * Tells from the log of a DuckDB file which tables have changed since a state. A follower asks this
 * for a read that would otherwise wait for the next state.
 */
import { closeSync, fstatSync, realpathSync } from 'node:fs'
import { Semaphore } from '../../../base/semaphore.ts'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import { hashOf, type OpenFile, openIfThere, readRecent, withOpen } from '../hashes.ts'
import type { TablesQuestion } from '../types.ts'
import { type Commits, NO_COMMITS, readCommits } from './committed-log.ts'

const HEAD = { offset: 0, length: DUCKDB_HEAD_BYTES } as const
/** Each follower has one question open at most. */
const WAITING_MAX = 1_024
/** The longest wait of a question for a checkpoint: half of the follower's timeout. */
const CHECKPOINT_WAIT_MS = 1_000

export interface ChangedTablesDeps {
  readonly path: string
  readonly isWriting: () => boolean
  readonly clock: Clock
}

/** The part of one log that has been read. */
interface ReadLog {
  readonly since: TablesQuestion
  commits: Commits
  /** The log offset of each table's last mention. The key null stands for an unreadable name. */
  readonly namedAtBytes: Map<string | null, number>
}

export class ChangedTables {
  readonly #deps: ChangedTablesDeps
  readonly #turns = new Semaphore({ slots: 1, waitingMax: WAITING_MAX })
  #read: ReadLog | null = null
  /** A log that was read to its end, and the header of the checkpoint that has replaced it. */
  #replaced: { readonly read: ReadLog; readonly byHead: string } | null = null
  #checkpointing: Promise<unknown> | null = null
  #writes = 0

  constructor(deps: ChangedTablesDeps) {
    this.#deps = deps
  }

  /**
   * Covers all that was committed before the call. Returns null if more than the rows of known
   * tables may have changed, as after a change of the schema, or a checkpoint outside `across`.
   */
  async since(state: TablesQuestion): Promise<readonly string[] | null> {
    if (this.#checkpointing !== null)
      await waitAtMost(this.#deps.clock, CHECKPOINT_WAIT_MS, this.#checkpointing)
    const replaced = this.#replaced
    if (replaced === null || !covers(replaced.read, state)) return await this.#inLog(state)
    const before = namedAfter(replaced.read, state.logBytes)
    const after = await this.#inLog({ run: state.run, head: replaced.byHead, logBytes: 0 })
    return before && after && [...new Set([...before, ...after])]
  }

  /** Call it when a write has ended. */
  handleWrite(): void {
    this.#writes++
  }

  /** Runs a checkpoint. If no write runs beside it, it holds no more than its log has named. */
  across(checkpoint: () => Promise<void>): Promise<void> {
    const done = this.#replaceLog(checkpoint).finally(() => {
      this.#checkpointing = null
    })
    this.#checkpointing = Promise.allSettled([done])
    return done
  }

  /** Leaves errors of the disk to the next capture, which meets and reports them. */
  async #replaceLog(checkpoint: () => Promise<void>): Promise<void> {
    const { path, isWriting } = this.#deps
    const [writes, read] = [this.#writes, this.#read]
    const tables = read && (await this.#inLog(read.since).catch(() => null))
    const isWhole = read !== null && tables !== null && read === this.#read
    await checkpoint()
    const byHead = await headOf(path).catch(() => null)
    if (!isWhole || isWriting() || writes !== this.#writes) return
    if (byHead !== null && byHead !== read.since.head) this.#replaced = { read, byHead }
  }

  #inLog(state: TablesQuestion): Promise<readonly string[] | null> {
    return this.#turns.run(async () => {
      const path = realpathSync.native(this.#deps.path)
      const log = openIfThere(`${path}.wal`)
      try {
        const size = log === undefined ? 0 : fstatSync(log.fd).size
        // A large commit may be written as a checkpoint, and without a log nothing announces that.
        if (size < state.logBytes || (size === 0 && this.#deps.isWriting())) return null
        const tables = log === undefined ? [] : await this.#readLog(log, size, state)
        // The order matters: a checkpoint is announced in the log until it has written a header.
        return (await headOf(path)) === state.head ? tables : null
      } finally {
        if (log !== undefined) closeSync(log.fd)
      }
    })
  }

  async #readLog(log: OpenFile, size: number, since: TablesQuestion): Promise<string[] | null> {
    const { logBytes } = since
    if (this.#read === null || !covers(this.#read, since))
      this.#read = { since, commits: { ...NO_COMMITS, size: logBytes }, namedAtBytes: new Map() }
    const read = this.#read
    read.commits = await readCommits(log, size, read.commits, (table, atBytes) => {
      read.namedAtBytes.set(table, atBytes)
    })
    return read.commits.obstacle === null ? namedAfter(read, logBytes) : null
  }
}

async function headOf(path: string): Promise<string> {
  return hashOf(await withOpen(path, (file) => readRecent(file, HEAD)))
}

function namedAfter({ namedAtBytes }: ReadLog, logBytes: number): string[] | null {
  const tables = [...namedAtBytes].flatMap(([table, at]) => (at > logBytes ? [table] : []))
  return tables.every((table) => table !== null) ? tables : null
}

function covers({ since, commits }: ReadLog, { run, head, logBytes }: TablesQuestion): boolean {
  const isSameLog = since.run === run && since.head === head
  return isSameLog && since.logBytes <= logBytes && logBytes <= commits.size
}
