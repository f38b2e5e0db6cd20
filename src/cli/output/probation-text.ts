import type { ProbationView } from '../../mesh/membership/views.ts'
import { formatClock } from './format.ts'

export function probationText({ name, local, untilWallMs, reason }: ProbationView): string {
  const consequence = local ? 'its peers send it no queries' : 'it gets no queries'
  return `${local ? 'this node' : name} is on probation until ${formatClock(untilWallMs)} because ${reason}; ${consequence} until then`
}
