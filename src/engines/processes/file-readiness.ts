/**
 * Whether the DuckDB file of a database can be served. No query is routed to a database that is not
 * ready, so this class makes the attempts to open it again.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

/** The pause between two attempts doubles from the first to the second value. */
const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 4_000

export class FileReadiness {
  readonly #clock: Clock
  readonly #open: () => Promise<unknown>
  readonly #listeners = new Set<() => void>()
  #refusal: MeshError | null = null
  #retryMs = RETRY_MS_MIN
  /** Set from the start of a pause until the end of the attempt after it. */
  #timer: Timer | null = null
  #isStopped = false

  constructor(clock: Clock, open: () => Promise<unknown>) {
    this.#clock = clock
    this.#open = open
  }

  /** Null while the file is ready. */
  get refusal(): MeshError | null {
    return this.#refusal
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Takes the outcome of an opening; null if it has succeeded. */
  handleState(refusal: MeshError | null): void {
    const isChange = (refusal === null) !== (this.#refusal === null)
    this.#refusal = refusal
    if (refusal === null) this.#retryMs = RETRY_MS_MIN
    else if (this.#timer === null && !this.#isStopped)
      this.#timer = this.#clock.setTimer(this.#retryMs, () => background(this.#retry()))
    if (isChange) for (const listener of this.#listeners) listener()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #retry(): Promise<void> {
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX)
    const refusal = await this.#open().then(
      () => null,
      // Other errors say that the process has ended, and not what is wrong with the file.
      (error: unknown) => (isPathError(error) ? error : this.#refusal),
    )
    this.#timer = null
    this.handleState(refusal)
  }
}

export function isPathError(error: unknown): error is MeshError {
  return error instanceof MeshError && error.code === 'ERR_DATABASE_PATH'
}
