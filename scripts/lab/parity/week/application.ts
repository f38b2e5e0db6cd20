/** An application that writes a ledger and reads its writes. It never repeats a request. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { database } from '../../postgres/deployment.ts'
import type { Event, Side } from './judge.ts'

export const CONNECTION_LIFETIME_MS = 3000
const WORKERS = [0, 1, 2, 3]
const THINK_MS = 100
const REQUEST_TIMEOUT_MS = 70_000

export class Application {
  readonly events: Event[] = []
  readonly #table: Side
  readonly #pool: pg.Pool
  readonly #visits = new Set<Promise<void>>()
  #held: Promise<unknown> = Promise.resolve()
  #workers: Array<Promise<void>> = []
  #isRunning = false
  #nextId = 0
  #acknowledgedId: number | null = null

  /** `target` is asked for each new connection. */
  constructor(side: Side, target: () => pg.ClientConfig) {
    this.#table = side
    this.#pool = new pg.Pool({
      maxLifetimeSeconds: CONNECTION_LIFETIME_MS / 1000,
      connectionTimeoutMillis: REQUEST_TIMEOUT_MS,
      Client: class extends pg.Client {
        constructor() {
          super({
            host: '127.0.0.1',
            user: 'app',
            database,
            query_timeout: REQUEST_TIMEOUT_MS,
            ...target(),
          })
          this.on('error', () => undefined) // The query or the pool reports it.
        }
      },
    })
    this.#pool.on('error', (error) => this.#recordError(error))
  }

  start(): void {
    this.#isRunning = true
    this.#workers = WORKERS.map((worker) => this.#work(worker))
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await Promise.all(this.#workers)
    if (!this.#pool.ending) await this.#pool.end()
  }

  /** Runs `action` between two requests of every worker. Connections stay open. */
  async hold(action: () => Promise<void>): Promise<void> {
    const done = Promise.all(this.#visits).then(action)
    this.#held = Promise.allSettled([done])
    await done
  }

  since(sinceMs: number): Event[] {
    return this.events.filter(({ atMs }) => atMs >= sinceMs)
  }

  /** True if every worker has written since then, and nothing has failed. */
  isWellSince(sinceMs: number): boolean {
    const events = this.since(sinceMs)
    const hasWritten = (worker: number): boolean =>
      events.some((event) => event.type === 'write' && event.worker === worker)
    return WORKERS.every(hasWritten) && events.every(({ type }) => type !== 'error')
  }

  async #work(worker: number): Promise<void> {
    while (this.#isRunning) {
      await this.#held
      const visit = this.#visit(worker).catch((error: unknown) => this.#recordError(error))
      this.#visits.add(visit)
      await visit
      this.#visits.delete(visit)
      await delay(THINK_MS)
    }
  }

  async #visit(worker: number): Promise<void> {
    // The latest write is often that of another connection, and so of the other node.
    if (this.#acknowledgedId !== null) await this.#read(this.#acknowledgedId)
    const id = this.#nextId++
    const insert = { text: `INSERT INTO ${this.#table} VALUES ($1)`, values: [id] }
    await (id % 2 === 0 ? this.#pool.query(insert) : this.#inTransaction(insert))
    this.events.push({ type: 'write', atMs: performance.now(), worker, id })
    this.#acknowledgedId = id
    await this.#read(id)
  }

  async #inTransaction(query: pg.QueryConfig): Promise<void> {
    const client = await this.#pool.connect()
    try {
      await client.query('BEGIN')
      await client.query(query)
      await client.query('COMMIT')
      client.release()
    } catch (error) {
      client.release(true)
      throw error
    }
  }

  async #read(id: number): Promise<void> {
    const { rows } = await this.#pool.query<{ port: number; isStale: boolean }>(
      `SELECT inet_server_port() AS port, count(*) = 0 AS "isStale"
         FROM ${this.#table} WHERE id = $1`,
      [id],
    )
    const { port = 0, isStale = true } = rows[0] ?? {}
    this.events.push({ type: 'read', atMs: performance.now(), port, isStale })
  }

  #recordError(error: unknown): void {
    const { code = '', message } = error as NodeJS.ErrnoException
    this.events.push({
      type: 'error',
      atMs: performance.now(),
      message: `${code} ${message}`.trim(),
    })
  }
}
