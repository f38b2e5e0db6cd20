/** Runs a statement of a write transaction between the checks for its conflicts. */
import duckdb from '@duckdb/node-bindings'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import { mayReadOwnRows, withRowsReadFirst } from '../statements/own-rows.ts'
import { guardLocks, lockRows, prepareLocks } from './row-locks.ts'
import type { Writer, WriterStatement } from './writer.ts'

export interface WriterRun {
  /** Runs calls of DuckDB on the writer's connection. */
  call<T>(work: () => Promise<T>): Promise<T>
  /** Starts a statement. With `isWhole`, all its rows are computed at once. */
  open(
    sql: string,
    isWhole: boolean,
  ): Promise<{ result: duckdb.Result; type: duckdb.StatementType }>
}

export interface WriterResult {
  readonly result: duckdb.Result
  /** The number of columns at the end of the result that are not for the client. */
  readonly hiddenColumns: number
  readonly warnings: readonly QueryWarning[]
}

/** @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_SQL; the engine's own error */
export async function runAsWriter(
  writer: Writer,
  statement: WriterStatement,
  run: WriterRun,
): Promise<WriterResult> {
  const { sql, effect, marks } = statement
  const { changes, checkLocks, locking, readsOwnRows } = await run.call(async () => {
    const changes = await writer.beforeStatement(statement)
    const locking = marks.locks.length > 0 ? await prepareLocks(writer, statement) : null
    const targets = changes.flatMap(([table, change]) => (change === 'insert' ? table : []))
    const readsOwnRows = await mayReadOwnRows(statement.outline, targets, writer)
    return { changes, locking, readsOwnRows, checkLocks: await guardLocks(writer, changes) }
  })
  const change = effect === 'schema' ? await run.call(() => writer.followChange(statement)) : null
  const text = locking?.sql ?? sql
  const { result, type } = await run
    .open(readsOwnRows ? withRowsReadFirst(text) : text, effect !== 'read' || locking !== null)
    .catch((error: unknown) => {
      throw writer.explain(error, sql)
    })
  if (effect !== 'read') writer.afterStatement(statement, duckdb.rows_changed(result))
  const warnings = change === null ? [] : await run.call(() => change.finish())
  // DuckDB has filled a new column by an UPDATE of its own, which sees only the snapshot.
  if (effect === 'schema' && type === duckdb.StatementType.MULTI)
    await run.call(() =>
      writer.claim([...changes, ...changes.map(([table]) => [table, 'replace'] as const)]),
    )
  if (checkLocks !== null) await run.call(checkLocks)
  if (locking !== null) await run.call(() => lockRows(writer, locking, result))
  return { result, hiddenColumns: locking?.tables.length ?? 0, warnings }
}
