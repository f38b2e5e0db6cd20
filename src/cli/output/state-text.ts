/** States of members and nodes, with their colours. */
import type { PeerStatus } from '../../mesh/latency/core/peer-status.ts'
import type { MemberState } from '../../mesh/membership/core/types.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { Style, TextOutput } from '../context.ts'
import { isLoadReason } from '../../mesh/load/core/overload-text.ts'
import type { LocalCopyView } from '../../databases/views.ts'
import { shownRole } from '../../databases/writer/rival-primaries.ts'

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

/** The word for a copy's role. The dashboard uses the same words (state/role-word.ts). */
export function roleWord({ role, isReadOnly }: Pick<LocalCopyView, 'role' | 'isReadOnly'>): string {
  return isReadOnly === true ? 'read-only' : role
}

/** Lists the databases of a member, and marks its primaries and former primaries. */
export function databaseTexts(member: MemberView, members: readonly MemberView[]): string[] {
  return member.record.databases.map((offer) => {
    const role = shownRole(offer, member, members)
    return role === 'replica' ? offer.name : `${offer.name} (${role})`
  })
}

interface RatedNode {
  readonly state: MemberState
  readonly status: PeerStatus
  readonly overloaded?: boolean
  /** Shows an overload by the thresholds of one database, which `overloaded` ignores. */
  readonly statusReason?: string | null
}

/** The word for a node's status. The dashboard uses the same words (state/condition.ts). */
export function statusName({ state, status, overloaded, statusReason }: RatedNode): string {
  if (status !== 'degraded') return status === 'healthy' ? 'Healthy' : 'Unhealthy'
  if (state === 'suspect') return 'Suspect'
  if (state === 'joining') return 'Joining'
  return overloaded === true || isLoadReason(statusReason ?? '') ? 'Overloaded' : 'Degraded'
}

export function statusText(node: RatedNode, { style }: TextOutput): string {
  return style(statusStyles[node.status], statusName(node))
}
