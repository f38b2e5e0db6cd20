/** Turns the failures of DuckDB's statements into the errors of the mesh. */
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { shapeOf } from '../../../sql/shape.ts'
import { cancelledError, misjudgedReadError } from '../../engine-errors.ts'
import { readOnlyError } from '../../engine.ts'
import type { LiveTables } from '../../files/tables/live-tables.ts'
import type { DuckDbEngine } from '../duckdb-options.ts'
import { findFailureReason } from '../results/failure-reason.ts'
import { StreamBrokenError } from '../results/open-result.ts'
import {
  type EngineFailure,
  isInterrupt,
  isReadOnlyViolation,
  readFailure,
  sqlError,
} from '../sql-error.ts'
import { type InspectedRequest, prepareStatement } from '../statements/open-statement.ts'
import type { QueryRun } from './query-run.ts'

/** Length of a statement in a log line. */
const LOGGED_CHARS_MAX = 1_000
const ABOUT_TEXT =
  /^Binder Error: .*\bVARCHAR\b|^(?:Conversion|Invalid Input) Error: .*(?:string|text|field (?:format|value))/
const ADVICE =
  /(?: You might need to add| In order to select one| - an explicit cast is|(?<!\s)\s+Candidate functions)[^]*/

export interface RunFailuresDeps {
  readonly engine: Pick<DuckDbEngine, 'database' | 'kind' | 'role' | 'isReadOnly'>
  readonly tables: LiveTables | null
  readonly log: Log
  /** Takes a connection on which to repeat a read whose result broke without a reason. */
  readonly newRun: (request: InspectedRequest, signal: AbortSignal) => Promise<QueryRun>
}

export class RunFailures {
  readonly #deps: RunFailuresDeps

  constructor(deps: RunFailuresDeps) {
    this.#deps = deps
  }

  /** Ends the run and returns the error to throw. */
  async end(
    run: Pick<QueryRun, 'end' | 'signal'>,
    request: InspectedRequest,
    error: unknown,
  ): Promise<MeshError> {
    await run.end()
    const failure = await this.#explain(run, request, error)
    return failure.code === 'ERR_SQL' ? this.#withRemedy(failure, request) : failure
  }

  /** A column of codes such as `007` is text, and DuckDB's advice of a cast may lose its zeros. */
  #withRemedy(error: MeshError, { inspection: { references } }: InspectedRequest): MeshError {
    if (references === null || !ABOUT_TEXT.test(error.message)) return error
    const nextStep = this.#deps.tables?.remedyForText(references)
    if (nextStep === undefined) return error
    const message = error.message.replace(ADVICE, '')
    return new MeshError(error.code, message, {
      details: { ...error.details, reason: 'text-column' },
      nextStep,
    })
  }

  async #explain(
    run: Pick<QueryRun, 'signal'>,
    request: InspectedRequest,
    error: unknown,
  ): Promise<MeshError> {
    if (!(error instanceof StreamBrokenError) || run.signal.aborted)
      return this.translate(error, run.signal, request.sql)
    try {
      const reason = await this.#findReason(request, run.signal)
      if (reason !== null) return this.#refusalOf(reason, request.sql, run.signal)
    } catch (reason) {
      return this.translate(reason, run.signal, request.sql)
    }
    const { engine, log } = this.#deps
    log.error(
      { database: engine.database, sql: shapeOf(request.sql.slice(0, LOGGED_CHARS_MAX)).text },
      `The engine ended a result of ${engine.database} early, and a second run did not say why.`,
    )
    return new MeshError('ERR_INTERNAL', 'The engine ended the result early and gave no reason.', {
      details: { kind: 'Unknown' },
      nextStep: 'Send it again; if it recurs, look at the memory of the node that ran it.',
    })
  }

  async #findReason(request: InspectedRequest, signal: AbortSignal): Promise<EngineFailure | null> {
    const run = await this.#deps.newRun(request, signal)
    return await findFailureReason(run, request, async (sql) => {
      return (await prepareStatement(run, sql, request)).statement
    })
  }

  translate(error: unknown, signal: AbortSignal, sql: string): MeshError {
    if (error instanceof MeshError) return error
    return this.#refusalOf(readFailure(error), sql, signal)
  }

  #refusalOf(failure: EngineFailure, sql: string, signal: AbortSignal): MeshError {
    if (signal.aborted || isInterrupt(failure)) return cancelledError()
    const { engine } = this.#deps
    if (isReadOnlyViolation(failure))
      return engine.isReadOnly
        ? readOnlyError(engine)
        : misjudgedReadError(engine.database, engine.role)
    return sqlError(failure, sql, this.#deps.tables?.nextStepOf(failure))
  }
}
