/**
 * The routes of one session: has its transactions placed, and keeps the last route for reads and
 * the last for writes as long as they hold.
 */
import { background } from '../../base/background.ts'
import { isCitus } from '../../base/core/clusters.ts'
import { MeshError } from '../../base/errors.ts'
import type { Permit } from '../../databases/copies/gate.ts'
import type { Unwatch } from '../../databases/copies/silent-replicas.ts'
import type { Database } from '../../databases/database.ts'
import type { Access } from '../../engines/engine.ts'
import type { LinkReceiver, ServerLink } from '../../engines/postgres/links/server-link.ts'
import { CODE_QUERY } from '../../engines/postgres/statements/stored-code.ts'
import {
  acceptsReplica,
  type Unreplicated,
} from '../../engines/postgres/statements/unreplicated.ts'
import type { WorkerStatements } from '../../engines/postgres/statements/worker-statements.ts'
import { routeNotice } from '../../postgres-protocol/settings/mesh-settings.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import {
  Chances,
  SETTLED_MS,
  type DatabaseReview,
  type Reader,
  type Split,
} from '../../queries/placement/database-review.ts'
import { refuseStrongReads, type Home } from '../../queries/placement/writer-choice.ts'
import { firstOf } from '../../queries/routing/core/plan-route.ts'
import { questionOf } from '../../queries/placement/open-sessions.ts'
import type { Departure } from '../../queries/routing/core/record/read-record.ts'
import type { RouteQuestion } from '../../queries/routing/router.ts'
import type { StayReason } from '../../queries/routing/core/stay-reasons.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { isBoundToPlace, namesPlace, type RouteHints } from '../../sql/hints.ts'
import { perShape, shapeOf } from '../../sql/postgres-shape.ts'
import type { PrimaryIsolation } from '../blocks/default-isolation.ts'
import { KeptLinks } from '../links/kept-links.ts'
import type { ServerTargets, TakeRequest } from '../links/server-targets.ts'
import { statementsOf } from '../state/statement-forms.ts'
import type { StatementAccess } from '../statement-access.ts'
import type { Current } from '../transaction.ts'
import type { LeftRoutes } from './left-routes.ts'
import type { Placed, Route } from './route.ts'
import { SessionConsistency } from './session-consistency.ts'
import { PAUSED } from './session-positions.ts'
import { sharedFactsOf, type SessionLogin } from './shared-facts.ts'

/** A session that has run code stays at a busy server for this long: leaving costs a query. */
const TRACES_STAY_MS = 1_000

/**
 * The kind of server for a transaction: `write` is the primary or the Citus coordinator, `read` any
 * copy, and `member` any server of a Citus cluster, also for writes. The other two ask about the
 * server that the node greets as; `server` reads no data, so that lag does not matter. Nor does it
 * at `any-copy`, for statements that read nothing.
 */
export type Need = Access | 'member' | 'any-copy' | 'server' | 'server-and-data'

export interface Taken {
  readonly link: ServerLink
  /** Set if the placement has checked the copy for what the transaction's reads must see. */
  readonly permit: Permit | null
}

export interface RoutesDeps extends SessionLogin {
  readonly isReadOnly: boolean
  readonly current: Pick<Current, 'transaction' | 'isStrict'>
  /** Sends the client a notice. */
  readonly notify: (notice: ReportFields) => void
}

export class Routes {
  readonly #deps: RoutesDeps
  /** Classifies statements. All sessions of the database share it. */
  readonly statements: StatementAccess
  readonly readerStatements: StatementAccess
  readonly isolation: Pick<PrimaryIsolation, 'known' | 'find'>
  readonly consistency: SessionConsistency
  readonly #servers: ServerTargets
  readonly #chances = new Chances()
  readonly #kept = new KeptLinks((peerId, report) => this.consistency.handleFatal(peerId, report))
  readonly #left: LeftRoutes
  readonly #home: Home = { peerId: null }
  readonly #recent = new Map<Access, Route>()
  /** The route of the session's last connection. */
  #route: Route | null = null
  #review: DatabaseReview
  /** The review's answer when the current transaction began, and the hints that it is for. */
  #split: Split | null = null
  #splitAtMs = 0
  #asked: { readonly hints: Partial<RouteHints> | null; readonly key: string } = {
    hints: null,
    key: '',
  }
  /** While the local primary takes everything, its route holds until the next check. */
  #local: { readonly report: RouteReport; readonly split: Split | null } | null = null
  /** See `ReadTimes.costMsOf`, for the current transaction. */
  #costMs = Infinity
  /** The statements within the session's recent blocks; `#expected` only while one begins. */
  #blockStatements = 1
  #expected: number | undefined
  /** Whether the last connection leads to the primary, and may write there. */
  isWritable = false
  /** Whether short reads may have gone to the primary only because it is far. */
  isPrimaryFar = false
  /** Whether the last connection leads to a worker of a Citus cluster. */
  isAtWorker = false
  /** Whether the client has got its greeting. Until then, a connection reads no data. */
  hasGreeted = false
  /** Whether another copy might take a read of the current transaction. */
  hasOtherCopies = false
  /** The copies that the current request has left (../read-rescue.ts). */
  readonly left: Departure[] = []

  constructor(deps: RoutesDeps) {
    const { inspection, database, current, notify } = deps
    const { statements, readerStatements, isolation, leftRoutes } = sharedFactsOf(deps)
    this.#deps = deps
    this.#servers = inspection.postgresServers
    this.#review = this.#servers.reviewOf(database)
    this.statements = statements
    this.readerStatements = readerStatements
    this.isolation = isolation
    this.#left = leftRoutes
    const [owner, { clock, pauses }] = [(): Database => this.owner, inspection]
    const pause = (): number => (pauses.has(database) ? PAUSED : pauses.versionOf(database))
    this.consistency = new SessionConsistency({ owner, statements, current, notify, clock, pause })
  }

  get owner(): Database {
    return this.#servers.ownerOf(this.#deps.database)
  }

  get #hints(): Partial<RouteHints> {
    return this.#deps.current.transaction.wishes.hints
  }

  get report(): RouteReport | null {
    return this.#route?.report ?? null
  }

  /** Takes the texts with which a transaction begins, whose cost may decide its place. */
  handleBegin(texts: () => readonly string[] | null, mayBeBlock: boolean): void {
    const batches = this.consistency.takeBatches()
    if (this.#expected !== undefined && batches > 0)
      this.#blockStatements = (this.#blockStatements + Math.max(1, batches - 2)) / 2
    this.#costMs = Infinity
    if (!this.findSplit()) return
    const begins =
      mayBeBlock && this.#review.owner.local === null && texts()?.some(isBegin) === true
    this.#expected = begins ? this.#blockStatements : undefined
    const { database } = this.#deps
    this.#costMs = this.#servers.readTimes.costMsOf(database, texts, this.#expected, !this.#isAway)
  }

  /** Whether the session has lately read at a peer, and so could go on there without a move. */
  get #isAway(): boolean {
    const last = this.#recent.get('read') ?? this.#route
    if (last?.access !== 'read' || last.report.decision !== 'forward') return false
    return this.#splitAtMs < last.verdict.untilMs + SETTLED_MS
  }

  /** Asks the database's review whether reads and writes need different servers now. */
  findSplit(): boolean {
    const hints = this.#hints
    const last = this.#asked.hints
    if (hints !== last) {
      // A session that asks for another place gives up its server.
      if (namesPlace(hints) && placeOf(hints) !== placeOf(last)) this.#home.peerId = null
      this.#asked = { hints, key: JSON.stringify(hints) }
    }
    // A database that is dropped raises its epoch, and another owner may take its name.
    const { owner } = this.#review
    if (this.#split?.epoch !== owner.epoch || this.#route?.owner !== owner)
      this.#review = this.#servers.reviewOf(this.#deps.database)
    this.#splitAtMs = this.#deps.inspection.clock.nowMs()
    this.#split = this.#review.splitFor(this.#asked.key, hints, hints !== last, this.#splitAtMs)
    this.hasOtherCopies = this.#split.hasOtherCopies
    return this.isSplit
  }

  /** Whether they do for the current transaction. If not, its statements are not classified. */
  get isSplit(): boolean {
    if (this.left.length > 0) return true
    return (this.#costMs === 0 ? this.#split?.isSplitIfCheap : this.#split?.isSplit) === true
  }

  /** Why reads run at the local primary while statements are not classified; otherwise null. */
  get unsplitReason(): StayReason | null {
    const split = this.left.length > 0 ? null : this.#split
    if (split?.isSplit === false) return split.whyUnsplit
    return this.#costMs === 0 && split?.isSplitIfCheap === false ? 'cheap' : null
  }

  /** Why reads that may move run at the present server; null if they have moved. */
  get stayReason(): StayReason | null {
    return this.#route?.verdict.stay ?? null
  }

  get isShortage(): boolean {
    return this.#route?.isShortage === true
  }

  /** Returns the router's question for a read of the current transaction. */
  question(): RouteQuestion {
    return questionOf(this.#readerOn(false), 'read')
  }

  /** Whether the last route leads to one of several servers that take writes. */
  get isInCluster(): boolean {
    return this.#route?.cluster !== null
  }

  /** Why a block that may write cannot begin at a replica now; null if it can. */
  blockObstacle(): StayReason | null {
    // Such hints do not bind writes, and may rule the primary out.
    if (namesPlace({ ...this.#hints, preferRemote: false })) return 'hint'
    const { owner } = this
    const isUsual = owner.cluster === null && this.refusalOf('write') === null && owner.hasWriter()
    return isUsual ? null : 'no-other-copy'
  }

  /** Whether the session expects the primary's answers about the server itself. */
  expectsPrimary(): boolean {
    const { inspection, database } = this.#deps
    return inspection.engineOf(database)?.role !== 'replica' && !namesPlace(this.#hints)
  }

  /** Whether there is a primary, and the session has not chosen a replica by its node or a hint. */
  standsForPrimary(): boolean {
    return this.expectsPrimary() && this.blockObstacle() === null
  }

  /** Whether no primary takes the session's writes: there is none, or `local-only` rules it out. */
  isWithoutPrimary(): boolean {
    const { inspection, database } = this.#deps
    if (!this.owner.hasWriter()) return true
    return this.#hints.localOnly === true && inspection.engineOf(database)?.role === 'replica'
  }

  acceptsReplica(what: Unreplicated): boolean {
    return acceptsReplica(what, this.#hints, this.owner.hasWriter())
  }

  /** Judges what the workers of a Citus cluster may run; null if there are none. */
  workers(): WorkerStatements | null {
    return isCitus(this.owner.cluster)
      ? this.#servers.workerStatementsOf(this.#deps.database)
      : null
  }

  /** Why no such transaction may begin now, on any connection. */
  refusalOf(access: Access): MeshError | null {
    return this.#servers.partitions.refusalOf(access)
  }

  /** Asks the session's server for the version of its stored code; null if it does not say. */
  async codeVersion(): Promise<string | null> {
    const { inspection, database } = this.#deps
    const at = async (peerId: string): Promise<{ readonly version: string | null }> => ({
      version: await inspection.postgresClients.codeVersions.at(database, peerId),
    })
    const primary = (): string => this.owner.primary?.peerId ?? inspection.peerId
    const peerId = this.#route?.peerId ?? primary()
    const answer = await this.owner.reads.silence.unlessSilent(peerId, () => at(peerId))
    return (answer ?? (await at(primary()))).version
  }

  /** Calls back, never at once, if the last connection's replica is silent and may be left. */
  watchReplica(onSilent: () => void): Unwatch {
    const { owner, peerId } = this.#route as Route
    return owner.reads.silence.watch(peerId, () => {
      if (!isBoundToPlace(this.#hints)) background(this.#loadCode().then(onSilent))
    })
  }

  /** The stored code shows whether a session may have left state at its replica. */
  async #loadCode(): Promise<void> {
    const { database, role } = this.#deps
    const { code } = this.statements
    if (code.map !== null) return
    const asking = { role: role?.copy(), access: 'write', isNeeded: true } as const
    const value = await this.#servers.ask(database, CODE_QUERY, asking)
    if (value !== null) code.load(value, [])
  }

  /** Whether the next transaction may run on the session's connection. */
  fits(held: ServerLink): boolean {
    return this.#route !== null && this.#holds(this.#route, held)
  }

  #holds(route: Route, held: ServerLink | null): boolean {
    if (!this.#allows(route, route.access) || route.verdict.outcome !== 'stay') return false
    const hasTraces = held?.state.mayHaveTraces === true
    if (!route.isMovable) return hasTraces || this.#isStillShortest(route)
    // After its turn, a session goes to the shortest queue anyway.
    const waitsInQueue =
      (route.owner.local === null ? held?.isWanted === true : this.#costMs === 0) ||
      (hasTraces && this.#nowMs - route.takenMs <= TRACES_STAY_MS)
    const last = route.verdict
    const reader = this.#readerOn(hasTraces)
    route.verdict = this.#review.verdictOn(reader, route.peerId, last, !waitsInQueue)
    if (route.verdict !== last) this.#handleReviewed()
    return route.verdict.outcome === 'stay'
  }

  /** Another writer, or a shorter way to this one, may have come. */
  #isStillShortest({ report, takenMs }: Placed): boolean {
    return report.decision !== 'forward' || this.#nowMs - takenMs <= SETTLED_MS
  }

  #handleReviewed(): void {
    this.#kept.renew()
    this.isPrimaryFar = this.#servers.readTimes.isPrimaryFar(this.#review.owner)
  }

  #allows(route: Placed, access: Access): boolean {
    const { inspection, database, current } = this.#deps
    const { wishes } = current.transaction
    const { owner } = route
    if (wishes.isExplaining || route.hints !== wishes.hints) return false
    // Once the split ends, statements are not classified, so writes would reach this server.
    if ((route.wasSplit && !this.isSplit) || !this.#servers.partitions.allows(access)) return false
    if (route.epoch === owner.epoch) return true
    const isSame =
      route.cluster === owner.cluster && route.wasPrimary === owner.isPrimaryAt(route.peerId)
    if (!isSame || route.differedHere !== differsHere(owner)) return false
    if (inspection.pauses.has(database)) return false
    route.epoch = owner.epoch
    return true
  }

  /**
   * Keeps the connection for another access if a new one would lead to the primary, too. To leave
   * it and take it again would cost a question.
   */
  switchTo(access: Access, held: ServerLink): boolean {
    const route = this.#route
    if (route?.cluster !== null || !this.isWritable || !this.#allows(route, access)) return false
    const { peerId } = route
    if (!this.#servers.readTimes.isPrimaryFar(route.owner)) {
      const last = this.#recent.get(access)
      if (last?.peerId !== peerId || !this.#holds(last, null)) return false
      this.#follow(last, held)
      return true
    }
    const [reader, takenMs] = [this.#readerOn(held.state.mayHaveTraces), this.#nowMs]
    const random = this.#chances.draw(takenMs)
    const plan = this.#servers.openSessions.planFor({ ...reader, random }, access)
    if (firstOf(plan, this.#deps.inspection.peerId) !== peerId) return false
    const verdict = this.#review.placed(this.#readerOn(false), plan.stay, 'read')
    const isMovable = access === 'read'
    this.forget()
    this.isPrimaryFar = true
    this.#follow({ ...route, access, verdict, isMovable, isForData: true, takenMs }, held)
    return true
  }

  /** Returns a connection on the last route for this access, if one is free there at once. */
  takeAgain(access: Access, receiver: LinkReceiver): ServerLink | null {
    const route = this.#recent.get(access)
    if (route?.owner !== this.#review.owner) return null
    const holds = isReady(route) && this.#holds(route, null)
    const link = holds ? this.#kept.again(route.peerId, receiver, route.link) : null
    if (link !== null) this.#follow(route, link)
    return link
  }

  /** Takes a connection for a transaction or the login. @throws MeshError */
  async take(need: Need, receiver: LinkReceiver, signal: AbortSignal): Promise<Taken> {
    const mayContinue = !this.hasGreeted && (need === 'read' || need === 'write')
    const link = mayContinue ? await this.#continue(need, receiver) : null
    return link === null ? await this.#place(need, receiver, signal) : { link, permit: null }
  }

  /** Takes a free connection on a route that another session has left, if that still holds. */
  async #continue(access: Access, receiver: LinkReceiver): Promise<ServerLink | null> {
    const left = this.#left.take(this.#kindOfSession, access)
    if (left?.placed.owner !== this.#review.owner) return null
    const placed = { ...left.placed, hints: this.#hints }
    // The first transaction reviews the load.
    const holds =
      this.#allows(placed, access) && (placed.isMovable || this.#isStillShortest(placed))
    const link = holds && isReady(placed) ? await left.lend(receiver) : null
    if (link === null) return null
    const route = { ...placed, link }
    if (left.isWritable) this.#kept.writable.add(link)
    this.isPrimaryFar = route.wasSplit && this.#servers.readTimes.isPrimaryFar(route.owner)
    this.#recent.set(access, route)
    this.#follow(route, link)
    return link
  }

  get #kindOfSession(): string {
    return `${this.#deps.isReadOnly} ${this.#asked.key}`
  }

  async #place(need: Need, receiver: LinkReceiver, signal: AbortSignal): Promise<Taken> {
    const { database, role, current } = this.#deps
    const { consistency, owner, hasGreeted } = this
    const { hints, isExplaining } = current.transaction.wishes
    const [{ cluster }, wasSplit, split] = [owner, this.isSplit, this.#split]
    if (hasGreeted) refuseStrongReads(owner, hints)
    const access = need === 'write' || need === 'member' ? 'write' : 'read'
    const asksOwn = (need === 'server' || need === 'server-and-data') && !namesPlace(hints)
    // A login or a question about the server must not wait for data. Later reads pass the gate.
    const isForData = need !== 'server' && need !== 'any-copy'
    const ignoresLag = (asksOwn && !isForData) || need === 'any-copy' || !hasGreeted
    const terms: Pick<TakeRequest, 'hints' | 'after'> = ignoresLag
      ? {
          hints: { ...hints, consistency: 'eventual', ...(!isForData && { maxStalenessMs: null }) },
        }
      : access === 'read'
        ? await consistency.forRead()
        : { hints }
    this.#recent.delete(access)
    const isStillLocal = !role && !isExplaining && !wasSplit && this.#local?.split === split
    const fitsWorker = isCitus(cluster) && (need === 'read' || need === 'member')
    const request: TakeRequest = {
      database,
      access,
      receiver,
      signal,
      hints: terms.hints,
      after: terms.after,
      reportedHints: ignoresLag || current.isStrict ? hints : undefined,
      costMs: this.#costMs,
      statements: this.#expected,
      left: this.left,
      random: this.#chances.draw(this.#nowMs, isExplaining),
      isReadOnly: this.#deps.isReadOnly || undefined,
      localRoute: isStillLocal ? (this.#local?.report ?? null) : null,
      writers: { home: this.#home, isSession: true, coordinator: fitsWorker ? null : 'required' },
      connect: (target) => this.#kept.open(target, receiver, access),
    }
    const taken = await (asksOwn
      ? this.#takeGreeted(request, isForData)
      : this.#lender.take(request))
    const { link, route: report, stay, isDetour, isShortage = false } = taken
    const { peerId } = report.executedBy
    this.isAtWorker = isCitus(owner.cluster) && !owner.isCoordinatorAt(peerId)
    const isLocal = report.decision !== 'forward' && access === 'write' && !this.isAtWorker
    this.#local = isLocal && !wasSplit ? { report, split } : null
    this.isPrimaryFar = wasSplit && this.#servers.readTimes.isPrimaryFar(owner)
    const how = !hasGreeted ? 'login' : isDetour ? 'detour' : 'read'
    const route: Route = {
      peerId,
      report,
      isShortage,
      access,
      hints,
      isForData,
      owner,
      cluster,
      wasSplit,
      wasPrimary: owner.isPrimaryAt(peerId),
      differedHere: differsHere(owner),
      takenMs: this.#nowMs,
      isMovable: access === 'read' && !asksOwn && cluster === null,
      link,
      epoch: null,
      verdict: this.#review.placed(this.#readerOn(false), stay, how),
    }
    if (need === access && cluster === null && !isDetour && !link.isForSession)
      this.#recent.set(access, route)
    this.#follow(route, link)
    if (isExplaining && hasGreeted) this.#deps.notify(routeNotice(report))
    return { link, permit: consistency.accept(taken.permit) }
  }

  #follow(route: Route, link: ServerLink): void {
    this.#route = route
    this.isWritable = this.#kept.writable.has(link)
    this.consistency.handleTaken(route)
  }

  /** Takes the server that the node greets as: its own whatever the load, or else the primary. */
  async #takeGreeted(request: TakeRequest, isForData: boolean): ReturnType<ServerTargets['take']> {
    const { inspection, database } = this.#deps
    const [servers, { owner }] = [this.#lender, this]
    // A replica with other settings than the primary would show the data differently.
    const isAvoided = isForData && differsHere(owner) && owner.hasWriter()
    if (inspection.engineOf(database)?.role === 'replica' && !isAvoided)
      try {
        const own = await servers.take({ ...request, hints: { ...request.hints, localOnly: true } })
        // That hint is the node's, so the client gets no advice to leave it out.
        return own.stay === 'hint' && !namesPlace(request.hints)
          ? { ...own, stay: 'has-room' }
          : own
      } catch (error) {
        if (!(error instanceof MeshError) || request.signal.aborted) throw error
      }
    return await servers.take({ ...request, access: 'write' })
  }

  get #lender(): Pick<ServerTargets, 'take'> {
    return this.#deps.role ?? this.#servers
  }

  get #nowMs(): number {
    return this.#deps.inspection.clock.nowMs()
  }

  #readerOn(hasTraces: boolean): Reader {
    // The question for traces at the primary would use up what a block saves at a replica.
    const isDearToLeave = hasTraces && this.isWritable
    return {
      database: this.#deps.database,
      hints: this.#deps.current.transaction.level,
      costMs: this.#costMs,
      statements: isDearToLeave ? undefined : this.#expected,
      chances: this.#chances,
      nowMs: this.#splitAtMs,
    }
  }

  /** Parks the last connection, to which the session may come back. */
  setAside(link: ServerLink): void {
    this.#kept.setAside((this.#route as Route).peerId, link)
  }

  /** Ends the route of the last connection, whose server lags or has lost its read. */
  handleBehind(): void {
    this.forget()
    if (this.#route !== null) this.#route.verdict = { ...this.#route.verdict, outcome: 'move' }
  }

  /** The next connections have to be placed anew. */
  forget(): void {
    this.#recent.clear()
  }

  close(): void {
    this.#kept.close()
    for (const { link, ...placed } of this.#recent.values()) {
      if (link.forLogin === undefined || placed.hints !== this.#asked.hints) continue
      if (placed.verdict.outcome !== 'stay') continue
      const isWritable = this.#kept.writable.has(link)
      this.#left.add({ key: this.#kindOfSession, placed, lend: link.forLogin, isWritable })
    }
    this.forget()
  }
}

function differsHere({ local }: Placed['owner']): boolean {
  return local !== null && local.otherSettings.length > 0
}

function isReady({ owner, peerId }: Placed): boolean {
  return owner.copyAt(peerId)?.ready === true
}

const beginsBlock = perShape((text) => statementsOf(text)[0]?.form === 'begin')
const isBegin = (sql: string): boolean => beginsBlock(shapeOf(sql))

function placeOf(hints: Partial<RouteHints> | null): string {
  const { localOnly = false, preferRemote = false, zone = null, labels = null } = hints ?? {}
  return JSON.stringify([localOnly, preferRemote, zone, labels])
}
