/** Condition of a member, and its word. */
import type { LiveMemberView } from '../../../live-views.ts'

export type Condition =
  'healthy' | 'degraded' | 'unhealthy' | 'suspect' | 'failed' | 'joining' | 'left'

/** Labels of the conditions in the table's sort order: those that need attention come first. */
export const CONDITION_WORDS: Readonly<Record<Condition, string>> = {
  failed: 'Failed',
  unhealthy: 'Unhealthy',
  suspect: 'Suspect',
  degraded: 'Degraded',
  joining: 'Joining',
  healthy: 'Healthy',
  left: 'Left',
}
export const CONDITIONS = Object.keys(CONDITION_WORDS) as readonly Condition[]

export function conditionOf({
  state,
  status,
}: Pick<LiveMemberView, 'state' | 'status'>): Condition {
  return state === 'alive' ? status : state
}

type Rated = Pick<LiveMemberView, 'state' | 'status' | 'overloaded'>

/** The word for a member's condition, as in the tables of `rdb`. */
export function conditionName(member: Rated): string {
  const condition = conditionOf(member)
  return condition === 'degraded' && member.overloaded ? 'Overloaded' : CONDITION_WORDS[condition]
}

/** The word for a member's condition, marked during a drill. */
export function conditionWord(member: Rated & Pick<LiveMemberView, 'isDrill'>): string {
  return `${conditionName(member)}${member.isDrill && member.state === 'alive' ? ' (drill)' : ''}`
}

export function isUp({ state }: Pick<LiveMemberView, 'state'>): boolean {
  return state === 'alive' || state === 'suspect'
}
