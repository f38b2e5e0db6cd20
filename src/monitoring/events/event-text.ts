/** The sentences of events, the same in the log, `rdb members --watch`, `rdb monitor` and SQL. */
import type { Log } from '../../base/log.ts'
import { memberEventText } from '../../mesh/membership/event-text.ts'
import { type EventView, isMemberEvent } from './views.ts'

const warnings: ReadonlySet<EventView['type']> = new Set([
  'member-suspected',
  'member-failed',
  'partition-suspected',
  'quorum-lost',
  'peer-ejected',
  'hotspot-detected',
  'name-conflict',
  'restart-stopped',
  'leader-lost',
  'group-recovered',
  'lease-lost',
  'failover',
  'server-failed',
  'server-promoted',
] as const)

/** Each start, takeover and election changes these parts of many records, and is logged itself. */
const ROUTINE_CHANGE = /^(?:raised its incarnation|databases |coordination )/

/** Events of a network partition are logged as details: the partition itself is the warning. */
export function logEvent(log: Log, event: EventView, partition: string | null = null): void {
  const isRoutine = isMemberEvent(event) && event.isApplication === true
  const isDetail =
    event.type === 'member-updated' &&
    event.reason.split('; ').every((change) => ROUTINE_CHANGE.test(change))
  const isWarning = warnings.has(event.type) && partition === null && !isRoutine
  const level = isWarning ? 'warn' : isDetail ? 'debug' : 'info'
  log[level]({ event, ...(partition === null ? {} : { partition }) }, eventText(event))
}

/** Returns one sentence. Events other than those of members carry it as `reason`. */
export function eventText(event: EventView): string {
  return isMemberEvent(event) ? memberEventText(event) : event.reason
}
