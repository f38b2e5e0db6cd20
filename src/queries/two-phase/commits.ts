/** Runs the commits that this node coordinates (core/commit.ts). */
import { background } from '../../base/background.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import { pause } from '../../base/time/clock.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { readHints } from '../../sql/hint-comments.ts'
import type { Calls } from './calls.ts'
import { Commit, type CommitEffect, type Decided } from './core/commit.ts'
import { writeName } from './core/prepared-names.ts'
import type { RegisterPool } from './core/register-pool.ts'
import { LOG, type Outcome, type Register, transactionId, writeMarker } from './core/registers.ts'
import type { Shared } from './deps.ts'
import type { LogDecisions } from './log-decisions.ts'
import type { Branch } from './branch.ts'

interface CommitsDeps extends Shared {
  readonly calls: Calls
  readonly pool: RegisterPool
  readonly agreed: LogDecisions
  readonly group: () => string
  readonly mesh: () => string
  readonly onUse: (site: string) => void
}

export interface Committed {
  readonly branches: readonly Branch[]
  readonly register: Register
  readonly session: string | null
}

interface Run extends Committed {
  readonly machine: Commit
  readonly timer: MachineTimer
  readonly marker: string
  readonly mesh: string
  readonly answer: PromiseWithResolvers<void>
  /** The first failure, which explains an abort. */
  failure: unknown
}

/** Longest wait of a request for a commit that its database does not show yet. */
const VISIBLE_WAIT_MS = 10_000
const VISIBLE_POLL_MS = 25
const REFUSALS = /^ERR_(?:SQL|TRANSACTION_(?:ABORTED|CONFLICT|BUSY))$/

export class Commits {
  readonly #deps: CommitsDeps
  /** Commits that their clients know of, and that some branch does not show yet. */
  readonly #unfinished = new Set<Run>()
  /** The coordination group in which the free registers of the log were made. */
  #group = ''

  constructor(deps: CommitsDeps) {
    this.#deps = deps
  }

  /** Takes a register in the log, until `run` or the pool releases it. @throws MeshError */
  async takeLogRegister(): Promise<Register> {
    const { pool, agreed, group, membership, clock, onUse } = this.#deps
    if (group() !== this.#group) pool.forget(LOG)
    this.#group = group()
    onUse(LOG)
    const register = pool.take(clock.nowMs(), LOG) ?? (await agreed.create(membership.self.peerId))
    pool.use(register)
    return register
  }

  /** @throws MeshError ERR_QUERY_AMBIGUOUS; after any other error, nothing was committed */
  run(committed: Committed): Promise<void> {
    const { branches, register } = committed
    const machine = new Commit(
      branches.map(({ database }) => database),
      register.decider,
    )
    const participants = branches.flatMap(({ database, store }) =>
      store === null ? [] : [{ database, store }],
    )
    const run: Run = {
      ...committed,
      machine,
      timer: new MachineTimer(this.#deps.clock, machine, (nowMs) =>
        this.#perform(run, machine.handleTimeout(nowMs)),
      ),
      marker: writeMarker({ outcome: 'commit', version: register.version, participants }),
      mesh: this.#deps.mesh(),
      answer: Promise.withResolvers(),
      failure: null,
    }
    this.#perform(run, machine.start())
    return run.answer.promise
  }

  /**
   * Holds a request until its database shows the commits that this node has reported. Returns null
   * if it need not wait.
   */
  untilVisible(request: QueryRequest, signal: AbortSignal): Promise<void> | null {
    if (this.#unfinished.size === 0) return null
    const { database, sql } = request
    const hints = readHints(sql, request.hints)
    const isEventual = this.#deps.databases.get(database).consistencyOf(hints) === 'eventual'
    const awaited = [...this.#unfinished].filter(
      ({ machine, session }) =>
        machine.isCommitting(database) &&
        (!isEventual || (session !== null && session === hints.session)),
    )
    return awaited.length === 0 ? null : this.#await(awaited, request, signal)
  }

  async #await(
    runs: readonly Run[],
    { database, timeoutMs }: QueryRequest,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#deps
    const untilMs = clock.nowMs() + Math.min(VISIBLE_WAIT_MS, timeoutMs / 2)
    while (runs.some((run) => this.#unfinished.has(run) && run.machine.isCommitting(database))) {
      signal.throwIfAborted()
      if (clock.nowMs() >= untilMs)
        throw new MeshError(
          'ERR_TOO_STALE',
          `${database} has yet to commit its branch of a transaction across databases`,
          {
            nextStep:
              'Try again when its primary is back, or read without that commit: with consistency=eventual, outside its session.',
            details: { database, started: 'no' },
          },
        )
      await pause(clock, VISIBLE_POLL_MS, signal)
    }
  }

  #perform(run: Run, effects: readonly CommitEffect[]): void {
    const { pool, clock, signal } = this.#deps
    for (const effect of effects) {
      if (effect.kind === 'answer') background(this.#answer(run, effect))
      else if (effect.kind !== 'release')
        background(this.#ask(run, effect).then((next) => this.#perform(run, next)))
      else if (effect.version === null) pool.drop(run.register)
      else pool.release(clock.nowMs(), { ...run.register, version: effect.version })
    }
    if (run.machine.isOver) this.#unfinished.delete(run)
    if (signal.aborted) run.timer.stop()
    else run.timer.rearm()
  }

  /** Performs a request, and returns what the machine makes of its answer. */
  async #ask(
    run: Run,
    effect: Exclude<CommitEffect, { kind: 'answer' | 'release' }>,
  ): Promise<CommitEffect[]> {
    const { calls, clock } = this.#deps
    const { machine, register } = run
    const fail = (error: unknown): null => {
      run.failure ??= error
      return null
    }
    if (effect.kind === 'decide') {
      const decided = await this.#decide(run).catch((error: unknown): Decided => {
        fail(error)
        return error instanceof MeshError && REFUSALS.test(error.code) ? 'refused' : 'unanswered'
      })
      return machine.handleDecided(clock.nowMs(), decided)
    }
    if (effect.kind === 'settle') {
      const decision = await calls.settle(register).catch(fail)
      return machine.handleSettled(clock.nowMs(), decision)
    }
    const { database } = effect
    const index = run.branches.findIndex((branch) => branch.database === database)
    const branch = run.branches[index] as Branch
    const name = writeName({ mesh: run.mesh, register, branch: index })
    const work =
      effect.kind === 'prepare'
        ? branch.prepare(branch.store === null ? run.marker : name)
        : this.#finish(run, branch, name, effect.outcome)
    const isDone = (await work.catch(fail)) !== null
    return effect.kind === 'prepare'
      ? machine.handlePrepared(clock.nowMs(), database, isDone)
      : machine.handleFinished(clock.nowMs(), database, isDone)
  }

  async #decide({ branches, register, marker }: Run): Promise<number> {
    const { agreed, pool } = this.#deps
    const deciding = branches.find(({ database }) => database === register.decider)
    if (deciding !== undefined) {
      await deciding.commit()
      return register.version + 1
    }
    const version = await agreed.write(register, marker)
    if (version !== null) return version
    pool.forget(LOG)
    throw new MeshError('ERR_TRANSACTION_CONFLICT', 'recovery has rolled the transaction back')
  }

  async #finish({ session }: Run, branch: Branch, name: string, outcome: Outcome): Promise<void> {
    const { calls, queries, membership } = this.#deps
    const { database, store } = branch
    if (outcome === 'commit' && branch.isOpen) return await branch.commit()
    await branch.close()
    const position = await calls.atPrimary(database, 'finish', { database, name, outcome, store })
    if (outcome === 'abort') return
    const { placement } = queries.service
    placement.handleWritten(database, session, (branch.route?.executedBy ?? membership.self).peerId)
    if (session === null || position === null) return
    branch.position = position
    queries.service.sessions.handlePosition(database, session, position)
  }

  async #answer(
    run: Run,
    { outcome, unfinished }: Extract<CommitEffect, { kind: 'answer' }>,
  ): Promise<void> {
    const { counters, queries, membership, log } = this.#deps
    const { branches, register, session, failure, answer } = run
    const id = transactionId(register)
    counters.across[
      ({ commit: 'committed', abort: 'rolledBack', unknown: 'unknown' } as const)[outcome]
    ]++
    if (unfinished.length > 0) this.#unfinished.add(run)
    if (outcome === 'commit') {
      if (unfinished.length > 0)
        log.warn(
          { id, unfinished, err: failure },
          'a committed transaction has unfinished branches',
        )
      // The answer to the commit of the DuckDB branch may have been lost.
      const deciding = branches.find(({ store }) => store === null)
      if (failure !== null && deciding !== undefined) {
        const { peerId } = deciding.route?.executedBy ?? membership.self
        queries.service.placement.handleWritten(deciding.database, session, peerId)
      }
      return answer.resolve()
    }
    // Wait for the rollbacks, so that an immediate retry finds no locks.
    await Promise.all(branches.map((branch) => branch.close()))
    answer.reject(outcome === 'abort' ? abortError(failure) : unknownError(id, failure))
  }
}

/** An error that leaves the outcome open must not reach the client once the abort is certain. */
function abortError(failure: unknown): unknown {
  if (!(failure instanceof MeshError)) return failure
  const isPlain = REFUSALS.test(failure.code) || failure.code === 'ERR_OVERLOADED'
  return isPlain
    ? failure
    : notStarted('ERR_TRANSACTION_LOST', `the transaction was rolled back: ${failure.message}`)
}

function unknownError(id: string, cause: unknown): MeshError {
  const why = cause instanceof MeshError ? `: ${cause.message}` : ''
  return new MeshError('ERR_QUERY_AMBIGUOUS', `the outcome of transaction ${id} is unknown${why}`, {
    nextStep:
      'It ends the same way in all databases. Check whether it took effect before you repeat it, once rdb transactions no longer lists it.',
    details: { transaction: id },
    cause,
  })
}
