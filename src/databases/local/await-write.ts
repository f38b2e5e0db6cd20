import { raceSignal } from 'race-signal'
import { MeshError } from '../../base/errors.ts'
import type { QueryEngine, WaitingRead } from '../../engines/engine.ts'

/**
 * Waits until the engine has the write that the query must see. Returns the caller's new position,
 * or undefined if `after` is still valid.
 * @throws MeshError ERR_TOO_STALE with `peerId` in `details.copy`; ERR_WRITE_LOST
 */
export async function awaitWrite(
  engine: Pick<QueryEngine, 'database' | 'role' | 'awaitPosition'>,
  after: string,
  peerId: string,
  signal: AbortSignal,
  read?: WaitingRead,
): Promise<string | undefined> {
  try {
    if (engine.awaitPosition !== undefined) {
      // With `then()`, the signal's reason wins against the engine's own error for the abort.
      const position = await raceSignal(engine.awaitPosition(after, signal, read).then(), signal)
      return position === after ? undefined : position
    }
  } catch (error) {
    if (!(error instanceof MeshError) || error.details['reason'] !== 'position') throw error
    const { code, message, nextStep, details } = error
    throw new MeshError(code, message, { nextStep, details: { ...details, copy: peerId } })
  }
  if (engine.role === 'primary') return undefined
  throw new MeshError(
    'ERR_TOO_STALE',
    `this copy of ${engine.database} does not know which writes it has`,
    { details: { started: 'no', reason: 'position', copy: peerId } },
  )
}
