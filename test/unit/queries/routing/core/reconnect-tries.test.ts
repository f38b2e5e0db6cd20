import { describe, expect, it } from 'vitest'
import { ReconnectTries } from '../../../../../src/queries/routing/core/reconnect-tries.ts'
import { RetryBudget } from '../../../../../src/queries/routing/core/retry-budget.ts'

/** Pauses of a query that fails at once each time. */
function pausesOf(tries: ReconnectTries, startMs: number, breaks = 0): number[] {
  const pauses: number[] = []
  for (let nowMs = startMs; ; nowMs += pauses.at(-1) ?? 0) {
    const pauseMs = tries.handleFailure(nowMs, breaks)
    if (pauseMs === null) return pauses
    pauses.push(pauseMs)
  }
}

describe('the tries after a broken connection', () => {
  it('come at growing pauses, for 3 s at most', () => {
    const tries = new ReconnectTries(1_000, 121_000, new RetryBudget())
    expect(pausesOf(tries, 1_000)).toEqual([50, 100, 200, 400, 800])
  })

  it('take at most a quarter of the time that is left', () => {
    const tries = new ReconnectTries(1_000, 2_600, new RetryBudget())
    expect(pausesOf(tries, 1_000)).toEqual([50, 100, 200])
  })

  it('end when the query has broken two connections', () => {
    const tries = new ReconnectTries(0, 60_000, new RetryBudget())
    expect(pausesOf(tries, 0, 1)).toEqual([50])
  })

  it('share the retry budget with all other queries', () => {
    const budget = new RetryBudget({ perSecond: 3, requestRatio: 0 })
    const tried = Array.from({ length: 1_000 }, () =>
      new ReconnectTries(0, 60_000, budget).handleFailure(0, 0),
    )
    expect(tried.filter((pauseMs) => pauseMs !== null)).toHaveLength(3)
  })
})
