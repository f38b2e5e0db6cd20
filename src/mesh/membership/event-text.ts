/** The sentences of member events. core/members/event-reasons.ts words their reasons. */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { MemberEventView } from './views.ts'

/**
 * Describes an event in one sentence: `db3 failed: its port refuses connections; suspected by db1
 * after 104ms`.
 */
export function memberEventText(event: MemberEventView): string {
  const { type, name, from, reason, evidence, sinceProbeMs, suspectedBy, suspicionMs } = event
  // Say who passed the news on only when it was not the member itself.
  const heard = from === name ? '' : ` (heard from ${from})`
  switch (type) {
    case 'member-suspected':
      return `${name} is suspected by ${suspectedBy ?? from}${after(sinceProbeMs)}: ${reason}`
    case 'member-failed':
      return `${name} failed: ${reason}${verdict(event)}`
    case 'member-refuted':
      return `${name} ${reason}${
        suspectedBy === null
          ? ''
          : `; suspected by ${suspectedBy}${confirmers(event)}${suspicionMs === null ? '' : ` for ${formatDuration(suspicionMs)}`}`
      }`
    case 'member-joined':
      return `${name} ${reason}${heard}`
    case 'member-updated':
      return `${name} changed: ${reason}${heard}`
    case 'member-left':
      return `${name} ${reason}${evidence === 'operator' ? ` at ${from}` : ''}`
    case 'member-returning':
    case 'member-flapping':
    case 'member-settled':
      return `${name} ${reason}`
    case 'path-degraded':
    case 'path-restored':
      return `${name}: ${reason}`
  }
}

/**
 * Describes a verdict: `; suspected by db1 after 104ms, confirmed by db2 and db4, declared 12ms
 * later`. Verdicts from another member's table have no times.
 */
function verdict(event: MemberEventView): string {
  const { from, name, suspectedBy, probeMs, suspicionMs, evidence, sinceProbeMs } = event
  if (suspectedBy === null || evidence === 'table')
    return from === name ? '' : ` (heard from ${from})`
  const accused = `; suspected by ${suspectedBy}`
  const declarer = from === suspectedBy ? '' : ` by ${from}`
  if (probeMs !== null && suspicionMs !== null && probeMs + suspicionMs > 0)
    return `${accused}${after(probeMs)}${confirmers(event)}, declared${declarer} ${formatDuration(suspicionMs)} later`
  const declared = declarer === '' ? '' : `, declared${declarer}`
  const seen = sinceProbeMs === null ? '' : `, ${formatDuration(sinceProbeMs)} after the probe`
  return `${accused}${confirmers(event)}${declared}${seen}`
}

function after(ms: number | null): string {
  return ms === null || ms === 0 ? '' : ` after ${formatDuration(ms)}`
}

function confirmers({ confirmedBy }: Pick<MemberEventView, 'confirmedBy'>): string {
  return confirmedBy.length === 0
    ? ''
    : `, confirmed by ${new Intl.ListFormat('en-GB').format(confirmedBy)}`
}
