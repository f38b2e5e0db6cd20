/**
 * Polls the server's role and lag on one connection outside the pool, so that a promotion is
 * noticed, and reconnects with a growing delay. Cancel requests and catalog queries use this
 * connection, too, since the pool may be full of the queries to cancel.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import { readPosition } from '../../query-protocol/core/position.ts'
import type { AskedPosition, DatabaseRole } from '../engine.ts'
import { CITUS_QUERY, type CitusMember } from './citus.ts'
import { Freshness } from './core/freshness.ts'
import { codeOf } from './error-fields.ts'
import { isConnectionLost, textOf } from './server-error.ts'
import {
  READING_QUERIES,
  readServer,
  receivesOlderTimeline,
  type PrimaryReading,
  type ServerReading,
} from './server-reading.ts'

/** The part of a `pg` client that the watch uses. */
export interface WatchClient {
  connect(): Promise<unknown>
  query(query: {
    readonly text: string
    readonly values: unknown[]
    readonly rowMode: 'array'
  }): Promise<{ readonly rows: unknown[] }>
  end(): Promise<void>
  on(event: 'error' | 'end', listener: (error?: Error) => void): unknown
}

export interface ServerWatchDeps {
  readonly database: string
  /** Names the server in the log, where the node has several for the database. */
  readonly server?: string
  /** A client for `login` goes to the server that the watch has found, and searches no other. */
  readonly createClient: (purpose: 'watch' | 'login') => WatchClient
  /** Maximum age of role and lag. Higher: a promotion is noticed later. Lower: more queries. */
  readonly pollIntervalMs: number
  /** Position of the primary in use; null when it cannot be asked. */
  readonly primaryPosition: () => Promise<AskedPosition | null>
  /** The database has no primary that works, so that this server may be promoted any moment. */
  readonly isPrimaryMissing: () => boolean
  readonly citus?: Pick<CitusMember, 'membership' | 'handleRow'>
  readonly history?: { readonly isAstray: boolean; recheck(): Promise<void> }
  readonly log: Log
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
/** The primary's position is awaited this long before the replica is asked for its own. */
const POSITION_WAIT_MS = 100
/** The shortest round trip counts for one to two of these periods. */
const ROUND_TRIP_PERIOD_MS = 15_000

/** Classes of SQLSTATE for a failure that passes: a conflict, scarce resources, a cancellation. */
const PASSING = /^(?:40|53|57)/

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

export class ServerWatch {
  readonly #deps: ServerWatchDeps
  #state = DOWN
  #freshness = new Freshness()
  /** The replica's position at the last poll. */
  #replayed = 0n
  #client: WatchClient | null = null
  #timer: NodeJS.Timeout | null = null
  #polling: Promise<void> | null = null
  #loggingIn: Promise<unknown> | null = null
  #asking: Promise<unknown> = Promise.resolve()
  /** Start of the quick polling; null while there is no reason for it. */
  #quickSinceMs: number | null = null
  #failure: string | null = null
  #cause: unknown = null
  #closed = false
  /** The shortest round trips of this period and of the last one. */
  #roundTrips = { currentMs: Infinity, lastMs: Infinity, untilMs: 0 }
  /** Counts connections. Each may lead to another server, such as one restored from a backup. */
  #connects = 0
  /** The reading queries that the connected server has not refused, the fullest first. */
  #queries: readonly string[] = READING_QUERIES

  constructor(deps: ServerWatchDeps) {
    this.#deps = deps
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

  /** The shortest recent time of a query; null before the first answer. */
  get roundTripMs(): number | null {
    const shortestMs = Math.min(this.#roundTrips.currentMs, this.#roundTrips.lastMs)
    return shortestMs === Infinity ? null : shortestMs
  }

  #noteRoundTrip(sentMs: number): void {
    const nowMs = performance.now()
    const { currentMs, untilMs } = this.#roundTrips
    if (nowMs < untilMs) this.#roundTrips.currentMs = Math.min(currentMs, nowMs - sentMs)
    else
      this.#roundTrips = {
        currentMs: nowMs - sentMs,
        lastMs: currentMs,
        untilMs: nowMs + ROUND_TRIP_PERIOD_MS,
      }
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
    if (this.#closed) return Promise.resolve()
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    return (this.#polling ??= this.#poll().finally(() => {
      this.#polling = null
    }))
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

  async #poll(): Promise<void> {
    let client = this.#client
    try {
      client ??= await this.#connect()
      const primary = await this.#askPrimary()
      const reading = await this.#askServer(client)
      await this.#askCitus(client, reading)
      this.#failure = null
      this.#setState(this.#read(reading, primary))
      this.#schedule(this.#nextPollMs())
    } catch (error) {
      this.#lose(client, error)
      const isRefused = codeOf(error).startsWith('28') || error instanceof MeshError
      this.#schedule(isRefused ? REFUSED_RETRY_MS : this.#quickPollMs())
    }
  }

  /** Runs before the server counts as ready, so that a worker never passes for a sole primary. */
  async #askCitus(client: WatchClient, { hasCitus, lineage }: ServerReading): Promise<void> {
    const { citus } = this.#deps
    if (citus === undefined || (!hasCitus && citus.membership === null)) return
    const rows = hasCitus ? await this.#ask(client, CITUS_QUERY, []) : []
    await citus.handleRow(lineage?.system ?? '', rows[0])
    if (this.#client !== client) throw new Error('the server closed the connection')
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

  /**
   * Asks for the primary's position with a timeout, so that a hung primary does not delay the poll.
   */
  async #askPrimary(): Promise<PrimaryReading | null> {
    if (this.#state.role === 'primary') return null
    const { promise: tooLate, resolve } = Promise.withResolvers<null>()
    const timer = setTimeout(resolve, POSITION_WAIT_MS, null)
    const asked = await Promise.race([this.#deps.primaryPosition(), tooLate])
    clearTimeout(timer)
    const position = asked === null ? null : readPosition(asked.position)
    return asked === null || position === null || position.system !== this.#state.report?.system
      ? null
      : {
          position: position.lsn,
          timeline: position.timeline,
          askedAtMs: performance.now() - asked.ageMs,
        }
  }

  #read(reading: ServerReading, primary: PrimaryReading | null): ServerState {
    const { isPrimary, hasPositions, hasReceiver, lineage } = reading
    const before = this.#state.report
    const nowMs = performance.now()
    if (isPrimary || !hasPositions || (before !== null && before.system !== lineage?.system))
      this.#freshness = new Freshness()
    const isFollowing = hasReceiver && !receivesOlderTimeline(reading, primary)
    if (!isPrimary && hasPositions)
      this.#freshness.handleReading(nowMs, { ...reading, hasReceiver: isFollowing, primary })
    const { history } = this.#deps
    // Under load a replica is ahead of a position that was read before its own. One that is ahead
    // of a later position has another history.
    if (primary !== null && this.#replayed > primary.position) background(history?.recheck())
    this.#replayed = isPrimary ? 0n : (reading.replayed ?? 0n)
    const wasStandby = before?.state === 'standby' && before.startedUs === lineage?.startedUs
    return {
      ready: true,
      role: isPrimary ? 'primary' : 'replica',
      history: lineage === null ? null : `${lineage.system}/${lineage.timeline}`,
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

  async #askServer(client: WatchClient): Promise<ServerReading> {
    const [query = '', ...lesser] = this.#queries
    try {
      return readServer((await this.#ask(client, query, []))[0] ?? [])
    } catch (error) {
      if (lesser.length === 0 || isConnectionLost(error) || PASSING.test(codeOf(error))) throw error
      this.#queries = lesser
      this.#deps.log.info(
        { database: this.#deps.database },
        `${this.#name} does not report its ${lesser.length > 1 ? 'timeline' : 'WAL positions or lag'}: ${textOf(error)}`,
      )
      return await this.#askServer(client)
    }
  }

  async #connect(): Promise<WatchClient> {
    const client = this.#deps.createClient('watch')
    // Notice a closed connection at once, not at the next poll.
    const onLost = (error?: Error): void => {
      if (this.#client !== client) return
      this.#lose(client, error ?? new Error('the server closed the connection'))
      if (this.#polling === null) this.#schedule(0)
    }
    client.on('error', onLost)
    client.on('end', () => {
      onLost()
    })
    await client.connect()
    if (this.#closed) {
      await client.end()
      throw new Error('closed')
    }
    this.#client = client
    this.#connects++
    this.#queries = READING_QUERIES
    return client
  }

  #lose(client: WatchClient | null, error: unknown): void {
    this.#client = null
    client?.end().catch((failure: unknown) => {
      this.#deps.log.debug({ err: failure }, 'A lost connection could not be ended.')
    })
    const failure = textOf(error)
    const message = `${this.#name} ${this.#state.ready ? 'is lost' : 'does not answer'}: ${failure}`
    // Warn once for each reason, since the retries never end.
    if (this.#state.ready || failure !== this.#failure)
      this.#deps.log.warn({ database: this.#deps.database, err: error }, message)
    else this.#deps.log.debug({ database: this.#deps.database, err: error }, message)
    this.#failure = failure
    this.#cause = error instanceof AggregateError ? (error.errors[0] ?? error) : error
    // Keep the last known role: a server that is down has not changed its role.
    this.#setState({ ...this.#state, ready: false, report: null })
  }

  #schedule(delayMs: number): void {
    if (this.#closed) return
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      background(this.poll())
    }, delayMs)
    this.#timer.unref()
  }

  #setState(state: ServerState): void {
    const before = this.#state
    this.#state = state
    const isSame = before.ready === state.ready && before.role === state.role
    if (isSame && isSameHistory(before, state)) return
    if (state.ready && !isSame)
      this.#deps.log.info(
        { database: this.#deps.database, role: state.role },
        `${this.#name} answers as ${state.role}.`,
      )
    this.#deps.onChange()
  }

  /** Runs a query and returns its rows as text; null if the server is unavailable. */
  async query(
    text: string,
    values: readonly unknown[],
  ): Promise<ReadonlyArray<ReadonlyArray<string | null>> | null> {
    const client = this.#client
    if (client === null) return null
    try {
      return await this.#ask(client, text, values)
    } catch (error) {
      this.#deps.log.debug(
        { database: this.#deps.database, err: error },
        `The catalog of ${this.#deps.database} did not answer: ${textOf(error)}`,
      )
      return null
    }
  }

  /** Implements `QueryEngine.dataVersion`. */
  async dataVersion(): Promise<string | null> {
    const connection = this.#connects
    const query = this.#queries.length > 1 ? VERSION_QUERY : PRIMARY_VERSION_QUERY
    const [snapshot, replayed] = (await this.query(query, []))?.[0] ?? []
    // Discard the result if the watch has reconnected meanwhile.
    return typeof snapshot === 'string' &&
      typeof replayed === 'string' &&
      connection === this.#connects
      ? `${connection}/${snapshot}/${replayed}`
      : null
  }

  /** Runs queries one at a time, because the queue of `pg` is deprecated. */
  #ask(
    client: WatchClient,
    text: string,
    values: readonly unknown[],
  ): Promise<Array<Array<string | null>>> {
    const answer = this.#asking.then(async () => {
      const sentMs = performance.now()
      const { rows } = await client.query({ text, values: [...values], rowMode: 'array' })
      this.#noteRoundTrip(sentMs)
      return rows as Array<Array<string | null>>
    })
    this.#asking = answer.catch(() => undefined)
    return answer
  }

  /** Position up to which a primary has written its log: `SYSTEM/TIMELINE/LSN`. */
  async position(): Promise<string | null> {
    const { history, role } = this.#state
    if (history === null || role !== 'primary') return null
    const lsn = (await this.query('SELECT pg_catalog.pg_current_wal_lsn()', []))?.[0]?.[0]
    return typeof lsn === 'string' ? `${history}/${lsn}` : null
  }

  /** Cancels the backend's running statement. Returns whether the server sent the signal. */
  async cancel(backendPid: number): Promise<boolean> {
    return (await this.query('SELECT pg_cancel_backend($1)', [backendPid]))?.[0]?.[0] === 't'
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    const client = this.#client
    this.#client = null
    this.#state = { ...this.#state, ready: false, report: null }
    await client?.end().catch((error: unknown) => {
      this.#deps.log.debug({ err: error }, 'The watching connection could not be ended.')
    })
    await this.#polling
  }
}

function isSameHistory(one: ServerState, other: ServerState): boolean {
  return (
    one.history === other.history &&
    one.isOrphaned === other.isOrphaned &&
    one.report?.state === other.report?.state &&
    one.report?.startedUs === other.report?.startedUs
  )
}
