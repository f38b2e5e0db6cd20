/**
 * Determines why a read ran at the local copy or the primary instead of moving (stay-reasons.ts).
 */
import { namesPlace } from '../../../sql/hints.ts'
import type { Situation } from './choice.ts'
import { canRelieve } from './pressure.ts'
import type { StayReason } from './stay-reasons.ts'
import type { CopyView } from './types.ts'

/**
 * Returns why a read runs at `copy`, if that is the local copy or the primary. Returns null if the
 * read has moved to a remote replica, or away from the local copy.
 */
export function whyStays(copy: CopyView, situation: Situation): StayReason | null {
  const { request, local, options, measured, isBehind } = situation
  const isLocal = copy === local
  if (request.access === 'write' || request.forwarded) return null
  if (!isLocal && copy.role !== 'primary') return null
  if (namesPlace(request.hints)) return 'hint'
  const isUnwell = local.trouble !== undefined
  if (isLocal && !local.overloaded && !local.strain && !isUnwell) return 'has-room'
  if (isLocal && request.costMs === 0 && !isUnwell) return 'cheap'
  const others = situation.peers().filter((peer) => peer !== copy)
  const lags = ({ peerId }: CopyView): boolean =>
    isBehind?.(peerId) === true || (measured?.lagWaitMsAt(peerId) ?? 0) > options.tieMs
  if (situation.isDetour === true || [local, ...others].some(lags)) return 'replica-behind'
  if (!isLocal && local.role !== null) return null
  return others.some(canRelieve) ? 'has-room' : 'no-other-copy'
}
