import type { MeshError } from '../../base/errors.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

/**
 * Whether an error says that a statement writes, although it was not routed as a write. That
 * happens if it could not be classified, or if it writes indirectly, as through a view that calls
 * nextval(). The statement has had no effect, and must be routed again as a write.
 */
export function isFoundToWrite(
  { access }: Pick<QueryRequest, 'access'>,
  { code, details }: MeshError,
): boolean {
  if (access === 'unknown' && code === 'ERR_NOT_PRIMARY') return true
  return access !== 'write' && details['writes'] === true
}
