/** Runs a statement of a write transaction between the checks for its conflicts. */
import duckdb from '@duckdb/node-bindings'
import { guardLocks, lockRows, prepareLocks } from './row-locks.ts'
import type { Writer, WriterStatement } from './writer.ts'

export interface WriterRun {
  /** Runs calls of DuckDB on the writer's connection. */
  call<T>(work: () => Promise<T>): Promise<T>
  /** Starts a statement. With `isWhole`, all its rows are computed at once. */
  open(sql: string, isWhole: boolean): Promise<duckdb.Result>
}

/**
 * Returns the result, whose last `hiddenColumns` are not for the client.
 * @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_SQL; the engine's own error
 */
export async function runAsWriter(
  writer: Writer,
  statement: WriterStatement,
  run: WriterRun,
): Promise<{ readonly result: duckdb.Result; readonly hiddenColumns: number }> {
  const { sql, effect, marks } = statement
  const { checkLocks, locking } = await run.call(async () => ({
    checkLocks: await guardLocks(writer, await writer.beforeStatement(statement)),
    locking: marks.locks.length > 0 ? await prepareLocks(writer, statement) : null,
  }))
  const result = await run
    .open(locking?.sql ?? sql, effect !== 'read' || locking !== null)
    .catch((error: unknown) => {
      throw writer.explain(error, sql)
    })
  if (effect !== 'read') writer.afterStatement(statement, duckdb.rows_changed(result))
  if (checkLocks !== null) await run.call(checkLocks)
  if (locking !== null) await run.call(() => lockRows(writer, locking, result))
  return { result, hiddenColumns: locking?.tables.length ?? 0 }
}
