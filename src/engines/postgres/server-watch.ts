/**
 * Follows the role and lag of a database's server, so that a promotion is noticed, and reconnects
 * with a growing delay. The databases of a server share one connection for that (watch/). Cancel
 * requests use it, too, since the pool may be full of the queries to cancel.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Finish } from '../../base/time/shared-question.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import { readPosition } from '../../query-protocol/core/position.ts'
import type { AskedPosition, DatabaseRole } from '../engine.ts'
import { CITUS_QUERY, type CitusMember } from './citus.ts'
import { Freshness } from './core/freshness.ts'
import { codeOf, endsSession } from './error-fields.ts'
import { textOf } from './server-error.ts'
import { receivesOlderTimeline, type PrimaryReading, type ServerReading } from './server-reading.ts'
import type { Rows } from './watch/query-queue.ts'
import {
  WatchConnection,
  type WatchClient,
  type Watcher,
  type WatchLogin,
} from './watch/watch-connection.ts'
import { WatchGroup } from './watch/watch-group.ts'

export interface ServerWatchDeps extends WatchOwner {
  readonly database: string
  /** Names the server in the log, where the node has several for the database. */
  readonly server?: string
  /** A client for `login` goes to the server that the watch has found, and searches no other. */
  readonly createClient: (purpose: 'watch' | 'login') => WatchClient
  /** Maximum age of role and lag. Higher: a promotion is noticed later. Lower: more queries. */
  readonly pollIntervalMs: number
  /** Absent: the watch shares nothing. */
  readonly group?: WatchGroup | undefined
  readonly log: Log
}

export interface WatchOwner {
  /** Position of the primary in use; null when it cannot be asked. */
  readonly primaryPosition: () => Promise<AskedPosition | null>
  /** Whether the link to the primary may be cut, if `primaryPosition` gets no answer. */
  readonly isPrimarySilent?: () => boolean
  /** The database has no primary that works, so that this server may be promoted any moment. */
  readonly isPrimaryMissing: () => boolean
  /** Whether no server takes the writes, even if none was ever known. */
  readonly lacksWriter?: () => boolean
  readonly citus?: Pick<CitusMember, 'membership' | 'handleRow'>
  readonly history?: { readonly isAstray: boolean; recheck(): Promise<void> }
  /** Runs a query in the database, while the watch's connection is in another. */
  readonly askCatalog?: (text: string, values: readonly unknown[]) => Promise<Rows>
  /** Closes the database's unused connections, because a statement waits for that. */
  readonly vacate?: () => void
  /** Called while the database's name belongs to another database, or to none. */
  readonly onMissing?: () => void
  /** Each login of this watch brings the shared connection into its database. */
  readonly isHome?: boolean
  /** Called after each successful poll. */
  readonly onPoll?: () => void
  readonly onChange: () => void
}

export interface ServerState {
  readonly ready: boolean
  /** The server's own role, whether or not it takes the writes of the mesh. */
  readonly role: DatabaseRole
  /**
   * The timeline that the server writes or follows, as `SYSTEM/TIMELINE`; null if the server does
   * not report it. A replica reports its newest timeline at once only to a role with the rights of
   * `pg_monitor`; other roles may still see an older one.
   */
  readonly history: string | null
  /** The server's own report; null while it is down, or if it reports no timeline. */
  readonly report: ServerReport | null
  readonly isOrphaned: boolean
  /** Nothing listens at the server's address, or its name does not exist. */
  readonly isStopped?: boolean
  /** A pooler passes the watch's queries to several servers, so that no position counts. */
  readonly isSeveral?: boolean
  /** Whether a replica's settings let long reads finish. Absent on a primary. */
  readonly allowsLongReads?: boolean
}

/** Poll interval while the server is down or a promotion is expected. */
const QUICK_POLL_MS = 100
/** Duration of quick polling; after it, SLOW_POLL_MS applies. */
const QUICK_FOR_MS = 300_000
const SLOW_POLL_MS = 500
/** Retry delay after a refused login, since the server logs each attempt. */
const REFUSED_RETRY_MS = 5_000
/** Poll interval for a replica's lag. */
const REPLICA_POLL_MS = 500
const STOPPED = /^(?:ECONNREFUSED|ENOTFOUND|ENOENT)$/

const DOWN: ServerState = {
  ready: false,
  role: 'replica',
  history: null,
  report: null,
  isOrphaned: false,
}

/**
 * Reads what is committed and visible, not the WAL position: on a primary a commit reaches the WAL
 * some milliseconds before it is visible, so a result read in between would pass for a newer one. A
 * snapshot's text changes exactly when a transaction ends. On a standby it omits running
 * transactions, so two commits out of ID order may look like one. The replay position, which moves
 * right after each commit becomes visible, is therefore added there.
 */
const VERSION_QUERY = `SELECT pg_catalog.pg_current_snapshot()::text, CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn()::text ELSE '' END`
/** Without the replay position only a primary has a version. */
const PRIMARY_VERSION_QUERY = `SELECT pg_catalog.pg_current_snapshot()::text, CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN '' END`

interface ConnectionUse {
  connection: WatchConnection
  readonly watcher: Watcher
}

export class ServerWatch {
  /** Says whether the server has ended the latest connection because a process had died. */
  fate = { hasCrashed: false }
  readonly #deps: ServerWatchDeps
  #state = DOWN
  #freshness = new Freshness()
  #lastReading: ServerReading | null = null
  /** The replica's position at the last poll. */
  #replayed = 0n
  /** A primary's insert position, or a replica's replay position and when it was first seen. */
  wal: ServerReading['written'] = null
  readonly #group: WatchGroup
  /** Null while the server is down, and while a lost connection is being replaced. */
  #use: ConnectionUse | null = null
  /** The timer for the next login. */
  #timer: NodeJS.Timeout | null = null
  #connecting: Promise<void> | null = null
  #loggingIn: Promise<unknown> | null = null
  /** Start of the quick polling; null while there is no reason for it. */
  #quickSinceMs: number | null = null
  #failure: string | null = null
  #cause: unknown = null
  #closed = false
  /** The shortest recent time of a query; null before the first answer. */
  roundTripMs: number | null = null
  #login: WatchLogin | undefined
  /** Counts connections. Each may lead to another server, such as one restored from a backup. */
  #connects = 0

  constructor(deps: ServerWatchDeps) {
    this.#deps = deps
    this.#group = deps.group ?? new WatchGroup()
  }

  get state(): ServerState {
    return this.#state
  }

  get #name(): string {
    const { database, server } = this.#deps
    return server === undefined
      ? `The server of ${database}`
      : `The server ${server} of ${database}`
  }

  /** The database's name at the server; null if the watch cannot share its connection. */
  get sharedName(): string | null {
    return this.#login?.database ?? null
  }

  /** Returns the replication lag: 0 on a primary, null while unknown. */
  lagMs(): number | null {
    if (!this.#state.ready) return null
    if (this.#state.role === 'primary') return 0
    return this.#freshness.lagMs(performance.now())
  }

  /** Returns a replica's staleness, which grows between two polls; null while unknown. */
  stalenessMs(): number | null {
    const { ready, role } = this.#state
    return ready && role === 'replica' ? this.#freshness.stalenessMs(performance.now()) : null
  }

  /** The reason why the server is unreachable; null while it responds. */
  get failure(): string | null {
    return this.#failure
  }

  /** The last error of the server or the network. */
  get cause(): unknown {
    return this.#cause
  }

  /** Resolves after the first poll, whether or not it succeeded. */
  start(): Promise<void> {
    return this.poll()
  }

  /** Polls now instead of at the next interval. Concurrent calls share one poll. */
  poll(): Promise<void> {
    if (this.#use === null || !this.#state.ready) return this.#connect()
    // If the poll finds the connection terminated, a new login decides whether the server is down.
    return this.#use.connection.poll().then(() => this.#untilReplaced())
  }

  /** Searches the server again, because a new session no longer meets the URL's demands. */
  handleUnfit(error: unknown): void {
    if (this.#use === null) return
    this.#lose(error)
    this.#schedule(0)
  }

  /** Searches the server again, for all databases that share the connection. */
  handleMoved(error: Error): void {
    this.#use?.connection.lose(error)
  }

  /** Returns the error of a new login, or null. Concurrent calls share one. */
  tryLogin(): Promise<unknown> {
    const logIn = async (): Promise<null> => {
      const client = this.#deps.createClient('login')
      // The server may end the connection before this side does.
      client.on('error', () => undefined)
      try {
        await client.connect()
      } catch (error) {
        // A login that fails on this side, as for lack of a password, leaves its socket open.
        background(client.end())
        throw error
      }
      await client.end()
      return null
    }
    return (this.#loggingIn ??= logIn()
      .catch((error: unknown) => error)
      .finally(() => {
        this.#loggingIn = null
      }))
  }

  /** `isHost`: the new connection replaces the shared one. Concurrent calls share one login. */
  #connect(isHost = false): Promise<void> {
    if (this.#closed) return Promise.resolve()
    clearTimeout(this.#timer ?? undefined)
    this.#timer = null
    return (this.#connecting ??= this.#group
      .inTurn(this, () => this.#open(isHost))
      .catch((error: unknown) => {
        if (this.#closed || (isHost && this.#use !== null)) return
        this.#lose(error)
        const isRefused = codeOf(error).startsWith('28') || error instanceof MeshError
        this.#schedule(isRefused ? REFUSED_RETRY_MS : this.#quickPollMs())
      })
      .finally(() => {
        this.#connecting = null
        if (this.#use === null) this.#schedule(QUICK_POLL_MS)
      }))
  }

  async #open(isHost: boolean): Promise<void> {
    const { database, createClient, log, onChange } = this.#deps
    if (this.#closed) return
    const opened = new WatchConnection(createClient('watch'), log, (missing, error) =>
      log.info({ database }, `${this.#name} does not report its ${missing}: ${textOf(error)}`),
    )
    const reading = await opened.open()
    if (this.#closed) return await opened.close()
    if (opened.isClosed) throw new Error('the server closed the connection')
    const connection = this.#group.share(opened, reading, isHost || this.#deps.isHome === true)
    const isReplaced = this.#state.ready && this.#login?.oid !== opened.login?.oid
    const use = this.#join(connection, opened.login)
    try {
      // A watch that is ready may have a later reading than that of its login.
      if (this.#state.ready) background(connection.poll())
      else await this.#handleReading(use, reading, null)
      connection.schedule()
      if (isReplaced) onChange()
    } finally {
      if (connection !== opened) await opened.close()
    }
  }

  #join(connection: WatchConnection, login: WatchLogin | undefined): ConnectionUse {
    const watcher: Watcher = {
      login,
      askPrimary: () => this.#askPrimary(),
      handleReading: (reading, primary) => this.#handleReading(use, reading, primary),
      nextPollMs: () => this.#nextPollMs(),
      handleLost: (error) => this.#handleLost(error),
      handleCrash: () => (this.fate.hasCrashed = true),
      handleMissing: () => {
        this.#deps.onMissing?.()
        // The delay lets a node that serves all databases close this one without a warning.
        this.#schedule(SLOW_POLL_MS)
      },
      vacate: () => this.#deps.vacate?.(),
      host: () => background(this.#connect(true)),
      handleMoved: (next) => (use.connection = next),
    }
    const use: ConnectionUse = { connection, watcher }
    connection.add(watcher)
    background(this.#leave())
    this.#login = login
    this.#connects++
    this.fate = { hasCrashed: false }
    return (this.#use = use)
  }

  async #leave(): Promise<void> {
    const use = this.#use
    this.#use = null
    await use?.connection.remove(use.watcher)
  }

  /** Whether the watch's connection is in this database. */
  get isHost(): boolean {
    return this.#use !== null && this.#use.connection.login?.oid === this.#login?.oid
  }

  #handleLost(error: unknown): void {
    // The end of a session in another database says nothing about this one.
    if (!this.isHost && endsSession(error)) {
      this.#use = null
      background(this.#connect())
      return
    }
    this.#lose(error)
    this.#schedule(0)
  }

  async #untilReplaced(): Promise<void> {
    if (this.#use === null && this.#state.ready) await this.#connecting
  }

  async #handleReading(
    use: ConnectionUse,
    reading: ServerReading,
    primary: PrimaryReading | null,
  ): Promise<void> {
    const { citus, onPoll } = this.#deps
    // Ask before the server counts as ready, so that a worker never passes for a sole primary.
    if (citus !== undefined && (reading.hasCitus || citus.membership !== null)) {
      const rows = reading.hasCitus ? await use.connection.ask(CITUS_QUERY, []) : []
      await citus.handleRow(reading.lineage?.system ?? '', rows[0])
    }
    if (this.#use !== use) return
    this.#failure = null
    this.roundTripMs = use.connection.roundTripMs ?? this.roundTripMs
    this.#setState(this.#read(reading, primary))
    this.#measure(use)
    onPoll?.()
  }

  #nextPollMs(): number {
    const { pollIntervalMs, isPrimaryMissing } = this.#deps
    if (this.#state.role === 'replica' && isPrimaryMissing()) return this.#quickPollMs()
    this.#quickSinceMs = null
    return this.#state.role === 'replica'
      ? Math.min(REPLICA_POLL_MS, pollIntervalMs)
      : pollIntervalMs
  }

  #quickPollMs(): number {
    const nowMs = performance.now()
    this.#quickSinceMs ??= nowMs
    return nowMs - this.#quickSinceMs < QUICK_FOR_MS ? QUICK_POLL_MS : SLOW_POLL_MS
  }

  async #askPrimary(): Promise<PrimaryReading | null> {
    if (this.#state.role === 'primary') return null
    const asked = await this.#deps.primaryPosition()
    const position = asked === null ? null : readPosition(asked.position)
    if (asked === null || position === null || position.system !== this.#state.report?.system)
      return null
    const askedAtMs = performance.now() - asked.ageMs
    const primary = { position: position.lsn, timeline: position.timeline, askedAtMs }
    // The poll may have gone on without this answer.
    if (this.#lastReading !== null && !receivesOlderTimeline(this.#lastReading, primary))
      this.#freshness.handleAnswer(primary)
    return primary
  }

  #read(reading: ServerReading, primary: PrimaryReading | null): ServerState {
    const { isPrimary, hasPositions, hasReceiver } = reading
    const before = this.#state.report
    let { lineage } = reading
    // A replica never returns to an older timeline. But it may show one once its receiver has gone.
    if (lineage !== null && lineage.startedUs === before?.startedUs)
      lineage = { ...lineage, timeline: Math.max(lineage.timeline, before.timeline) }
    const nowMs = performance.now()
    if (isPrimary || !hasPositions || (before !== null && before.system !== lineage?.system))
      this.#freshness = new Freshness()
    const isFollowing = hasReceiver && !receivesOlderTimeline(reading, primary)
    this.#lastReading = reading
    if (!isPrimary && hasPositions)
      this.#freshness.handleReading(nowMs, {
        ...reading,
        hasReceiver: isFollowing,
        primary,
        isPrimarySilent: primary === null && this.#deps.isPrimarySilent?.() === true,
      })
    const { history } = this.#deps
    // Under load a replica is ahead of a position that was read before its own. One that is ahead
    // of a later position has another history.
    if (primary !== null && this.#replayed > primary.position) background(history?.recheck())
    this.#replayed = isPrimary ? 0n : (reading.replayed ?? 0n)
    if (isPrimary) this.wal = reading.written
    else if (this.wal?.lsn !== this.#replayed) this.wal = { lsn: this.#replayed, atMs: nowMs }
    // A restart only makes the start later.
    const isSeveral =
      before !== null &&
      (this.#state.isSeveral === true || (lineage?.startedUs ?? Infinity) < before.startedUs)
    if (isSeveral && this.#state.isSeveral !== true)
      this.#deps.log.warn(
        { database: this.#deps.database },
        `${this.#name} is a pooler in front of several servers, and gets no reads that must see a commit. List each server by an address of its own.`,
      )
    const wasStandby = before?.state === 'standby' && before.startedUs === lineage?.startedUs
    return {
      ready: true,
      role: isPrimary ? 'primary' : 'replica',
      history: lineage === null ? null : `${lineage.system}/${lineage.timeline}`,
      ...(isSeveral && { isSeveral }),
      ...(!isPrimary && { allowsLongReads: reading.allowsLongReads }),
      isOrphaned: !isPrimary && (this.#freshness.isOrphaned(nowMs) || history?.isAstray === true),
      report:
        lineage === null
          ? null
          : {
              ...lineage,
              state: isPrimary ? 'primary' : hasReceiver || wasStandby ? 'standby' : 'recovering',
            },
    }
  }

  #lose(error: unknown): void {
    background(this.#leave())
    const failure = textOf(error)
    const message = `${this.#name} ${this.#state.ready ? 'is lost' : 'does not answer'}: ${failure}`
    // Warn once for each reason, since the retries never end.
    if (this.#state.ready || failure !== this.#failure)
      this.#deps.log.warn({ database: this.#deps.database, err: error }, message)
    else this.#deps.log.debug({ database: this.#deps.database, err: error }, message)
    this.#failure = failure
    this.#cause = error instanceof AggregateError ? (error.errors[0] ?? error) : error
    // Keep the last known role: a server that is down has not changed its role.
    const isStopped = STOPPED.test(codeOf(this.#cause))
    this.#setState({ ...this.#state, ready: false, report: null, isStopped })
  }

  #schedule(delayMs: number): void {
    if (!this.#closed)
      this.#timer ??= setTimeout(() => background(this.#connect()), delayMs).unref()
  }

  #setState(state: ServerState): void {
    const before = this.#state
    this.#state = state
    const isSame = before.ready === state.ready && before.role === state.role
    if (isSame && isSameHistory(before, state) && before.allowsLongReads === state.allowsLongReads)
      return
    if (state.ready && !isSame)
      this.#deps.log.info(
        { database: this.#deps.database, role: state.role },
        `${this.#name} answers as ${state.role}.`,
      )
    this.#deps.onChange()
  }

  /** Runs a query in the database, and returns its rows as text; null without an answer. */
  query(text: string, values: readonly unknown[]): Promise<Rows | null> {
    if (this.isHost) return this.queryServer(text, values)
    return this.#rowsOf(this.#state.ready ? this.#deps.askCatalog?.(text, values) : undefined)
  }

  /** Runs a query whose answer is the same in all databases of the server. Returns as `query`. */
  async queryServer(text: string, values: readonly unknown[]): Promise<Rows | null> {
    if (this.#use === null) await this.#untilReplaced()
    return await this.#rowsOf(this.#use?.connection.ask(text, values))
  }

  /** Like `queryServer`, but an answer to any database of the server serves up to this age. */
  queryRecent(text: string, maxAgeMs: number): Promise<Rows | null> {
    return this.#rowsOf(this.#use?.connection.askRecent(text, maxAgeMs))
  }

  /** Like `queryServer`, for a query without parameters that clients' reads wait for. */
  whenAnswered(text: string, finish: Finish<Rows>): void {
    if (this.#use === null) return background(this.queryServer(text, []).then(finish))
    this.#use.connection.whenAnswered(text, (result) =>
      finish(result instanceof Error ? this.#handleUnanswered(result) : result),
    )
  }

  async #rowsOf(answer: Promise<Rows> | undefined): Promise<Rows | null> {
    try {
      const rows = (await answer) ?? null
      if (this.#use !== null) this.#measure(this.#use)
      return rows
    } catch (error) {
      return this.#handleUnanswered(error)
    }
  }

  #measure({ connection }: ConnectionUse): void {
    const update = (): void => {
      this.roundTripMs = connection.roundTripMs ?? this.roundTripMs
    }
    update()
    background(connection.measure().then(update))
  }

  #handleUnanswered(error: unknown): null {
    const { database, log } = this.#deps
    log.debug(
      { database, err: error },
      `The catalog of ${database} did not answer: ${textOf(error)}`,
    )
    return null
  }

  /** Implements `QueryEngine.dataVersion`. */
  async dataVersion(): Promise<string | null> {
    const connection = this.#connects
    const query =
      this.#use?.connection.hasPositions === true ? VERSION_QUERY : PRIMARY_VERSION_QUERY
    const [snapshot, replayed] = (await this.queryServer(query, []))?.[0] ?? []
    // Discard the result if the watch has reconnected meanwhile.
    return typeof snapshot === 'string' &&
      typeof replayed === 'string' &&
      connection === this.#connects
      ? `${connection}/${snapshot}/${replayed}`
      : null
  }

  /** Position up to which a primary has written its log: `SYSTEM/TIMELINE/LSN`. */
  async position(): Promise<string | null> {
    const { history, role } = this.#state
    if (history === null || role !== 'primary') return null
    const lsn = (await this.queryServer('SELECT pg_catalog.pg_current_wal_lsn()', []))?.[0]?.[0]
    return typeof lsn === 'string' ? `${history}/${lsn}` : null
  }

  /** Cancels the backend's running statement. Returns whether the server sent the signal. */
  async cancel(backendPid: number): Promise<boolean> {
    return (await this.queryServer('SELECT pg_cancel_backend($1)', [backendPid]))?.[0]?.[0] === 't'
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#state = { ...this.#state, ready: false, report: null }
    await this.#leave()
    await this.#connecting
  }
}

function isSameHistory(one: ServerState, other: ServerState): boolean {
  return (
    one.history === other.history &&
    (one.isStopped ?? false) === (other.isStopped ?? false) &&
    one.isOrphaned === other.isOrphaned &&
    one.report?.state === other.report?.state &&
    one.report?.startedUs === other.report?.startedUs
  )
}
