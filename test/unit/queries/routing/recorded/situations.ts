/** Seeded situations of a read. `0.5.0.txt` has a line for each, so they must not change. */
import { createRandom } from '../../../../../src/base/core/random.ts'
import type { Decision } from '../../../../../src/queries/routing/core/types.ts'
import { NO_HINTS, type RouteHints } from '../../../../../src/sql/hints.ts'
import { peerView } from '../../../../support/contracts/strategy.ts'
import { GATEWAY } from '../../../../support/routing.ts'

export function situation(seed: number) {
  const random = createRandom(seed)
  const oneOf = <const T>(...all: T[]): T => all[Math.floor(random() * all.length)] as T
  const isPriced = random() < 0.2
  const host = () => {
    const cpuPercent = oneOf(10, 10, 60, 90)
    const prices = { perSecond: oneOf(0.001, 0.004), perGb: 0, perGbTo: [] }
    return { cpuPercent, overloaded: cpuPercent > 80, ...(isPriced && { prices }) }
  }
  const role = oneOf(null, 'primary', 'replica')
  const local = { ...GATEWAY, ...host(), role, ready: role !== null, excessRatio: oneOf(0, 1) }
  const peers = ['a', 'b', 'c'].map((peerId) =>
    peerView({
      ...host(),
      peerId,
      role: peerId === 'a' && role !== 'primary' ? 'primary' : 'replica',
      latencyMs: oneOf(1, 1, 3, 70),
      ready: random() < 0.9,
      status: oneOf('healthy', 'healthy', 'healthy', 'degraded'),
    }),
  )
  const hint = oneOf<Partial<RouteHints>>(
    { localOnly: true },
    { preferRemote: true },
    { stickTo: 'b' },
    { cheapest: true },
    { consistency: 'eventual' },
    { strategy: 'least-connections' },
  )
  const hints = { ...NO_HINTS, ...(random() < 0.4 && hint) }
  const queues = [local, ...peers].map(
    ({ peerId }) => [peerId, { count: oneOf(0, 1, 3, 12), recentMs: oneOf(1, 30, 30) }] as const,
  )
  return {
    local,
    peers,
    hints,
    queues,
    random,
    cores: oneOf(2, 32),
    waiting: oneOf(0, 0, 5),
    isSession: random() < 0.5,
    isCheap: random() < 0.3,
    isHot: random() < 0.1 && !hints.localOnly,
  }
}

export function lineOf(decision: Decision): string {
  if (decision.kind !== 'forward') return decision.kind === 'refuse' ? decision.code : decision.kind
  const { chain, ifNobody, isRelief } = decision
  return [...chain, ifNobody, isRelief && 'relief'].filter(Boolean).join(' ')
}
