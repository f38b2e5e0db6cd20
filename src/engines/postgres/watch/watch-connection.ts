/**
 * One connection outside the pools, which polls a server for all databases that share it. It also
 * sees which databases a statement needs without sessions, and moves out of such a one itself.
 */
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { codeOf } from '../error-fields.ts'
import { isConnectionLost } from '../server-error.ts'
import {
  READING_QUERIES,
  readServer,
  type PrimaryReading,
  type ServerReading,
} from '../server-reading.ts'
import { QueryQueue, type QueryClient, type QueryEnd, type Rows } from './query-queue.ts'

/** The facts of a login that may be shared. */
export interface WatchLogin {
  /** The name and the OID of the database at the server. */
  readonly database: string
  readonly oid: string
  /** Equal for logins at the same address with the same rights. */
  readonly key: string
}

/** The part of a `pg` client that the watch uses. */
export interface WatchClient extends QueryClient {
  /** Known after `connect`. Absent if the connection can answer only for its own database. */
  readonly login?: WatchLogin | undefined
  connect(): Promise<unknown>
  end(): Promise<void>
  on(event: 'error' | 'end' | 'notice', listener: (error?: Error) => void): unknown
}

/** A database that uses the connection. */
export interface Watcher {
  readonly login: WatchLogin | undefined
  /** Never rejects. */
  askPrimary(): Promise<PrimaryReading | null>
  handleReading(reading: ServerReading, primary: PrimaryReading | null): Promise<void>
  nextPollMs(): number
  handleLost(error: unknown): void
  /** Another process of the server has died. */
  handleCrash?(): void
  /** The database was dropped or renamed. Another may have its name now. */
  handleMissing(): void
  /** A statement waits for the sessions of the database to end. */
  vacate(): void
  /** Opens a connection in this database, which replaces the shared one. */
  host(): void
  handleMoved(connection: WatchConnection): void
}

/** The primary's position is awaited this long before the replica is asked for its own. */
const POSITION_WAIT_MS = 100
const NAME_CHECK_MS = 500
const CRASH_SHUTDOWN = '57P02'
/** Classes of SQLSTATE for a failure that passes: a conflict, scarce resources, a cancellation. */
const PASSING = /^(?:40|53|57)/
/** A drop, a rename and a copy lock the database, and then wait 5 s for its sessions to end. */
const DATABASES_QUERY = `SELECT datname, oid, oid IN (SELECT objid FROM pg_catalog.pg_locks
    WHERE locktype = 'object' AND classid = 'pg_catalog.pg_database'::pg_catalog.regclass
      AND mode IN ('ShareLock', 'AccessExclusiveLock'))
  FROM pg_catalog.pg_database WHERE datname = ANY($1)`

export class WatchConnection {
  readonly #client: WatchClient
  readonly #log: Log
  readonly #onLesser: (missing: string, error: unknown) => void
  readonly #watchers = new Set<Watcher>()
  readonly #queue: QueryQueue
  readonly #recent = new Map<string, { readonly atMs: number; readonly rows: Promise<Rows> }>()
  #entering: Promise<unknown> = Promise.resolve()
  /** The queries that wait to enter the queue. Equal ones share an answer. */
  readonly #outside = new Map<string, Promise<Rows>>()
  #polling: Promise<void> | null = null
  #nameDueMs = 0
  #timer: NodeJS.Timeout | null = null
  #isClosed = false
  #seesLocks = true
  #moves = 0
  /** The reading queries that the server has not refused, the fullest first. */
  #queries: readonly string[] = READING_QUERIES

  /** `onLesser` is called when the server refuses a part of the reading. */
  constructor(client: WatchClient, log: Log, onLesser: (missing: string, error: unknown) => void) {
    this.#client = client
    this.#queue = new QueryQueue(client)
    this.#log = log
    this.#onLesser = onLesser
    // Notice a closed connection at once, not at the next poll.
    client.on('error', (error) => this.lose(error))
    client.on('end', () => this.lose())
    client.on('notice', (notice) => {
      if (codeOf(notice) === CRASH_SHUTDOWN)
        for (const watcher of this.#watchers) watcher.handleCrash?.()
    })
  }

  get login(): WatchLogin | undefined {
    return this.#client.login
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get hasPositions(): boolean {
    return this.#queries.length > 1
  }

  /** The shortest recent time of a query; null before the first answer. */
  get roundTripMs(): number | null {
    return this.#queue.roundTrip.ms
  }

  /** Logs in, and returns the first reading. @throws the server's or the network's error */
  async open(): Promise<ServerReading> {
    await this.#client.connect()
    try {
      return await this.#read()
    } catch (error) {
      background(this.close())
      throw error
    }
  }

  add(watcher: Watcher): void {
    this.#watchers.add(watcher)
  }

  /** Closes the connection after its last watcher. */
  async remove(watcher: Watcher): Promise<void> {
    if (this.#watchers.delete(watcher) && this.#watchers.size === 0) await this.close()
  }

  /** Passes all watchers on, and closes once the queued queries are answered. */
  moveTo(next: WatchConnection): void {
    for (const watcher of this.#watchers) {
      next.add(watcher)
      watcher.handleMoved(next)
    }
    this.#watchers.clear()
    next.schedule()
    background(this.#entering.then(() => this.#queue.untilEmpty()).then(() => this.close()))
  }

  /** Polls now instead of at the next interval. Concurrent calls share one poll. */
  poll(): Promise<void> {
    clearTimeout(this.#timer ?? undefined)
    this.#timer = null
    return (this.#polling ??= this.#poll()
      .catch((error: unknown) => this.lose(error))
      .finally(() => {
        this.#polling = null
        this.schedule()
      }))
  }

  /** Sets the timer for the next poll, unless it is set. */
  schedule(): void {
    if (this.#timer !== null || this.#watchers.size === 0) return
    const delayMs = Math.min(...[...this.#watchers].map((watcher) => watcher.nextPollMs()))
    this.#timer = setTimeout(() => background(this.poll()), delayMs).unref()
  }

  async #poll(): Promise<void> {
    const watchers = [...this.#watchers]
    // A hung primary must not delay the poll.
    const { promise: tooLate, resolve } = Promise.withResolvers<null>()
    const timer = setTimeout(resolve, POSITION_WAIT_MS, null)
    const primaries = await Promise.all(
      watchers.map((watcher) => Promise.race([watcher.askPrimary(), tooLate])),
    )
    clearTimeout(timer)
    const reading = await this.#read()
    for (const [index, watcher] of watchers.entries())
      if (this.#watchers.has(watcher))
        await watcher.handleReading(reading, primaries[index] ?? null)
    await this.#checkDatabases()
    if (!reading.isPrimary) await this.#checkName()
  }

  /** A replica renames a database under its sessions, which a primary would refuse. */
  async #checkName(): Promise<void> {
    const [{ login }, nowMs] = [this, performance.now()]
    if (login === undefined || nowMs < this.#nameDueMs) return
    this.#nameDueMs = nowMs + NAME_CHECK_MS
    const [[name] = []] = await this.#queue.ask('SELECT pg_catalog.current_database()', [])
    if (name === undefined || name === login.database) return
    for (const watcher of this.#watchers)
      if (watcher.login?.oid === login.oid) watcher.handleMissing()
  }

  async #read(): Promise<ServerReading> {
    const [query = '', ...lesser] = this.#queries
    try {
      const askedMs = performance.now()
      return readServer((await this.ask(query, []))[0] ?? [], askedMs)
    } catch (error) {
      if (lesser.length === 0 || !isRefusal(error)) throw error
      this.#queries = lesser
      this.#onLesser(lesser.length > 1 ? 'timeline' : 'WAL positions or lag', error)
      return await this.#read()
    }
  }

  async #checkDatabases(): Promise<void> {
    const watchers = [...this.#watchers]
    const isHost = ({ login }: Watcher): boolean => login?.oid === this.login?.oid
    if (!this.#seesLocks || watchers.every(isHost)) return
    let rows: Rows
    try {
      rows = await this.#queue.ask(DATABASES_QUERY, [watchers.map(({ login }) => login?.database)])
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.#seesLocks = false
      this.#onLesser('locks', error)
      return
    }
    const byName = new Map(rows.map((row) => [row[0], row]))
    const usable: Watcher[] = []
    for (const watcher of watchers.filter((one) => this.#watchers.has(one))) {
      const [, oid, isLocked] = byName.get(watcher.login?.database) ?? []
      if (isLocked === 't') watcher.vacate()
      else if (oid !== watcher.login?.oid) watcher.handleMissing()
      else usable.push(watcher)
    }
    // The databases take turns, because one may refuse new logins.
    if (!usable.some(isHost)) usable[this.#moves++ % usable.length]?.host()
  }

  /**
   * Queries with parameters, which come in bursts with logins, enter the queue one by one. So
   * polls, positions and the count of connections wait for at most one of them.
   */
  ask(text: string, values: readonly unknown[]): Promise<Rows> {
    if (values.length === 0) return this.#queue.ask(text, values)
    const key = JSON.stringify([text, values])
    const waiting = this.#outside.get(key)
    if (waiting !== undefined) return waiting
    const answer = this.#entering.then(() => {
      this.#outside.delete(key)
      return this.#queue.ask(text, values)
    })
    this.#outside.set(key, answer)
    this.#entering = answer.catch(() => undefined)
    return answer
  }

  /** Like `ask`, for one of a few fixed queries, whose recent answer all databases may share. */
  askRecent(text: string, maxAgeMs: number): Promise<Rows> {
    const [last, atMs] = [this.#recent.get(text), performance.now()]
    if (last !== undefined && atMs - last.atMs < maxAgeMs) return last.rows
    const rows = this.ask(text, [])
    this.#recent.set(text, { atMs, rows })
    return rows
  }

  /** Keeps `roundTripMs` true. Never rejects. */
  async measure(): Promise<void> {
    await this.#queue.measure().catch((error: unknown) => {
      this.#log.debug({ err: error }, 'The distance of the server could not be measured.')
    })
  }

  /** Like `ask`, for a query without parameters that clients' reads wait for. */
  whenAnswered(text: string, finish: QueryEnd): void {
    this.#queue.add(text, null, finish)
  }

  /** Ends the connection for all its watchers. */
  lose(error: unknown = new Error('the server closed the connection')): void {
    const watchers = [...this.#watchers]
    background(this.close())
    for (const watcher of watchers) watcher.handleLost(this.#queue.endReason ?? error)
  }

  async close(): Promise<void> {
    this.#watchers.clear()
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#timer ?? undefined)
    await this.#client.end().catch((error: unknown) => {
      this.#log.debug({ err: error }, 'The watching connection could not be ended.')
    })
  }
}

/** Whether the server would refuse the query again. */
function isRefusal(error: unknown): boolean {
  return !isConnectionLost(error) && !PASSING.test(codeOf(error))
}
