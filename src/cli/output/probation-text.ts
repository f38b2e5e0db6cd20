import type { ProbationView } from '../../mesh/membership/views.ts'
import { formatClock } from './format.ts'

export function probationText({ name, local, untilWallMs, reason }: ProbationView): string {
  return `${local ? 'this node' : name} is on probation until ${formatClock(untilWallMs)} because ${reason}; until then it gets only queries that no other node can take`
}
