/** Tracks whether the history can be written, and when to try again after an error. */
import { MeshError, toError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'

export interface Problem {
  readonly code: 'disk-full' | 'read-only' | 'unwritable'
  readonly message: string
  readonly sinceWallMs: number
}

export interface RecordingState {
  /** Size of the history files. */
  readonly bytes: number
  /** Returns why the history cannot be written; null if it can. */
  problem(): Problem | null
}

const RETRY_MS = 60_000

const CODES: Readonly<Record<string, Problem['code']>> = {
  ENOSPC: 'disk-full',
  EDQUOT: 'disk-full',
  EROFS: 'read-only',
  EACCES: 'read-only',
  EPERM: 'read-only',
}

export class DiskHealth {
  readonly #log: Log
  #problem: Problem | null = null
  #retryAtMs = 0

  constructor(log: Log) {
    this.#log = log
  }

  get problem(): Problem | null {
    return this.#problem
  }

  canTry(nowMs: number): boolean {
    return this.#problem === null || nowMs >= this.#retryAtMs
  }

  /** `failures`: errors of one attempt to write all files; empty on success. */
  handleAttempt(
    failures: readonly unknown[],
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
  ): void {
    const [first] = failures
    if (first === undefined) {
      if (this.#problem !== null)
        this.#log.info({ problem: this.#problem }, 'the history can be written again')
      this.#problem = null
      return
    }
    this.#retryAtMs = nowMs + RETRY_MS
    const { code: errno = '', message: text } = fileSystemError(first)
    const code = CODES[errno] ?? 'unwritable'
    const message = `The history cannot be written: ${text}. The node keeps running and retries each minute.`
    if (this.#problem?.code === code) return
    this.#problem = { code, message, sinceWallMs: wallMs }
    this.#log.warn({ err: first, code }, message)
  }
}

/** The original error behind a MeshError. */
function fileSystemError(error: unknown): NodeJS.ErrnoException {
  if (error instanceof MeshError && error.cause instanceof Error) return error.cause
  return toError(error)
}
