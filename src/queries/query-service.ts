/**
 * Handles every query that reaches this node, from clients and from peers: relays it, hands it to
 * the transactions, or classifies and places it. Relayed results are passed on undecoded.
 */
import { acceptsReplica } from '../engines/postgres/statements/unreplicated.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import { shownLevel } from '../databases/copies/read-positions.ts'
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
import { refuseDoubts, withStrictTables } from './strict.ts'
import type { AcrossDatabases } from './transactions/across-databases.ts'
import type { TransactionOptions } from './transactions/core/transaction-table.ts'
import { Transactions } from './transactions/transactions.ts'
import type { Discovery } from '../databases/discovery/open-discovery.ts'

export interface QueryServiceDeps extends PlacementDeps, LocalRunDeps {
  /** The open engines, on which transactions begin. */
  readonly engines: ReadonlyMap<string, QueryEngine>
  /** Whether this node has a direct path to a member, for relaying. */
  readonly isReachable: (peerId: string) => boolean
  readonly inFlightChanged: (inFlight: number) => void
  /** Classifies a statement without a local copy: `read` if certain, otherwise `unknown`. */
  readonly classifyUnserved: (database: string, sql: string) => Promise<'read' | 'unknown'>
  readonly hotspots: HotspotDriver
  readonly admission: AdmissionDriver
  /** Needed where databases can be unregistered while the node runs. */
  readonly uses?: EngineUses
  readonly lookup?: Discovery['lookup'] | undefined
  /** Bounds of open transactions. */
  readonly transactions?: Readonly<Partial<TransactionOptions>>
}

interface Caller {
  readonly placed: PlacedRequest
  readonly rights: ClientRights | null
  readonly client: object | undefined
  /** Also aborts when a read leaves for another copy. */
  readonly signal: AbortSignal
}

export class QueryService {
  /** Set when transactions across databases have opened, which is before any request. */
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

  /** The placement, for sessions that speak a database's own protocol. */
  get placement(): Placement {
    return this.#placement
  }

  get sessions(): QueryServiceDeps['sessions'] {
    return this.#deps.sessions
  }

  get transactionCounters(): Transactions['counters'] {
    return this.#transactions.counters
  }

  /** `relayed` counts the queries passed on for other nodes, on a two-hop route. */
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
   * Explains where a query would run now. Runs, counts and changes nothing.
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
   * Moves the queries and transactions at a failed peer on, or ends them; `only` one database's.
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
    // The engine holds a transaction to the access that it began with.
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
    const hints = withStrictTables(readHints(sql, request.hints), engine)
    // Don't trust the sender's classification: the engine that runs the query decides.
    const found = await this.#classify(engine, request, signal)
    // The sender may repeat a read elsewhere. A replica refuses the write in any case.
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
    // Part of the reads of a hot table goes to peers.
    const isHot =
      isEntry &&
      this.#deps.hotspots.handleQuery(database, tables) &&
      maySpread(databases.get(database), hints)
    // The stream of a peer carries the queries of all its clients.
    const client = isEntry ? context.session : undefined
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
    }
    let response: QueryResponse
    let ranAs = access
    if (mayCommit(placed.request)) context.beginWrite?.()
    try {
      response = await this.#placement.place(placed)
    } catch (error) {
      const corrected = await this.#correctedAccess(error, request, access)
      if (corrected === null) throw error
      if (rights !== null) checkAccess(rights, corrected)
      ranAs = corrected
      if (corrected === 'write') context.beginWrite?.()
      response = await this.#placement.place({
        ...placed,
        request: { ...placed.request, access: corrected },
      })
    }
    // A write has taken effect, so it only warns. Without a parser here, the peer has judged.
    if (response.warnings !== undefined && ranAs === 'read')
      await refuseDoubts(response, hints, engine)
    return this.#deps.pricing?.learning(response) ?? response
  }

  /** Whether a statement that looks like a write skips the replicas, which would only refuse it. */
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
   * Handles a step of a transaction in one database. The caller has checked the client's rights.
   */
  async handleStep(
    request: QueryRequest,
    transaction: TransactionStep,
    context: Pick<QueryContext, 'remote' | 'signal'>,
  ): Promise<QueryResponse> {
    const engine = this.#engineOf(request.database)
    const hints =
      transaction.step === 'begin' ? withStrictTables(request.hints, engine) : request.hints
    const response = await this.#transactions.handle(
      { ...request, hints, transaction },
      transaction,
      context,
    )
    if (response.warnings !== undefined)
      await refuseDoubts(response, readHints(request.sql, hints), engine)
    return response
  }

  /**
   * Finds the access with which a failed query runs once more, because it was taken for something
   * else. Null if the query must not run again.
   */
  async #correctedAccess(
    error: unknown,
    request: QueryRequest,
    access: QueryRequest['access'],
  ): Promise<'read' | 'write' | null> {
    if (!(error instanceof MeshError)) return null
    const isEntry = request.visited.length === 0
    // No parser here knew the statement, and a replica found that it writes: ask the primary.
    const isRefusedWrite = access === 'unknown' && error.code === 'ERR_NOT_PRIMARY'
    // A read that the server found to write, as one of a view over a sequence. Only the entry
    // node may repeat it as a write: others would leave the entry node to take it for a read.
    const isMisjudgedRead =
      access !== 'write' &&
      error.details['writes'] === true &&
      (isEntry || request.access === 'write')
    if (isRefusedWrite || isMisjudgedRead) return 'write'
    // A query that came before this node knew any copy could not be judged, and counted as a write
    // when its connection broke. A read may run again.
    if (!isEntry || access !== 'unknown' || error.code !== 'ERR_QUERY_AMBIGUOUS') return null
    const { classifyUnserved, retryBudget, clock } = this.#deps
    const found = await classifyUnserved(request.database, request.sql)
    return found === 'read' && retryBudget.tryRetry(clock.nowMs()) ? 'read' : null
  }

  /** The entry node judges the answer and fails over, so the relay passes both on as they are. */
  async #relay(to: string, request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    this.#relayed++
    const response = await this.#deps.forward(to, request, { signal })
    return {
      ...response,
      // The entry node takes this load for the relay's, since the relay sent it.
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
      // A forwarded query is refused here anyway: its sender is wrong about what this node serves.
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
      // The parser is frozen or damaged, so the copy that gets the statement judges it.
      const fault = faultOf(error)
      if (fault !== null && visited.length > 0 && mayLeave && engine.isReady())
        throw fault === 'frozen' ? notStarted('ERR_OVERLOADED', (error as Error).message) : error
      if (fault === 'frozen' || (fault !== null && engine.isReady() && mayGiveUp()))
        return isDescription(sql) ? 'read' : 'unknown'
      // A DuckDB file that cannot be opened has no parser. Another copy may run the query.
      if (!(error instanceof MeshError) || error.code !== 'ERR_DATABASE_PATH') throw error
      if (engine.isReady()) throw error
      if (visited.length > 0) throw notStarted('ERR_NOT_SERVING', error.message)
      const guessed = access === 'write' ? access : await classifyUnserved(database, sql)
      // Only the engine knows its macros, so the guess must not hold for a run here.
      return engine.isReady() ? await engine.classify(sql, signal) : guessed
    } finally {
      uses?.handleEnd(database, 'queries')
    }
  }

  /** A peer would run a write, so a read-only client needs the verdict of a parser on this node. */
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
      // A write is placed again as one, which checks the client's rights.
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
        // A bound on staleness excludes shared results: their age is unknown. Whether they have the
        // session's write is known only if the engine reports the version of its data.
        const isBound =
          hints.maxStalenessMs !== null || (isAfterWrite(after) && engine.dataVersion === undefined)
        if (sharedReads === undefined || (isRead && isBound)) return start(signal)
        return isRead
          ? sharedReads.execute({ ...request, signal, start })
          : sharedReads.executeWrite(database, () => start(signal))
      },
      release: () => {
        // The session's time to read its own write starts at the end of the write.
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

/** @throws MeshError ERR_PROTOCOL if a client sends a step of nodes, or a node one of clients */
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

/** A peer asks for clients whose rights are unknown here, so it reads nobody's statements. */
const PEER: ClientRights = { client: 'node', credential: 'peer', databases: 'all', writes: false }

function readerOf(
  { visited }: QueryRequest,
  rights: ClientRights | null,
): ClientRights | undefined {
  return visited.length > 0 ? PEER : (rights ?? undefined)
}
