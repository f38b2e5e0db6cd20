/**
 * Abandons reads at a replica that has stopped responding. Such a read gets the same error as at a
 * replica that is behind, so it is rerouted in the same way.
 */
import { isBoundToPlace } from '../../sql/hints.ts'
import { behindError } from './own-writes.ts'
import type { Routable } from './routable.ts'
import type { Visit } from './types.ts'

/**
 * Whether the request is a read from this node's client, at a replica, that may also run elsewhere.
 */
export function mayLeaveReplica(
  { access, visited }: Routable,
  { database, peerId, hints }: Visit,
): boolean {
  const isFree = access === 'read' && visited.length === 0 && !isBoundToPlace(hints)
  return isFree && database.reads.silence.isReplica(peerId)
}

/** Runs `run`, and aborts `controller` with ERR_TOO_STALE if the replica stops responding. */
export async function abortIfSilent<T>(
  { database, peerId, consistency }: Visit,
  controller: AbortController,
  run: () => Promise<T>,
): Promise<T> {
  const unwatch = database.reads.silence.watch(peerId, () =>
    controller.abort(behindError(database.name, peerId, consistency)),
  )
  let result: T | undefined
  try {
    controller.signal.throwIfAborted()
    return (result = await run())
  } finally {
    unwatch(result !== undefined)
  }
}

/**
 * Runs work that cannot be cancelled, and stops waiting for it if the replica stops responding. A
 * result that arrives later is passed to `drop`.
 * @throws MeshError ERR_TOO_STALE if the replica stops responding
 */
export async function dropIfSilent<T>(
  { database, peerId, consistency }: Visit,
  run: () => Promise<T>,
  drop: (late: T) => unknown,
): Promise<T> {
  const result = await database.reads.silence.unlessSilent(peerId, run, drop)
  if (result === null) throw behindError(database.name, peerId, consistency)
  return result
}
