/** Prepared transactions of a PostgreSQL database: whether it can have any, and their end. */
import { createHash } from 'node:crypto'
import { MeshError, notStarted } from '../../base/errors.ts'
import { sqlString } from '../../sql/quoting.ts'
import type { PreparedTransaction, PreparedTransactions } from '../engine.ts'
import type { ClientPool } from './pool/client-pool.ts'
import { replicated } from './connections/replicated.ts'
import type { TimelineCheck } from './connections/timeline-check.ts'
import { codeOf } from './error-fields.ts'
import { meshErrorOf } from './server-error.ts'
import type { ServerWatch } from './server-watch.ts'

interface PreparedDeps {
  readonly database: string
  readonly watch: Pick<ServerWatch, 'query' | 'queryServer' | 'sharedName' | 'state'>
  /**
   * A pool of its own: the others may be full of statements that wait for a prepared one's locks.
   */
  readonly pool: ClientPool
  readonly timelines: TimelineCheck
  readonly closing: AbortSignal
}

type Row = ReadonlyArray<string | null>

/** The parameter is `ServerWatch.sharedName`. */
const DATABASE = 'COALESCE($1::name, current_database())'
const IDENTITY_QUERY = `SELECT current_setting('max_prepared_transactions'), ${DATABASE}`

/** Counts standbys without the rights of pg_monitor. Other receivers cannot be promoted. */
const REPLICATION_QUERY = `SELECT current_setting('synchronous_standby_names'),
  current_setting('synchronous_commit'),
  (SELECT count(*) FROM pg_catalog.pg_stat_replication r
    WHERE application_name NOT IN ('pg_basebackup', 'pg_receivewal') AND NOT EXISTS (
      SELECT FROM pg_catalog.pg_replication_slots WHERE active_pid = r.pid AND slot_type = 'logical'))`

/** The locks of a prepared transaction share the virtual transaction of the lock on its id. */
const LOCKS = `(SELECT json_agg(DISTINCT c.oid::regclass::text) FROM pg_catalog.pg_locks own
  JOIN pg_catalog.pg_locks l ON l.virtualtransaction = own.virtualtransaction AND l.pid IS NULL
  JOIN pg_catalog.pg_class c ON c.oid = l.relation AND c.relkind NOT IN ('i', 'I', 't')
  WHERE own.transactionid = p.transaction AND own.pid IS NULL)`

/** A standby would list nothing, so the query yields a row of nulls at a primary only. */
const listQuery = (locks: string): string => `SELECT gid, extract(epoch FROM prepared) * 1000,
  extract(epoch FROM clock_timestamp() - prepared) * 1000, ${locks}
  FROM (SELECT WHERE NOT pg_catalog.pg_is_in_recovery()) AS server
  LEFT JOIN pg_catalog.pg_prepared_xacts p ON database = ${DATABASE}`

/** Time for which parts share one look at the settings of replication. */
const REPLICATION_CACHED_MS = 1_000

export class PostgresPrepared implements PreparedTransactions {
  readonly #deps: PreparedDeps
  #identity: Row | null = null
  #replication: { readonly row: Row; readonly atMs: number } | null = null

  constructor(deps: PreparedDeps) {
    this.#deps = deps
  }

  /** Call it when the server has changed: `max_prepared_transactions` needs a restart. */
  forget(): void {
    this.#identity = this.#replication = null
  }

  async identify(): Promise<{ readonly store: string; readonly isEnabled: boolean }> {
    const { watch } = this.#deps
    this.#identity ??= this.#rowOf(await watch.queryServer(IDENTITY_QUERY, [watch.sharedName]))
    const [max, name] = this.#identity
    const system = watch.state.report?.system ?? ''
    const store = createHash('sha256').update(`${system}/${name}`).digest('hex').slice(0, 12)
    return { store, isEnabled: Number(max) > 0 }
  }

  /** Implements `QueryEngine.partRefusal`. */
  async refusal(replicas: readonly string[]): Promise<MeshError | null> {
    const { database, watch } = this.#deps
    if (!(await this.identify()).isEnabled)
      return unsupported(
        `the server of ${database} has max_prepared_transactions = 0`,
        'Set it to max_connections on the primary and its replicas, and restart them.',
      )
    const atMs = performance.now()
    if (this.#replication === null || atMs - this.#replication.atMs > REPLICATION_CACHED_MS)
      this.#replication = { row: this.#rowOf(await watch.query(REPLICATION_QUERY, [])), atMs }
    const [standbyNames, level, standbys] = this.#replication.row
    const isSynchronous = standbyNames !== '' && level !== 'off' && level !== 'local'
    if (isSynchronous || (replicas.length === 0 && standbys === '0')) return null
    const where = replicas.length === 0 ? '' : ` (at ${replicas.join(', ')})`
    return unsupported(
      `${database} may fail over to a replica that is not in sync${where}, which would lose its part`,
      'Set synchronous_standby_names and synchronous_commit = on at the primary; with Patroni, synchronous_mode.',
    )
  }

  async list({ withLocks = false } = {}): Promise<PreparedTransaction[]> {
    const { watch } = this.#deps
    // Only the database itself knows the names of its tables.
    const rows = withLocks
      ? await watch.query(listQuery(LOCKS), [null])
      : await watch.queryServer(listQuery('NULL'), [watch.sharedName])
    if (rows === null || rows.length === 0) throw this.#silentError()
    return rows.flatMap(([name, sinceWallMs, ageMs, locks]) =>
      typeof name === 'string'
        ? {
            name,
            sinceWallMs: Math.round(Number(sinceWallMs)),
            ageMs: Number(ageMs),
            locks: JSON.parse(locks ?? '[]') as string[],
          }
        : [],
    )
  }

  async finish(name: string, outcome: 'commit' | 'abort'): Promise<boolean> {
    const { pool, timelines, closing } = this.#deps
    const sql = `${outcome === 'commit' ? 'COMMIT' : 'ROLLBACK'} PREPARED ${sqlString(name)}`
    try {
      const on = await timelines.acquire(pool, closing, 'write')
      try {
        await replicated(on.client, () => pool.ask(on.client, sql, closing))
        pool.release(on, 'clean')
        return true
      } catch (error) {
        const isMissing = codeOf(error) === '42704'
        pool.release(on, isMissing ? 'clean' : 'broken')
        if (isMissing) return false
        throw error
      }
    } catch (error) {
      const run = { sql, access: 'write', delivered: false, isPrimary: true } as const
      throw meshErrorOf(error, { ...run, aborted: closing.aborted })
    }
  }

  #rowOf(rows: readonly Row[] | null): Row {
    const row = rows?.[0]
    if (row === undefined) throw this.#silentError()
    return row
  }

  #silentError(): MeshError {
    const { database } = this.#deps
    return notStarted('ERR_NOT_SERVING', `the server of ${database} does not answer as a primary`)
  }
}

function unsupported(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_TRANSACTION_UNSUPPORTED', message, {
    nextStep,
    details: { started: 'no', reason: 'part' },
  })
}
