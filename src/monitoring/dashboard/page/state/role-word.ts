import type { LiveMemberView } from '../../../live-views.ts'

/** The word for a copy's role. The command line uses the same words (cli/output/state-text.ts). */
export function roleWord({ role, isReadOnly }: LiveMemberView['databases'][number]): string {
  return isReadOnly === true ? 'read-only' : role
}
