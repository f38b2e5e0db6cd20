/** Filters and sorts the members for the table of nodes. */
import type { LiveMemberView } from '../../../live-views.ts'
import { CONDITIONS, conditionOf } from './condition.ts'
import { roleWord } from './role-word.ts'

export type Column =
  'name' | 'condition' | 'latencyMs' | 'cpuPercent' | 'memoryPercent' | 'inFlight' | 'place'

export interface Order {
  readonly column: Column
  readonly isDescending: boolean
}

/**
 * Returns the members that contain every word of the filter. Unknown values come last in either
 * direction. Without an order, nodes in trouble come first, then the local node, then the others by
 * name.
 */
export function orderedMembers(
  members: readonly LiveMemberView[],
  order: Order | null,
  filter: string,
): LiveMemberView[] {
  const words = filter.toLowerCase().split(/\s+/)
  const shown = members.filter((member) => {
    const text = searchText(member)
    return words.every((word) => text.includes(word))
  })
  return shown.sort((one, other) => {
    const byName = collator.compare(one.name, other.name)
    if (order === null)
      return (
        troubleRank(one) - troubleRank(other) ||
        Number(other.isLocal) - Number(one.isLocal) ||
        byName
      )
    const [left, right] = [valueOf(one, order.column), valueOf(other, order.column)]
    if (left === null || right === null)
      return Number(left === null) - Number(right === null) || byName
    const compared =
      typeof left === 'number' && typeof right === 'number'
        ? left - right
        : collator.compare(String(left), String(right))
    return (order.isDescending ? -compared : compared) || byName
  })
}

/** Counts only what rarely changes: rows that move each second cannot be read. */
function troubleRank({ state, status, overloaded, isDrill }: LiveMemberView): number {
  if (state === 'failed') return 0
  if (state === 'left') return 4
  if (status === 'unhealthy' || state === 'suspect') return 1
  return overloaded && isDrill !== true ? 2 : 3
}

/** Sorts node-2 before node-10. */
const collator = new Intl.Collator('en', { numeric: true })

function valueOf(member: LiveMemberView, column: Column): string | number | null {
  if (column === 'condition') return CONDITIONS.indexOf(conditionOf(member))
  return column === 'latencyMs' && member.isLocal ? 0 : member[column]
}

function searchText(member: LiveMemberView): string {
  const { name, peerId, place, databases, overloaded } = member
  return [
    name,
    peerId,
    place,
    conditionOf(member),
    overloaded ? 'overloaded' : '',
    ...databases.flatMap((database) => [database.name, roleWord(database)]),
  ]
    .join(' ')
    .toLowerCase()
}
