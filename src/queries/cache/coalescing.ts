/**
 * Lets identical reads share one execution. The first read runs, and those that arrive meanwhile
 * read the same result. The caller's key (core/result-key.ts) decides which reads are
 * identical: callers that may not see the same data must not have the same key.
 *
 * No read joins an execution that started before a write it may know of: `handleWrite` closes the
 * executions on that database to new readers.
 */
import { type Priority, PRIORITIES } from '../../base/core/priority.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import {
  type CoalescingCounters,
  type CoalescingLimits,
  isOfStarter,
  SharedRun,
} from './coalescing-run.ts'
import { Reader, type Start } from './reader.ts'

export const COALESCING_LIMITS: CoalescingLimits = {
  /** Bytes of one result held for slow and new readers, plus at most one batch. */
  bufferBytesMax: 1 << 20,
  /** Bytes held of all shared results together. */
  bufferTotalBytesMax: 64 << 20,
  /** Total time that one execution waits for slow readers before it cuts them off. */
  stallMs: 10_000,
  /** Readers of one execution. The next reader starts another execution. */
  readersMax: 1_024,
}

export interface CoalescedRead {
  readonly key: string
  readonly database: string
  readonly priority: Priority
  /** Cancels this read. Other reads of the execution go on. */
  readonly signal: AbortSignal
  /** Runs the query. The given signal outlives the caller's as long as others read the result. */
  readonly start: Start
}

export interface CoalescedResult extends EngineResult {
  /** True if the result comes from another caller's execution. */
  readonly isShared: boolean
}

interface Running {
  readonly run: SharedRun
  readonly database: string
  readonly rank: number
}

export class QueryCoalescer {
  readonly #limits: CoalescingLimits
  readonly #clock: Clock
  /** Executions that new reads can join, by key. */
  readonly #joinable = new Map<string, Running>()
  readonly #counters: CoalescingCounters = {
    led: 0,
    joined: 0,
    detached: 0,
    retriedAlone: 0,
    cut: 0,
  }
  readonly #held = { bytes: 0 }

  constructor(clock: Clock, limits: Partial<CoalescingLimits> = {}) {
    this.#limits = { ...COALESCING_LIMITS, ...limits }
    this.#clock = clock
  }

  get heldBytes(): number {
    return this.#held.bytes
  }

  /** Number of executions that new reads can join. */
  get size(): number {
    return this.#joinable.size
  }

  get counters(): Readonly<CoalescingCounters> {
    return { ...this.#counters }
  }

  /**
   * @throws MeshError what `start` throws; the reason of the signal; from the batches
   * ERR_QUERY_BROKEN for a reader that fell too far behind the others
   */
  async run(read: CoalescedRead): Promise<CoalescedResult> {
    const { key, priority, signal, start } = read
    signal.throwIfAborted()
    const running = this.#joinable.get(key)
    const isShared = running !== undefined && this.isJoinable(key, priority)
    this.#counters[isShared ? 'joined' : 'led']++
    if (!isShared) running?.run.close()
    const run = isShared ? running.run : this.#create(read)
    const reader = new Reader(run, signal, start)
    try {
      const { format, header, warnings } = await run.join(reader, start)
      return { format, header, warnings, batches: reader, isShared }
    } catch (error) {
      if (!isShared || signal.aborted || !isOfStarter(error)) throw error
      this.#counters.retriedAlone++
      return { ...(await start(signal)), isShared: false }
    }
  }

  /** Whether a read with this key and priority could join a running execution. */
  isJoinable(key: string, priority: Priority): boolean {
    const running = this.#joinable.get(key)
    if (running === undefined) return false
    const { run, rank } = running
    // An execution that still waits in the queue of a lower priority would delay this read.
    const isInTime = run.isOpened || rank <= PRIORITIES.indexOf(priority)
    return run.readers < this.#limits.readersMax && isInTime
  }

  /** Call it when a write to the database has ended, or its data has changed in another way. */
  handleWrite(database: string): void {
    for (const running of [...this.#joinable.values()])
      if (running.database === database) running.run.close()
  }

  #create({ key, database, priority }: CoalescedRead): SharedRun {
    const run: SharedRun = new SharedRun({
      clock: this.#clock,
      limits: this.#limits,
      held: this.#held,
      counters: this.#counters,
      onClosed: () => {
        if (this.#joinable.get(key)?.run === run) this.#joinable.delete(key)
      },
    })
    this.#joinable.set(key, { run, database, rank: PRIORITIES.indexOf(priority) })
    return run
  }
}
