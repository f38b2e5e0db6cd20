/** Publishes the leases that this node acquires or loses as its events. */
import type { Clock } from '../../base/time/clock.ts'
import type { CoordinationEventView } from '../views.ts'

/** Maximum lease events in a minute. Programs may acquire thousands; metrics count them all. */
const LEASE_EVENTS_MAX = 30
const MINUTE_MS = 60_000

export function leaseEvents(
  clock: Clock,
  publish: (event: CoordinationEventView) => void,
): (type: 'lease-acquired' | 'lease-lost', lease: string, purpose: string) => void {
  let count = 0
  let minuteStartMs = -Infinity
  return (type, lease, purpose) => {
    const nowMs = clock.nowMs()
    if (nowMs - minuteStartMs >= MINUTE_MS) {
      minuteStartMs = nowMs
      count = 0
    }
    if (++count > LEASE_EVENTS_MAX) return
    const reason =
      type === 'lease-lost'
        ? `this node lost the lease ${lease}, which could not be renewed in time`
        : `this node holds the lease ${lease}${purpose === '' ? '' : `: ${purpose}`}`
    publish({ type, atWallMs: clock.wallMs(), reason, peerId: null, lease })
  }
}
