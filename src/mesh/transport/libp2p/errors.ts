/** Errors that several parts of the libp2p adapter throw. */
import { MeshError, type MeshErrorInit } from '../../../base/errors.ts'

export function unreachable(
  message: string,
  details: NonNullable<MeshErrorInit['details']>,
  cause?: unknown,
): MeshError {
  return new MeshError('ERR_PEER_UNREACHABLE', message, { details, cause })
}

export function notRunning(): MeshError {
  return new MeshError('ERR_NODE_STOPPED', 'The mesh is not running.')
}
