import { describe, expect, it } from 'vitest'
import { databaseTexts, statusName } from '../../../../src/cli/output/state-text.ts'
import { LoadJudge } from '../../../../src/mesh/load/core/load-judge.ts'
import type { MemberState } from '../../../../src/mesh/membership/core/types.ts'
import type { MemberView } from '../../../../src/mesh/membership/views.ts'
import { conditionName } from '../../../../src/monitoring/dashboard/page/state/condition.ts'

describe('the word for a status', () => {
  it.each([
    ['alive', 'healthy', false, 'Healthy'],
    ['alive', 'degraded', false, 'Degraded'],
    ['alive', 'degraded', true, 'Overloaded'],
    ['alive', 'unhealthy', true, 'Unhealthy'],
    ['suspect', 'degraded', true, 'Suspect'],
    ['joining', 'degraded', false, 'Joining'],
  ] as const)(
    "is the dashboard's for %s, %s, overloaded: %s",
    (state, status, overloaded, word) => {
      const node = { state, status, overloaded }
      expect([statusName(node), conditionName(node)]).toEqual([word, word])
    },
  )

  it.each([
    [95, 'memory 95% exceeds threshold 90%'],
    [90.4, 'memory 90% has reached threshold 90%'],
    [89.6, 'memory is down to 89% after a peak, and must stay at or below 85% for 10 s'],
    [4, 'memory is down to 4% after a peak, and must stay at or below 85% for 10 s'],
  ])(
    'and its reason fit a memory of %d percent during a drill of the CPU',
    (memoryPercent, reason) => {
      const judge = new LoadJudge({
        cpuPercent: 80,
        memoryPercent: 90,
        leaveMarginPercent: 5,
        dwellMs: 10_000,
      })
      const load = { cpuPercent: 5, memoryPercent }
      judge.handleMeasured(0, { ...load, memoryPercent: 99 })
      judge.handleMeasured(1_000, load)
      const statusReason = judge.reason(load, { cpuPercent: 5, memoryPercent: null })
      expect(statusReason).toBe(reason)
      expect(statusName({ state: 'alive', status: 'degraded', statusReason })).toBe('Overloaded')
    },
  )
})

describe('the databases of a member', () => {
  function primary(state: MemberState, timeline: number, more: object = {}): MemberView {
    const server = { report: { state: 'primary', system: '7', timeline }, inUse: null, ...more }
    const databases = [{ name: 'shop', role: 'primary', engine: 'postgres', server }]
    return { state, record: { databases } } as unknown as MemberView
  }

  it.each([
    ['a failover', primary('failed', 1), primary('alive', 2)],
    ['a failover that it has not heard of', primary('alive', 1), primary('alive', 2)],
    ['the loss of its successor', primary('left', 1), primary('failed', 2)],
    ['a replacement without a promotion', primary('left', 1), primary('alive', 1)],
    ["an operator's choice", primary('failed', 2), primary('alive', 1, { inUse: { term: 1 } })],
  ])('show a former primary after %s', (_case, ...members) => {
    expect(members.flatMap((member) => databaseTexts(member, members))).toEqual([
      'shop (former primary)',
      'shop (primary)',
    ])
  })

  it.each([
    ['rivals', primary('alive', 1), primary('alive', 1)],
    ['a cluster', primary('failed', 1, { cluster: {} }), primary('alive', 1, { cluster: {} })],
  ])('show both primaries of %s', (_case, ...members) => {
    expect(members.flatMap((member) => databaseTexts(member, members))).toEqual([
      'shop (primary)',
      'shop (primary)',
    ])
  })
})
