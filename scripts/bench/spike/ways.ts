/** The clients: one through the entry's node, and one for each baseline. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import pg from 'pg'
import { type Random, randomInteger } from '../../../src/base/core/random.ts'
import { Semaphore } from '../../../src/base/semaphore.ts'
import type * as Library from '../../../src/index.ts'
import { DATABASE } from '../overload/application.ts'
import { defer } from '../overload/cleanup.ts'
import { LOOKUP } from './combinations.ts'
import { interrupt } from './interrupt.ts'
import { type Engine, type Place, SALES, type Site } from './site.ts'

export const WAYS = ['pg', 'library'] as const
export type Way = (typeof WAYS)[number]

/** The reads that a client has under way. Further ones wait in the client, and that time counts. */
export const CONNECTIONS = 24
const TIMEOUT_MS = 30_000
const WRITE_EVERY_MS = 500
/** DuckDB sums this many rows in about the time in which PostgreSQL sums one. */
export const DUCKDB_ROWS_RATIO = 25

/** The first and the last id that a read sums. A look-up has the same id twice. */
export type Range = [number, number]
/** Runs a read, and resolves to whether it ran on another host than the one that was asked. */
export type Read = (range: Range) => Promise<boolean>

export interface Clients {
  readonly mesh: Read
  /** Goes straight to the twin's copy. */
  readonly twin: Read
  /** Goes through HAProxy on the twin to the idle copies; null without baselines. */
  readonly floor: Read | null
}

export function drawRange(engine: Engine, postgresRows: number, random: Random): Range {
  const ratio = engine === 'duckdb' && postgresRows !== LOOKUP ? DUCKDB_ROWS_RATIO : 1
  const rows = postgresRows * ratio
  const first = 1 + randomInteger(random, SALES - rows)
  return [first, first + rows - 1]
}

export async function openClients(
  site: Site,
  way: Way,
  floorPort: number | null,
): Promise<Clients> {
  const { entry, twin } = site
  const throughNode = async (place: Place, route?: string): Promise<Read> =>
    way === 'pg' ? throughPort(site, place, route) : await throughLibrary(site, place, route)
  // A DuckDB file is reached only through its node.
  const route = twin.serverPort === null ? 'local-only' : undefined
  return {
    mesh: bounded(await throughNode(entry)),
    twin: bounded(
      twin.serverPort === null
        ? await throughNode(twin, route)
        : throughPort(site, { ...twin, port: twin.serverPort }),
    ),
    floor:
      floorPort === null ? null : bounded(throughPort(site, { ...twin, port: floorPort }, route)),
  }
}

/** Writes at the primary until the clean-up. Returns a function that gives the latest failure. */
export function startWrites({ primary }: Site): () => Error | undefined {
  const pool = openPool(primary.port)
  let failure: Error | undefined
  const timer = setInterval(() => {
    pool.query('INSERT INTO events VALUES (1)').catch((error: Error) => (failure = error))
  }, WRITE_EVERY_MS)
  defer(() => Promise.resolve(clearInterval(timer)))
  return () => failure
}

export function reportSql(engine: Engine, column = 'total'): string {
  return `SELECT shop, sum(amount) AS ${column}${portColumn(engine)} FROM sales
    WHERE id BETWEEN $1 AND $2 GROUP BY shop ORDER BY 2 DESC LIMIT 3`
}

/**
 * Each length of a range has its own statement. A node can then tell the reads of a mix apart, and
 * what it has learned in one combination does not mislead it in the next.
 */
export function statementOf(engine: Engine, [first, last]: Range): [string, number[]] {
  return first === last
    ? [`SELECT shop, amount${portColumn(engine)} FROM sales WHERE id = $1`, [first]]
    : [reportSql(engine, `total_of_${last - first + 1}`), [first, last]]
}

function portColumn(engine: Engine): string {
  return engine === 'postgres' ? ', inet_server_port() AS port' : ''
}

function openPool(port: number, options?: string): pg.Pool {
  const pool = new pg.Pool({
    connectionString: `postgres://mesh@127.0.0.1:${port}/${DATABASE}`,
    options,
    max: CONNECTIONS,
    idleTimeoutMillis: 0,
    connectionTimeoutMillis: TIMEOUT_MS,
    query_timeout: TIMEOUT_MS,
  })
  // A connection that ends fails its read, and the pool replaces it.
  pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined))
  defer(() => pool.end())
  return pool
}

function throughPort({ engine }: Site, { port, serverPort, node }: Place, route?: string): Read {
  if (engine === 'postgres' || route !== undefined) {
    const pool = openPool(port, route === undefined ? undefined : `-c reedbase.route=${route}`)
    return async (range) => {
      const { rows } = await pool.query<{ port?: number }>(...statementOf(engine, range))
      return (rows[0]?.port ?? null) !== serverPort
    }
  }
  const pool = openPool(port, '-c reedbase.explain=on')
  return async (range) => {
    const client = await pool.connect()
    let ranOn: string | undefined
    const note = ({ message = '' }: { message?: string | undefined }): void => {
      ranOn = /^ran on (\w+)/.exec(message)?.[1] ?? ranOn
    }
    client.on('notice', note)
    try {
      await client.query(...statementOf(engine, range))
      if (ranOn === undefined) throw new Error('the node did not say where a read ran')
      return ranOn !== node.name
    } finally {
      client.off('notice', note).release(ranOn === undefined)
    }
  }
}

async function throughLibrary(site: Site, { node }: Place, route?: string): Promise<Read> {
  const library = pathToFileURL(join(site.checkout, 'dist/index.js')).href
  const { connect } = (await import(library)) as typeof Library
  const client = await connect({ dataDir: node.dataDir })
  defer(() => client.close())
  const options = { database: DATABASE, timeoutMs: TIMEOUT_MS, ...(route && { route }) }
  return async (range) => {
    const [sql, parameters] = statementOf(site.engine, range)
    const result = await client.query(sql, { ...options, parameters })
    const rows = []
    for await (const row of result.rows()) rows.push(row)
    if (rows.length === 0) throw new Error('a read gave no rows')
    return result.route?.decision === 'forward'
  }
}

/** The length of an event bounds the queue. */
function bounded(read: Read): Read {
  const slots = new Semaphore({ slots: CONNECTIONS, waitingMax: Infinity })
  return (range) =>
    slots.run(() => {
      interrupt.throwIfAborted()
      return read(range)
    })
}
