import type { QueryResult } from '../../client/types.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'
import type { CliContext } from '../context.ts'
import { counted } from '../output/format.ts'
import { formatDuration } from '../../base/duration-text.ts'

const firstAfterMs = 500
const intervalMs = 200
const clearLine = '\r\u001b[K'

/** Tables are read for the first time when a query waits this long. */
const askAfterMs = 1_000
const askIntervalMs = 500

/**
 * A line on a terminal with the elapsed time and the rows of a long query, and why it waits before
 * the first ones.
 */
export class Progress {
  readonly #context: Pick<CliContext, 'stdout' | 'stderr' | 'nowMs'>
  readonly #startedMs: number
  #timer: NodeJS.Timeout | null = null
  readonly #reason: () => Promise<string | null>
  #rows = 0
  #isShown = false
  #askedAtMs = -Infinity
  #waitsFor: string | null = null

  /** @param reason what a query without rows waits for; asked every half second */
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

  /** Call this before the rows are written, because the line must be gone by then. */
  async addRows(rows: number): Promise<void> {
    this.#rows += rows
    // Rows on the same terminal show the progress and would overwrite the line.
    if (this.#context.stdout.isTerminal && rows > 0) await this.end()
  }

  async end(): Promise<void> {
    this.#stop()
    await this.pause()
  }

  /** Clears the line until the next tick, so that something else can be written. */
  async pause(): Promise<void> {
    if (this.#isShown) await this.#context.stderr.write(clearLine)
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
    // One question at a time.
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
    this.#context.stderr
      .write(`${clearLine}${formatDuration(elapsedMs)}, ${rows}, Ctrl-C cancels`)
      .catch(() => this.#stop())
  }
}

/** The same result with other batches. */
export function withBatches(result: QueryResult, batches: AsyncIterable<ResultBatch>): QueryResult {
  return {
    columns: result.columns,
    route: result.route,
    rows: () => result.rows(),
    arrowStream: () => result.arrowStream(),
    trailer: () => result.trailer(),
    [Symbol.asyncIterator]: () => batches[Symbol.asyncIterator](),
  }
}
