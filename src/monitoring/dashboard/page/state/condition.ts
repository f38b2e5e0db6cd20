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

/** Returns "Drill" or "Overloaded" in place of the condition that results from them. */
export function conditionWord(
  member: Pick<LiveMemberView, 'state' | 'status' | 'overloaded' | 'isDrill'>,
): string {
  if (member.isDrill === true && member.state === 'alive') return 'Drill'
  return member.overloaded && member.state === 'alive'
    ? 'Overloaded'
    : CONDITION_WORDS[conditionOf(member)]
}

export function isUp({ state }: Pick<LiveMemberView, 'state'>): boolean {
  return state === 'alive' || state === 'suspect'
}
