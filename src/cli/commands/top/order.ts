import type { TopNode } from './snapshot.ts'

export const sortKeys = [
  'name',
  'state',
  'status',
  'cpu',
  'memory',
  'in flight',
  'latency',
] as const
export type SortKey = (typeof sortKeys)[number]

export interface SortOrder {
  readonly key: SortKey
  readonly isReversed: boolean
}

const states = { failed: 0, suspect: 1, joining: 2, alive: 3, left: 4 } as const
const statuses = { unhealthy: 0, degraded: 1, healthy: 2 } as const

const figures: Readonly<Record<Exclude<SortKey, 'name'>, (node: TopNode) => number | null>> = {
  state: ({ state }) => -states[state],
  status: ({ status }) => -statuses[status],
  cpu: ({ cpuPercent }) => cpuPercent,
  memory: ({ memoryPercent }) => memoryPercent,
  'in flight': ({ inFlight }) => inFlight,
  latency: ({ latencyMs }) => latencyMs,
}

/**
 * Sorts the highest or worst value first, and names from A. Nodes without a value always come last,
 * and equal ones are sorted by name.
 */
export function ordered(nodes: readonly TopNode[], { key, isReversed }: SortOrder): TopNode[] {
  const sign = isReversed ? -1 : 1
  const byName = (left: TopNode, right: TopNode): number =>
    left.name < right.name ? -1 : left.name > right.name ? 1 : left.peerId < right.peerId ? -1 : 1
  if (key === 'name') return nodes.toSorted((left, right) => sign * byName(left, right))
  const figureOf = figures[key]
  return nodes.toSorted((left, right) => {
    const [one, other] = [figureOf(left), figureOf(right)]
    if (one === other) return byName(left, right)
    if (one === null || other === null) return one === null ? 1 : -1
    return sign * (other - one)
  })
}
