/** Errors on the wire. */
import { isErrorCode, MeshError, decodeDetails } from '../../base/errors.ts'
import type { Failure } from './generated/query.ts'
import { encodeFrame } from './messages.ts'

const charactersMax = 16_384

/** `started: false` promises that nothing was executed. */
export function encodeFailure(id: number, error: MeshError, started: boolean): Uint8Array {
  return encodeFrame({
    failure: {
      id,
      code: error.code,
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
