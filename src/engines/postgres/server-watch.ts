/**
 * One connection beside the pool: asks the server now and again for its role and lag, so that a
 * promotion is noticed, and comes back with a growing delay when the server is gone. Cancellations
 * and questions to the catalogue go through it as well, since the pool may be full of what is to be
 * cancelled.
 */
import type { Log } from '../../base/log.ts'
import { Freshness } from './core/freshness.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import { readPosition } from '../../query-protocol/core/position.ts'
import type { AskedPosition, DatabaseRole } from '../engine.ts'
import { isConnectionLost } from './server-error.ts'
import { codeOf } from './error-fields.ts'
import {
  type PrimaryReading,
  READING_QUERY,
  READING_WITH_LINE_QUERY,
  readServer,
  receivesOlderLine,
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

export interface ServerWatchOptions {
  readonly database: string
  readonly createClient: () => WatchClient
  /**
   * Role and lag are as old as this at most. Rises: a promotion is noticed later. Falls: more
   * questions to the server.
   */
  readonly pollIntervalMs: number
  /** Position of the primary in use; null when it cannot be asked. */
  readonly primaryPosition: () => Promise<AskedPosition | null>
  /** The database has no primary that works, so that this server may be promoted any moment. */
  readonly isPrimaryMissing: () => boolean
  readonly log: Log
  readonly onChange: () => void
}

export interface ServerState {
  readonly ready: boolean
  /** What the server is, whether or not it takes the writes of the mesh. */
  readonly role: DatabaseRole
  /**
   * The line of history that the server writes or follows: `SYSTEM/TIMELINE`, its system identifier
   * and its timeline. Null when the server does not tell. A replica tells its newest timeline at
   * once only to a role with the rights of `pg_monitor`; to others it may still tell an older one.
   */
  readonly history: string | null
  /** What the server says of itself; null while it does not answer or tell. */
  readonly report: ServerReport | null
  readonly isOrphaned: boolean
}

/** How soon a server that went down, or a promotion that is due, is noticed. */
const QUICK_LOOK_MS = 100
/** Time for which to look that often; after it, SLOW_LOOK_MS. */
const QUICK_FOR_MS = 300_000
const SLOW_LOOK_MS = 500
/** Between two attempts at a server that refuses the login: it logs each. */
const REFUSED_RETRY_MS = 5_000
/** Between two looks at a replica, for its lag. */
const REPLICA_LOOK_MS = 500
/** The primary's position is awaited this long before the replica is asked for its own. */
const POSITION_WAIT_MS = 100

const DOWN: ServerState = {
  ready: false,
  role: 'replica',
  history: null,
  report: null,
  isOrphaned: false,
}

/**
 * Reads what is committed and visible, rather than the position in the WAL: at a primary a commit
 * is in the WAL some milliseconds before it is visible, and a result that was read between the two
 * would pass for one of after it. A snapshot's text changes with each transaction that ends and
 * with nothing else. At a standby it leaves out who is running, so that two commits out of the
 * order of their numbers may look like one: there the position of what is replayed belongs to it,
 * which moves right after each commit has become visible.
 */
const VERSION_QUERY = `SELECT pg_catalog.pg_current_snapshot()::text, CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn()::text ELSE '' END`

export class ServerWatch {
  readonly #options: ServerWatchOptions
  #state = DOWN
  #freshness = new Freshness()
  #client: WatchClient | null = null
  #timer: NodeJS.Timeout | null = null
  #polling: Promise<void> | null = null
  #asking: Promise<unknown> = Promise.resolve()
  /** Start of the time in which to look often; null while there is no reason to. */
  #quickSinceMs: number | null = null
  #failure: string | null = null
  #cause: unknown = null
  #closed = false
  /**
   * The server behind a connection may be another one than the last: restarted from a backup, say.
   */
  #connects = 0
  /** False while connected to a server that does not answer questions about its history. */
  #tellsHistory = true

  constructor(options: ServerWatchOptions) {
    this.#options = options
  }

  get state(): ServerState {
    return this.#state
  }

  /** 0 at a primary; null while unknown. */
  lagMs(): number | null {
    if (!this.#state.ready) return null
    if (this.#state.role === 'primary') return 0
    return this.#freshness.lagMs(performance.now())
  }

  /** Null while unknown; at a replica it grows between two looks. */
  stalenessMs(): number | null {
    const { ready, role } = this.#state
    return ready && role === 'replica' ? this.#freshness.stalenessMs(performance.now()) : null
  }

  /** Why it does not answer; null while it does. */
  get failure(): string | null {
    return this.#failure
  }

  /** The last error of the server or of the way to it. */
  get cause(): unknown {
    return this.#cause
  }

  /** Resolves after the first attempt, whatever came of it. */
  start(): Promise<void> {
    return this.poll()
  }

  /** Now rather than at the next turn; one at a time. */
  poll(): Promise<void> {
    if (this.#closed) return Promise.resolve()
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    return (this.#polling ??= this.#poll().finally(() => {
      this.#polling = null
    }))
  }

  async #poll(): Promise<void> {
    let client = this.#client
    try {
      client ??= await this.#connect()
      const primary = await this.#askPrimary()
      const reading = await this.#askServer(client)
      this.#failure = null
      this.#setState(this.#read(reading, primary))
      this.#schedule(this.#nextLookMs())
    } catch (error) {
      this.#lose(client, error)
      this.#schedule(codeOf(error).startsWith('28') ? REFUSED_RETRY_MS : this.#quickLookMs())
    }
  }

  #nextLookMs(): number {
    const { pollIntervalMs, isPrimaryMissing } = this.#options
    if (this.#state.role === 'replica' && isPrimaryMissing()) return this.#quickLookMs()
    this.#quickSinceMs = null
    return this.#state.role === 'replica'
      ? Math.min(REPLICA_LOOK_MS, pollIntervalMs)
      : pollIntervalMs
  }

  #quickLookMs(): number {
    const nowMs = performance.now()
    this.#quickSinceMs ??= nowMs
    return nowMs - this.#quickSinceMs < QUICK_FOR_MS ? QUICK_LOOK_MS : SLOW_LOOK_MS
  }

  /** Resolves soon in any case: the role does not wait for a primary that hangs. */
  async #askPrimary(): Promise<PrimaryReading | null> {
    if (this.#state.role === 'primary') return null
    const { promise: tooLate, resolve } = Promise.withResolvers<null>()
    const timer = setTimeout(resolve, POSITION_WAIT_MS, null)
    const asked = await Promise.race([this.#options.primaryPosition(), tooLate])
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
    const { isPrimary, hasReceiver, line } = reading
    const before = this.#state.report
    const nowMs = performance.now()
    if (isPrimary || (before !== null && before.system !== line?.system))
      this.#freshness = new Freshness()
    const isFollowing = hasReceiver && !receivesOlderLine(reading, primary)
    if (!isPrimary)
      this.#freshness.handleReading(nowMs, { ...reading, hasReceiver: isFollowing, primary })
    const wasStandby = before?.state === 'standby' && before.startedUs === line?.startedUs
    return {
      ready: true,
      role: isPrimary ? 'primary' : 'replica',
      history: line === null ? null : `${line.system}/${line.timeline}`,
      isOrphaned: !isPrimary && this.#freshness.isOrphaned(nowMs),
      report:
        line === null
          ? null
          : {
              ...line,
              state: isPrimary ? 'primary' : hasReceiver || wasStandby ? 'standby' : 'recovering',
            },
    }
  }

  async #askServer(client: WatchClient): Promise<ServerReading> {
    if (this.#tellsHistory)
      try {
        return readServer((await this.#ask(client, READING_WITH_LINE_QUERY, []))[0] ?? [])
      } catch (error) {
        // Servers that speak PostgreSQL's protocol need not have its control file.
        if (isConnectionLost(error)) throw error
        this.#tellsHistory = false
        this.#options.log.debug(
          { database: this.#options.database, err: error },
          `The server of ${this.#options.database} does not tell its history: ${messageOf(error)}`,
        )
      }
    return readServer((await this.#ask(client, READING_QUERY, []))[0] ?? [])
  }

  async #connect(): Promise<WatchClient> {
    const client = this.#options.createClient()
    // Its end is noticed at once, not by the next poll.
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
    this.#tellsHistory = true
    return client
  }

  #lose(client: WatchClient | null, error: unknown): void {
    this.#client = null
    client?.end().catch((failure: unknown) => {
      this.#options.log.debug({ err: failure }, 'A lost connection could not be ended.')
    })
    const failure = messageOf(error)
    const line = `The server of ${this.#options.database} ${this.#state.ready ? 'is lost' : 'does not answer'}: ${failure}`
    // Once for each reason: it is asked again for as long as it takes.
    if (this.#state.ready || failure !== this.#failure)
      this.#options.log.warn({ database: this.#options.database, err: error }, line)
    else this.#options.log.debug({ database: this.#options.database, err: error }, line)
    this.#failure = failure
    this.#cause = error instanceof AggregateError ? (error.errors[0] ?? error) : error
    // The last known role stays: what is down has not become anything else.
    this.#setState({ ...this.#state, ready: false, report: null })
  }

  #schedule(delayMs: number): void {
    if (this.#closed) return
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      void this.poll()
    }, delayMs)
    this.#timer.unref()
  }

  #setState(state: ServerState): void {
    const before = this.#state
    this.#state = state
    const isSame = before.ready === state.ready && before.role === state.role
    if (isSame && isSameLine(before, state)) return
    if (state.ready && !isSame)
      this.#options.log.info(
        { database: this.#options.database, role: state.role },
        `The server of ${this.#options.database} answers as ${state.role}.`,
      )
    this.#options.onChange()
  }

  /** Rows of text; null when the server cannot be asked. */
  async query(
    text: string,
    values: readonly unknown[],
  ): Promise<ReadonlyArray<ReadonlyArray<string | null>> | null> {
    const client = this.#client
    if (client === null) return null
    try {
      return await this.#ask(client, text, values)
    } catch (error) {
      this.#options.log.debug(
        { database: this.#options.database, err: error },
        `The catalogue of ${this.#options.database} did not answer: ${messageOf(error)}`,
      )
      return null
    }
  }

  /** Implements `QueryEngine.dataVersion`. */
  async dataVersion(): Promise<string | null> {
    const connection = this.#connects
    const [snapshot, replayed] = (await this.query(VERSION_QUERY, []))?.[0] ?? []
    // A connection that was lost meanwhile answers nothing, unless this is the answer of the next
    // one.
    return typeof snapshot === 'string' &&
      typeof replayed === 'string' &&
      connection === this.#connects
      ? `${connection}/${snapshot}/${replayed}`
      : null
  }

  /** One after the other: the client's own queue is deprecated. */
  #ask(
    client: WatchClient,
    text: string,
    values: readonly unknown[],
  ): Promise<Array<Array<string | null>>> {
    const answer = this.#asking.then(
      async () =>
        (await client.query({ text, values: [...values], rowMode: 'array' })).rows as Array<
          Array<string | null>
        >,
    )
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

  /** Whether the server was told to stop what that backend does. */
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
      this.#options.log.debug({ err: error }, 'The watching connection could not be ended.')
    })
    await this.#polling
  }
}

function isSameLine(one: ServerState, other: ServerState): boolean {
  return (
    one.history === other.history &&
    one.isOrphaned === other.isOrphaned &&
    one.report?.state === other.report?.state &&
    one.report?.startedUs === other.report?.startedUs
  )
}

function messageOf(error: unknown): string {
  return error instanceof AggregateError && error.errors.length > 0
    ? messageOf(error.errors[0])
    : error instanceof Error
      ? error.message
      : String(error)
}
