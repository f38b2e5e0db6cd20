/**
 * Lets writes wait while their database has no primary, as during a failover or a restart of its
 * server. Only a write that has not started waits, at the node where it entered the mesh. So do
 * reads that must see an earlier write of their session.
 */
import type { RouteHints } from '../../sql/hints.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

/** Writes that wait for a primary, of all databases: more than clients have under way. */
export const WAITING_WRITES_MAX = 10_000
/** Longest wait for a primary. */
export const PRIMARY_WAIT_MS = 60_000
/** Leaves time to tell the client before its deadline. */
const ANSWER_MS = 100
const LOOK_INTERVAL_MS = 20

export interface PrimaryWaitParts {
  /**
   * PeerId of the primary in use, up or not; null where no server fails over by itself.
   */
  readonly primaryOf: (database: string) => string | null
  /** Whether a write would find a primary now. */
  readonly isPrimaryUp: (database: string) => boolean
  readonly clock: Clock
}

interface Waiting {
  readonly database: string
  readonly untilMs: number
  readonly end: () => void
}

interface Write {
  readonly request: Pick<QueryRequest, 'database' | 'access' | 'visited'>
  readonly hints: RouteHints
  /** PeerIds of the copies that do not have the session's last write. */
  readonly lacking: ReadonlySet<string>
  readonly signal: AbortSignal
  readonly deadlineMs: number
}

/** Refusals of a write that has not started, and that the next primary may take. */
const endsWithPrimary: ReadonlySet<string> = new Set([
  'ERR_NO_PRIMARY',
  'ERR_NOT_PRIMARY',
  'ERR_NOT_SERVING',
  'ERR_NO_HEALTHY_PEER',
])

export class PrimaryWait {
  readonly #parts: PrimaryWaitParts
  readonly #waiting = new Set<Waiting>()
  #timer: Timer | null = null

  constructor(parts: PrimaryWaitParts) {
    this.#parts = parts
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /**
   * Repeats the attempt until a primary has taken the write. Other requests get one attempt.
   * `isLast`: the client hears how it ends.
   * @throws MeshError ERR_NO_PRIMARY when too many writes wait; after the wait, what the last
   * attempt threw
   */
  async run<T>(
    write: Write,
    attempt: (hints: RouteHints, isLast: boolean) => Promise<T>,
  ): Promise<T> {
    const { request, signal, deadlineMs } = write
    if (!this.#needsPrimary(write)) return await attempt(write.hints, true)
    const { clock } = this.#parts
    const startedMs = clock.nowMs()
    const untilMs = Math.min(deadlineMs - ANSWER_MS, startedMs + PRIMARY_WAIT_MS)
    for (;;) {
      const isLast = clock.nowMs() >= untilMs
      try {
        return await attempt(this.#hintsFor(write), isLast)
      } catch (error) {
        if (!(error instanceof MeshError) || !endsWithPrimary.has(error.code) || signal.aborted)
          throw error
        if (error.details['started'] === 'unknown') throw error
        // A replica has found that the statement writes, so that it is placed anew.
        if (request.access === 'unknown' && error.code === 'ERR_NOT_PRIMARY') throw error
        if (isLast) throw afterWait(error, clock.nowMs() - startedMs)
        await this.#until(request.database, untilMs, signal)
      }
    }
  }

  #needsPrimary({ request: { access, visited, database }, hints, lacking }: Write): boolean {
    // A read that looks for its session's write asks the copies in turn, and waits by itself.
    const mayWrite = access === 'write' || (access === 'unknown' && lacking.size === 0)
    return (
      (mayWrite || hints.pinnedTo !== null) &&
      visited.length === 0 &&
      !hints.localOnly &&
      this.#parts.primaryOf(database) !== null
    )
  }

  /** A session that wrote on the last primary reads from the one that has taken over. */
  #hintsFor({ request: { access, database }, hints }: Write): RouteHints {
    const isKept = access !== 'write' && hints.pinnedTo !== null
    return { ...hints, pinnedTo: isKept ? this.#parts.primaryOf(database) : null }
  }

  /** @throws MeshError ERR_NO_PRIMARY */
  async #until(database: string, untilMs: number, signal: AbortSignal): Promise<void> {
    if (this.#waiting.size >= WAITING_WRITES_MAX)
      throw new MeshError(
        'ERR_NO_PRIMARY',
        `${database} has no primary at the moment, and ${WAITING_WRITES_MAX} writes wait for one already`,
        { details: { database, started: 'no' } },
      )
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      resolve()
    }
    const entry: Waiting = { database, untilMs, end }
    this.#waiting.add(entry)
    signal.addEventListener('abort', end, { once: true })
    this.#arm()
    await promise
    this.#waiting.delete(entry)
    signal.removeEventListener('abort', end)
  }

  stop(): void {
    this.#timer?.cancel()
    for (const { end } of this.#waiting) end()
  }

  #arm(): void {
    this.#timer ??= this.#parts.clock.setTimer(LOOK_INTERVAL_MS, () => {
      this.#timer = null
      this.#look()
      if (this.#waiting.size > 0) this.#arm()
    })
  }

  #look(): void {
    const nowMs = this.#parts.clock.nowMs()
    const found = new Map<string, boolean>()
    for (const { database, untilMs, end } of this.#waiting) {
      const isUp = found.get(database) ?? this.#parts.isPrimaryUp(database)
      found.set(database, isUp)
      if (isUp || nowMs >= untilMs) end()
    }
  }
}

function afterWait(error: MeshError, waitedMs: number): MeshError {
  if (waitedMs < 1_000) return error
  return new MeshError(
    error.code,
    `${error.message}. The write waited ${Math.round(waitedMs / 1000)} s for a primary and has not started`,
    { details: { ...error.details, started: 'no' }, nextStep: error.nextStep, cause: error },
  )
}
