/**
 * Keeps writes from an old primary behind the address of the new one, as after a failover with a
 * virtual address or a pooler in between: each connection tells once which line of history its
 * server writes, and is asked again when the mesh has heard of a newer one.
 */
import type { Access, PrimaryState } from '../../engine.ts'
import type { PostgresFailover } from '../failover.ts'
import { replicaError } from '../server-error.ts'
import { LINE_QUERY } from '../server-reading.ts'
import type { ClientPool, PooledConnection, PoolUse } from './client-pool.ts'

type Line = NonNullable<PrimaryState['inUse']>

export class LineCheck {
  readonly #database: string
  readonly #failover: Pick<PostgresFailover, 'inUse'>
  readonly #lines = new WeakMap<PooledConnection, Line>()

  constructor(database: string, failover: Pick<PostgresFailover, 'inUse'>) {
    this.#database = database
    this.#failover = failover
  }

  /** @throws MeshError ERR_NOT_PRIMARY, and as `ClientPool.acquire` */
  async acquire(
    pool: ClientPool,
    signal: AbortSignal,
    access: Access,
    use: PoolUse = 'any',
  ): Promise<PooledConnection> {
    const on = await pool.acquire(signal, use)
    // The newest that this node has heard of.
    const { inUse } = this.#failover
    if (access === 'read' || inUse === null || isCurrent(this.#lines.get(on), inUse)) return on
    try {
      const [row] = await pool.ask<[string, string]>(on.client, LINE_QUERY, signal)
      // The simple query has removed the session's statement without a name.
      on.lent?.prepared.delete('')
      const line = { system: String(row?.[0]), timeline: Number(row?.[1]) }
      if (!isCurrent(line, inUse)) throw replicaError(this.#database)
      this.#lines.set(on, line)
      return on
    } catch (error) {
      pool.release(on, 'broken')
      throw error
    }
  }
}

function isCurrent(line: Line | undefined, inUse: Line): boolean {
  return line?.system === inUse.system && line.timeline >= inUse.timeline
}
