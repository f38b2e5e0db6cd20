/** Clients at the PostgreSQL port of every host, and the history of what they were told. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import type { RegisterInput, RegisterOutput } from '../../../test/support/recorded-histories.ts'
import { eventually } from '../copies/site.ts'
import { POSTGRES_PORT, type Site } from './site.ts'
import { DATABASE, HOSTS } from './voting-hosts.ts'

const REGISTERS = 8
/** More than a row group, so that the rows go to blocks of the file and not to the log. */
export const BULK_ROWS = 130_000
/** Longer than a node lets a write wait for a primary. */
const GIVE_UP_MS = 100_000
/**
 * `ledger` has no unique index, so that a write that ran twice stays visible. Only the fault `ddl`
 * uses `held`.
 */
export const SCHEMA = `
  CREATE TABLE registers (k INTEGER PRIMARY KEY, v INTEGER);
  INSERT INTO registers SELECT range, 0 FROM range(${REGISTERS});
  CREATE TABLE held AS SELECT 0 AS n;
  CREATE TABLE ledger (id INTEGER)`

/** Errors after which a write may have taken effect. */
const AMBIGUOUS_STATES: ReadonlySet<string | undefined> = new Set(['40003'])

const READS = ['read', 'read-transaction', 'eventual-read', 'node-read'] as const
export type Kind =
  (typeof READS)[number] | 'write' | 'swap' | 'transaction' | 'insert' | 'bulk' | 'ddl'

/** How often a client chooses each kind, and its longest pause between two calls. */
export interface Habit {
  readonly weights: Partial<Record<Kind, number>>
  readonly pauseMs: number
}

export interface Call {
  /** The number of the call, which is also the value that it writes. */
  readonly id: number
  readonly host: number
  readonly kind: Kind
  readonly key: number
  readonly calledAt: number
  returnedAt: number
  /** `refused`: the client was told that nothing was kept, or has not sent its commit. */
  outcome: 'running' | 'done' | 'refused' | 'unknown'
  /** The effect of the call on the register `key`; null without one. */
  input: RegisterInput | null
  output: RegisterOutput
  error: string | null
}

export function isWrite({ kind }: Call): boolean {
  return !READS.some((read) => read === kind)
}

export class Clients {
  readonly calls: Call[] = []
  readonly #site: Pick<Site, 'socketsOf'>
  readonly #random: () => number
  /** The last value that any client has seen in each register. */
  readonly #seen = new Map<number, number>()
  #running: Array<Promise<void>> = []
  #isStopping = false

  constructor(site: Pick<Site, 'socketsOf'>, random: () => number) {
    this.#site = site
    this.#random = random
  }

  /** Starts a client with each habit at each host. */
  start(habits: readonly Habit[]): void {
    this.#running = HOSTS.flatMap((host) => habits.map((habit) => this.#run(host, habit)))
  }

  /** The first write that was called at a host after a time, and acknowledged. */
  firstWrite(host: number, sinceMs: number): Call | undefined {
    const from = this.calls.findLastIndex(({ calledAt }) => calledAt < sinceMs) + 1
    return this.calls
      .slice(from)
      .find((call) => call.host === host && call.outcome === 'done' && isWrite(call))
  }

  /** Returns the time until each of the hosts had a new write acknowledged. @throws LabError */
  untilWritten(hosts: readonly number[], sinceMs: number, withinMs?: number): Promise<number> {
    const endOf = (host: number): number => {
      const call = this.firstWrite(host, sinceMs)
      if (call !== undefined) return call.returnedAt
      const last = this.calls.findLast((one) => one.host === host && one.error !== null)
      throw new Error(`none at host${host}, whose last error is: ${last?.error}`)
    }
    return eventually('writes to resume', () => Math.max(...hosts.map(endOf)) - sinceMs, withinMs)
  }

  /** Waits for the calls that are under way. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#running)
  }

  async #run(host: number, { weights, pauseMs }: Habit): Promise<void> {
    const kinds = Object.entries(weights).flatMap(([kind, count]) =>
      Array<Kind>(count).fill(kind as Kind),
    )
    let connection: pg.Client | null = null
    for (; !this.#isStopping; await delay(this.#random() * pauseMs)) {
      connection ??= await this.#connect(host)
      if (connection === null) continue
      const call: Call = {
        ...{ id: this.calls.length + 1, host, key: Math.floor(this.#random() * REGISTERS) },
        kind: kinds[Math.floor(this.#random() * kinds.length)] as Kind,
        ...{ calledAt: performance.now(), returnedAt: Infinity, outcome: 'running' },
        ...{ input: null, output: null, error: null },
      }
      this.calls.push(call)
      if (await this.#perform(connection, call)) continue
      await connection.end()
      connection = null
    }
    await connection?.end()
  }

  /** Returns null, after a pause, while the node is down or does not know the database. */
  async #connect(host: number): Promise<pg.Client | null> {
    const connection = new pg.Client({
      ...{ host: this.#site.socketsOf(host), port: POSTGRES_PORT, database: DATABASE, user: 'lab' },
      ...{ query_timeout: GIVE_UP_MS, connectionTimeoutMillis: GIVE_UP_MS },
    })
    // The next statement fails, too.
    connection.on('error', () => undefined)
    try {
      await connection.connect()
      return connection
    } catch {
      await connection.end()
      return await delay(100, null)
    }
  }

  /** Returns whether the connection can be used again. */
  async #perform(connection: pg.Client, call: Call): Promise<boolean> {
    const progress = { mayCommit: false }
    try {
      await this.#send(connection, call, progress)
      call.returnedAt = performance.now()
      call.outcome = 'done'
      return true
    } catch (error) {
      const state = error instanceof pg.DatabaseError ? error.code : undefined
      const isOpen = state === undefined || AMBIGUOUS_STATES.has(state)
      call.returnedAt = performance.now()
      call.outcome = isOpen && progress.mayCommit ? 'unknown' : 'refused'
      call.error = `${state ?? 'closed'} ${(error as Error).message}`
      if (state === undefined) return false
      const [rollback] = await Promise.allSettled([connection.query('ROLLBACK')])
      return rollback.status === 'fulfilled'
    }
  }

  async #send(connection: pg.Client, call: Call, progress: { mayCommit: boolean }): Promise<void> {
    const { id, key, kind } = call
    const commit = (sql: string, values?: number[]): Promise<pg.QueryResult> => {
      progress.mayCommit = true
      return connection.query(sql, values)
    }
    const read = async (hint = ''): Promise<number> => {
      const sql = `${hint}SELECT v FROM registers WHERE k = ${key}`
      const value = (await connection.query<{ v: number }>(sql)).rows[0]?.v ?? NaN
      this.#seen.set(key, value)
      return value
    }
    const update = `UPDATE registers SET v = ${id} WHERE k = ${key}`
    const insert = `INSERT INTO ledger VALUES (${id})`
    switch (kind) {
      case 'eventual-read':
      case 'node-read':
        await read(`/*+ rdb: consistency=${kind.replace('-read', '')} */ `)
        return
      case 'read':
      case 'read-transaction':
        call.input = { kind: 'read' }
        if (kind === 'read-transaction') await connection.query('BEGIN READ ONLY')
        call.output = await read()
        if (kind === 'read-transaction') await connection.query('COMMIT')
        return
      case 'write':
        call.input = { kind: 'write', value: id }
        await commit('UPDATE registers SET v = $1 WHERE k = $2', [id, key])
        return
      case 'swap': {
        const from = this.#seen.get(key) ?? 0
        call.input = { kind: 'swap', from, to: id }
        call.output = (await commit(`${update} AND v = ${from}`)).rowCount === 1
        return
      }
      case 'transaction':
        await connection.query('BEGIN')
        await connection.query(insert)
        call.input = { kind: 'swap', from: await read(), to: id }
        call.output = true
        await connection.query(update)
        await commit('COMMIT')
        return
      case 'insert':
        await commit(insert)
        return
      case 'bulk':
        await commit(`INSERT INTO ledger SELECT ${id} FROM range(${BULK_ROWS})`)
        return
      case 'ddl':
        await commit(`CREATE TABLE made_${id} (n INTEGER DEFAULT ${id})`)
    }
  }
}
