import { formatDuration } from '../../base/duration-text.ts'
import type { ArchiveView } from '../views.ts'

/** The state of an archive, for status, tables, the dashboard and its alert. */
export function archiveText({ url, hasState, ageMs, problem }: ArchiveView): string {
  const age = hasState
    ? `was current ${formatDuration(ageMs)} ago`
    : 'has no state from this node yet'
  return `${url} ${age}${problem === null ? '' : `; ${problem.reason}`}`
}
