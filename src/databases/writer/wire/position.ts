/**
 * `/reedbase/position/1.0`: asks a member how far the server behind its copy has written its log.
 * The request is the name of the database; the response is `SYSTEM/TIMELINE/LSN`, or empty when the
 * copy is no primary that answers.
 */
import { readPosition } from '../../../query-protocol/core/position.ts'
import { databaseNameForm } from '../../../base/name-forms.ts'

export const POSITION_PROTOCOL = '/reedbase/position/1.0'
/** Maximum size of a request and of a response. */
export const POSITION_BYTES_MAX = 128

/** Returns null if the request is not a valid database name. */
export function decodePositionRequest(bytes: Uint8Array): string | null {
  const name = Buffer.from(bytes).toString('latin1')
  return databaseNameForm.test(name) ? name : null
}

/** Null for an empty or malformed response. */
export function decodePosition(bytes: Uint8Array): string | null {
  const position = Buffer.from(bytes).toString('latin1')
  return readPosition(position) === null ? null : position
}
