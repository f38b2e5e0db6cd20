/**
 * Implements the hint `strict`, which turns an engine's warnings into an error. Every node
 * that handles the query checks the result's warnings, so the check also covers results from peers
 * and from the cache.
 */
import type { QueryEngine } from '../engines/engine.ts'
import { NOT_REPLICATED } from '../engines/postgres/statements/unreplicated.ts'
import { doubtError } from '../query-protocol/core/warnings.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { RouteHints } from '../sql/hints.ts'
import { SCHEMA_CHANGE } from '../query-protocol/core/schema-warning.ts'

/** Warnings that leave no doubt about the rows, and so do not fail a `strict` query. */
const ACCEPTED_KINDS: readonly string[] = [NOT_REPLICATED.kind, SCHEMA_CHANGE]

type StrictEngine = Pick<QueryEngine, 'isStrict'> | undefined

/**
 * Fails a result that has a warning, if the query or the affected table is strict.
 * @throws MeshError ERR_TABLE_FILE, after the result is released
 */
export async function refuseDoubts(
  response: QueryResponse,
  { strict }: Partial<RouteHints>,
  engine: StrictEngine,
): Promise<void> {
  const [first, ...others] = (response.warnings ?? []).filter(
    ({ table, kind }) =>
      !ACCEPTED_KINDS.includes(kind) && (strict === true || engine?.isStrict?.(table) === true),
  )
  if (first === undefined) return
  await response.batches[Symbol.asyncIterator]().return?.()
  throw doubtError(first, others)
}
