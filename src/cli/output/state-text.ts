/** States of members and nodes, with their colours. */
import type { PeerStatus } from '../../mesh/latency/core/peer-status.ts'
import type { MemberState } from '../../mesh/membership/core/types.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { Style, TextOutput } from '../context.ts'

export const stateStyles: Readonly<Record<MemberState, Style>> = {
  joining: 'cyan',
  alive: 'green',
  suspect: 'yellow',
  failed: 'red',
  left: 'dim',
}
export const statusStyles: Readonly<Record<PeerStatus, Style>> = {
  healthy: 'green',
  degraded: 'yellow',
  unhealthy: 'red',
}

/** Whether the member takes part in the mesh. */
export function isUp({ state }: { readonly state: MemberState }): boolean {
  return state === 'alive' || state === 'suspect'
}

/** Formats a member's state. For a suspect, adds the number of members that suspect it. */
export function memberStateText(
  { state, suspectedBy }: Pick<MemberView, 'state' | 'suspectedBy'>,
  { style }: TextOutput,
): string {
  const accusers =
    state === 'suspect' && suspectedBy.length > 0 ? ` (by ${suspectedBy.length})` : ''
  return style(stateStyles[state], `${state}${accusers}`)
}

/** Marks load figures that `rdb drill` has set. */
export function drillMark(isDrill: boolean): string {
  return isDrill ? ' (drill)' : ''
}

/** Returns the name, with the role only for a primary. */
export function withRole({
  name,
  role,
  citus,
}: {
  readonly name: string
  readonly role: string
  readonly citus?: string | undefined
}): string {
  return role === 'primary' ? `${name} (${citus ?? role})` : name
}

export function statusName(status: PeerStatus): string {
  return `${status.charAt(0).toUpperCase()}${status.slice(1)}`
}

export function statusText(status: PeerStatus, { style }: TextOutput): string {
  return style(statusStyles[status], statusName(status))
}
