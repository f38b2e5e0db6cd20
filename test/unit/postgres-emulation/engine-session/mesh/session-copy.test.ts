import { expect, it } from 'vitest'
import { SessionCopy } from '../../../../../src/postgres-emulation/engine-session/mesh/session-copy.ts'
import type { RouteReport } from '../../../../../src/query-protocol/wire/types.ts'
import type { EventView } from '../../../../../src/monitoring/events/views.ts'
import { VirtualClock } from '../../../../support/clock.ts'

function route(name: string, failed: readonly string[] = []): RouteReport {
  return {
    decision: 'forward',
    executedBy: { peerId: name, name },
    latencyMs: 1,
    reason: '',
    strategy: 'nearest',
    failedAttempts: failed.map((peerId) => ({ peerId, name: peerId, code: '', message: '' })),
    candidates: [],
    decisionUs: 0,
  }
}

it('reports a move only when the node before is gone', () => {
  const events: EventView[] = []
  const peers = new Set(['two', 'three'])
  const copy = new SessionCopy(
    {
      peerId: 'one',
      clock: new VirtualClock(),
      connectedPeers: () => [...peers],
      publish: (event) => events.push(event),
    },
    'sales',
  )
  for (const name of ['one', 'two', 'one', 'three']) copy.handleRoute(route(name))
  expect(events).toEqual([])
  peers.delete('three')
  copy.handleRoute(route('two'))
  copy.handleRoute(route('one', ['two']))
  expect(events.map(({ reason }) => reason)).toEqual([
    "A PostgreSQL client's session on sales continues on two, because three failed.",
    "A PostgreSQL client's session on sales continues on one, because two did not answer its query.",
  ])
})
