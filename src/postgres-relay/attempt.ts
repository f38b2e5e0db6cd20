/**
 * One attempt to bring a request to a server. Its methods are the work of the states from
 * `classifying` to `preparing` in core/session.ts. They return false if they have not succeeded,
 * and throw a MeshError that fails the request. After a setback, the request gets a new attempt.
 */
import { MeshError } from '../base/errors.ts'
import { waitAtMost } from '../base/time/clock.ts'
import {
  exemptionOf,
  permitAtPrimary,
  permitForBatch,
  type Batch,
  type Block,
} from '../databases/copies/exemptions.ts'
import type { Permit } from '../databases/copies/gate.ts'
import { cancelledError } from '../engines/engine-errors.ts'
import type { ServerLink } from '../engines/postgres/links/server-link.ts'
import type { StatementKind } from '../engines/postgres/statements/statement-kinds.ts'
import { NOT_REPLICATED } from '../engines/postgres/statements/unreplicated.ts'
import type { WorkerStatements } from '../engines/postgres/statements/worker-statements.ts'
import type { ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { isolationQuestion, isReadCommittedOn, READ_COMMITTED } from './blocks/default-isolation.ts'
import { TIME_CHANGED } from './blocks/kept-time.ts'
import { PortalRest, unnamedPortalUses } from './blocks/unnamed-portal.ts'
import type { Exchange } from './exchange.ts'
import { isCancellable } from './failures/cancelled-batch.ts'
import {
  BEGUN_ON_WORKER,
  FAILED_ON_PURPOSE,
  REPLICA_BEHIND,
  SNAPSHOT_ON_REPLICA,
  type ReopenedBlock,
} from './failures/client-block.ts'
import { FATE_REPORTS } from './failures/lost-work.ts'
import { hidesNow } from './blocks/block-ties.ts'
import { isReplicaRefusal } from './failures/replica-answer.ts'
import { refusalOf, asFatal, ServerRefusal } from './failures/report.ts'
import { RECORDED_BYTES_MAX } from './failures/sent-messages.ts'
import { lacksIsolation, needInCluster, needToBegin, needToGoOn, type Verdict } from './need.ts'
import { codeQuestion } from './pooler/code-question.ts'
import type { Request } from './request.ts'
import type { Need } from './routing/routes.ts'
import type { Question } from './state/session-tracker.ts'
import type { Kinds } from './statement-access.ts'
import { failedBy } from './signals.ts'
import type { Waits } from './waits.ts'

/** A block waits this long for a replica that it has chosen, before it moves to the primary. */
const MOVE_BLOCK_AFTER_MS = 1_000
/** A replica that takes longer to end a block loses the connection, so that the write goes on. */
const ROLLBACK_MS = 500
/** A move waits this long for the rows that are left in the unnamed portal. */
const PORTAL_REST_MS = 500
const FOREIGN_AT_REPLICA: ReportFields = {
  S: 'WARNING',
  V: 'WARNING',
  C: '01000',
  M: NOT_REPLICATED.message,
  H: NOT_REPLICATED.nextStep,
}
/** The classes of SQLSTATEs for a wrong value, a missing right or a missing object. */
const WRONG_SETTING = /^(?:22|42)/

export class Attempt {
  readonly #exchange: Exchange
  readonly #waits: Waits
  request: Request
  beginsTransaction = false
  failure: ReportFields | null = null
  #asked: Need = 'write'
  /** Whether the request came to an idle session, is known, and needs the same server again. */
  #isWarm: boolean
  /** Set once the replica of its block has not caught up. */
  #isBehind = false
  /** The permit that the gate has given, and the connection that it holds for. */
  #issued: { readonly permit: Permit; readonly link: ServerLink | null } | null = null
  /** Whether the server has said that its block takes a snapshot for each statement. */
  #isReadCommitted = false

  constructor(request: Request, exchange: Exchange, waits: Waits, hasWaited: boolean) {
    this.request = request
    this.#exchange = exchange
    this.#waits = waits
    this.#isWarm = !hasWaited
  }

  get needsPrimary(): boolean {
    return this.#asked === 'write'
  }

  get isCancelled(): boolean {
    return this.#waits.isCancelled && isCancellable(this.request.messages)
  }

  get permit(): Permit | null {
    return (
      this.#checked ??
      permitForBatch(this.#exchange.routes.consistency.peerId, ...this.#batchInBlock)
    )
  }

  /** A session looks at its replica before a setting, and before a block unless it is warm. */
  get isFresh(): boolean {
    if (this.#checked !== null) return true
    const isDataless = this.#asked === 'server' || this.#asked === 'any-copy'
    // Without a primary, a block could not leave a replica that lacks commits.
    const { outage } = this.#exchange.routes.owner.reads
    const mayLookLater = this.#isWarm && !outage.isUnreached
    const isExcused = isDataless || (mayLookLater && this.#onlySteps(this.request))
    return isExcused && this.permit !== null
  }

  get #checked(): Permit | null {
    const { backend, routes, translator } = this.#exchange
    if (this.#issued?.link === backend.link) return this.#issued.permit
    // The server itself has said that it is no standby, and a transaction stays where it began.
    const isAtPrimary = !backend.isOnReplica && !this.beginsTransaction && !translator.isIdle
    return (
      permitAtPrimary(routes.consistency.peerId, isAtPrimary) ??
      this.#keep(routes.consistency.permit(), backend.link)
    )
  }

  #keep(permit: Permit | null, link: ServerLink | null): Permit | null {
    this.#issued = permit && { permit, link }
    return permit
  }

  get #batchInBlock(): [Batch, Block] {
    const { translator, backend, current } = this.#exchange
    const batch = this.request.withMessages(this.#exchange.portionOf(this.request.messages))
    const { snapshots } = backend.block
    // A block that may write is at a replica only with READ COMMITTED.
    const isKnown = this.#isReadCommitted || current.transaction.movable === 'may-write'
    return [
      { named: batch.wholeKinds, run: batch.runKinds },
      {
        isOpen: !translator.isIdle,
        hasSnapshot: snapshots === 'none' && translator.isInTransaction && translator.isQuiet,
        isReadCommitted: isKnown && snapshots === 'each',
      },
    ]
  }

  /** Whether `prepare` would have nothing to do. */
  get isPrepared(): boolean {
    const exchange = this.#exchange
    const { backend, translator, current } = exchange
    if (!this.#isWarm || exchange.isBusy() || translator.setUpError !== null) return false
    if (exchange.delivery.block !== null || current.transaction.keptTime !== null) return false
    if (this.#isInDoubt) return false
    if (backend.isPinned && this.#refusalToStay !== null) return false
    return !this.#mustAskIsolation && !this.#mustAwaitReset && this.#codeQuestion === null
  }

  classify(hasTaken = false): Promise<void> | void {
    const { translator, delivery, backend, routes, current, traits } = this.#exchange
    const { request } = this
    const { wishes, refusal, setsAfter } = request.terms
    const begins = translator.isIdle && !delivery.isBlockMoving
    const { positions } = routes.consistency
    const isNewAfter =
      wishes.after !== undefined && positions.isNew(wishes.after, setsAfter === true && !hasTaken)
    if (isNewAfter || refusal !== undefined) return this.#takeAfter()
    this.beginsTransaction = begins
    if (begins && delivery.refusal === null) {
      current.begin(wishes)
      routes.handleBegin(() => request.texts.named, true)
    } else if (wishes !== current.transaction.wishes) current.change({ wishes })
    if (delivery.refusal !== null) return this.#decide({ need: 'write' })
    if (!begins && this.#takesAnything) return this.#decide({ need: backend.need })
    if (begins && !routes.isSplit)
      return this.#decide({
        need: traits.isReadOnly && routes.workers() === null ? 'read' : 'write',
      })
    const workers = routes.workers()
    if (workers !== null) return this.#classifyInCluster(workers)
    const kinds = routes.statements.valid(request.texts.named)
    if (kinds === null || lacksIsolation(kinds, begins, this.#exchange)) return this.#findKinds()
    this.request = request.withKinds(kinds)
    this.#applyRules()
  }

  /** Checks a new value of `reedbase.after`. A batch with a wrong one does not run. */
  async #takeAfter(): Promise<void> {
    const [exchange, { request }] = [this.#exchange, this]
    const { wishes, refusal } = request.terms
    this.#isWarm = false
    try {
      if (refusal !== undefined) throw refusalOf(refusal)
      await exchange.routes.consistency.positions.take(wishes.after as string, this.#waits.signal)
    } catch (error) {
      if (!exchange.translator.isInTransaction || request.firstBatch !== request) throw error
      this.request = failedBy(error, request, exchange)
      return this.#decide({ need: exchange.backend.need })
    }
    await this.classify(true)
  }

  /** A transaction on a replica or a worker is classified even after a split has ended. */
  get #takesAnything(): boolean {
    const { backend, routes, current } = this.#exchange
    if (backend.need === 'write') return true
    if (backend.isOnReplica && backend.link !== null) return false
    return current.transaction.movable !== null || !routes.isSplit || routes.workers() !== null
  }

  async #findKinds(): Promise<void> {
    const { statements, isolation } = this.#exchange.routes
    this.#isWarm = false
    this.request = this.request.withKinds(await statements.find(this.request.texts.named))
    if (lacksIsolation(this.request.kinds, this.beginsTransaction, this.#exchange))
      await isolation.find()
    this.#applyRules()
  }

  #applyRules(): void {
    const exchange = this.#exchange
    const [{ request }, { transaction }] = [this, exchange.current]
    if (this.beginsTransaction) return this.#decide(needToBegin(request, exchange))
    const isAfterNow = transaction.movable !== null && exchange.backend.block.hasReadNow
    if (isAfterNow && request.kinds?.some(hidesNow) === true) exchange.traits.mixesTimes = true
    this.#decide(needToGoOn(request, transaction, exchange))
  }

  async #classifyInCluster(workers: WorkerStatements): Promise<void> {
    const exchange = this.#exchange
    const kinds = await exchange.routes.statements.find(this.request.texts.named)
    this.request = this.request.withKinds(kinds)
    const fits = kinds !== null && (workers.known(kinds) ?? (await workers.fit(kinds))) === true
    const need = fits ? needInCluster(this.request, this.beginsTransaction, exchange) : 'write'
    this.#decide({ need })
  }

  #decide({ need, changes }: Verdict): void {
    const { backend, delivery, traits, current } = this.#exchange
    this.#asked = need
    this.#isWarm &&= need === backend.need
    if (changes !== undefined) current.change(changes)
    if (changes?.reason === 'writing-session') traits.habit.handleBegunAtPrimary()
    if (delivery.doubt !== null && need === 'write') throw new ServerRefusal(delivery.doubt)
  }

  get #mayWrite(): boolean {
    return this.#exchange.current.transaction.movable === 'may-write'
  }

  /** Only the primary has notifications. The server may reveal a LISTEN as the session leaves. */
  get #need(): Need {
    if (this.#asked === 'write') return 'write'
    const { translator, traits, routes, delivery } = this.#exchange
    const needsCoordinator = traits.hasOwnPath && routes.workers() !== null
    const isBound = translator.channels.length > 0 || needsCoordinator || delivery.isBlockMoving
    return isBound ? 'write' : this.#asked
  }

  /** Whether the request only begins or ends a block, so that no lag can show. */
  #onlySteps(request: Request): boolean {
    const { named } = request.texts
    const areSteps = request.kindsOf(named)?.every(({ step }) => step !== null) === true
    return areSteps && (this.#mayWrite || named?.length !== 0)
  }

  async catchUp(): Promise<boolean> {
    const { translator, backend, routes, current } = this.#exchange
    const [{ consistency, statements }, { link }] = [routes, backend]
    const batch = this.request.firstBatch
    if (batch.kindsOf(batch.texts.named) === null) await statements.find(batch.texts.named)
    if (exemptionOf(...this.#batchInBlock) === 'if-read-committed') await this.#askIsolation()
    if (backend.link !== link || this.permit !== null) return true
    const canMove =
      translator.isInTransaction && translator.isQuiet && this.#canMove(batch.runKinds)
    const permit =
      canMove && (current.transaction.movable !== null || consistency.isLagging())
        ? await new Promise<Permit | null>((resolve) => consistency.confirm(resolve))
        : await consistency.catchUp({
            signal: this.#waits.signal,
            ...(canMove && { withinMs: MOVE_BLOCK_AFTER_MS }),
          })
    if (this.#keep(permit, link) !== null || backend.link !== link) return true
    if (this.#waits.isCancelled) throw cancelledError()
    if (!canMove) throw new ServerRefusal(REPLICA_BEHIND)
    current.change({ reason: 'replica-behind' })
    this.#isBehind = true
    return false
  }

  /** SHOW takes no snapshot. Outside a block it gives the isolation of the next one. */
  async #askIsolation(): Promise<void> {
    const { translator, backend } = this.#exchange
    if (!translator.isQuiet || translator.isFailed || (backend.isShared && translator.isIdle))
      return
    const finish = (value: string | null): void => {
      this.#isReadCommitted = value === READ_COMMITTED
    }
    await this.#exchange.ask({ sql: 'SHOW transaction_isolation', finish })
  }

  #canMove(next: Kinds): boolean {
    const { backend } = this.#exchange
    return backend.mayLeaveReplica && backend.block.canMove(next)
  }

  /** Ends the block at the replica, whose connection the session's next one is likely to use. */
  async move(): Promise<void> {
    const exchange = this.#exchange
    const { translator, backend, routes, clock } = exchange
    const kinds = this.request.firstBatch.runKinds
    const cause = this.#isBehind ? REPLICA_BEHIND : null
    const refusal = cause ?? (routes.isAtWorker ? BEGUN_ON_WORKER : SNAPSHOT_ON_REPLICA)
    if (cause === null) {
      if (this.#mayWrite) exchange.traits.habit.handleMoved(clock.nowMs(), backend.block)
      if (!this.#canMove(kinds) || this.#keepsSnapshotForForeignTable(kinds))
        return this.#stayOrRefuse(kinds, refusal)
    }
    const [{ block, link }, rest] = [backend, new PortalRest()]
    block.hasPortalRows &&= unnamedPortalUses(this.request.messages)[0] !== 'replaces'
    if (block.hasPortalRows) {
      backend.write(translator.askPortalRest(rest))
      await waitAtMost(clock, PORTAL_REST_MS, exchange.untilReady())
      // The connection was lost meanwhile, and the recovery has moved or failed the block.
      if (backend.link !== link) return
    }
    exchange.delivery.handleMoved(exchange.takeBlock(refusal, kinds, rest), cause)
    if (translator.isQuiet) await waitAtMost(clock, ROLLBACK_MS, exchange.ask({ sql: 'ROLLBACK' }))
    if (translator.isIdle) await exchange.leave()
    if (backend.link !== null) exchange.abandon()
  }

  /** A move would fail a block that has its one snapshot, so it reads a foreign table in place. */
  #keepsSnapshotForForeignTable(kinds: Kinds): boolean {
    if (kinds === null || this.#exchange.backend.block.snapshots !== 'none') return false
    return kinds.some(readsForeignTable) && kinds.every(({ effect }) => effect === 'read')
  }

  /** A block that cannot move stays, unless the statements must not run where it is. */
  #stayOrRefuse(kinds: Kinds, refusal: ReportFields): void {
    const { translator, backend, routes, traits } = this.#exchange
    // The server was promoted, and has not passed the checks for writes on this connection.
    if (this.#mayWrite && !backend.isOnStandby) throw new ServerRefusal(FATE_REPORTS.undone)
    // A failed block refuses a single statement, but runs what follows a ROLLBACK.
    const mustNotRun = translator.isFailed
      ? routes.isAtWorker && (kinds?.length ?? 0) > 1
      : routes.isAtWorker || kinds?.some(isWrongAtReplica) === true
    if (!mustNotRun) {
      if (kinds?.some(readsForeignTable) === true) this.#exchange.warn(FOREIGN_AT_REPLICA)
      return
    }
    traits.staysAtPrimary = true
    throw new ServerRefusal(refusal)
  }

  review(): boolean {
    return this.#exchange.backend.keepFor(this.#need)
  }

  async confirm(): Promise<boolean> {
    const { runs, backend } = this.#exchange
    runs.setWaiting(backend.link?.isWanted === true)
    const { link } = backend
    const permit = await new Promise<Permit | null>((resolve) => this.#exchange.confirm(resolve))
    runs.setWaiting(false)
    return this.#keep(permit, link) !== null
  }

  leave(): Promise<void> {
    this.#isWarm = false
    this.#issued = null
    return this.#exchange.leave()
  }

  takeAgain(): boolean {
    const exchange = this.#exchange
    this.#issued = null
    if (!exchange.backend.takeAgain(this.#need)) return false
    this.#isWarm &&= exchange.translator.isReady
    if (this.#isWarm) exchange.reportSettings()
    return true
  }

  async acquire(): Promise<void> {
    const { backend } = this.#exchange
    this.#isWarm = false
    try {
      this.#keep(await backend.take(this.#need, this.#waits.signal), backend.link)
    } catch (error) {
      const isTooStale = error instanceof MeshError && error.code === 'ERR_TOO_STALE'
      if (!isTooStale || this.#need !== 'read' || !this.#fitsStaleCopy) throw error
      this.#decide({ need: 'any-copy' })
      await this.acquire()
    }
  }

  /** Whether the request reads nothing, and begins no block that would. */
  get #fitsStaleCopy(): boolean {
    const kinds = this.request.wholeKinds
    return kinds?.every(({ shows, step }) => shows !== undefined && step !== 'begin') === true
  }

  /** Returns false if the request needs another connection after all. */
  async prepare(): Promise<boolean> {
    const exchange = this.#exchange
    const { translator, backend, delivery, routes } = exchange
    const refusal = backend.isPinned ? this.#refusalToStay : null
    if (refusal !== null) throw refusal
    await exchange.untilReady()
    if (backend.link === null) return false
    if (translator.setUpError !== null) return this.#handleSetUpError(translator.setUpError)
    if (!routes.hasGreeted) return true
    if (this.#isInDoubt) await this.#judgePositions()
    if (translator.isIdle && !delivery.isBlockMoving) exchange.reportSettings()
    if (delivery.doubt !== null && !backend.isOnStandby) throw new ServerRefusal(delivery.doubt)
    if (this.#mustAskIsolation && !(await this.#checkIsolation())) return false
    // First comes the version of the stored code, and then the code if that has changed.
    for (let questions = 0; questions < 2; questions++) {
      const question = this.#codeQuestion
      if (question !== null) await exchange.ask(question)
    }
    if (this.#mustAwaitReset) await exchange.ask({ sql: '' })
    if (delivery.block !== null && translator.isIdle) await this.#reopen(delivery.block)
    if (exchange.current.transaction.keptTime?.isOver === false) await this.#keepTime()
    return true
  }

  /** Whether a failover may have lost what a new transaction must see. */
  get #isInDoubt(): boolean {
    return this.beginsTransaction && this.#exchange.routes.consistency.isInDoubt
  }

  async #judgePositions(): Promise<void> {
    await this.#exchange.routes.consistency.positions.judge(this.#waits.signal)
    // A position that has survived is now one of the new timeline.
    this.#issued = null
  }

  /** No placement checks a pinned session. */
  get #refusalToStay(): Error | null {
    const { translator, routes } = this.#exchange
    return translator.isIdle ? routes.refusalOf(this.needsPrimary ? 'write' : 'read') : null
  }

  /** The primary may take the settings that a replica has refused. */
  #handleSetUpError(error: ReportFields): false {
    const { backend, routes } = this.#exchange
    backend.release('dirty')
    routes.forget()
    // Such settings would fail each statement, also the one that resets them.
    if (!backend.isOnReplica && WRONG_SETTING.test(error['C'] ?? ''))
      throw new ServerRefusal(asFatal(error))
    if (!backend.isOnReplica || !isReplicaRefusal(error)) throw new ServerRefusal(error)
    this.#decide({ need: 'write' })
    return false
  }

  /** Whether a block that may write is to begin on a connection that is not known to allow it. */
  get #mustAskIsolation(): boolean {
    if (!this.beginsTransaction || this.#asked === 'write' || !this.#mayWrite) return false
    const { link, isOnReplica } = this.#exchange.backend
    if (link !== null && isOnReplica) return !isReadCommittedOn(link.state)
    return !this.#exchange.routes.isWritable
  }

  /** Sends a plain BEGIN to the primary, unless it means READ COMMITTED at the replica. */
  async #checkIsolation(): Promise<boolean> {
    const { backend, traits } = this.#exchange
    const { link } = backend
    // Behind a transaction pooler, the question would not get the session's settings.
    if (link !== null && backend.isOnReplica && !(backend.isShared && traits.hasOwnIsolation)) {
      await this.#exchange.ask(isolationQuestion(link.state))
      if (backend.link === link && isReadCommittedOn(link.state)) return true
      traits.hasOtherIsolation = backend.link === link
    }
    this.#decide({ need: 'write', changes: { reason: 'transaction-mode' } })
    return false
  }

  get #codeQuestion(): Question | null {
    const { backend, translator, routes } = this.#exchange
    if (!backend.isShared || !translator.isIdle) return null
    return codeQuestion(routes.statements.code, this.request.texts.named ?? [])
  }

  /** Whether the request is too long to be sent again if the connection's reset fails. */
  get #mustAwaitReset(): boolean {
    return (
      this.#exchange.backend.reset !== null && this.request.messages.length > RECORDED_BYTES_MAX
    )
  }

  async #reopen(block: ReopenedBlock): Promise<void> {
    const exchange = this.#exchange
    const { translator, backend } = exchange
    if (backend.link === null) return
    const outcome = { isRefused: false }
    const query = translator.reopenBlock(block, (error) => {
      outcome.isRefused ||= error !== null && error['C'] !== FAILED_ON_PURPOSE
    })
    backend.write(query)
    await exchange.untilReady()
    if (backend.link !== null) exchange.reportSettings()
    if (block.refusal === null || !outcome.isRefused) return
    exchange.traits.staysAtPrimary = true
    throw new ServerRefusal(block.refusal)
  }

  async #keepTime(): Promise<void> {
    const { current, routes, traits } = this.#exchange
    const { messages, texts } = this.request
    if (await current.transaction.keptTime?.prepare(messages, texts, routes.statements)) return
    traits.mixesTimes = true
    this.#exchange.warn(TIME_CHANGED)
  }
}

/** Whether a replica would give a wrong answer, or an error that no application expects. */
function isWrongAtReplica(kind: StatementKind): boolean {
  const { isGrantedByReplica, server, effect } = kind
  return (
    isGrantedByReplica === true ||
    (server === 'primary' && effect === 'read' && !readsForeignTable(kind))
  )
}

/** Most foreign tables lead to the same place from every server, so a warning is enough. */
function readsForeignTable({ unreplicated }: StatementKind): boolean {
  return unreplicated === 'foreign-table'
}
