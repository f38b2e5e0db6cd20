/** The engine for a database of a PostgreSQL server. The server stores and replicates the data. */
import { randomUUID } from 'node:crypto'
import { ALL_WRITERS, type ClusterMembership } from '../../base/core/clusters.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { systemClock } from '../../base/time/system-clock.ts'
import type { Finish } from '../../base/time/shared-question.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { primaryReadError, replicaError } from '../engine-errors.ts'
import type {
  Access,
  BeginOptions,
  DatabaseRole,
  EngineRequest,
  EngineTransaction,
} from '../engine.ts'
import { CitusMember } from './citus.ts'
import { cancelByKey } from './connections/cancel-request.ts'
import { ClientPool } from './pool/client-pool.ts'
import type { PooledConnection } from './pool/pooled-connection.ts'
import { readerTarget, type ConnectionTarget } from './connections/connection-target.ts'
import { roleRequired, type RoleLogin } from './connections/role-login.ts'
import { RoleVerifiers } from './connections/role-verifiers.ts'
import { TimelineCheck } from './connections/timeline-check.ts'
import { NO_REPLICAS } from './defaults/custom-names.ts'
import { readLogin } from './defaults/login-reading.ts'
import { ServerDefaults } from './defaults/server-defaults.ts'
import type { PostgresEngine, PostgresOptions, ServerRole } from './engine-options.ts'
import { codeOf, isRefusedLogEnd } from './error-fields.ts'
import type { CommitQuestion, Commits } from './commits/recent-commits.ts'
import type { StandbysAnswer } from './commits/standbys.ts'
import { PostgresFailover } from './failover.ts'
import { ServerLife } from './links/server-life.ts'
import type { LinkReceiver, ServerLink } from './links/server-link.ts'
import { ServerLinks, type ServerLinksDeps } from './links/server-links.ts'
import { PostgresPrepared } from './prepared-transactions.ts'
import { ReaderRole } from './read-only/reader-role.ts'
import { Reads, type FailedRequest, type ReadsDeps } from './reads.ts'
import { ServerRowsHeaders } from './results/server-rows-result.ts'
import { RunResults } from './results/run-results.ts'
import { TypeCatalog } from './results/type-catalog.ts'
import {
  isConnectionLost,
  isMisjudged,
  isWordlessLoss,
  meshErrorOf,
  refusesLogin,
  unreachableError,
} from './server-error.ts'
import { ServerPositions } from './server-positions.ts'
import type { ServerWatch } from './server-watch.ts'
import { checkFitsReplica, StatementClassifier } from './statements/classifier.ts'
import type { CodeEpoch } from './statements/code-catalog.ts'
import { shareParser } from './statements/shared-parsers.ts'
import type { StatementKind } from './statements/statement-kinds.ts'
import { CODE_QUERY } from './statements/stored-code.ts'
import { WorkerStatements } from './statements/worker-statements.ts'
import { Transactions, type TransactionsDeps } from './transactions.ts'
import { cut } from './connections/query-run.ts'
import { executeWrite, type WritesDeps } from './writes.ts'
import { type PoolView, viewsOf } from './pool/pool-view.ts'
import { addressOf } from './target/server-addresses.ts'
import { askCatalog } from './watch/catalog-connection.ts'
import { createWatch } from './watch/create-watch.ts'
import { MovedError } from './watch/moved-name.ts'
import { VERSION_QUERY } from './statements/stored-code.ts'
import { genericPlan } from './generic-plan.ts'

/** Share of the connections that transactions may hold; the others are for queries. */
const TRANSACTIONS_RATIO = 0.5
const ROLE_QUERY = `SELECT current_user, EXISTS (
  SELECT FROM pg_catalog.pg_roles WHERE rolname = $1::pg_catalog.name AND rolname <> current_user)`

const CODE_WAIT_MS = 1_000
const NEEDED_CODE_WAIT_MS = 30_000

export class Engine implements PostgresEngine {
  readonly kind = 'postgres'
  readonly database: string
  readonly hasServerRoles: boolean
  isLeaving = false
  readonly #log: Log
  readonly #target: ConnectionTarget
  readonly #pool: ClientPool
  /**
   * The query pool, unless that has a single connection: a query during a transaction needs
   * another.
   */
  readonly #transactionPool: ClientPool
  readonly #pools: ReadonlySet<ClientPool>
  readonly #links: ServerLinks
  readonly #life = new ServerLife(() => this.#watch)
  readonly #timelines: TimelineCheck
  readonly #watch: ServerWatch
  readonly #positions: ServerPositions
  readonly defaults: ServerDefaults
  askCommits: PostgresEngine['askCommits'] = () => Promise.resolve(null)
  lasting: PostgresEngine['lasting'] = (position) => Promise.resolve(position)
  carriedSettings = NO_REPLICAS
  readonly #classifier: StatementClassifier
  readonly #types: TypeCatalog
  readonly #verifiers: RoleVerifiers
  readonly #headers: ServerRowsHeaders
  readonly #reads: Reads
  readonly #writes: WritesDeps
  /** Null if read-only clients run as the node's role. */
  readonly #reader: ReaderRole | null
  readonly #listeners = new Set<() => void>()
  readonly #closing = new AbortController()
  readonly transactionsMax: number
  readonly #transactions: Transactions
  readonly prepared: PostgresPrepared
  /** The cluster by the setting `writers`. Citus goes before it. */
  readonly #configured: ClusterMembership | null
  readonly #citus = new CitusMember(
    (sql) => this.#askPool(sql),
    () => this.#notify(),
  )
  readonly workerStatements = new WorkerStatements((sql) => this.#askCode(sql))
  readonly failover = new PostgresFailover(
    () => this.#watch,
    () => {
      this.#links.endAll()
      this.#reader?.links.endAll()
    },
  )

  constructor(options: PostgresOptions, target: ConnectionTarget) {
    const { database, writers, log } = options
    this.database = database
    this.hasServerRoles = target.roles === 'server'
    this.#log = log
    this.#target = target
    this.#configured = writers === 'all' ? { id: ALL_WRITERS, group: 0 } : null
    this.#pool = new ClientPool(target, log)
    this.#transactionPool = target.connectionsMax === 1 ? new ClientPool(target, log) : this.#pool
    const preparedPool = new ClientPool({ ...target, connectionsMax: 1 }, log)
    this.#timelines = new TimelineCheck(database, this.failover)
    const atReplica = new Set<PooledConnection>()
    const links: ServerLinksDeps = {
      onSilent: () => atReplica.forEach(({ client }) => cut(client)),
      pool: this.#pool,
      isForSession: target.pool === 'session',
      termsOf: (user) => this.#verifiers.termsOf(user),
      cancel: (on) => this.#cancel(on),
      server: this.#life,
      code: {
        ask: async () => (this.#watch.isHost ? await this.#askCode(VERSION_QUERY) : null),
        roundTripMs: () => this.roundTripMs ?? 0,
      },
    }
    this.#links = new ServerLinks(links)
    this.transactionsMax = Math.max(1, Math.floor(TRANSACTIONS_RATIO * target.connectionsMax))
    const catalogPool = new ClientPool({ ...target, connectionsMax: 1 }, log)
    const outdateConnections = (): void => {
      target.choice.moves = (target.choice.moves ?? 0) + 1
      this.vacate()
    }
    this.#watch = createWatch(options, target, {
      askCatalog: (text, values) => askCatalog(catalogPool, text, values),
      vacate: () => this.vacate(),
      onMissing: outdateConnections,
      citus: this.#citus,
      history: this.failover.history,
      primaryPosition: () => this.failover.askPosition(),
      isPrimarySilent: () => this.failover.isPrimarySilent(),
      isPrimaryMissing: () => this.failover.isPrimaryMissing,
      lacksWriter: () => !this.failover.hasWriter(),
      onPoll: () => this.#followServer(),
      onChange: () => {
        // The pools cannot tell servers apart that report no start, as on Aurora.
        if (!this.isReady() && this.#watch.cause instanceof MovedError) outdateConnections()
        this.#followServer()
        this.#forget()
        this.#positions.handleChange()
        this.prepared.forget()
        const refusal = this.refusal()
        if (refusal !== null) for (const pool of this.#pools) pool.handleServerLost(refusal)
        if (refusal !== null) this.#links.handleServerLost()
        if (refusal !== null) this.#reader?.links.handleServerLost()
        this.#notify()
      },
    })
    target.choice.watched = this.failover
    target.choice.defaults = this.defaults = new ServerDefaults({
      database,
      server: target.shown,
      watch: () => this.#watch,
      readLogin: (question) => readLogin(target, question, this.#closing.signal),
      setDateOrder: (order) => {
        const { found } = target.choice
        if (found === null || found.dateOrder === order) return false
        found.dateOrder = order
        return true
      },
      onOutdated: () => this.vacate(),
      hasLoginBefore: (epoch) =>
        [...this.#pools].some(({ connections }) =>
          connections.some((on) => on.defaultsEpoch < epoch),
        ),
      onChange: () => this.#notify(),
      clock: systemClock,
      log,
    })
    this.prepared = new PostgresPrepared({
      database,
      watch: this.#watch,
      pool: preparedPool,
      timelines: this.#timelines,
      closing: this.#closing.signal,
    })
    this.#positions = new ServerPositions({
      database,
      watch: this.#watch,
      failover: this.failover,
      askCommits: (question) => this.askCommits(question),
      lasting: (position) => this.lasting(position),
      history: this.failover.history,
    })
    const query = this.#watch.query.bind(this.#watch)
    this.#classifier = new StatementClassifier(
      // Only routing says that it can do without an answer. Verdicts about rights wait for theirs.
      (sql, isNeeded) =>
        isNeeded === false
          ? this.failover.unlessSilent(() => this.#askCode(sql))
          : this.#askCode(sql, isNeeded),
      shareParser(),
      () => this.carriedSettings,
    )
    this.#types = new TypeCatalog(query)
    this.#verifiers = new RoleVerifiers({
      target,
      queries: [links.server.queryServer, query],
      probes: this.#pool.budget.probes,
      pool: this.#pool.limits,
    })
    this.#headers = new ServerRowsHeaders(this.#types)
    const reads: ReadsDeps = {
      pool: this.#pool,
      results: new RunResults(this.#types, this.#headers),
      cancel: (on) => this.#cancel(on),
      explain: (error, failed) => this.#explain(error, failed),
    }
    this.#reads = new Reads(reads)
    const transactions: TransactionsDeps = {
      max: this.transactionsMax,
      atReplica,
      pool: this.#transactionPool,
      timelines: this.#timelines,
      classifier: this.#classifier,
      positions: this.#positions,
      closing: this.#closing.signal,
      cancel: (on) => this.#cancel(on),
      poll: () => this.#watch.poll(),
      isPrimary: () => this.role === 'primary',
      hasWriter: () => this.failover.hasWriter(),
      results: reads.results,
      forget: () => {
        this.#forget()
      },
    }
    this.#transactions = new Transactions(transactions)
    const { timelines, classifier, positions, closing, forget } = transactions
    this.#writes = { ...reads, timelines, classifier, positions, closing, forget }
    const reader = readerTarget(target)
    this.#reader = reader && new ReaderRole(reader, { log, links, reads, transactions })
    const readerPools = this.#reader?.pools ?? []
    this.#pools = new Set([
      this.#pool,
      this.#transactionPool,
      preparedPool,
      catalogPool,
      ...readerPools,
    ])
  }

  start(): Promise<void> {
    return this.#watch.start()
  }

  get watch(): ServerWatch {
    return this.#watch
  }

  get refusesLogin(): boolean {
    return !this.isReady() && refusesLogin(this.#watch.cause)
  }

  get role(): DatabaseRole {
    return this.failover.role
  }

  get cluster(): ClusterMembership | null {
    return this.#citus.membership ?? this.#configured
  }

  async needsCoordinator(sql: string): Promise<boolean | null> {
    const fits = await this.workerStatements.fit(await this.#classifier.formsOf(sql))
    return fits === null ? null : !fits
  }

  #followServer(): void {
    this.defaults.follow()
    this.#links.followServer()
    this.#reader?.links.followServer()
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }

  isReady(): boolean {
    return this.#watch.state.ready && !this.#closing.signal.aborted
  }

  lagMs(): number | null {
    return this.failover.lagMs
  }

  get roundTripMs(): number | null {
    return this.#watch.roundTripMs
  }

  async ping(): Promise<boolean> {
    return (await this.#watch.queryServer('SELECT 1', [])) !== null
  }

  /** The reason why the server is unreachable; null while it responds. */
  get failure(): string | null {
    return this.#watch.failure
  }

  refusal(): MeshError | null {
    return this.isReady() ? null : unreachableError(this.database, this.#watch)
  }

  /** Any open connection may run a read or become free for one, so it rules out a stall. */
  stall(): 'no-connection' | null {
    const reader = this.#reader?.pool
    if (this.#pool.size > 0 || (reader !== undefined && reader.size > 0)) return null
    return this.#pool.isRefused || reader?.isRefused === true ? 'no-connection' : null
  }

  dataVersion(): Promise<string | null> {
    // The snapshot of a Citus server does not change with commits on the other servers.
    return this.#citus.membership === null ? this.#watch.dataVersion() : Promise.resolve(null)
  }

  awaitPosition(position: string, signal: AbortSignal): Promise<string> {
    return this.#positions.await(position, signal)
  }

  reaches(position: string): Promise<boolean | null> {
    return this.#positions.reaches(position)
  }

  commitsFor(question: CommitQuestion): Promise<Commits | null> {
    return this.#positions.commitsFor(question)
  }

  forgetProofs(): void {
    this.#positions.forgetProofs()
  }

  standbys(): Promise<StandbysAnswer | null> {
    return this.#positions.standbys()
  }

  currentPosition(): Promise<string | null> {
    return new Promise((resolve) => this.#positions.whenCurrent(resolve))
  }

  receivedPosition(): Promise<string | null> {
    return this.#positions.received()
  }

  whenPositionKnown(finish: Finish<string>): void {
    this.#positions.whenCurrent(finish)
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  counts(): { running: number; waiting: number } {
    return { running: this.#pool.running, waiting: this.#pool.waiting }
  }

  pools(): readonly PoolView[] {
    const { choice, shown } = this.#target
    return viewsOf(choice.found === null ? shown : addressOf(choice.found.endpoint), this.#pools)
  }

  vacate(): void {
    this.#links.retireAll()
    this.#reader?.links.retireAll()
    for (const pool of this.#pools) pool.closeIdle()
  }

  drain(): boolean {
    this.vacate()
    return [...this.#pools].every(({ isUnused }) => isUnused)
  }

  async classify(sql: string): Promise<Access> {
    return (await this.#classifier.inspect(sql)).access
  }

  kindsOf(sql: string, codeVersion?: string | null): Promise<readonly StatementKind[]> {
    return this.#classifier.kindsOf(sql, codeVersion)
  }

  get code(): CodeEpoch {
    return this.#classifier.code
  }

  mayVary(sql: string): Promise<boolean> {
    return this.#classifier.mayVary(sql)
  }

  codeVersion(): Promise<string | null> {
    return this.#classifier.codeVersion()
  }

  genericPlan(sql: string, signal: AbortSignal): Promise<string[]> {
    return genericPlan(this.#pool, sql, signal)
  }

  tablesOf(sql: string): readonly string[] {
    return this.#classifier.tablesOf(sql)
  }

  async roleOf(name: string): Promise<ServerRole | null> {
    if (name === this.#pool.limits.names.user) return { nodeRole: name, isOtherRole: false }
    const [nodeRole, isOther] = (await this.#watch.queryServer(ROLE_QUERY, [name]))?.[0] ?? []
    return typeof nodeRole === 'string' ? { nodeRole, isOtherRole: isOther === 't' } : null
  }

  verifierOf(name: string): Promise<string | null> {
    return this.#verifiers.find(name)
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    const inspection = await this.#classifier.inspect(request.sql, false, request.isWrite)
    const { access } = inspection
    this.#checkServing(access)
    if (this.role !== 'primary') checkFitsReplica(inspection, request)
    if (request.isReadOnly === true) {
      await this.#classifier.checkHarmless(request.sql)
      return await (this.#reader?.reads ?? this.#reads).execute(request)
    }
    if (access === 'read') return await this.#reads.execute(request)
    return await executeWrite(this.#writes, request, inspection)
  }

  /** Asks the server to cancel a running statement. The node's role may cancel only its own. */
  #cancel({ isDirect, roleId, backendPid, client }: PooledConnection): Promise<boolean> {
    return isDirect && roleId === null ? this.#watch.cancel(backendPid) : cancelByKey(client)
  }

  /** @throws MeshError ERR_NOT_SERVING, ERR_NOT_PRIMARY */
  #checkServing(access: Access): void {
    const refusal = this.refusal()
    if (refusal !== null) throw refusal
    if (access === 'write' && this.role !== 'primary') throw replicaError(this.database)
  }

  async borrow(
    receiver: LinkReceiver,
    signal: AbortSignal,
    access: Access,
    role?: RoleLogin,
    isReadOnly = false,
  ): Promise<ServerLink> {
    if (this.hasServerRoles && role === undefined) throw roleRequired(this.database)
    this.#checkServing(access)
    try {
      const reader = isReadOnly && role === undefined ? this.#reader : null
      return await (reader?.links ?? this.#links).borrow(
        receiver,
        {
          acquire: (use) =>
            this.#timelines.acquire(reader?.pool ?? this.#pool, signal, access, use),
          mayServe: (on) =>
            this.isReady() &&
            !this.isLeaving &&
            (access === 'read' || this.role === 'primary') &&
            this.#timelines.isChecked(on, access),
        },
        role,
      )
    } catch (error) {
      // The session has sent nothing yet, so the failure is that of a read that never started.
      throw meshErrorOf(error, {
        sql: '',
        access: 'read',
        isConnecting: true,
        aborted: signal.aborted,
        delivered: false,
        isPrimary: this.role === 'primary',
      })
    }
  }

  async begin(options: BeginOptions): Promise<EngineTransaction> {
    this.#checkServing(options.access)
    const reader = options.isReadOnly === true ? this.#reader : null
    return await (reader?.transactions ?? this.#transactions).begin(options)
  }

  async partRefusal(replicas: readonly string[]): Promise<MeshError | null> {
    this.#checkServing('write')
    if (!this.failover.hasEquals) return await this.prepared.refusal(replicas)
    return new MeshError(
      'ERR_TRANSACTION_UNSUPPORTED',
      `${this.database} cannot take part in a transaction across databases: several servers take its writes, and recovery needs a single primary`,
      { nextStep: 'Write to it in a transaction of its own.', details: { started: 'no' } },
    )
  }

  async #explain(error: unknown, { request, ...run }: FailedRequest): Promise<MeshError> {
    // A check of a server stays at a replica, and may still ask for the end of the log.
    if (run.access === 'read' && isRefusedLogEnd(error))
      return primaryReadError(request.isReadOnly === true ? 'read-only client' : 'client')
    // Poll now, so that the next query finds the server marked as down, or as a replica. If it is
    // known to be down, a poll would only delay the retry of a read on another copy.
    const mayPoll = run.access === 'write' || this.isReady()
    const mayHaveCrashed =
      run.isConnecting !== true && !request.signal.aborted && isWordlessLoss(error)
    const hasCrashed = mayHaveCrashed && (await this.#life.hasCrashed())
    if ((isConnectionLost(error) && mayPoll) || codeOf(error) === '25006') await this.#watch.poll()
    const reported = meshErrorOf(error, {
      ...run,
      hasCrashed,
      sql: request.sql,
      access: run.isConnecting === true ? 'read' : run.access,
      // Among several writers, a write that has reached one server goes to no other.
      isUndone: run.isUndone === true && !this.failover.hasEquals,
      aborted: request.signal.aborted || this.#closing.signal.aborted,
      isPrimary: this.role === 'primary',
    })
    if (isMisjudged(reported)) this.#classifier.handleWrite(request.sql)
    return reported
  }

  /** The watch answers the question for a version. Reading all code would hold up its polls. */
  async #askCode(sql: string, isNeeded = false): Promise<string | null> {
    const { isHost } = this.#watch
    if (sql === CODE_QUERY && isHost)
      return this.isReady() ? await this.#askPool(sql, isNeeded) : null
    const value = (await this.#watch.query(sql, []))?.[0]?.[0]
    // A full budget must not keep old verdicts alive, so it yields a version that none has.
    return value ?? (sql === VERSION_QUERY && !isHost && this.isReady() ? randomUUID() : null)
  }

  /** Returns the first value of a query on the catalog; null if the server does not answer. */
  async #askPool(sql: string, isNeeded = false): Promise<string | null> {
    try {
      const on = await this.#pool.acquire(
        AbortSignal.timeout(isNeeded ? NEEDED_CODE_WAIT_MS : CODE_WAIT_MS),
      )
      const rows = await this.#pool
        .ask<[string]>(on.client, sql, this.#closing.signal)
        .finally(() => this.#pool.release(on, 'clean'))
      return rows[0]?.[0] ?? null
    } catch (error) {
      this.#log.debug({ err: error }, `The catalog of ${this.database} could not be read.`)
      return null
    }
  }

  /** Clears the catalog caches, because a write may have changed the catalog. */
  #forget(): void {
    this.#types.forget()
    this.#headers.forget()
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    this.#links.close()
    this.#reader?.links.close()
    // Close the pools first: their cancel requests go through the watch.
    await Promise.all([...this.#pools].map((pool) => pool.close()))
    await this.#watch.close()
    this.#classifier.close()
    if (!this.isLeaving)
      this.#log.info({ database: this.database }, `Database ${this.database} is closed.`)
  }
}
