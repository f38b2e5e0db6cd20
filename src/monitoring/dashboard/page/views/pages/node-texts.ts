/** Texts of the page of a node. */
import type { EventView } from '../../../../events/views.ts'
import type { MemberRecordView } from '../../../../../mesh/membership/views.ts'
import type { LiveMemberView } from '../../../../live-views.ts'
import { asSentence } from '../../state/sentence.ts'

/** Returns why the node is in its state; empty if it is healthy or nothing is known. */
export function whyText(
  { state, status, overloaded }: Pick<LiveMemberView, 'state' | 'status' | 'overloaded'>,
  {
    events,
    statusReason,
    suspectedBy,
  }: {
    /** Events of this node, latest first. */
    readonly events: readonly EventView[]
    readonly statusReason: string | null
    readonly suspectedBy: readonly string[]
  },
): string {
  if (state === 'alive')
    return status === 'healthy' && !overloaded ? '' : asSentence(statusReason ?? '')
  const types = {
    failed: 'member-failed',
    suspect: 'member-suspected',
    left: 'member-left',
    joining: 'member-joined',
  } as const
  const event = events.find(({ type }) => type === types[state])
  const accusers =
    event !== undefined && 'suspectedBy' in event && event.suspectedBy !== null
      ? [event.suspectedBy, ...event.confirmedBy]
      : suspectedBy
  return [
    asSentence(event?.reason ?? ''),
    accusers.length === 0 ? '' : `Reported by ${accusers.join(', ')}.`,
  ]
    .filter((text) => text !== '')
    .join(' ')
}

/** Returns "disk=ssd, gpu"; empty without labels. */
export function labelsText({ labels = {} }: Pick<MemberRecordView, 'labels'>): string {
  return Object.entries(labels)
    .map(([key, value]) => (value === '' ? key : `${key}=${value}`))
    .join(', ')
}
