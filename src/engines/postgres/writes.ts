/**
 * Runs writes outside transactions. A write is committed in a round trip of its own, so that a
 * failure before that is known to have changed nothing. A statement without rows gets no
 * transaction block, because some are not allowed inside one.
 */
import { anySignal } from '../../base/any-signal.ts'
import { background } from '../../base/background.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import type { EngineRequest } from '../engine.ts'
import { clearingAtEnd, clearSession } from './connections/mesh-client.ts'
import { GRACE_MS, QueryRun, type RunOutcome } from './connections/query-run.ts'
import { replicated } from './connections/replicated.ts'
import { commitOn, positionOn, succeedsInGrace } from './connections/transaction-end.ts'
import type { PooledConnection } from './pool/pooled-connection.ts'
import type { ReadsDeps } from './reads.ts'
import { readAhead } from './results/read-ahead.ts'
import type { Inspection } from './statements/classifier.ts'
import { isDoneByFirstRow, mayReturnRows } from './statements/statement-policy.ts'
import type { TransactionsDeps } from './transactions.ts'
import { limitOf } from './connections/server-session.ts'

export type WritesDeps = ReadsDeps &
  Pick<TransactionsDeps, 'timelines' | 'classifier' | 'positions' | 'closing' | 'forget'>

const TIMEOUTS = ['statement_timeout', 'idle_in_transaction_session_timeout']

export async function executeWrite(
  deps: WritesDeps,
  request: EngineRequest,
  inspection: Inspection,
): Promise<EngineResult> {
  const signal = anySignal([request.signal, deps.closing])
  const startedMs = performance.now()
  let write: Write | null = null
  const fail = async (error: unknown, delivered = true): Promise<Error> => {
    const isOverdue = performance.now() - startedMs >= (request.timeoutMs ?? Infinity)
    await write?.run.fail()
    return await deps.explain(error, {
      request,
      access: 'write',
      isConnecting: write === null,
      isUndone: write?.mayBeCommitted !== true,
      mayRepeat: inspection.mayRepeat,
      isOverdue,
      delivered,
    })
  }
  try {
    write = new Write(deps, await deps.timelines.acquire(deps.pool, signal, 'write'), signal)
    return await write.start(request, inspection, fail)
  } catch (error) {
    throw await fail(error, false)
  }
}

class Write {
  readonly run: QueryRun
  mayBeCommitted = false
  readonly #deps: WritesDeps
  readonly #on: PooledConnection
  #isInBlock = false
  /** The write is done, and is committed whether or not its reader takes all rows. */
  #isDone = false

  constructor(deps: WritesDeps, on: PooledConnection, signal: AbortSignal) {
    this.#deps = deps
    this.#on = on
    // A cancel request could undo the commit of a write that is done.
    const cancel = async (): Promise<boolean> => !this.#isDone && (await deps.cancel(on))
    this.run = new QueryRun({ on, signal, cancel, onEnd: (outcome) => this.#release(outcome) })
  }

  async start(
    request: EngineRequest,
    inspection: Inspection,
    fail: (error: unknown) => Promise<Error>,
  ): Promise<EngineResult> {
    const { classifier, positions, results, forget } = this.#deps
    const { client, isDirect } = this.#on
    const { run } = this
    const { sql, timeoutMs = null, wantsPosition } = request
    const positionIn = positions.reader(wantsPosition)
    if (client.isShared) await classifier.checkLeavesNothing(sql, inspection.facts)
    this.#isInBlock = mayReturnRows(inspection.facts)
    const limits =
      timeoutMs === null ? [] : TIMEOUTS.map((name) => `SET LOCAL ${name} = ${limitOf(timeoutMs)}`)
    // Behind a pooler the setting would affect other clients; the node enforces the deadline.
    if (!this.#isInBlock && timeoutMs !== null && isDirect)
      await run.command(() => client.query(`SET statement_timeout = ${limitOf(timeoutMs)}`))
    this.mayBeCommitted = !this.#isInBlock
    let position: string | null = null
    const commit = async (): Promise<void> => {
      this.mayBeCommitted = true
      position = (await replicated(client, () => commitOn(client, positionIn))).position
      this.#isInBlock = false
    }
    const finish = async (): Promise<void> => {
      if (this.#isInBlock) await run.command(commit)
      // The write has taken effect, even if this query fails.
      else position = await run.command(() => positionOn(client, positionIn)).catch(() => null)
      forget()
      // The response does not wait for the connection's release.
      background(run.end())
    }
    const before = ['BEGIN', ...limits]
    let isDelivered = false
    const result = await results.ofStatement(run, request, inspection, {
      before,
      finish,
      // Until the result is delivered, `executeWrite` handles the failure.
      fail: (error) => (isDelivered ? fail(error) : Promise.resolve(error as Error)),
    })
    const isDone = isDoneByFirstRow(inspection.facts)
    // Programs rarely read the result of a write, so the commit must not wait for the reader.
    const runsAhead =
      isDone || run.isComplete || (await classifier.showsWrite(sql, inspection, run))
    const batches = runsAhead ? await readAhead(result.batches, request.signal) : result.batches
    isDelivered = true
    this.#isDone = isDone
    if (this.#isDone) run.graceMs = GRACE_MS
    return { ...result, batches, position: () => position }
  }

  async #release({ hasFailed, wasCancelled }: RunOutcome): Promise<void> {
    const { client } = this.#on
    const end = this.#isDone && !hasFailed ? 'COMMIT' : 'ROLLBACK'
    this.mayBeCommitted ||= end === 'COMMIT'
    const isClean =
      !wasCancelled &&
      (await succeedsInGrace(client, async () => {
        if (this.#isInBlock) await client.query(end + clearingAtEnd(client))
        // A function may have left settings, locks or temporary tables.
        await clearSession(client)
      }))
    this.#deps.pool.release(this.#on, isClean ? 'clean' : 'broken', true)
  }
}
