/** Turns a run into the result that its caller gets. */
import {
  type EngineBatch,
  type EngineResult,
  takesServerRows,
} from '../../../query-protocol/results/encoded-result.ts'
import { emptyRows } from '../../../query-protocol/results/postgres/server-rows.ts'
import type { EngineRequest } from '../../engine.ts'
import {
  BATCH_BYTES_TARGET,
  type ResultStreamDeps,
  SMALL_RESULT_BYTES_MAX,
  streamResult,
} from '../../result-stream.ts'
import type { QueryRun } from '../connections/query-run.ts'
import { bind } from '../parameters.ts'
import type { Inspection } from '../statements/classifier.ts'
import { mayReturnRows } from '../statements/statement-policy.ts'
import { encodeCount, encodeNothing, ResultEncoder } from './result-encoder.ts'
import { hasLateTimes, type ServerRowsHeaders } from './server-rows-result.ts'
import type { TypeCatalog } from './type-catalog.ts'

interface Surroundings extends Pick<ResultStreamDeps, 'finish' | 'fail'> {
  /** Commands that travel with a statement that may return rows. */
  readonly before?: readonly string[]
}

const COUNT_IN_TAG = / (\d+)$/

export class RunResults {
  readonly #types: TypeCatalog
  readonly #headers: ServerRowsHeaders

  constructor(types: TypeCatalog, headers: ServerRowsHeaders) {
    this.#types = types
    this.#headers = headers
  }

  /** Awaits the start of a stream. Readers that can decode the server's rows get them unchanged. */
  async ofStream(
    run: QueryRun,
    { formats }: EngineRequest,
  ): Promise<Pick<ResultStreamDeps, 'start' | 'encoder'>> {
    // Wait for all of a small result, so that it goes as one message.
    await run.wait(SMALL_RESULT_BYTES_MAX)
    const { description } = run
    const known = takesServerRows(formats) ? this.#headers.known(description) : null
    const header = known === undefined ? await this.#headers.find(description) : known
    if (header === null || hasLateTimes(description, run.peek())) {
      const encoder = new ResultEncoder(run, this.#types)
      return {
        start: description.columns.length === 0 ? encodeNothing() : await encoder.start(),
        encoder,
      }
    }
    const complete = run.isComplete
    const first = complete ? run.take() : null
    const next = (): Promise<EngineBatch | null> =>
      run.wait(BATCH_BYTES_TARGET).then(() => run.take())
    return { start: { format: 'postgres', header, first, complete }, encoder: { next } }
  }

  /**
   * Runs a write, or a statement of a transaction, up to its first batch. The node encodes the
   * rows, so that a value that cannot be passed on fails the statement before any commit.
   */
  async ofStatement(
    run: QueryRun,
    { sql, parameters, formats }: EngineRequest,
    { access, facts }: Inspection,
    { before, finish, fail }: Surroundings,
  ): Promise<EngineResult> {
    const encoder = new ResultEncoder(run, this.#types)
    const hasRows = access === 'read' || mayReturnRows(facts)
    if (hasRows) run.open(bind(sql, parameters), before)
    else await run.runWhole(bind(sql, parameters))
    // A procedure may return its parameters.
    let start =
      hasRows || run.description.columns.length > 0 ? await encoder.start() : encodeNothing()
    if (hasRows && run.description.columns.length === 0) {
      const count = COUNT_IN_TAG.exec(run.tag ?? '')?.[1]
      const rows = encoder.rowCount
      if (facts.kind !== 'SelectStmt' && count !== undefined) start = encodeCount(Number(count))
      else if (rows > 0 && takesServerRows(formats))
        start = { ...start, format: 'postgres', first: { bytes: emptyRows(rows), rows } }
    }
    if (start.complete) await finish()
    return streamResult({ start, encoder, finish, fail, leave: () => run.end() })
  }
}
