import type { QueryResult } from '../../client/types.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'
import type { CliContext } from '../context.ts'
import { counted, formatPercent, listed } from '../output/format.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import type { LocalNode } from '../local-node.ts'
import { visible } from '../output/display-width.ts'

const firstAfterMs = 500
const intervalMs = 200
const clearLine = '\r\u001b[K'

/** After this wait, ask the node why: it may be reading tables for the first time. */
const askAfterMs = 1_000
const askIntervalMs = 500

/**
 * Shows a status line on a terminal during a long query: the elapsed time, and the row count or the
 * reason for the wait.
 */
export class Progress {
  readonly #context: Pick<CliContext, 'stdout' | 'stderr' | 'nowMs'>
  readonly #startedMs: number
  #timer: NodeJS.Timeout | null = null
  readonly #reason: () => Promise<string | null>
  #rows = 0
  #expectedRows: number | null = null
  #isShown = false
  #askedAtMs = -Infinity
  #waitsFor: string | null = null

  /** @param reason returns why the query has no rows yet; polled every half second */
  constructor(
    context: Pick<CliContext, 'stdout' | 'stderr' | 'nowMs'>,
    reason: () => Promise<string | null> = () => Promise.resolve(null),
  ) {
    this.#context = context
    this.#reason = reason
    this.#startedMs = context.nowMs()
    if (context.stderr.isTerminal) this.#timer = setInterval(() => this.#show(), intervalMs)
  }

  /** Returns the same result, which counts its rows here as they are read. */
  follow(result: QueryResult): QueryResult {
    return withBatches(result, this.#count(result))
  }

  /** Adds the share of this total to the line. */
  expect(rows: number): void {
    this.#expectedRows = rows
  }

  /** Counts rows that are not written to stdout. */
  countRows(rows: number): void {
    this.#rows += rows
  }

  /** Call this before the rows are written, because the line must be gone by then. */
  async addRows(rows: number): Promise<void> {
    this.countRows(rows)
    // Rows on the same terminal show the progress and would overwrite the line.
    if (this.#context.stdout.isTerminal && rows > 0) await this.end()
  }

  async end(): Promise<void> {
    this.#stop()
    await this.pause()
  }

  /** Clears the line until the next tick, so that something else can be written. */
  async pause(): Promise<void> {
    if (this.#isShown) await this.#context.stderr.write(Buffer.from(clearLine))
    this.#isShown = false
  }

  async *#count(result: QueryResult): AsyncGenerator<ResultBatch, void, void> {
    for await (const batch of result) {
      await this.addRows(batch.rowCount)
      yield batch
    }
  }

  #stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
  }

  #ask(elapsedMs: number): void {
    if (elapsedMs < askAfterMs || elapsedMs - this.#askedAtMs < askIntervalMs) return
    // Allow only one request at a time.
    this.#askedAtMs = Infinity
    const note = (reason: string | null): void => {
      this.#waitsFor = reason
      this.#askedAtMs = elapsedMs
    }
    this.#reason().then(note, () => note(null))
  }

  #show(): void {
    const elapsedMs = this.#context.nowMs() - this.#startedMs
    if (elapsedMs < firstAfterMs) return
    this.#isShown = true
    if (this.#rows === 0) this.#ask(elapsedMs)
    const rows = this.#rows === 0 ? (this.#waitsFor ?? 'no rows yet') : counted(this.#rows, 'row')
    const total = this.#rows === 0 ? null : this.#expectedRows
    const share = total === null ? '' : ` (${formatPercent((100 * this.#rows) / total)})`
    const line = visible(`${formatDuration(elapsedMs)}, ${rows}${share}, Ctrl-C cancels`)
    this.#context.stderr.write(Buffer.from(clearLine + line)).catch(() => this.#stop())
  }
}

/** Returns the same result with its batches replaced. */
export function withBatches(result: QueryResult, batches: AsyncIterable<ResultBatch>): QueryResult {
  return {
    columns: result.columns,
    route: result.route,
    warnings: result.warnings,
    rows: () => result.rows(),
    arrowStream: () => result.arrowStream(),
    trailer: () => result.trailer(),
    [Symbol.asyncIterator]: () => batches[Symbol.asyncIterator](),
  }
}

const tablesShown = 3

/** Names the tables that the local node is reading, with their progress; null if none. */
export async function readingText(node: LocalNode, database: string): Promise<string | null> {
  const reports = await node.ask('tables', { database })
  const reading = reports
    .filter(({ state }) => state === 'reading')
    // Some file readers report no progress.
    .map(({ name, progress }) =>
      progress === 0 ? name : `${name} (${formatPercent(progress * 100)})`,
    )
  return reading.length === 0 ? null : `reading ${listed(reading, tablesShown)}`
}
