/**
 * Runs one query on an engine. The query holds an admission slot from the start of the engine to
 * the end of its batches, and gives it back however it ends.
 */
import { outlineOf } from '../../sql/postgres-shape.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { EngineRequest, QueryEngine } from '../../engines/engine.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import type { TraceSpan } from '../../base/tracing.ts'
import { type BatchObserver, PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { AdmissionDriver, Ticket } from './admission-driver.ts'
import type { EngineUses } from '../../databases/local/uses.ts'
import { guarded } from '../../base/background.ts'
import { loggedError } from '../../query-protocol/logged-error.ts'
import { boundWarnings } from '../../query-protocol/core/warnings.ts'

export interface AdmittedRunDeps {
  readonly admission: Pick<AdmissionDriver, 'tryEnter' | 'enter' | 'admit' | 'services'>
  readonly clock: Clock
  readonly uses?: EngineUses
}

export interface AdmittedRequest extends Pick<
  QueryRequest,
  | 'sql'
  | 'clientSql'
  | 'parameters'
  | 'priority'
  | 'access'
  | 'transaction'
  | 'after'
  | 'formats'
  | 'timeZone'
  | 'dividesIntegers'
  | 'lockTimeoutMs'
  | 'isReadOnly'
> {
  readonly deadlineMs: number
  readonly signal: AbortSignal
  readonly watch?: QueryWatch | undefined
  readonly reader?: EngineRequest['reader']
  readonly client?: EngineRequest['client']
  readonly acceptsReplica?: EngineRequest['acceptsReplica']
}

/** An engine, or one of its transactions. */
type Executor = Pick<QueryEngine, 'database' | 'execute'> &
  Partial<Pick<QueryEngine, 'kind' | 'isPrivate'>>

/** OpenTelemetry's names for systems, where they differ from the engine's kind. */
const systemNames: Readonly<Record<string, string>> = { postgres: 'postgresql' }

/**
 * @throws MeshError ERR_OVERLOADED, ERR_QUERY_TIMEOUT before it starts, and what the engine throws
 */
export async function executeAdmitted(
  deps: AdmittedRunDeps,
  engine: Executor,
  request: AdmittedRequest,
): Promise<EngineResult> {
  const { sql, parameters, deadlineMs, signal, formats, after, transaction, timeZone } = request
  const { dividesIntegers, lockTimeoutMs, isReadOnly, reader, client } = request
  const run = new EngineRun(deps, engine, request)
  try {
    if (!run.tryEnter()) await run.enter()
    const result = await engine.execute({
      sql,
      parameters,
      signal,
      formats,
      timeZone,
      dividesIntegers,
      lockTimeoutMs,
      isReadOnly,
      reader,
      client,
      acceptsReplica: request.acceptsReplica,
      isWrite: request.access === 'write',
      wantsPosition: after !== undefined && transaction === undefined,
      timeoutMs: Math.max(1, deadlineMs - deps.clock.nowMs()),
    })
    run.handleAnswer()
    const batches = new PassedBatches(result.batches, run)
    if (result.warnings === undefined) return { ...result, batches }
    // A custom engine may return any number of warnings.
    return { ...result, batches, warnings: boundWarnings(result.warnings) }
  } catch (error) {
    const explained = run.explain(error)
    run.handleEnded()
    throw explained
  }
}

class EngineRun implements BatchObserver {
  readonly #deps: AdmittedRunDeps
  readonly #engine: Executor
  readonly #request: AdmittedRequest
  readonly #span: TraceSpan | null
  #ticket: Ticket | null = null
  /** Whether the time until its first rows has yet to be reported. */
  #isTimed = false
  #isEnded = false
  /** Start of the engine's current work; null while it waits for the reader. */
  #sinceMs: number | null = null
  #serviceMs = 0
  readonly #onAbort = guarded((): void => {
    this.#end('cancelled')
  })

  constructor(deps: AdmittedRunDeps, engine: Executor, request: AdmittedRequest) {
    this.#deps = deps
    this.#engine = engine
    this.#request = request
    const { database, kind = '' } = engine
    this.#span =
      request.watch?.startSpan('engine', 'client', {
        'db.system.name': systemNames[kind] ?? kind,
        'db.namespace': database,
      }) ?? null
    // A queued query counts too, so that the engine stays open for it.
    deps.uses?.handleStart(database, 'queries')
  }

  /** False when the query has to wait for a slot. The hot path needs no promise. */
  tryEnter(): boolean {
    const { admission } = this.#deps
    const { transaction, priority } = this.#request
    // A private engine has the tables that explain an overload: they must not queue behind it. A
    // transaction may hold the locks that all the running queries wait for.
    if (this.#engine.isPrivate === true) return true
    return this.#start(
      transaction === undefined
        ? admission.tryEnter(priority, this.#engine.database)
        : admission.admit(),
    )
  }

  async enter(): Promise<void> {
    this.#start(
      await this.#deps.admission.enter(
        this.#request.priority,
        this.#request,
        this.#engine.database,
      ),
    )
  }

  #start(ticket: Ticket | null): boolean {
    this.#ticket = ticket
    if (ticket === null) return false
    const { access, transaction } = this.#request
    // Writes and transactions may wait for locks, which would happen on every node.
    this.#isTimed = access === 'read' && transaction === undefined
    this.#sinceMs = this.#deps.clock.nowMs()
    return true
  }

  /** From now on an abort frees the slot, even if the reader keeps the batches. */
  handleAnswer(): void {
    this.#rest()
    const { signal } = this.#request
    if (signal.aborted) this.#end('cancelled')
    else signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  handleAsked(): void {
    this.#sinceMs ??= this.#deps.clock.nowMs()
  }

  handleBatch(): void {
    this.#rest()
    this.#reportTime()
  }

  #reportTime(): void {
    if (!this.#isTimed) return
    this.#isTimed = false
    const { admission, clock } = this.#deps
    admission.services.handleRead(clock.nowMs(), this.#engine.database, this.#serviceMs)
  }

  handleCompleted(): void {
    this.#end('completed')
  }

  /** Names the reason when the engine was closed under the query. */
  explain(error: unknown): unknown {
    const explained = this.#request.signal.aborted
      ? error
      : (this.#deps.uses?.explain(this.#engine.database, error) ?? error)
    this.#span?.end(loggedError(explained, this.#request))
    return explained
  }

  handleEnded(): void {
    this.#end('failed')
    this.#span?.end()
  }

  #rest(): void {
    if (this.#sinceMs !== null) this.#serviceMs += this.#deps.clock.nowMs() - this.#sinceMs
    this.#sinceMs = null
  }

  #end(outcome: 'completed' | 'failed' | 'cancelled'): void {
    if (this.#isEnded) return
    this.#isEnded = true
    const { signal, sql } = this.#request
    const { database } = this.#engine
    signal.removeEventListener('abort', this.#onAbort)
    this.#rest()
    const ended = signal.aborted ? 'cancelled' : outcome
    if (ended === 'completed') this.#reportTime()
    this.#ticket?.finish(ended, this.#serviceMs, `${database}:${outlineOf(sql)}`)
    this.#deps.uses?.handleEnd(database, 'queries')
  }
}
