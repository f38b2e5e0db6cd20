/** Finds out why the engine ended a result early: the result itself does not say. */
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import type { EngineRequest } from '../../engine.ts'
import type { QueryRun } from '../connections/query-run.ts'
import { bindParameters } from '../parameters/bind-parameters.ts'
import { type EngineFailure, readFailure } from '../sql-error.ts'

const EXPLAIN = 'EXPLAIN ANALYZE '

/**
 * Runs a failed read once more without keeping its rows, and ends the run. Returns null when it
 * does not fail again. @throws MeshError
 */
export async function findFailureReason(
  run: QueryRun,
  { sql, parameters }: EngineRequest,
  prepare: (sql: string) => Promise<duckdb.PreparedStatement>,
): Promise<EngineFailure | null> {
  try {
    await run.begin()
    const statement = await prepare(EXPLAIN + sql)
    try {
      bindParameters(statement, parameters)
      await run.call(() => duckdb.execute_prepared(statement))
    } finally {
      duckdb.destroy_prepare_sync(statement)
    }
    return null
  } catch (error) {
    if (error instanceof MeshError) throw error
    const { positionBytes, ...failure } = readFailure(error)
    return {
      ...failure,
      positionBytes: positionBytes === null ? null : positionBytes - EXPLAIN.length,
    }
  } finally {
    await run.end()
  }
}
