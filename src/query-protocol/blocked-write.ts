/**
 * Keeps the cause in the error of a write that its timeout or its client stops while the database
 * takes no writes. The cause travels in `details.blocked`, because each hop words the stop itself.
 */
import { MeshError } from '../base/errors.ts'

/** Refusals that say why no primary takes a write. */
const REFUSALS: ReadonlySet<string> = new Set([
  'ERR_NO_PRIMARY',
  'ERR_NOT_PRIMARY',
  'ERR_NOT_SERVING',
  'ERR_NO_HEALTHY_PEER',
  'ERR_QUORUM_LOST',
])
/** All details of an error together must fit into one message to the next node. */
const CAUSE_CHARACTERS_MAX = 2_000

/** Returns why the database took no writes; null if the error has another cause. */
export function blockingCause({ code, message, details }: MeshError): string | null {
  const { blocked } = details
  if (typeof blocked === 'string') return blocked
  return REFUSALS.has(code) ? message.slice(0, CAUSE_CHARACTERS_MAX) : null
}

/** Adds the cause and the next step of `refusal` to a timeout or a cancellation. */
export function withBlockingCause(stop: MeshError, refusal: MeshError | null): MeshError {
  const blocked = refusal && blockingCause(refusal)
  if (refusal === null || blocked === null || 'blocked' in stop.details) return stop
  return new MeshError(stop.code, `${stop.message}, while the write was blocked: ${blocked}`, {
    nextStep: refusal.nextStep,
    details: { ...stop.details, blocked },
    cause: stop,
  })
}
