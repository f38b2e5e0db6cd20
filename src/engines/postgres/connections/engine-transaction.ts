/**
 * A transaction of several statements, which holds a pooled connection until it ends. Abandoning a
 * result closes its portal, and the transaction survives, unless that stops a write halfway. A
 * statement that the server cancels or refuses breaks the transaction; the server then accepts only
 * a rollback.
 *
 * The server gets its own idle and statement timeouts, in case the node hangs.
 */
import { MeshError, notStarted } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import type { Access, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { isConnectionLost, textOf, transactionErrorOf } from '../server-error.ts'
import type { PositionReader } from '../server-positions.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { replicated } from './replicated.ts'
import { cut, GRACE_MS, QueryRun, type RunClient } from './query-run.ts'
import { commitOn, commitPreparedOn, succeedsInGrace } from './transaction-end.ts'
import { limitOf } from './server-session.ts'
import { clearingAtEnd, clearSession } from './mesh-client.ts'
import { Savepoints } from './savepoints.ts'
import type { SavepointStep } from '../statements/statement-facts.ts'
import { cancelledError, transactionBusyError, abortedError } from '../../engine-errors.ts'

export interface PostgresTransactionDeps {
  readonly on: RunClient
  readonly access: Access
  readonly signal: AbortSignal
  /** Aborts when the engine closes, which waits for the connection. */
  readonly closing: AbortSignal
  /** Idle timeout, which the server enforces as well; null: the server's own setting. */
  readonly idleTimeoutMs: number | null
  /** Maximum time for one statement; null: the server's own setting. */
  readonly timeoutMs: number | null
  /** Maximum wait for a lock; null or absent: the server's own setting. */
  readonly lockTimeoutMs?: number | null
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: () => Promise<boolean>
  readonly release: (state: 'clean' | 'broken') => void
  /** Reads the commit's position; absent if the caller does not want it. */
  readonly positionIn?: PositionReader | undefined
  readonly onLost?: ((error: MeshError) => void) | undefined
  /** Never throws: `start` reports an invalid statement. */
  readonly savepointOf: (sql: string) => Promise<SavepointStep | null>
  /** Runs a statement up to its first batch; throws MeshError. */
  readonly start: (statement: QueryRun, request: EngineRequest) => Promise<EngineResult>
}

/** After this time without a response the server counts as down, and another copy may be tried. */
const BEGIN_TIMEOUT_MS = 10_000
/** Maximum wait for the answer to COMMIT: as long as a client waits for it. */
const COMMIT_TIMEOUT_MS = 30_000
/** The server's idle timeout is this multiple of the node's, so that the node's fires first. */
const SERVER_IDLE_FACTOR = 2
/** Grace period for rows that are being computed when their reader abandons the result. */
const ABANDON_GRACE_MS = 1_000

export class PostgresTransaction implements EngineTransaction {
  readonly #deps: PostgresTransactionDeps
  readonly #onAbort = (): void => {
    background(this.rollback())
  }
  readonly #onLost: () => void
  #isLost = false
  #hasBegun = false
  #isBroken = false
  #wasInterrupted = false
  readonly #savepoints = new Savepoints()
  #statement: QueryRun | null = null
  #ending: Promise<void> | null = null
  #position: string | null = null
  #isPreparing = false
  /** The name under which the transaction is prepared. */
  #preparedAs: string | null = null

  private constructor(deps: PostgresTransactionDeps) {
    this.#deps = deps
    this.#onLost = () => {
      this.#isLost = true
      // A commit or rollback in progress reports its own outcome.
      if (this.#ending === null && this.#hasBegun)
        deps.onLost?.(
          new MeshError('ERR_TRANSACTION_LOST', 'the connection to the database server broke', {
            details: { reason: 'connection' },
          }),
        )
    }
    deps.on.client.on('end', this.#onLost)
  }

  /** @throws the server's error; the connection is released then */
  static async begin(deps: PostgresTransactionDeps): Promise<PostgresTransaction> {
    const { access, signal, idleTimeoutMs, timeoutMs, lockTimeoutMs = null } = deps
    const transaction = new PostgresTransaction(deps)
    const idle =
      idleTimeoutMs === null
        ? ''
        : `; SET LOCAL idle_in_transaction_session_timeout = ${limitOf(SERVER_IDLE_FACTOR * idleTimeoutMs)}`
    const statement =
      timeoutMs === null ? '' : `; SET LOCAL statement_timeout = ${limitOf(timeoutMs)}`
    const lock =
      lockTimeoutMs === null ? '' : `; SET LOCAL lock_timeout = ${Math.ceil(lockTimeoutMs)}`
    try {
      await transaction.#within(
        deps.on.client.query(
          `BEGIN ${access === 'read' ? 'READ ONLY' : 'READ WRITE'}${idle}${statement}${lock}`,
        ),
        {
          withinMs: BEGIN_TIMEOUT_MS,
          stop: signal,
          graceMs: 0,
          unanswered: () =>
            notStarted(
              'ERR_NOT_SERVING',
              'the database server did not answer the begin of the transaction',
            ),
        },
      )
    } catch (error) {
      transaction.#release('broken')
      throw signal.aborted ? cancelledError() : error
    }
    transaction.#hasBegun = true
    if (signal.aborted) {
      await transaction.rollback()
      throw cancelledError()
    }
    signal.addEventListener('abort', transaction.#onAbort, { once: true })
    return transaction
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    const { on, cancel, start, savepointOf } = this.#deps
    const savepoint = await savepointOf(request.sql)
    if (this.#statement?.isEnding === true) await this.#statement.end()
    this.#checkIdle(savepoint?.step === 'return')
    if (this.#preparedAs !== null) throw transactionBusyError()
    if (request.signal.aborted) {
      this.#isBroken = true
      throw cancelledError()
    }
    const statement = new QueryRun({
      on,
      signal: request.signal,
      cancel,
      closesPortal: true,
      onEnd: ({ hasFailed, wasCancelled }) => {
        this.#isBroken ||= hasFailed || wasCancelled
        this.#wasInterrupted ||= wasCancelled
        this.#statement = null
      },
    })
    this.#statement = statement
    try {
      const result = await start(statement, request)
      statement.graceMs = ABANDON_GRACE_MS
      if (savepoint !== null) this.#savepoints.handle(savepoint)
      if (savepoint?.step === 'return') this.#isBroken = false
      return result
    } catch (error) {
      this.#isBroken = true
      // The server's error arrives before the connection closes.
      if (error instanceof MeshError && error.code === 'ERR_TRANSACTION_LOST') this.#isLost = true
      await statement.end()
      throw this.#withSavepoint(error)
    }
  }

  /** Names the savepoint from which the transaction can go on. */
  #withSavepoint(error: unknown): unknown {
    const { latest } = this.#savepoints
    if (latest === null || this.#isLost || !(error instanceof MeshError)) return error
    return new MeshError(error.code, error.message, {
      nextStep: error.nextStep,
      details: { ...error.details, savepoint: latest },
      cause: error.cause,
    })
  }

  /** Throws unless a statement may start. The caller must start it in the same event loop turn. */
  #checkIdle(isReturnToSavepoint = false): void {
    if (this.#ending !== null || this.#isLost)
      throw notStarted(
        'ERR_TRANSACTION_LOST',
        this.#isLost ? 'the connection to the database server broke' : 'the transaction has ended',
      )
    if (this.#isBroken && !isReturnToSavepoint) throw this.#withSavepoint(abortedError())
    if (this.#statement !== null || this.#isPreparing) throw transactionBusyError()
  }

  async prepare(name: string): Promise<void> {
    const { on, closing, access } = this.#deps
    if (this.#statement?.isEnding === true) await this.#statement.end()
    this.#checkIdle()
    // Only the role that has prepared a transaction may finish it, and no setting of a client may
    // keep it from the standby. Deferred triggers run first, as the client's role.
    const isLocal = on.isDirect !== true
    const sql = `SET CONSTRAINTS ALL IMMEDIATE; SET ${isLocal ? 'LOCAL ' : ''}role TO DEFAULT;
      SELECT set_config('synchronous_commit', 'on', ${isLocal})
        WHERE current_setting('synchronous_commit') IN ('off', 'local');
      PREPARE TRANSACTION ${sqlString(name)}${clearingAtEnd(on.client)}`
    this.#isPreparing = true
    try {
      const results = await this.#within(
        replicated(on.client, () => on.client.query(sql)),
        {
          withinMs: COMMIT_TIMEOUT_MS,
          stop: closing,
          graceMs: GRACE_MS,
          unanswered: () =>
            new MeshError('ERR_TRANSACTION_LOST', 'the database server did not answer the prepare'),
        },
      )
      // The server responds with ROLLBACK to the prepare of an aborted transaction.
      if (![results].flat().some(({ command }) => command === 'PREPARE')) throw abortedError()
      this.#preparedAs = name
    } catch (error) {
      this.#isBroken = true
      throw transactionErrorOf(error, {
        sql: '',
        isPart: true,
        access,
        aborted: false,
        delivered: false,
        isPrimary: true,
      })
    } finally {
      this.#isPreparing = false
    }
  }

  async commit(): Promise<void> {
    if (this.#statement?.isEnding === true) await this.#statement.end()
    try {
      this.#checkIdle()
    } catch (error) {
      if (this.#isBroken || this.#isLost) await this.rollback()
      throw error
    }
    const commit = this.#commit()
    this.#ending = commit.catch(() => undefined)
    await commit
  }

  async #commit(): Promise<void> {
    const { on, signal, closing, access, positionIn } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    let command = ''
    try {
      const committing =
        this.#preparedAs === null
          ? commitOn(on.client, access === 'write' ? positionIn : undefined)
          : commitPreparedOn(on.client, this.#preparedAs, positionIn)
      const answer = await this.#within(committing, {
        withinMs: COMMIT_TIMEOUT_MS,
        stop: closing,
        graceMs: GRACE_MS,
        unanswered: () =>
          new MeshError(
            'ERR_QUERY_AMBIGUOUS',
            'the database server did not answer the commit of the transaction',
          ),
      })
      command = answer.command
      this.#position = answer.position
    } catch (error) {
      this.#release('broken')
      if (isConnectionLost(error))
        throw new MeshError(
          'ERR_QUERY_AMBIGUOUS',
          `the connection to the database server broke while the transaction was committed: ${textOf(error)}`,
          { cause: error },
        )
      throw transactionErrorOf(error, {
        sql: 'COMMIT',
        access,
        aborted: false,
        delivered: false,
        isPrimary: true,
      })
    }
    await this.#clearAndRelease()
    // The server responds with ROLLBACK to the commit of an aborted transaction.
    if (command === 'ROLLBACK') throw abortedError()
  }

  position(): string | null {
    return this.#position
  }

  rollback(): Promise<void> {
    return (this.#ending ??= this.#rollBack())
  }

  async #rollBack(): Promise<void> {
    const {
      on: { client },
      signal,
    } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    const isDone =
      !this.#isLost &&
      !this.#isPreparing &&
      (await succeedsInGrace(client, async () => {
        await this.#statement?.end(0)
        if (this.#preparedAs === null) await client.query(`ROLLBACK${clearingAtEnd(client)}`)
      }))
    if (isDone) await this.#clearAndRelease()
    else this.#release('broken')
  }

  /** Returns the connection to the pool, cleared of everything that its next user could see. */
  async #clearAndRelease(): Promise<void> {
    const {
      on: { client },
    } = this.#deps
    // A cancel request may still be in flight, and would hit the connection's next user.
    const isClean =
      !this.#wasInterrupted && (await succeedsInGrace(client, () => clearSession(client)))
    this.#release(isClean ? 'clean' : 'broken')
  }

  /**
   * Awaits a response, and cuts the connection on a timeout or `graceMs` after `stop` aborts. A
   * silent server would otherwise hold the connection for ever.
   */
  async #within<T>(
    answer: Promise<T>,
    {
      withinMs,
      stop,
      graceMs,
      unanswered,
    }: {
      readonly withinMs: number
      readonly stop: AbortSignal
      readonly graceMs: number
      readonly unanswered: () => MeshError
    },
  ): Promise<T> {
    const { client } = this.#deps.on
    const { promise: silence, reject } = Promise.withResolvers<never>()
    const giveUp = (): void => {
      cut(client)
      reject(unanswered())
    }
    let timer = setTimeout(giveUp, withinMs)
    const onStop = (): void => {
      clearTimeout(timer)
      timer = setTimeout(giveUp, graceMs)
    }
    if (stop.aborted) onStop()
    stop.addEventListener('abort', onStop, { once: true })
    try {
      return await Promise.race([answer, silence])
    } finally {
      clearTimeout(timer)
      stop.removeEventListener('abort', onStop)
    }
  }

  #release(state: 'clean' | 'broken'): void {
    this.#deps.on.client.removeListener('end', this.#onLost)
    this.#deps.release(this.#isLost ? 'broken' : state)
  }
}
