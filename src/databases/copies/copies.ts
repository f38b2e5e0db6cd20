/**
 * Compares the copies of databases in the mesh. Engines that run are asked for the digests of their
 * tables once in each load report's interval; an idle one is not started for it.
 */
import { CopyComparison, type TableDifference } from './core/copy-comparison.ts'
import type { CopyReport } from '../../mesh/load/core/types.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { QueryEngine } from '../../engines/engine.ts'

/** Load reports during which both copies must have kept their contents. */
const HELD_REPORTS = 4
/** Enough to tell two contents apart, and short in each load report. */
const DIGEST_CHARACTERS = 6

export interface CopiesDriverParts {
  readonly selfPeerId: string
  readonly engines: ReadonlyMap<string, QueryEngine>
  /** Time between two load reports. */
  readonly intervalMs: number
  readonly clock: Clock
  readonly log: Log
}

export class CopiesDriver {
  readonly #parts: CopiesDriverParts
  readonly #comparison: CopyComparison
  readonly #reports = new Map<string, CopyReport>()
  /** Databases whose engine has not answered yet. */
  readonly #asked = new Set<string>()
  #differences: readonly TableDifference[] = []
  #timer: Timer | null = null

  constructor(parts: CopiesDriverParts) {
    this.#parts = parts
    this.#comparison = new CopyComparison({ heldMs: HELD_REPORTS * parts.intervalMs })
  }

  /** The copies of this node, for its load report. */
  get reports(): readonly CopyReport[] {
    return [...this.#reports.values()]
  }

  /** As of the last load report's interval. */
  get differences(): readonly TableDifference[] {
    return this.#differences
  }

  start(): void {
    const { clock, intervalMs } = this.#parts
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#differences = this.#comparison.differences()
      this.#askEngines()
      this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  handleReports(peerId: string, reports: readonly CopyReport[]): void {
    const nowMs = this.#parts.clock.nowMs()
    for (const report of reports) this.#comparison.handleReport(nowMs, peerId, report)
  }

  /** `databases` is empty for a member that is gone. */
  handleServing(peerId: string, databases: readonly string[]): void {
    this.#comparison.handleServing(peerId, databases)
  }

  #askEngines(): void {
    const { engines, selfPeerId } = this.#parts
    this.handleServing(selfPeerId, [...engines.keys()])
    for (const database of this.#reports.keys())
      if (!engines.has(database) || this.#asked.has(database)) this.#reports.delete(database)
    for (const engine of engines.values())
      if (engine.isPrivate !== true && !this.#asked.has(engine.database)) void this.#ask(engine)
  }

  async #ask(engine: QueryEngine): Promise<void> {
    const { database } = engine
    const { engines, selfPeerId, log } = this.#parts
    this.#asked.add(database)
    try {
      const digests = (await engine.tableDigests?.()) ?? null
      if (digests === null) this.#reports.delete(database)
      if (digests === null || engines.get(database) !== engine) return
      const tables = digests.map(({ name, digest }) => ({
        name,
        digest: digest?.slice(0, DIGEST_CHARACTERS) ?? null,
      }))
      const report = { database, tables, isWhole: true }
      this.#reports.set(database, report)
      this.handleReports(selfPeerId, [report])
    } catch (error) {
      this.#reports.delete(database)
      log.debug({ database, err: error }, `${database} did not tell the digests of its tables`)
    } finally {
      this.#asked.delete(database)
    }
  }
}
