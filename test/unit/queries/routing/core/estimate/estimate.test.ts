import { expect, it } from 'vitest'
import type { Situation } from '../../../../../../src/queries/routing/core/choice.ts'
import { estimate } from '../../../../../../src/queries/routing/core/estimate/estimate.ts'
import { parseRoutingOptions } from '../../../../../../src/queries/routing/core/options.ts'
import { peerView } from '../../../../../support/contracts/strategy.ts'
import { GATEWAY } from '../../../../../support/routing.ts'

it.each([
  { questionMs: 0.2, count: 0, waitingForPosition: 0, queueMs: 0 },
  { questionMs: 0.2, count: 0, waitingForPosition: 8, queueMs: 16 },
  { questionMs: 70, count: 0, waitingForPosition: 8, queueMs: 0 },
  { questionMs: 70, count: 2, waitingForPosition: 8, queueMs: 5 },
])('counts the reads that wait for the position in the queue of the primary: %o', (at) => {
  const { questionMs, count, waitingForPosition } = at
  const primary = peerView({ peerId: 'primary', role: 'primary', latencyMs: questionMs })
  const situation = { request: {}, local: GATEWAY, options: parseRoutingOptions() }
  const { queueMs } = estimate(primary, situation as unknown as Situation, {
    ...{ usualMs: 2, forwardMs: 0.3, questionMs, waitingForPosition, fullCores: null },
    distanceMsTo: () => questionMs,
    paceAt: () => ({ alone: 1, perStatement: 0.25 }),
    statementsAt: () => ({ count, connecting: 0, recentMs: 0, connectMs: 0 }),
    lagWaitMsAt: () => 0,
  })
  expect(queueMs).toBe(at.queueMs)
})
