/**
 * `strict` turns the warnings of a result into an error. Every node that handles the query checks
 * the head of the result, so the check also covers results from peers and from the cache.
 */
import { MeshError, notStarted } from '../base/errors.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { NOT_REPLICATED } from '../engines/postgres/statements/unreplicated.ts'
import { doubtError } from '../query-protocol/core/warnings.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { RouteHints } from '../sql/hints.ts'
import { OLDER_ROWS } from '../query-protocol/core/older-rows.ts'
import { SCHEMA_CHANGE } from '../query-protocol/core/schema-warning.ts'

/** The kinds of warnings that are no doubts about data files. */
const ACCEPTED_KINDS: readonly string[] = [OLDER_ROWS.kind, NOT_REPLICATED.kind, SCHEMA_CHANGE]

type StrictEngine = Pick<QueryEngine, 'isStrict'> | undefined

/** Makes peers report their warnings, or refuse the query, if the local copy has strict tables. */
export function withStrictTables<Hints extends Partial<RouteHints>>(
  hints: Hints,
  engine: StrictEngine,
): Hints {
  return engine?.isStrict === undefined || hints.strict !== undefined
    ? hints
    : { ...hints, strict: false }
}

/** @throws MeshError ERR_TABLE_FILE, after the result is released */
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
 * Nodes that know no warnings refuse the hint `strict` with this fixed text. Returns an error after
 * which the query moves on to another copy, and any other error unchanged.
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
