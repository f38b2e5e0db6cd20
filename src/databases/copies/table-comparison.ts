/**
 * Compares the tables in the copies of one database. A running engine is asked for their digests
 * once in each interval of the load reports; an idle one is not started for it.
 */
import type { Clock } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { CopyReport } from '../../mesh/load/core/types.ts'
import { CopyComparison, type TableDifference } from './core/copy-comparison.ts'

/** Load reports during which both copies must have kept their contents. */
const HELD_REPORTS = 4
/** Digests are cut to this length, which distinguishes contents and keeps load reports short. */
const DIGEST_CHARACTERS = 6

export interface TableComparisonDeps {
  readonly database: string
  readonly self: { readonly peerId: string }
  /** The engine of the local copy, if there is one and it is announced. */
  readonly engine: () => QueryEngine | null
  /** Time between two load reports. */
  readonly reportIntervalMs: number
  readonly clock: Clock
  readonly log: Log
}

export class TableComparison {
  readonly #deps: TableComparisonDeps
  readonly #comparison: CopyComparison
  #report: CopyReport | null = null
  #isAsking = false
  #differences: readonly TableDifference[] = []

  constructor(deps: TableComparisonDeps) {
    this.#deps = deps
    const heldMs = HELD_REPORTS * deps.reportIntervalMs
    this.#comparison = new CopyComparison({ database: deps.database, heldMs })
  }

  /** The local tables, for the load report. Null while the engine is idle, hangs or fails. */
  get report(): CopyReport | null {
    return this.#report
  }

  /** The differences that the last `compare` found. */
  get differences(): readonly TableDifference[] {
    return this.#differences
  }

  handleReport(peerId: string, report: CopyReport): void {
    this.#comparison.handleReport(this.#deps.clock.nowMs(), peerId, report)
  }

  forget(peerId: string): void {
    this.#comparison.forget(peerId)
  }

  /** Updates the differences and the local report. Call it once in each report interval. */
  compare(): void {
    this.#differences = this.#comparison.differences()
    const engine = this.#deps.engine()
    if (engine === null) this.forget(this.#deps.self.peerId)
    if (engine === null || this.#isAsking) this.#report = null
    else background(this.#ask(engine))
  }

  async #ask(engine: QueryEngine): Promise<void> {
    const { database, self, log } = this.#deps
    this.#isAsking = true
    try {
      const digests = (await engine.tableDigests?.()) ?? null
      if (digests === null) this.#report = null
      if (digests === null || this.#deps.engine() !== engine) return
      const tables = digests.map(({ name, digest }) => ({
        name,
        digest: digest?.slice(0, DIGEST_CHARACTERS) ?? null,
      }))
      this.#report = { database, tables, isWhole: true }
      this.handleReport(self.peerId, this.#report)
    } catch (error) {
      this.#report = null
      log.debug({ database, err: error }, `${database} did not report the digests of its tables`)
    } finally {
      this.#isAsking = false
    }
  }
}
