/** The clients: a pool of `pg` for each way to the copies. */
import pg from 'pg'
import { DATABASE } from '../overload/application.ts'
import { CONNECTIONS, type Range, reportSql } from '../spike/ways.ts'
import { COPIES, type CopyName, PASSWORD, ROLE, serverOf, type Site } from './site.ts'

/** The first two ways go through a node, and are judged. */
export const WAYS = ['beside', 'app', 'haproxy', 'direct'] as const
export type Way = (typeof WAYS)[number]

const TIMEOUT_MS = 30_000
/** A node then says in a notice where a read ran. A PostgreSQL server tells its port instead. */
const EXPLAIN = '-c reedbase.explain=on'

export function isThroughNode(way: Way): boolean {
  return way === 'beside' || way === 'app'
}

export class Clients {
  /** The role of further reads. Each role has pools of its own. */
  role = ROLE
  readonly #site: Site
  #turn = 0
  readonly #pools = new Map<string, pg.Pool>()

  constructor(site: Site) {
    this.#site = site
  }

  /** Runs a read, and resolves to the copy that answered it. */
  read(way: Way, range: Range): Promise<CopyName> {
    const { nodes, haproxyPort } = this.#site
    if (way === 'direct') return this.readAt('sick', range)
    if (way !== 'haproxy') return this.#readThrough(nodes[way === 'app' ? way : 'sick'].port, range)
    // HAProxy places connections, and one pool would send nearly all reads on its latest one.
    const pools = Array.from({ length: CONNECTIONS }, (_, at) =>
      this.#pool(this.role, haproxyPort as number, { slot: (this.#turn + at) % CONNECTIONS }),
    )
    this.#turn++
    const open = (pool: pg.Pool): number => pool.totalCount - pool.idleCount + pool.waitingCount
    return this.#read(
      pools.reduce((one, other) => (open(other) < open(one) ? other : one)),
      range,
    )
  }

  /** Closes the connections to HAProxy, which then spreads the new ones over all copies again. */
  async leaveHaproxy(): Promise<void> {
    for (const [key, pool] of this.#pools) {
      if (pool.options.port !== this.#site.haproxyPort) continue
      this.#pools.delete(key)
      await pool.end()
    }
  }

  /** Reads straight at a copy. A DuckDB file is reached only through its node. */
  readAt(copy: CopyName, range: Range): Promise<CopyName> {
    const { nodes, servers } = this.#site
    return servers === null
      ? this.#readThrough(nodes[copy].port, range, '-c reedbase.route=local-only')
      : this.#readThrough(servers[copy].port, range)
  }

  /** Returns the superuser's pool at a copy. */
  admin(copy: CopyName): pg.Pool {
    const { nodes, servers } = this.#site
    return this.#pool('mesh', (servers ?? nodes)[copy].port)
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#pools.values(), (pool) => pool.end()))
  }

  #readThrough(port: number, range: Range, route = ''): Promise<CopyName> {
    const options = this.#site.engine === 'duckdb' ? `${EXPLAIN} ${route}` : undefined
    return this.#read(this.#pool(this.role, port, { options }), range)
  }

  async #read(pool: pg.Pool, range: Range): Promise<CopyName> {
    const site = this.#site
    const sql = reportSql(site.engine)
    if (site.engine === 'postgres') {
      // `pool.query` would close a connection after each error, which applications rarely do.
      const { rows } = await withClient(pool, (client) =>
        client.query<{ port: number }>(sql, range),
      )
      return findCopy((copy) => serverOf(site, copy).port === rows[0]?.port)
    }
    let ranOn: string | undefined
    const note = ({ message = '' }: { message?: string | undefined }): void => {
      ranOn = /^ran on (\w+)/.exec(message)?.[1] ?? ranOn
    }
    await withClient(pool, (client) =>
      client
        .on('notice', note)
        .query(sql, range)
        .finally(() => client.off('notice', note)),
    )
    return findCopy((copy) => site.nodes[copy].node.name === ranOn)
  }

  /** A pool with a `slot` has one connection. */
  #pool(
    user: string,
    port: number,
    { options, slot }: { options?: string | undefined; slot?: number } = {},
  ): pg.Pool {
    const key = `${user} ${port} ${options} ${slot}`
    const known = this.#pools.get(key)
    if (known !== undefined) return known
    const pool = new pg.Pool({
      ...addressOf(user, port),
      options,
      max: slot === undefined ? CONNECTIONS : 1,
      idleTimeoutMillis: 0,
      connectionTimeoutMillis: TIMEOUT_MS,
      ...(user !== 'mesh' && { query_timeout: TIMEOUT_MS }),
    })
    // A connection that ends fails its read, and the pool replaces it.
    pool.on('error', () => undefined).on('connect', (one) => one.on('error', () => undefined))
    this.#pools.set(key, pool)
    return pool
  }
}

export function addressOf(user: string, port: number): pg.ClientConfig {
  return { host: '127.0.0.1', port, user, password: PASSWORD, database: DATABASE }
}

/** Keeps the connection after an error of the statement, and closes it after any other. */
async function withClient<T>(
  pool: pg.Pool,
  use: (client: pg.PoolClient) => Promise<T>,
): Promise<T> {
  const client = await pool.connect()
  let isBroken = false
  try {
    return await use(client)
  } catch (error) {
    isBroken = !(error instanceof pg.DatabaseError && error.severity === 'ERROR')
    throw error
  } finally {
    client.release(isBroken)
  }
}

function findCopy(hasAnswered: (copy: CopyName) => boolean): CopyName {
  const copy = COPIES.find(hasAnswered)
  if (copy === undefined) throw new Error('an answer does not say where the read ran')
  return copy
}
