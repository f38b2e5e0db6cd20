/**
 * The application: pools of `pg` that know one address and nothing of what is behind it.
 */
import pg from 'pg'
import { createRandom, randomInteger } from '../../../src/base/core/random.ts'

export const DATABASE = 'shop'
const CUSTOMERS = 10_000
const WRITE_RATIO = 0.05
const CONNECTIONS = 32
const CHECK_CONNECTIONS = 4
/** The number of clients in a closed loop. */
export const CLIENTS = 24
export const TIMEOUT_MS = 15_000
const READ = 'SELECT count(*), avg(amount) FROM orders WHERE customer BETWEEN $1 AND $2'
/** The write and its check, by the table that is written. Reads always scan `orders`. */
const WRITES = {
  payments: {
    insert: 'INSERT INTO payments VALUES ($1)',
    check: 'SELECT id FROM payments WHERE id = $1',
  },
  orders: {
    insert: 'INSERT INTO orders VALUES ($1, 1)',
    check: 'SELECT amount FROM orders WHERE customer = $1',
  },
} as const

export type WrittenTable = keyof typeof WRITES

/** Creates the tables, in PostgreSQL or DuckDB. Each read scans all orders. */
export function schema(orders: number): string {
  return `CREATE TABLE orders AS
      SELECT (n::bigint * 7919 % ${CUSTOMERS})::int AS customer, (n % 997)::int AS amount
      FROM generate_series(1, ${orders}) AS numbers (n);
    CREATE TABLE payments (id int PRIMARY KEY)`
}

export interface Answer {
  readonly endedMs: number
  /** `stale`: the check of a write did not find its row. */
  readonly outcome: 'ok' | 'stale' | Error
  readonly isCheck: boolean
}

/** The tables outlive an application, so ids continue. No earlier customer has one. */
let lastId = CUSTOMERS

export class Application {
  readonly #pool: pg.Pool
  /** Checks have a pool of their own, so that none runs on the connection of its write. */
  readonly #checks: pg.Pool
  /** Every system gets the same sequence of requests. */
  readonly #random = createRandom(1)
  readonly #writes: (typeof WRITES)[WrittenTable]

  constructor(port: number, written: WrittenTable = 'payments') {
    this.#writes = WRITES[written]
    const open = (max: number): pg.Pool =>
      new pg.Pool({
        connectionString: `postgres://mesh@127.0.0.1:${port}/${DATABASE}`,
        max,
        // Connections stay open while other setups are measured.
        idleTimeoutMillis: 0,
        connectionTimeoutMillis: TIMEOUT_MS,
        query_timeout: TIMEOUT_MS,
        // The pool replaces an idle connection that has ended, and no request fails.
      }).on('error', () => undefined)
    this.#pool = open(CONNECTIONS)
    this.#checks = open(CHECK_CONNECTIONS)
  }

  /** Runs a closed loop: each client sends its next request when the last one is answered. */
  async loop(seconds: number): Promise<Answer[]> {
    const endMs = performance.now() + 1000 * seconds
    const answers: Answer[] = []
    const client = async (): Promise<void> => {
      while (performance.now() < endMs) answers.push(...(await this.#request()))
    }
    await Promise.all(Array.from({ length: CLIENTS }, client))
    return answers
  }

  async close(): Promise<void> {
    await Promise.all([this.#pool.end(), this.#checks.end()])
  }

  async #request(): Promise<Answer[]> {
    if (this.#random() >= WRITE_RATIO) return [await this.#timed(false, this.#read())]
    const id = ++lastId
    const insert = this.#pool.query(this.#writes.insert, [id])
    const write = await this.#timed(false, insert)
    if (write.outcome !== 'ok') return [write]
    const check = this.#checks.query(this.#writes.check, [id])
    return [write, await this.#timed(true, check)]
  }

  #read(): Promise<pg.QueryResult> {
    const first = randomInteger(this.#random, CUSTOMERS)
    return this.#pool.query(READ, [first, first + CUSTOMERS / 100])
  }

  async #timed(isCheck: boolean, query: Promise<pg.QueryResult>): Promise<Answer> {
    const outcome = await query.then(
      ({ rows }) => (isCheck && rows.length === 0 ? 'stale' : 'ok'),
      (error: unknown) => error as Error,
    )
    return { endedMs: performance.now(), outcome, isCheck }
  }
}
