/**
 * Takes connections for one session from the PostgreSQL server that its settings and the load of
 * the mesh allow. A connection held between transactions is released when it no longer fits.
 */
import { isCitus } from '../../../../base/core/clusters.ts'
import { createRandom, type Random } from '../../../../base/core/random.ts'
import { MeshError } from '../../../../base/errors.ts'
import type { Database } from '../../../../databases/database.ts'
import type { Access } from '../../../../engines/engine.ts'
import type { PostgresEngine } from '../../../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../../../engines/postgres/links/server-link.ts'
import { withoutValues } from '../../../../engines/postgres/statements/without-values.ts'
import type { WorkerStatements } from '../../../../engines/postgres/statements/worker-statements.ts'
import { refuseStrongReads, type Home } from '../../../../queries/placement/writer-choice.ts'
import type { StayReason } from '../../../../queries/routing/core/stay-reasons.ts'
import type { RouteReport } from '../../../../query-protocol/wire/types.ts'
import { namesPlace, type RouteHints } from '../../../../sql/hints.ts'
import { KeptLinks, type SessionConnection } from '../links/kept-links.ts'
import type { ServerTargets, TakeRequest } from '../links/server-targets.ts'
import { localLinks, type LinkRequest, type LinkSource } from '../link-source.ts'
import type { StatementAccess } from '../statement-access.ts'
import { RoutedLink } from './routed-link.ts'
import { SessionConsistency } from './session-consistency.ts'
import { sharedFactsOf, type SessionLogin } from './shared-facts.ts'
import { cancelledError } from '../../../../engines/engine-errors.ts'
import type { Activity } from '../../session.ts'
import type { OpenSession } from '../../../../queries/placement/open-sessions.ts'
import { statementsOf } from '../state/statement-forms.ts'

export interface MeshLinksDeps extends SessionLogin {
  /** Present if the client may only read. */
  readonly isReadOnly?: true | undefined
  /** Returns the route hints. The object stays the same until they change. */
  readonly hints: () => Partial<RouteHints>
  /** Whether each transaction must be routed anew, and its route reported. */
  readonly isExplaining: () => boolean
  /** An open transaction may change its server during a pause. */
  readonly isInTransaction: () => boolean
  readonly handleRoute: (route: RouteReport) => void
  /** Called before a read that may see less than an earlier one. */
  readonly handleOlderRows: () => void
  readonly handleSettings: (settings: ReadonlyMap<string, string>) => void
}

/** Intervals for rechecking the load. A split session waits longer, so that it does not flap. */
const RECHECK_MS = 250
const RECHECK_SPLIT_MS = 3_000
/**
 * A session that has run code stays at a busy server for this long, since leaving costs a query.
 */
const TRACES_STAY_MS = 1_000
/**
 * After this time a session draws its chances anew, and follows small differences between copies.
 */
const SETTLED_MS = 5_000
/** A session that avoided a lagging local replica tries it again after this time. */
const DETOUR_MS = 1_000
export class MeshLinks implements LinkSource {
  servedBy: string | undefined
  isAtWorker = false
  /** Null unless the session waits for a connection. */
  wait: Activity | null = null
  readonly #home: Home = { peerId: null }
  readonly #deps: MeshLinksDeps
  readonly statements: StatementAccess
  readonly readerStatements: () => StatementAccess
  readonly blocks: NonNullable<LinkSource['blocks']>
  /** Why reads that may move run at the present server; null if they have moved. */
  stayReason: StayReason | null = null
  readonly #kept = new KeptLinks()
  #isWritable = false
  /** See `ReadTimes.costMsOf`, for the current transaction. */
  #costMs = Infinity
  /** The statements within the session's recent blocks; `#expected` only while one begins. */
  #blockStatements = 1
  #expected: number | undefined
  #isSplitIfCheap = true
  #whyUnsplit: StayReason | null = null
  #chance = { seed: 0, untilMs: -Infinity }
  readonly consistency: SessionConsistency
  /** Whether the client has got its greeting. Until then, a connection reads no data. */
  hasGreeted = false
  #isSplit = true
  #hints: Partial<RouteHints> | null = null
  #checkedAtMs = -Infinity
  /** While the local primary takes everything, its route holds until the next check. */
  #localRoute: RouteReport | null = null

  constructor(deps: MeshLinksDeps) {
    this.#deps = deps
    const { statements, readerStatements, isolation } = sharedFactsOf(deps)
    this.statements = statements
    this.readerStatements = () => readerStatements
    this.consistency = new SessionConsistency(
      () => this.#owner,
      statements,
      deps.handleOlderRows,
      deps.inspection.clock,
    )
    this.blocks = {
      isolation,
      obstacle: () => this.#blockObstacle(),
      isInDrill: () => this.#owner.isPrimaryInDrill,
      isWritable: () => this.#isWritable,
    }
    const engine = this.#owner.catalogEngine
    if (engine?.kind === 'postgres' && this.#owner.hasOtherCopies)
      localLinks(engine as PostgresEngine).statements.warmUp()
  }

  get #owner(): Database {
    return this.#deps.inspection.postgresServers.ownerOf(this.#deps.database)
  }

  #blockObstacle(): StayReason | null {
    // Such hints do not bind writes, and may rule the primary out.
    if (namesPlace({ ...this.#deps.hints(), preferRemote: false })) return 'hint'
    const owner = this.#owner
    const isUsual = owner.cluster === null && this.refusalOf('write') === null && owner.hasWriter()
    return isUsual ? null : 'no-other-copy'
  }

  handleNext(texts: () => readonly string[] | null): void {
    const { readTimes } = this.#deps.inspection.postgresServers
    const { consistency } = this
    const batches = consistency.takeBatches()
    if (this.#expected !== undefined && batches > 0)
      this.#blockStatements = (this.#blockStatements + Math.max(1, batches - 2)) / 2
    this.#costMs = Infinity
    if (!this.isSplit()) return
    consistency.isPrimaryFar = readTimes.questionMsOf(this.#owner) !== null
    const begins =
      consistency.isPrimaryFar &&
      texts()?.some((sql) => statementsOf(withoutValues(sql))[0]?.form === 'begin') === true
    this.#expected = begins ? this.#blockStatements : undefined
    this.#costMs = readTimes.costMsOf(this.#deps.database, texts, begins)
  }

  /** Why reads run at the local primary while statements are not classified; otherwise null. */
  get unsplitReason(): StayReason | null {
    if (!this.#isSplit) return this.#whyUnsplit
    return this.#costMs === 0 && !this.#isSplitIfCheap ? 'cheap' : null
  }

  close(): void {
    this.#kept.close()
  }

  isSplit(): boolean {
    const { inspection, database } = this.#deps
    const hints = this.#deps.hints()
    const nowMs = inspection.clock.nowMs()
    const recheckMs = this.#isSplit ? RECHECK_SPLIT_MS : RECHECK_MS
    // Sharing must begin at once, because a queue builds up between two regular checks.
    const hasBegun =
      !this.#isSplit &&
      hints.localOnly !== true &&
      inspection.postgresServers.openSessions.isSharing(database)
    if (hasBegun || hints !== this.#hints || nowMs - this.#checkedAtMs > recheckMs) {
      // A session that asks for another place gives up its server.
      if (hints !== this.#hints && namesPlace(hints) && placeOf(hints) !== placeOf(this.#hints))
        this.#home.peerId = null
      this.#hints = hints
      this.#checkedAtMs = nowMs
      this.#localRoute = null
      const servers = inspection.postgresServers
      this.#isSplit = servers.isSplit(database, hints)
      this.#isSplitIfCheap = this.#isSplit && servers.isSplit(database, hints, 0)
      this.#whyUnsplit = servers.openSessions.whyStays(database, inspection.peerId, hints)
    }
    return this.#costMs === 0 ? this.#isSplitIfCheap : this.#isSplit
  }

  workers(): WorkerStatements | null {
    const { inspection, database } = this.#deps
    const servers = inspection.postgresServers
    return isCitus(servers.ownerOf(database).cluster) ? servers.workerStatementsOf(database) : null
  }

  expectsPrimary(): boolean {
    const { inspection, database, hints } = this.#deps
    return inspection.engineOf(database)?.role !== 'replica' && !namesPlace(hints())
  }

  handleSettings(settings: ReadonlyMap<string, string>): void {
    this.#deps.handleSettings(settings)
  }

  codeVersion(): Promise<string | null> {
    const { inspection, database } = this.#deps
    const peerId = this.servedBy ?? this.#owner.primary?.peerId ?? inspection.peerId
    return inspection.postgresClients.codeVersions.at(database, peerId)
  }

  refusalOf(access: Access): MeshError | null {
    return this.#deps.inspection.postgresServers.partitions.refusalOf(access)
  }

  /** @throws MeshError */
  async take(request: LinkRequest): Promise<ServerLink> {
    const { inspection, database, isInTransaction } = this.#deps
    const { clock, pauses } = inspection
    try {
      if (pauses.has(database) && !isInTransaction()) {
        this.wait = { state: 'paused', sinceMs: clock.nowMs() }
        await pauses.wait(database, request.signal)
        if (request.signal.aborted) throw cancelledError()
      }
      this.wait = { state: 'waiting', sinceMs: clock.nowMs() }
      return await this.#take(request)
    } finally {
      this.wait = null
    }
  }

  async #take({ access, about, fitsWorker, receiver, signal }: LinkRequest): Promise<ServerLink> {
    const { inspection, database, role, isExplaining, handleRoute } = this.#deps
    const hints = this.#deps.hints()
    const isSplit = this.isSplit()
    const { consistency } = this
    const owner = inspection.postgresServers.ownerOf(database)
    if (this.hasGreeted) refuseStrongReads(owner, hints)
    const { cluster } = owner
    const asksOwn = about !== undefined && !namesPlace(hints)
    const isDataless = asksOwn && about === 'server'
    const placed: Partial<RouteHints> = isDataless ? { ...hints, consistency: 'eventual' } : hints
    // A login must not wait for a replica's data. `consistency` checks it before the first read.
    const wishes: Pick<TakeRequest, 'hints' | 'after'> = !this.hasGreeted
      ? { hints: { ...hints, consistency: 'eventual' } }
      : access === 'read' && !isDataless
        ? await consistency.forRead(hints)
        : { hints: placed }
    const opened = new Map<ServerLink, SessionConnection>()
    const request: TakeRequest = {
      costMs: this.#costMs,
      statements: this.#expected,
      random: this.#random(),
      connect: async (target) => {
        const server = { peerId: target.peerId ?? inspection.peerId, hints: placed }
        const compared = access === 'read' ? consistency.beforeReadsAt(server) : null
        if (compared !== null) await compared
        const connection = await this.#kept.open(target, receiver, access)
        opened.set(connection.link, connection)
        return connection.link
      },
      isReadOnly: this.#deps.isReadOnly,
      hints: wishes.hints,
      reportedHints: !this.hasGreeted || isDataless || consistency.isStrict ? hints : undefined,
      after: wishes.after,
      localRoute: role === undefined && !isExplaining() && !isSplit ? this.#localRoute : null,
      writers: {
        home: this.#home,
        isSession: true,
        coordinator: isCitus(cluster) && fitsWorker === true ? null : 'required',
      },
      database,
      access,
      receiver,
      signal,
    }
    const { link, route, isDetour } = await (asksOwn
      ? this.#takeGreeted(request)
      : this.#servers.take(request))
    handleRoute(route)
    this.servedBy = route.executedBy.peerId
    this.isAtWorker = isCitus(owner.cluster) && !owner.isCoordinatorAt(this.servedBy)
    const isLocal = route.decision !== 'forward' && access === 'write'
    this.#localRoute = isLocal && !this.isAtWorker && !this.isSplit() ? route : null
    consistency.handleTaken(
      access === 'read' ? { peerId: route.executedBy.peerId, hints: placed } : null,
    )
    const { peerId } = route.executedBy
    const connection = opened.get(link) as SessionConnection
    const wasPrimary = owner.isPrimaryAt(peerId)
    this.#isWritable = connection.isWritable
    this.#explainStay(peerId)
    if (isDetour && this.stayReason !== null) this.stayReason = 'replica-behind'
    const isAllowed = (wanted: Access): boolean => {
      if (isExplaining() || hints !== this.#deps.hints() || cluster !== owner.cluster) return false
      if (!inspection.postgresServers.partitions.allows(wanted)) return false
      if (inspection.pauses.has(database)) return false
      // Once the split ends, statements are not classified, so writes would reach this server.
      return (!isSplit || this.isSplit()) && wasPrimary === owner.isPrimaryAt(peerId)
    }
    const checkFor = (wanted: Access, isMovable: boolean): (() => boolean) => {
      const isOutdone = isMovable ? this.#reviewer(peerId, link, isDetour) : null
      const takenMs = inspection.clock.nowMs()
      return () => {
        if (!isAllowed(wanted)) return false
        if (isOutdone !== null) return !isOutdone()
        // Another writer, or a shorter way to this one, may have come.
        const mayRemain = route.decision !== 'forward' || link.state.mayHaveTraces
        return mayRemain || inspection.clock.nowMs() - takenMs <= SETTLED_MS
      }
    }
    const fits = checkFor(access, access === 'read' && !asksOwn && cluster === null)
    // To leave a far primary and take it again would cost a round trip.
    return new RoutedLink(connection, consistency, fits, (wanted) => {
      if (
        !consistency.isPrimaryFar ||
        cluster !== null ||
        !connection.isWritable ||
        !isAllowed(wanted)
      )
        return null
      const session = { ...this.#sessionOn(link), random: this.#random() }
      if (inspection.postgresServers.openSessions.copyFor(session, wanted) !== peerId) return null
      consistency.handleTaken(wanted === 'read' ? { peerId, hints } : null)
      return checkFor(wanted, wanted === 'read')
    })
  }

  #sessionOn(link: ServerLink): OpenSession {
    // The question for traces at the primary would use up what a block saves at a replica.
    const isDearToLeave = this.#isWritable && link.state.mayHaveTraces
    const hints = this.consistency.hintsFor(this.#deps.hints())
    return {
      database: this.#deps.database,
      hints,
      costMs: this.#costMs,
      statements: isDearToLeave ? undefined : this.#expected,
    }
  }

  /** Returns the check before each transaction whether another copy should have the reads. */
  #reviewer(peerId: string, link: ServerLink, isDetour: boolean): () => boolean {
    const { clock, postgresServers: servers } = this.#deps.inspection
    const takenMs = clock.nowMs()
    let dueMs = takenMs + (isDetour && this.#owner.local !== null ? DETOUR_MS : RECHECK_MS)
    let [reviewedCostMs, wasBlock] = [this.#costMs, this.#expected !== undefined]
    let chance = this.#chance
    let isOutdone = false
    return () => {
      const nowMs = clock.nowMs()
      const [session, costMs] = [this.#sessionOn(link), this.#costMs]
      const isCheapHere = costMs === 0 && this.#owner.local !== null
      if (!isCheapHere && (!link.state.mayHaveTraces || nowMs - takenMs > TRACES_STAY_MS))
        isOutdone ||= servers.openSessions.shouldMove(session, { peerId, leavesFor: 'queue' })
      const isDue =
        nowMs >= dueMs ||
        (costMs < Infinity && wasBlock !== (this.#expected !== undefined)) ||
        costMs > 2 * reviewedCostMs ||
        reviewedCostMs > 2 * costMs ||
        servers.readTimes.slownessOf(this.#owner, peerId) !== null
      if (isOutdone || !isDue) return isOutdone
      // The spread keeps the sessions of a pool from moving all at once.
      dueMs = nowMs + RECHECK_MS * (1 + Math.random())
      reviewedCostMs = costMs
      wasBlock = this.#expected !== undefined
      const random = this.#random()
      const leavesFor = chance === this.#chance ? 'better' : 'any'
      chance = this.#chance
      this.#kept.renew()
      this.#explainStay(peerId)
      isOutdone = servers.openSessions.shouldMove({ ...session, random }, { peerId, leavesFor })
      return isOutdone
    }
  }

  /**
   * Returns the same chances for some seconds, so that only a change of the mesh moves the session.
   */
  #random(): Random {
    const nowMs = this.#deps.inspection.clock.nowMs()
    if (nowMs >= this.#chance.untilMs || this.#deps.isExplaining())
      this.#chance = { seed: Math.random() * 2 ** 32, untilMs: nowMs + SETTLED_MS }
    return createRandom(this.#chance.seed)
  }

  #explainStay(peerId: string): void {
    const { inspection, database, hints } = this.#deps
    this.stayReason = inspection.postgresServers.openSessions.whyStays(
      database,
      peerId,
      hints(),
      this.#costMs,
    )
  }

  get #servers(): Pick<ServerTargets, 'take'> {
    return this.#deps.role ?? this.#deps.inspection.postgresServers
  }

  /** Takes the server that the node greets as: its own whatever the load, or else the primary. */
  async #takeGreeted(request: TakeRequest): ReturnType<ServerTargets['take']> {
    const { inspection, database } = this.#deps
    const servers = this.#servers
    if (inspection.engineOf(database)?.role === 'replica')
      try {
        return await servers.take({ ...request, hints: { ...request.hints, localOnly: true } })
      } catch (error) {
        if (!(error instanceof MeshError) || request.signal.aborted) throw error
      }
    return await servers.take({ ...request, access: 'write' })
  }
}

function placeOf(hints: Partial<RouteHints> | null): string {
  const { localOnly = false, preferRemote = false, zone = null, labels = null } = hints ?? {}
  return JSON.stringify([localOnly, preferRemote, zone, labels])
}
