/**
 * A replica answers some reads without an error, but not as the primary would. Its sequences are up
 * to 32 values ahead, and its foreign tables may lead to other files or servers. It may have
 * another value of a custom setting, unless it was told the name.
 */
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import { isBoundToPlace, type RouteHints } from '../../../sql/hints.ts'

export type Unreplicated = 'sequence' | 'foreign-table' | 'setting'

/** For a read-only transaction, which cannot leave its replica. */
export const NOT_REPLICATED = {
  kind: 'not-replicated',
  message:
    'This replica may show other values of a sequence, a foreign table or a custom setting than the primary.',
  nextStep: 'Read them outside of a read-only transaction, so that the primary answers.',
  table: null,
  file: null,
  line: null,
  column: null,
} as const satisfies QueryWarning

/**
 * Whether such a read may run at a replica: the client has chosen its place, or there is no
 * primary. `prefer-remote` is often set for a whole application, and so must not shift its
 * sequences.
 */
export function acceptsReplica(
  what: Unreplicated,
  hints: Partial<RouteHints>,
  hasPrimary: boolean,
): boolean {
  if (!hasPrimary || isBoundToPlace({ ...hints, pinnedTo: null })) return true
  return what === 'foreign-table' && hints.preferRemote === true
}
