/** Errors on the wire. */
import { type ErrorCode, isErrorCode, MeshError, decodeDetails } from '../../base/errors.ts'
import type { Failure } from './generated/query.ts'
import { encodeFrame } from './messages.ts'

const charactersMax = 16_384

/**
 * Substitutes for codes that version 0.2 does not know. After an unknown code it would retry the
 * query on the next node, although the fault lies in the query.
 */
const STAND_INS: Partial<Record<ErrorCode, ErrorCode>> = {
  ERR_ENGINE_CRASHED: 'ERR_SQL',
  ERR_TABLE_FILE: 'ERR_SQL',
  ERR_WRITE_LOST: 'ERR_SQL',
  ERR_FORBIDDEN: 'ERR_NOT_SERVING',
}

/** `started: false` promises that nothing was executed. */
export function encodeFailure(id: number, error: MeshError, started: boolean): Uint8Array {
  const standIn = STAND_INS[error.code]
  return encodeFrame({
    failure: {
      id,
      code: standIn ?? error.code,
      ...(standIn === undefined ? {} : { exactCode: error.code }),
      message: error.message.slice(0, charactersMax),
      nextStep: error.nextStep.slice(0, charactersMax),
      details: JSON.stringify(error.details).slice(0, charactersMax),
      started,
    },
  })
}

/** Sets `details.started` to 'no' if the sender promises that nothing was executed. */
export function decodeFailure({ message, nextStep, ...failure }: Failure): MeshError {
  const code = failure.exactCode ?? failure.code
  const details = decodeDetails(failure.details)
  if (!failure.started) details['started'] = 'no'
  else delete details['started']
  if (isErrorCode(code)) return new MeshError(code, message, { nextStep, details })
  return new MeshError('ERR_PROTOCOL', `${message} (unknown error code ${code.slice(0, 64)})`, {
    details,
  })
}
