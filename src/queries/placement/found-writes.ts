import type { MeshError } from '../../base/errors.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

/**
 * Whether a copy has found that a statement writes which was not placed as a write: no parser knew
 * it, or it reads a view over a sequence. Nothing has run, and it must be placed anew.
 */
export function isFoundToWrite(
  { access }: Pick<QueryRequest, 'access'>,
  { code, details }: MeshError,
): boolean {
  if (access === 'unknown' && code === 'ERR_NOT_PRIMARY') return true
  return access !== 'write' && details['writes'] === true
}
