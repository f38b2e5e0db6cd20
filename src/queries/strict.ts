/**
 * Implements the hint `strict`, which turns warnings about data files into an error. Every node
 * that handles the query checks the result's warnings, so the check also covers results from peers
 * and from the cache.
 */
import { MeshError, notStarted } from '../base/errors.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { NOT_REPLICATED } from '../engines/postgres/statements/unreplicated.ts'
import { doubtError } from '../query-protocol/core/warnings.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { RouteHints } from '../sql/hints.ts'
import { OLDER_ROWS } from '../query-protocol/core/older-rows.ts'
import { SCHEMA_CHANGE } from '../query-protocol/core/schema-warning.ts'

/** Warnings that are not about data files, and so do not fail a `strict` query. */
const ACCEPTED_KINDS: readonly string[] = [OLDER_ROWS.kind, NOT_REPLICATED.kind, SCHEMA_CHANGE]

type StrictEngine = Pick<QueryEngine, 'isStrict'> | undefined

/**
 * If the local copy may have strict tables, sets the hint `strict` to false when it is unset. With
 * the hint present, a peer must either report data-file warnings or refuse the query.
 */
export function withStrictTables<Hints extends Partial<RouteHints>>(
  hints: Hints,
  engine: StrictEngine,
): Hints {
  return engine?.isStrict === undefined || hints.strict !== undefined
    ? hints
    : { ...hints, strict: false }
}

/**
 * Fails a result that has a data-file warning, if the query or the affected table is strict.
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

/**
 * Recognises the error with which an old node refuses the hint `strict`, and converts it into
 * ERR_NOT_SERVING, so that the query fails over to a different copy. Returns any other error
 * unchanged.
 */
export function explainStrictRefusal(error: unknown, peerName: string): unknown {
  const isRefusal =
    error instanceof MeshError &&
    error.code === 'ERR_OPTION_INVALID' &&
    error.message === '"strict" is no hint'
  return isRefusal
    ? notStarted(
        'ERR_NOT_SERVING',
        `${peerName} runs a version that reports no doubts, so it cannot answer a strict query; upgrade it`,
      )
    : error
}
