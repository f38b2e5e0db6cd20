/** The coordinator's handle on one branch: a transaction that is placed like any other. */
import { randomBytes } from 'node:crypto'
import { background } from '../../base/background.ts'
import { decodeDetails, MeshError, notStarted } from '../../base/errors.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import { withDeadline } from '../../base/time/with-deadline.ts'
import { readToEnd } from '../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import { TRANSACTION_ID_BYTES } from '../../query-protocol/wire/messages.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { isRegister } from './calls.ts'
import type { Register } from './core/registers.ts'
import type { Shared } from './deps.ts'

type PartDeps = Pick<Shared, 'queries' | 'clock'>

/** Timeout for a prepare or a commit. Clients wait 30 s for all of them. */
const STEP_TIMEOUT_MS = 20_000
const ROLLBACK_TIMEOUT_MS = 5_000

export class Branch {
  readonly database: string
  /** Identifies the database of a PostgreSQL branch that writes; otherwise null. */
  store: string | null = null
  /** The register of a DuckDB branch that writes; otherwise null. */
  register: Register | null = null
  route: RouteReport | null = null
  /** The position of the commit, if the session wants it. */
  position: string | null = null
  readonly #deps: PartDeps
  readonly #request: QueryRequest
  /** Has the rights of the client's stream, but is another owner: the client cannot send steps. */
  readonly #remote: StreamRemote
  readonly #id = randomBytes(TRANSACTION_ID_BYTES).toString('hex')
  readonly #life = new AbortController()
  #isOpen = false

  constructor(deps: PartDeps, request: QueryRequest, remote: StreamRemote) {
    this.database = request.database
    this.#deps = deps
    this.#request = request
    this.#remote = { ...remote }
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /**
   * @param onLost called if the branch ends by itself
   * @throws MeshError if no transaction can begin on the database
   */
  async begin(offered: Register | null, onLost: (error: unknown) => void): Promise<void> {
    const parameters = offered === null ? [] : [offered.identity, offered.key, offered.version]
    const { header, route, batches } = await this.#deps.queries.service.handleStep(
      { ...this.#request, parameters },
      { id: this.#id, step: 'begin', scope: 'part' },
      { remote: this.#remote, signal: this.#life.signal },
    )
    this.#isOpen = true
    this.route = route
    const ended = readToEnd(batches).catch(onLost)
    background(ended.finally(() => (this.#isOpen = false)))
    if (this.#request.access === 'read') return
    const { store, ...register } = decodeDetails(Buffer.from(header).toString())
    if (typeof store === 'string' && /^\w{1,32}$/.test(store)) this.store = store
    else if (isRegister(register) && register.decider === this.database) this.register = register
    else throw notStarted('ERR_PROTOCOL', `the branch in ${this.database} began without an offer`)
  }

  statement(request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    return this.#send('statement', request, signal)
  }

  /** @param text the name of the prepared transaction; for a DuckDB branch, the commit marker */
  async prepare(text: string): Promise<void> {
    await this.#step('prepare', [text], STEP_TIMEOUT_MS).catch((error: unknown) => {
      throw this.named(error, `${this.database} could not prepare its branch: `)
    })
  }

  /** Adds the database to an error, because the caller cannot tell which branch has failed. */
  named(error: unknown, prefix = ''): unknown {
    if (!(error instanceof MeshError)) return error
    const details = { ...error.details, part: this.database }
    return new MeshError(error.code, prefix + error.message, { nextStep: error.nextStep, details })
  }

  async commit(): Promise<void> {
    try {
      this.position = await this.#step('commit', [], STEP_TIMEOUT_MS)
    } finally {
      this.leave()
    }
  }

  /** Rolls the branch back unless it is prepared, and frees its connection. Never rejects. */
  async close(): Promise<void> {
    // If the step fails, the end of the begin has the same effect.
    if (this.#isOpen) await Promise.allSettled([this.#step('rollback', [], ROLLBACK_TIMEOUT_MS)])
    this.leave()
  }

  /** Ends the begin without waiting. */
  leave(): void {
    this.#isOpen = false
    this.#life.abort(new MeshError('ERR_QUERY_CANCELLED', 'the transaction has ended'))
  }

  /** Returns the position with which the answer ends. */
  #step(
    step: 'prepare' | 'commit' | 'rollback',
    parameters: readonly string[],
    timeoutMs: number,
  ): Promise<string | null> {
    const timeoutError = (): MeshError =>
      new MeshError(
        step === 'commit' ? 'ERR_QUERY_AMBIGUOUS' : 'ERR_TRANSACTION_LOST',
        `${this.database} did not answer the ${step} for ${timeoutMs} ms`,
      )
    const request = { ...this.#request, sql: step.toUpperCase(), parameters, timeoutMs }
    return withDeadline({ clock: this.#deps.clock, timeoutMs, timeoutError }, async (signal) => {
      const response = await this.#send(step, request, signal)
      await readToEnd(response.batches)
      return response.trailer()?.position ?? null
    })
  }

  #send(
    step: 'statement' | 'prepare' | 'commit' | 'rollback',
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const context = { remote: this.#remote, signal }
    return this.#deps.queries.service.handleStep(request, { id: this.#id, step }, context)
  }
}
