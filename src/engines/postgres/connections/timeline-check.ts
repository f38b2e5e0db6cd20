/**
 * Keeps writes away from an old primary behind the new one's address, as after a failover with a
 * virtual address or a pooler. Each connection is asked once which timeline its server writes, and
 * again when the mesh learns of a newer one.
 */
import type { Access, PrimaryState } from '../../engine.ts'
import type { PostgresFailover } from '../failover.ts'
import { replicaError } from '../../engine-errors.ts'
import { codeOf } from '../error-fields.ts'
import { STARTED_US, TIMELINE_QUERY } from '../server-reading.ts'
import type { ClientPool, PoolUse } from '../pool/client-pool.ts'
import { insist, type PooledConnection } from '../pool/pooled-connection.ts'
import { NO_TIMEOUT } from './session-check.ts'

/** A function is denied, not supported, or missing. */
const UNAVAILABLE = /^(?:42501|0A000|42883)$/
const PRIMARY_START_QUERY = `SELECT ${STARTED_US} WHERE NOT pg_catalog.pg_is_in_recovery()`

type Lineage = NonNullable<PrimaryState['inUse']>

export class TimelineCheck {
  readonly #database: string
  readonly #failover: Pick<PostgresFailover, 'inUse' | 'report'>
  readonly #lineages = new WeakMap<PooledConnection, Lineage>()

  constructor(database: string, failover: Pick<PostgresFailover, 'inUse' | 'report'>) {
    this.#database = database
    this.#failover = failover
  }

  /** @throws MeshError ERR_NOT_PRIMARY, and the errors of `ClientPool.acquire` */
  async acquire(
    pool: ClientPool,
    signal: AbortSignal,
    access: Access,
    use: PoolUse = 'any',
  ): Promise<PooledConnection> {
    return await this.check(pool, await pool.acquire(signal, use), signal, access)
  }

  isChecked(on: PooledConnection, access: Access): boolean {
    const { inUse } = this.#failover
    return access === 'read' || inUse === null || isCurrent(this.#lineages.get(on), inUse)
  }

  /** Returns the connection, or releases it. @throws MeshError ERR_NOT_PRIMARY */
  async check(
    pool: ClientPool,
    on: PooledConnection,
    signal: AbortSignal,
    access: Access,
  ): Promise<PooledConnection> {
    // The newest timeline that this node knows.
    const { inUse } = this.#failover
    if (inUse === null || this.isChecked(on, access)) return on
    try {
      const lineage = (await this.#ask(on, signal)) ?? inUse
      // The simple query has removed the session's unnamed statement.
      on.linkState?.prepared.delete('')
      if (!isCurrent(lineage, inUse)) throw replicaError(this.#database)
      this.#lineages.set(on, lineage)
      return on
    } catch (error) {
      pool.release(on, 'broken')
      throw error
    }
  }

  /** Returns null if the server hides its timeline from this node's role, as from the watch. */
  async #ask(on: PooledConnection, signal: AbortSignal): Promise<Lineage | null> {
    const ask = async (sql: string): Promise<readonly string[]> =>
      (await insist<string[]>(on.client, `${NO_TIMEOUT}; ${sql}`, signal))[0] ?? []
    try {
      const [system, timeline] = await ask(TIMELINE_QUERY)
      return { system: String(system), timeline: Number(timeline) }
    } catch (error) {
      if (!UNAVAILABLE.test(codeOf(error))) throw error
      const report = this.#failover.report()
      if (report === null) return null
      // A client's role may lack the rights of the watch, whose report holds for the same primary.
      const [startedUs] = await ask(PRIMARY_START_QUERY)
      if (Number(startedUs) !== report.startedUs) throw error
      return report
    }
  }
}

function isCurrent(lineage: Lineage | undefined, inUse: Lineage): boolean {
  return lineage?.system === inUse.system && lineage.timeline >= inUse.timeline
}
