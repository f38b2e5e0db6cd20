/**
 * Answers reads without running them: from the result cache, or from the execution of an identical
 * read (coalescing). Both are off by default, and exclude statements that may answer differently
 * each time.
 *
 * All callers outside of transactions see the same data, so they may share results. Writes through
 * this node invalidate the results. So do changes by others, if the engine reports versions of its
 * data.
 */
import { raceSignal } from 'race-signal'
import type { CachedResult, ResultCache } from './core/result-cache.ts'
import { resultKey } from './core/result-key.ts'
import { mayBeVolatile } from '../../sql/volatile-sql.ts'
import type { Priority } from '../../base/core/priority.ts'
import type { Clock } from '../../base/time/clock.ts'
import {
  ALL_FORMATS,
  type EngineBatch,
  type EngineResult,
  type ResultFormat,
  takesServerRows,
} from '../../query-protocol/results/encoded-result.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import type { QueryCoalescer } from './coalescing.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { DataVersions, type DataVersionsDeps } from './data-versions.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { createCache } from '../../base/core/cache.ts'

export interface SharedReadsDeps {
  readonly cache: ResultCache
  /** Null if coalescing is off. */
  readonly coalescer: QueryCoalescer | null
  /** The engines to ask for the versions of their data. */
  readonly engines?: DataVersionsDeps['engines']
  readonly clock: Clock
}

export interface SharedRead {
  readonly database: string
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  readonly priority: Priority
  readonly signal: AbortSignal
  readonly formats?: number | undefined
  readonly timeZone?: string | undefined
  readonly dividesIntegers?: boolean | undefined
  /** A read-only client may run as another role, and so shares results only with its like. */
  readonly isReadOnly?: boolean | undefined
  /** Runs the query under the given signal. */
  readonly start: (signal: AbortSignal) => Promise<EngineResult>
}

export type AnsweredBy = 'engine' | 'another-run' | 'cache'

const VERDICTS_MAX = 4_096
const VERDICT_CHARACTERS_MAX = 1 << 22
const VERDICT_WAIT_MS = 2_000
/** Matches what PostgreSQL reads as a time relative to its clock, also in an array or a range. */
const RELATIVE_TIME = /(?:^|[^\p{L}\s])\s*(?:now|today|tomorrow|yesterday)\b/iu

export class SharedReads {
  readonly #deps: SharedReadsDeps
  readonly #timer: MachineTimer
  readonly #versions: DataVersions
  /** The answers of `mayVary`, by the database, the generation of its data, and the statement. */
  readonly #verdicts = createCache<Promise<boolean>>(VERDICTS_MAX, VERDICT_CHARACTERS_MAX)

  constructor(deps: SharedReadsDeps) {
    this.#deps = deps
    this.#versions = new DataVersions({
      engines: deps.engines ?? new Map(),
      clock: deps.clock,
      onVersion: (database, version) => {
        this.#handleVersion(database, version)
      },
    })
    // Drop old results on time, not at the next lookup.
    this.#timer = new MachineTimer(deps.clock, deps.cache, (nowMs) => {
      deps.cache.handleTimeout(nowMs)
    })
  }

  get counters(): Readonly<Record<string, number>> {
    const { cache, coalescer } = this.#deps
    return {
      ...cache.counters,
      cachedResults: cache.size,
      cachedBytes: cache.bytes,
      ...this.#versions.counters,
      ...coalescer?.counters,
    }
  }

  /**
   * @throws MeshError what `start` throws; the reason of the signal; from the batches
   * ERR_QUERY_BROKEN for a reader that fell too far behind those it shared with
   */
  async execute(read: SharedRead): Promise<EngineResult & { readonly answeredBy: AnsweredBy }> {
    const { cache, coalescer, clock } = this.#deps
    const { database, priority, signal, start } = read
    const key = this.#keyOf(read)
    if (key === null) return { ...(await start(signal)), answeredBy: 'engine' }
    // Check the version first, so that a read after a commit never gets an older result. If the
    // engine can't tell the version, it must answer itself.
    if (
      this.#versions.isNamed(database) &&
      (await this.#versions.current(database, signal)) === null
    )
      return { ...(await start(signal)), answeredBy: 'engine' }
    // Only a read that comes again is worth a question to the engine.
    const isRepeated = cache.isHeld(clock.nowMs(), key) || coalescer?.isJoinable(key, priority)
    const verdict = isRepeated === true ? this.#mayVary(read) : undefined
    if (verdict !== undefined && (await raceSignal(verdict, signal)))
      return { ...(await start(signal)), answeredBy: 'engine' }
    const held = cache.lookup(clock.nowMs(), key)
    if (held !== null) return { ...replayed(held), answeredBy: 'cache' }
    const run = async (runSignal: AbortSignal): Promise<EngineResult> => {
      const generation = cache.generation(database)
      const result = await start(runSignal)
      const recording = cache.record({
        key,
        database,
        generation,
        format: result.format,
        header: result.header,
        warnings: result.warnings,
      })
      return recording === null
        ? result
        : {
            ...result,
            batches: new PassedBatches(result.batches, {
              handleBatch: (batch) => {
                cache.add(recording, batch)
              },
              handleCompleted: () => {
                cache.store(clock.nowMs(), recording)
                this.#timer.rearm()
              },
              handleEnded: () => {
                cache.abandon(recording)
              },
            }),
          }
    }
    if (coalescer === null) return { ...(await run(signal)), answeredBy: 'engine' }
    const { isShared, ...result } = await coalescer.run({
      key,
      database,
      priority,
      signal,
      start: run,
    })
    return { ...result, answeredBy: isShared ? 'another-run' : 'engine' }
  }

  /**
   * Finds what a read would share now: a cached result or a running execution. Changes nothing, and
   * does not ask the engine for its version, so a held result may turn out to be outdated.
   */
  look(
    read: Pick<SharedRead, 'database' | 'sql' | 'parameters' | 'priority'>,
  ): 'held' | 'under-way' | null {
    const { cache, coalescer, clock } = this.#deps
    // The reader's formats are unknown, so try both keys.
    const keys = [undefined, ALL_FORMATS]
      .map((formats) => this.#keyOf({ ...read, formats }))
      .filter((key) => key !== null)
    if (keys.some((key) => cache.isHeld(clock.nowMs(), key))) return 'held'
    return keys.some((key) => coalescer?.isJoinable(key, read.priority) === true)
      ? 'under-way'
      : null
  }

  /** Returns undefined for an engine that does not judge its views and functions. */
  #mayVary({ database, sql }: SharedRead): Promise<boolean> | undefined {
    const { cache, engines } = this.#deps
    const key = `${database}\0${cache.generation(database)}\0${sql}`
    const verdict =
      this.#verdicts.get(key) ??
      engines
        ?.get(database)
        ?.mayVary?.(sql, AbortSignal.timeout(VERDICT_WAIT_MS))
        .catch(() => {
          // The read then runs by itself, and reports what is wrong with the engine.
          this.#verdicts.delete(key)
          return true
        })
    if (verdict !== undefined) this.#verdicts.set(key, verdict)
    return verdict
  }

  /** Null if the read must not be shared. */
  #keyOf({
    database,
    sql,
    parameters,
    formats,
    timeZone = '',
    dividesIntegers = false,
    isReadOnly = false,
  }: Omit<SharedRead, 'priority' | 'signal' | 'start'>): string | null {
    const { cache, coalescer } = this.#deps
    const scope = [timeZone, dividesIntegers, isReadOnly, takesServerRows(formats)].join()
    return (cache.isOn || coalescer !== null) &&
      !mayBeVolatile(sql) &&
      !parameters.some(hasRelativeTime)
      ? resultKey({ database, sql, parameters, scope })
      : null
  }

  /**
   * Runs a write, and invalidates the results from before it. An aborted write may still take
   * effect, so this happens both when the engine has answered and when the batches end.
   */
  async executeWrite(database: string, start: () => Promise<EngineResult>): Promise<EngineResult> {
    try {
      const result = await start()
      return {
        ...result,
        batches: new PassedBatches(result.batches, {
          handleEnded: () => {
            this.handleWrite(database)
          },
        }),
      }
    } finally {
      this.handleWrite(database)
    }
  }

  /** The data changed in another way than by a write through this node. */
  #handleVersion(database: string, version: string): void {
    if (!this.#deps.cache.handleVersion(this.#deps.clock.nowMs(), database, version)) return
    this.#deps.coalescer?.handleWrite(database)
    this.#timer.rearm()
  }

  stop(): void {
    this.#timer.stop()
  }

  /** Call it when a write has ended on any node, even if it failed. */
  handleWrite(database: string): void {
    this.#deps.cache.handleWrite(this.#deps.clock.nowMs(), database)
    this.#deps.coalescer?.handleWrite(database)
    this.#timer.rearm()
  }
}

function hasRelativeTime(value: unknown): boolean {
  if (typeof value === 'string') return RELATIVE_TIME.test(value)
  const mayHoldText = typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
  return mayHoldText && Object.values(value).some(hasRelativeTime)
}

function replayed({ format, header, warnings, batches }: CachedResult): EngineResult {
  return { format: format as ResultFormat, header, warnings, batches: each(batches) }
}

async function* each(batches: readonly EngineBatch[]): AsyncGenerator<EngineBatch, void, void> {
  yield* batches
}
