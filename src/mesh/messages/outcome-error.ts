/** Creates the error for a failed message, which says whether it may have been handled. */
import { TRIES_MAX } from './core/options.ts'
import type { MessageKind, Outcome } from './core/types.ts'
import { MeshError } from '../../base/errors.ts'

interface Subject {
  readonly kind: Exclude<MessageKind, 'reply'>
  readonly type: string
  /** Name of the receiver. */
  readonly name: string
  readonly lifeMs: number
  /** True if the receiver may have received the message. */
  readonly isSent: boolean
}

export function outcomeError(
  outcome: Exclude<Outcome, { readonly kind: 'handled' }>,
  { kind, type, name, lifeMs, isSent }: Subject,
): MeshError {
  const what = `${kind === 'send' ? 'message' : 'request'} ${type}`
  const details = { type, node: name, handled: isSent ? 'maybe' : 'no' }
  switch (outcome.kind) {
    case 'failed': {
      const { code, message, nextStep, isHandled, ...failure } = outcome.failure
      return new MeshError(code, message, {
        ...(nextStep === undefined ? {} : { nextStep }),
        details: { ...failure.details, ...details, handled: isHandled ? 'maybe' : 'no' },
      })
    }
    case 'expired':
    case 'lost': {
      const isLost = outcome.kind === 'lost'
      if (!isSent) {
        const why = isLost ? 'is gone' : `could not be reached ${within(kind, lifeMs)}`
        return new MeshError('ERR_PEER_UNREACHABLE', `${name} ${why}: the ${what} was not sent`, {
          details,
        })
      }
      const deed = kind === 'send' ? 'confirmed' : 'answered'
      return new MeshError(
        'ERR_MESSAGE_UNCONFIRMED',
        isLost
          ? `${name} failed or restarted before it ${deed} the ${what}`
          : `${name} has not ${deed} the ${what} ${within(kind, lifeMs)}`,
        { details },
      )
    }
    case 'stopped':
      return new MeshError('ERR_NODE_STOPPED', `the node stopped before the end of the ${what}`, {
        details,
      })
  }
}

function within(kind: Subject['kind'], lifeMs: number): string {
  return kind === 'send' ? `in ${TRIES_MAX} tries` : `within ${Math.round(lifeMs)} ms`
}
