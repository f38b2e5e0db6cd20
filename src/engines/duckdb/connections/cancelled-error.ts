import { MeshError } from '../../../base/errors.ts'

export function cancelledError(details: Readonly<Record<string, string>> = {}): MeshError {
  return new MeshError('ERR_QUERY_CANCELLED', 'The query was cancelled.', { details })
}
