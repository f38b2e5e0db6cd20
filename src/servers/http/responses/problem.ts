/** Errors as RFC 9457 problem details, with a status for each error code. */
import { type ErrorCode, ERRORS, MeshError, toMeshError } from '../../../base/errors.ts'

/** Only errors that are safe to retry get 503, because load balancers and clients retry on it. */
export const STATUS_OF: Readonly<Record<ErrorCode, number>> = {
  ERR_OPTION_UNKNOWN: 400,
  ERR_OPTION_INVALID: 400,
  ERR_CONFIG_FILE: 500,
  ERR_NODE_VERSION: 500,
  ERR_DATA_DIR_LOCKED: 500,
  ERR_IDENTITY_IN_USE: 500,
  ERR_DATA_DIR_UNUSABLE: 500,
  ERR_BACKUP_FILE: 500,
  ERR_KEY_FILE_DAMAGED: 500,
  ERR_KEYRING_DAMAGED: 500,
  ERR_INSECURE_LISTEN: 500,
  ERR_PORT_BUSY: 500,
  ERR_ADDRESS_UNAVAILABLE: 500,
  ERR_HTTP_UNPROTECTED: 500,
  ERR_POSTGRES_UNPROTECTED: 500,
  ERR_DATABASE_PATH: 500,
  ERR_DATABASE_IN_USE: 409,
  ERR_DATABASE_UNKNOWN: 404,
  ERR_START_FAILED: 500,
  ERR_NO_NODE: 502,
  ERR_SEVERAL_NODES: 502,
  ERR_CLUSTER_KEY: 502,
  ERR_INVITATION: 502,
  ERR_KEY_UNKNOWN: 404,
  ERR_KEY_IN_USE: 409,
  ERR_KEYS_INCOMPLETE: 502,
  ERR_MEMBER_UNKNOWN: 404,
  ERR_MEMBER_ALIVE: 409,
  ERR_LEAVE_TIMEOUT: 504,
  ERR_CANNOT_RESTART: 409,
  ERR_NO_QUIET_HOUR: 409,
  ERR_UPGRADE_FAILED: 500,
  ERR_RESTART_STOPPED: 500,
  ERR_NO_HEALTHY_PEER: 503,
  ERR_NO_PRIMARY: 503,
  ERR_READ_ONLY: 403,
  ERR_SQL: 400,
  ERR_TABLE_FILE: 422,
  ERR_ENGINE_CRASHED: 422,
  ERR_QUERY_TIMEOUT: 504,
  // nginx's code for a client that disconnected.
  ERR_QUERY_CANCELLED: 499,
  ERR_QUERY_BROKEN: 502,
  ERR_QUERY_AMBIGUOUS: 502,
  ERR_TRANSACTION_LOST: 409,
  ERR_TRANSACTION_ABORTED: 409,
  ERR_TRANSACTION_BUSY: 409,
  ERR_TRANSACTION_CONFLICT: 409,
  ERR_TRANSACTION_UNSUPPORTED: 501,
  ERR_QUERY_TOO_LARGE: 413,
  ERR_OVERLOADED: 503,
  ERR_NOT_SERVING: 503,
  ERR_NOT_PRIMARY: 503,
  ERR_TOO_STALE: 503,
  // Not 503, because a client must not just repeat the request.
  ERR_FOLLOW: 503,
  ERR_HANDOVER: 503,
  ERR_ARCHIVE: 503,
  ERR_WRITE_LOST: 409,
  ERR_DRAINING: 503,
  ERR_QUORUM_LOST: 503,
  ERR_HOP_LIMIT: 503,
  ERR_PEER_UNREACHABLE: 503,
  ERR_PROTOCOL: 502,
  ERR_EVENTS_LOST: 503,
  ERR_NO_HANDLER: 503,
  ERR_HANDLER_FAILED: 502,
  ERR_MESSAGE_UNCONFIRMED: 504,
  ERR_MESSAGE_CANCELLED: 499,
  ERR_MESSAGE_TOO_LARGE: 413,
  ERR_PEER_VERSION: 502,
  ERR_NODE_STOPPED: 503,
  ERR_REQUEST_INVALID: 400,
  ERR_REQUEST_TOO_LARGE: 413,
  ERR_MEDIA_TYPE: 415,
  ERR_NOT_ACCEPTABLE: 406,
  ERR_RESOURCE_UNKNOWN: 404,
  ERR_METHOD: 405,
  ERR_TOKEN: 401,
  ERR_TOKEN_THROTTLED: 429,
  ERR_FORBIDDEN: 403,
  ERR_CROSS_SITE: 403,
  ERR_ROWS_MAX: 422,
  ERR_NO_COORDINATION: 503,
  ERR_VALUE_CHANGED: 409,
  ERR_LEASE_BUSY: 503,
  ERR_LEASE_LOST: 409,
  ERR_TOKENS_BEHIND: 409,
  ERR_OUTPUT: 500,
  ERR_INTERNAL: 500,
}

const PROBLEM_TYPE = 'application/problem+json; charset=utf-8'
/** Default of the Retry-After header. */
const retryAfterSeconds = 1

export interface Problem {
  readonly type: string
  readonly title: string
  readonly status: number
  readonly code: ErrorCode
  readonly detail: string
  readonly nextStep: string
  readonly details: MeshError['details']
}

/** Hides the text of unexpected errors, which may hold secrets; the log has it. */
export function problemOf(error: unknown): Problem {
  const { code, message, nextStep, details } =
    error instanceof MeshError
      ? error
      : new MeshError('ERR_INTERNAL', 'internal error; the log of the node has the details', {
          cause: toMeshError(error),
        })
  return {
    type: `urn:reedbase-mesh:error:${code}`,
    title: ERRORS[code].when,
    status: STATUS_OF[code],
    code,
    detail: message,
    nextStep,
    details,
  }
}

export function problemHeaders({
  status,
  details: { retryAfterSeconds: wanted, allow },
}: Problem): Readonly<Record<string, string>> {
  // Other nodes may have sent the details, so check them.
  const after =
    typeof wanted === 'number' && Number.isInteger(wanted) && wanted >= 0
      ? wanted
      : retryAfterSeconds
  return {
    'content-type': PROBLEM_TYPE,
    'cache-control': 'no-store',
    ...(status === 503 || status === 429 ? { 'retry-after': String(after) } : {}),
    ...(status === 405 ? { allow: String(allow) } : {}),
    ...(status === 401 ? { 'www-authenticate': 'Bearer realm="reedbase"' } : {}),
  }
}
