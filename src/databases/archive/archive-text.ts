import { formatDuration } from '../../base/core/duration-text.ts'
import type { ArchiveView } from '../views.ts'

/** Describes the archive in a follower's settings, while its primary has none. */
export function unusedArchiveView(database: string, url: string, ageMs: number): ArchiveView {
  const problem = {
    reason: 'only the primary archives, and it lacks the setting archive',
    nextStep: `Run rdb db:promote ${database} at this node. The setting then moves with the writes.`,
  }
  return { url, hasState: false, ageMs: Math.round(ageMs), sentBytes: 0, problem }
}

/** The state of an archive, for status, tables, the dashboard and its alert. */
export function archiveText({ url, hasState, ageMs, problem }: ArchiveView): string {
  if (!hasState && problem !== null) return `${url} needs attention: ${problem.reason}`
  const age = hasState
    ? `was current ${formatDuration(ageMs)} ago`
    : 'has no state from this node yet'
  return `${url} ${age}${problem === null ? '' : `; ${problem.reason}`}`
}

/** Writes a time as `--at` reads it. */
export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString()
}
