/**
 * The entry point for every query that reaches this node, from a client or a peer. A query for a
 * third node is relayed, and its result is passed on undecoded. A transaction step goes to
 * `Transactions`. Any other query is classified as a read or a write, and then routed.
 */
import { acceptsReplica } from '../engines/postgres/statements/unreplicated.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import { refuseForgedMark } from '../sql/hidden-schemas.ts'
import { shownLevel } from '../base/core/consistency.ts'
import type { EngineUses } from '../databases/local/uses.ts'
import { faultOf } from '../engines/copy-faults.ts'
import { misjudgedReadError } from '../engines/engine-errors.ts'
import { readOnlyError, type QueryEngine } from '../engines/engine.ts'
import { relayDecision } from '../mesh/latency/core/relay-decision.ts'
import {
  checkAccess,
  checkDatabase,
  type ClientRights,
} from '../query-protocol/core/client-rights.ts'
import { isDescription } from '../query-protocol/description.ts'
import type { EngineResult } from '../query-protocol/results/encoded-result.ts'
import type {
  ExplainRequest,
  QueryContext,
  QueryHandler,
  QueryResponse,
} from '../query-protocol/types.ts'
import type { QueryRequest, RouteReport, TransactionStep } from '../query-protocol/wire/types.ts'
import { namesPlace, type RouteHints } from '../sql/hints.ts'
import { mayCommit } from '../query-protocol/write-outcome.ts'
import { readHints } from '../sql/hint-comments.ts'
import { looksLikeRead } from '../sql/statements.ts'
import type { AdmissionDriver } from './admission/admission-driver.ts'
import { executeAdmitted } from './admission/admitted-run.ts'
import { onlyDatabase } from './only-database.ts'
import { runLocally, type LocalRunDeps } from './placement/local-run.ts'
import { isAfterWrite } from './placement/own-writes.ts'
import { Placement } from './placement/placement.ts'
import type { PlacedRequest, PlacementDeps } from './placement/types.ts'
import { maySpread, type HotspotDriver } from './routing/hotspots.ts'
import { explainRoute } from './routing/route-explainer.ts'
import type { ExplainView } from './routing/views.ts'
import { refuseDoubts } from './strict.ts'
import type { AcrossDatabases } from './transactions/across-databases.ts'
import type { TransactionOptions } from './transactions/core/transaction-table.ts'
import { Transactions } from './transactions/transactions.ts'
import type { Discovery } from '../databases/discovery/open-discovery.ts'

export interface QueryServiceDeps extends PlacementDeps, LocalRunDeps {
  /** This node's open database engines by database name, for beginning transactions. */
  readonly engines: ReadonlyMap<string, QueryEngine>
  /** Whether this node can reach a member directly, and so can relay a query to it. */
  readonly isReachable: (peerId: string) => boolean
  readonly inFlightChanged: (inFlight: number) => void
  /**
   * Classifies a statement when this node has no copy of the database. Returns `read` if the
   * statement certainly only reads, otherwise `unknown`.
   */
  readonly classifyUnserved: (database: string, sql: string) => Promise<'read' | 'unknown'>
  readonly hotspots: HotspotDriver
  readonly admission: AdmissionDriver
  /** Counts the work in progress on each engine, so that a database can be unregistered safely. */
  readonly uses?: EngineUses
  readonly lookup?: Discovery['lookup'] | undefined
  /** Limits on the number, idle time and lifetime of open transactions. */
  readonly transactions?: Readonly<Partial<TransactionOptions>>
}

interface Caller {
  readonly placed: PlacedRequest
  readonly rights: ClientRights | null
  readonly client: object | undefined
  /** Aborts when the caller cancels, and also when the read is moved to a different copy. */
  readonly signal: AbortSignal
}

export class QueryService {
  /** The handler for cross-database transactions. It is set during start-up, before any request. */
  across: AcrossDatabases | null = null
  readonly #deps: QueryServiceDeps
  readonly #placement: Placement
  readonly #transactions: Transactions
  #inFlight = 0
  #servedForPeers = 0
  #relayed = 0

  constructor(deps: QueryServiceDeps) {
    this.#deps = deps
    this.#placement = new Placement(deps)
    this.#transactions = new Transactions({
      ...deps,
      placement: this.#placement,
      beginBranch: async (...given) => await this.#across().beginBranch(...given),
      countRunning: (change) => {
        this.#countRunning(change)
      },
    })
  }

  /** The object that routes requests. The PostgreSQL relay uses it to get server connections. */
  get placement(): Placement {
    return this.#placement
  }

  get sessions(): QueryServiceDeps['sessions'] {
    return this.#deps.sessions
  }

  get transactionCounters(): Transactions['counters'] {
    return this.#transactions.counters
  }

  /**
   * The routing counters. `relayed` counts queries that this node passed between two other nodes.
   */
  get counters() {
    return {
      ...this.#placement.counters,
      servedForPeers: this.#servedForPeers,
      relayed: this.#relayed,
    }
  }

  get inFlight(): number {
    return this.#inFlight
  }

  stop(): void {
    this.#transactions.stop()
  }

  /**
   * Explains where a query would run now, without running it or changing any state.
   * @throws MeshError ERR_SQL, ERR_READ_ONLY, ERR_OPTION_INVALID
   */
  async explain(request: ExplainRequest, signal: AbortSignal): Promise<ExplainView> {
    const { sql, parameters } = request
    const database =
      request.database === '' ? onlyDatabase(this.#deps.databases.names()) : request.database
    const engine = this.#engineOf(database)
    const hints = readHints(sql, request.hints)
    const asked = { database, sql, access: 'unknown', visited: [] } as const
    const access = await this.#classify(engine, asked, signal)
    const owner = this.#deps.databases.get(database)
    const { dispatch, router } = this.#placement
    const among =
      owner.cluster === null ? undefined : await dispatch.narrow({ ...asked, access }, hints)
    return explainRoute(this.#deps, router, {
      among,
      database,
      sql,
      parameters,
      access,
      tables: engine?.tablesOf?.(sql) ?? [],
      priority: hints.priority ?? request.priority,
      hints,
      consistency:
        access !== 'write' && owner.isReplicated
          ? shownLevel(owner.consistencyOf(hints))
          : undefined,
      local: this.#deps.localView(database),
    })
  }

  /**
   * Fails over or aborts the queries and transactions that wait at a failed peer. If `only` is
   * given, only those on that database are affected.
   */
  handlePeerDown(peerId: string, only?: string): void {
    this.#placement.dispatch.handlePeerDown(peerId, only)
    this.#transactions.handlePeerDown(peerId, only)
  }

  readonly handle: QueryHandler = async (sent, context) => {
    const { signal, remote, watch, rights = null } = context
    const { database, sql, visited, transaction } = sent
    const asked = rights?.writes === false ? { ...sent, isReadOnly: true } : sent
    if (rights !== null) checkDatabase(rights, database)
    if (transaction !== undefined) checkScope(transaction, asked, remote)
    if (visited.length === 0 && sent.isTranslated !== true) refuseForgedMark(sql)
    const deadlineMs = this.#deps.clock.nowMs() + asked.timeoutMs
    const relay = relayDecision(asked, this.#deps.self.peerId, this.#deps.isReachable)
    if (relay.kind === 'refuse')
      throw new MeshError(relay.code, relay.reason, { details: { started: 'no' } })
    const onWrite = (): void => {
      if (!signal.aborted) context.beginWrite?.()
    }
    if (relay.kind === 'relay') {
      if (mayCommit(asked)) context.beginWrite?.()
      return await this.#relay(relay.to, { ...asked, visited: relay.visited, onWrite }, signal)
    }
    const isEntry = visited.length === 0
    this.#deps.permissions?.check('queries', { remote, visited })
    const isReadOnlyPeer = this.#deps.permissions?.isReadOnly({ remote, visited }) === true
    const request = isReadOnlyPeer ? { ...asked, isReadOnly: true } : asked
    if (!isEntry) this.#servedForPeers++
    // Check the client's rights once, at BEGIN. The engine keeps a read-only transaction read-only.
    if (transaction?.step === 'begin' && rights !== null) checkAccess(rights, request.access)
    if (transaction?.scope === 'across')
      return await this.#across().begin(request, transaction.id, { remote, signal, rights })
    const mayWait = isEntry && (transaction === undefined || transaction.step === 'begin')
    const { databases, lookup } = this.#deps
    if (mayWait && databases.get(database).isUnserved && lookup?.covers(database) === true)
      await lookup.find(database, asked.timeoutMs)
    const held = mayWait ? this.across?.untilVisible(request, signal) : null
    if (held) await held
    if (transaction !== undefined)
      return await (this.across?.step(request, transaction, { remote, signal }) ??
        this.handleStep(request, transaction, { remote, signal }))
    const engine = this.#engineOf(database)
    const hints = readHints(sql, request.hints)
    // Do not trust the sender's claim that a query reads or writes: the local engine decides.
    const found = await this.#classify(engine, request, signal)
    // Refuse a write that a peer sent as a read, because the peer may retry a read elsewhere, which
    // would run the write twice. Only a primary needs this check: a replica refuses any write.
    const isMisjudged = !isEntry && request.access === 'read' && found === 'write'
    if (isMisjudged && engine?.kind === 'postgres' && engine.role === 'primary')
      throw new MeshError('ERR_SQL', 'the statement was sent as a read, but it writes', {
        details: { started: 'no', writes: true },
      })
    const access = found === 'unknown' && this.#isForPrimary(request, hints) ? 'write' : found
    const priority = hints.priority ?? request.priority
    watch?.handleClassified(access, priority)
    const isInDoubt = rights?.writes === false && found === 'unknown' && engine !== undefined
    if (rights !== null)
      checkAccess(
        rights,
        isInDoubt ? await this.#classifyForRights(engine, request, signal) : found,
      )
    const tables = isEntry ? (engine?.tablesOf?.(sql) ?? []) : []
    // Count the query for hotspot detection. A share of the reads of a hot table goes to peers.
    const isHot =
      isEntry &&
      this.#deps.hotspots.handleQuery(database, tables) &&
      maySpread(databases.get(database), hints)
    // Identify the client only for direct clients: a peer's stream mixes the queries of many
    // clients.
    const client = isEntry ? context.session : undefined
    let ranAs = access
    const placed: PlacedRequest = {
      request: { ...request, access, priority, ...(access === 'unknown' && { onWrite }) },
      hints,
      isHot,
      tables,
      remote,
      signal,
      deadlineMs,
      watch,
      runHere: (covered, route, until, position) =>
        this.#runHere(covered, { placed, rights, client, signal: until }, route, position),
      correct: async (failed, error, mayHaveRun) => {
        const corrected = await this.#correctedAccess(error, request, failed.access, mayHaveRun)
        if (corrected === null) return null
        if (rights !== null) checkAccess(rights, corrected)
        if (corrected === 'write') context.beginWrite?.()
        return { ...failed, access: (ranAs = corrected) }
      },
    }
    if (mayCommit(placed.request)) context.beginWrite?.()
    const response = await this.#placement.place(placed)
    // In strict mode, turn warnings into an error, but only for a read. A write has
    // already taken effect, and a statement of unknown kind was checked by the peer that ran it.
    if (response.warnings !== undefined && ranAs === 'read')
      await refuseDoubts(response, hints, engine)
    return this.#deps.pricing?.learning(response) ?? response
  }

  /**
   * Whether an unclassified statement that looks like a write should go straight to the primary,
   * because a replica would only refuse it.
   */
  #isForPrimary(request: QueryRequest, hints: RouteHints): boolean {
    if (request.visited.length > 0 || namesPlace(hints) || !mayCommit(request)) return false
    const owner = this.#deps.databases.get(request.database)
    return owner.isReplicated && owner.hasWriter()
  }

  #across(): AcrossDatabases {
    if (this.across !== null) return this.across
    throw notStarted(
      'ERR_TRANSACTION_UNSUPPORTED',
      'this node has no transactions across databases',
    )
  }

  /**
   * Handles a begin, statement, commit or rollback of a single-database transaction. The caller
   * must have checked the client's rights.
   */
  async handleStep(
    request: QueryRequest,
    transaction: TransactionStep,
    context: Pick<QueryContext, 'remote' | 'signal'>,
  ): Promise<QueryResponse> {
    const engine = this.#engineOf(request.database)
    const response = await this.#transactions.handle(
      { ...request, transaction },
      transaction,
      context,
    )
    if (response.warnings !== undefined)
      await refuseDoubts(response, readHints(request.sql, request.hints), engine)
    return response
  }

  /**
   * Decides whether a query failed only because it was misclassified. Returns `read` or `write` if
   * it should be retried as such, and null if it must not be retried.
   */
  async #correctedAccess(
    error: MeshError,
    request: QueryRequest,
    access: QueryRequest['access'],
    mayHaveRun: boolean,
  ): Promise<'read' | 'write' | null> {
    const isEntry = request.visited.length === 0
    // This node could not classify the statement, and a replica refused it as a write. Retry it on
    // the primary.
    const isRefusedWrite = access === 'unknown' && error.code === 'ERR_NOT_PRIMARY'
    // The statement looked like a read, but the server found that it writes, for example through a
    // view that calls nextval(). A node that got it from a peer as a read must not retry it as a
    // write, because that peer would still treat it as a read.
    const isMisjudgedRead =
      access !== 'write' &&
      error.details['writes'] === true &&
      (isEntry || request.access === 'write')
    if (!mayHaveRun && (isRefusedWrite || isMisjudgedRead)) return 'write'
    // A query that arrived before this node knew any copy could not be classified. Now that its
    // connection has broken, it matters: a read may run again.
    if (!isEntry || access !== 'unknown' || !mayHaveRun) return null
    const found = await this.#deps.classifyUnserved(request.database, request.sql)
    return found === 'read' ? found : null
  }

  /**
   * Passes a query on to a third node for a peer. Results and errors go back unchanged, because the
   * node that the client asked is responsible for failover.
   */
  async #relay(to: string, request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    this.#relayed++
    const response = await this.#deps.forward(to, request, { signal })
    return {
      ...response,
      // Replace the load in the result with this node's own, because the receiver attributes that
      // load to the node that sent it the result.
      trailer: () => {
        const trailer = response.trailer()
        return trailer === null ? null : { ...trailer, load: this.#deps.localLoad() }
      },
    }
  }

  #engineOf(database: string): QueryEngine | undefined {
    return this.#deps.databases.get(database).local?.engine
  }

  async #classify(
    engine: QueryEngine | undefined,
    {
      database,
      sql,
      access,
      visited,
      lastResort = false,
    }: Pick<QueryRequest, 'database' | 'sql' | 'access' | 'visited'> & { lastResort?: boolean },
    signal: AbortSignal,
    mayLeave = visited.length === 0 || (access === 'read' && !lastResort),
  ): Promise<QueryRequest['access']> {
    const { uses, classifyUnserved } = this.#deps
    const { catalogEngine } = this.#deps.databases.get(database)
    if (engine === undefined && catalogEngine !== undefined && visited.length === 0)
      return await catalogEngine.classify(sql, signal)
    if (engine === undefined) {
      // Do not classify a query that a peer forwarded: this node has no copy, and will refuse it.
      return visited.length > 0 || access === 'write'
        ? access
        : await classifyUnserved(database, sql)
    }
    const mayGiveUp = (): boolean =>
      mayLeave &&
      access !== 'write' &&
      this.#deps.databases.get(database).remoteEngineKinds().size > 0 &&
      (looksLikeRead(sql) || isDescription(sql))
    uses?.handleStart(database, 'queries')
    try {
      const found = await engine.classify(sql, signal, mayGiveUp)
      if (found === 'write' && engine.isReadOnly === true) throw readOnlyError(engine)
      return found
    } catch (error) {
      // If the local parser hangs or is damaged, let the copy that gets the statement classify it.
      const fault = faultOf(error)
      if (fault !== null && visited.length > 0 && mayLeave && engine.isReady())
        throw fault === 'frozen' ? notStarted('ERR_OVERLOADED', (error as Error).message) : error
      if (fault === 'frozen' || (fault !== null && engine.isReady() && mayGiveUp()))
        return isDescription(sql) ? 'read' : 'unknown'
      // If the local DuckDB file cannot be opened, its engine cannot classify the statement. A
      // different copy may still run it.
      if (!(error instanceof MeshError) || error.code !== 'ERR_DATABASE_PATH') throw error
      if (engine.isReady()) throw error
      if (visited.length > 0) throw notStarted('ERR_NOT_SERVING', error.message)
      const guessed = access === 'write' ? access : await classifyUnserved(database, sql)
      // If the engine has become ready meanwhile, the query may run here, so classify it again:
      // only the engine knows whether the database's macros write.
      return engine.isReady() ? await engine.classify(sql, signal) : guessed
    } finally {
      uses?.handleEnd(database, 'queries')
    }
  }

  /**
   * Classifies a read-only client's statement that the local engine left unclassified. This must be
   * settled on this node, before the statement is forwarded to a peer that could write.
   */
  async #classifyForRights(
    engine: QueryEngine,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryRequest['access']> {
    const found = await this.#deps.classifyUnserved(request.database, request.sql)
    return found === 'read' ? found : await this.#classify(engine, request, signal, false)
  }

  async #runHere(
    request: QueryRequest,
    { placed, rights, client, signal }: Caller,
    route: RouteReport,
    position: string | undefined,
  ): Promise<QueryResponse> {
    const { deadlineMs, hints, watch } = placed
    const { self, sessions, sharedReads } = this.#deps
    const { database, access, after } = request
    const engine = this.#engineOf(database)
    if (engine === undefined)
      throw notStarted('ERR_NOT_SERVING', `${self.name} does not serve ${database}`)
    if (access === 'unknown') {
      // If the statement turns out to write, throw. The caller then checks the client's right to
      // write, and routes the statement again as a write.
      if ((await this.#classify(engine, request, signal, false)) !== 'read')
        throw misjudgedReadError(database, engine.role)
      const read = { ...request, access: 'read' } as const
      return await this.#runHere(read, { placed, rights, client, signal }, route, position)
    }
    const isRead = access === 'read'
    const session = request.visited.length === 0 ? hints.session : null
    const noteWrite = (): void => {
      if (!isRead) sessions.handleQuery(request, session, self.peerId)
    }
    const reader = engine.isPrivate === true ? readerOf(request, rights) : undefined
    const start = (own: AbortSignal): Promise<EngineResult> =>
      executeAdmitted(this.#deps, engine, {
        ...request,
        deadlineMs,
        signal: own,
        watch,
        reader,
        client,
        acceptsReplica: (what) =>
          acceptsReplica(what, hints, this.#deps.databases.get(database).hasWriter()),
      })
    noteWrite()
    this.#countRunning(1)
    return await runLocally(this.#deps, {
      route,
      signal,
      position,
      execute: () => {
        // Bypass cached and shared results if the query has a staleness limit, because their age is
        // unknown. Also bypass them if the query must see its session's last write, unless the
        // engine reports a data version by which that can be checked.
        const isBound =
          hints.maxStalenessMs !== null || (isAfterWrite(after) && engine.dataVersion === undefined)
        if (sharedReads === undefined || (isRead && isBound)) return start(signal)
        return isRead
          ? sharedReads.execute({ ...request, signal, start })
          : sharedReads.executeWrite(database, () => start(signal))
      },
      release: () => {
        // Record the write again, so that the session's read-your-writes window starts at its end.
        noteWrite()
        if (!isRead) this.#deps.databases.get(database).handleWritten()
        this.#countRunning(-1)
      },
    })
  }

  #countRunning(change: 1 | -1): void {
    this.#inFlight += change
    this.#deps.inFlightChanged(this.#inFlight)
  }
}

/**
 * Checks the sender of a cross-database transaction step. Only nodes may begin or prepare a branch,
 * and only clients may begin the whole transaction.
 * @throws MeshError ERR_PROTOCOL otherwise
 */
function checkScope(
  { step, scope }: TransactionStep,
  { visited }: QueryRequest,
  remote: QueryContext['remote'],
): void {
  const isFromNode = remote.kind === 'peer' && visited.length > 0
  if ((scope === 'part' || step === 'prepare') && !isFromNode)
    throw notStarted('ERR_PROTOCOL', 'only nodes begin and prepare the parts of a transaction')
  if (scope === 'across' && visited.length > 0)
    throw notStarted('ERR_PROTOCOL', 'a transaction across databases is not forwarded')
}

/**
 * The rights with which a peer reads this node's monitoring tables. The peer's own client is
 * unknown here, so the peer may not see the SQL text of anyone's statements.
 */
const PEER: ClientRights = { client: 'node', credential: 'peer', databases: 'all', writes: false }

function readerOf(
  { visited }: QueryRequest,
  rights: ClientRights | null,
): ClientRights | undefined {
  return visited.length > 0 ? PEER : (rights ?? undefined)
}
