/** Plans a statement without its parameters. `EXPLAIN (GENERIC_PLAN)` needs PostgreSQL 16. */
import { randomBytes } from 'node:crypto'
import type { ClientPool } from './pool/client-pool.ts'

/** `sql` must be one statement. The planner may call its functions. @throws the server's error */
export async function genericPlan(
  pool: ClientPool,
  sql: string,
  signal: AbortSignal,
): Promise<string[]> {
  const on = await pool.acquire(signal)
  const ask = async (text: string): Promise<string[]> =>
    (await pool.ask<string[]>(on.client, text, signal)).flat()
  // Behind a pooler, the statement of a failed attempt may outlive this connection.
  const name = `reedbase_plan_${randomBytes(8).toString('hex')}`
  try {
    await ask(`BEGIN READ ONLY; SET LOCAL plan_cache_mode = force_generic_plan;
      SET LOCAL standard_conforming_strings = on; SET LOCAL statement_timeout = '4s'`)
    await ask(`PREPARE ${name} AS ${sql}`)
    const nulls = await ask(`SELECT 'NULL' FROM pg_catalog.pg_prepared_statements,
      pg_catalog.unnest(parameter_types) WHERE name = '${name}'`)
    const lines = await ask(`EXPLAIN EXECUTE ${name}(${nulls.join()})`)
    await ask(`DEALLOCATE ${name}; ROLLBACK`)
    return lines
  } finally {
    pool.release(on, 'broken')
  }
}
