import type { EventView } from '../../../events/views.ts'

const protocolTypes: ReadonlySet<EventView['type']> = new Set([
  'member-suspected',
  'member-refuted',
  'group-joined',
  'lease-acquired',
] as const)

/** Whether the event is a routine step of a protocol, which lists show only on request. */
export function isProtocolEvent({ type, reason }: Pick<EventView, 'type' | 'reason'>): boolean {
  return type === 'member-updated'
    ? reason
        .split('; ')
        .every((change) => /^(?:raised its incarnation|databases |coordination )/.test(change))
    : protocolTypes.has(type)
}
