import { expect, it } from 'vitest'
import { ramp } from '../../../scripts/bench/overload/measures.ts'

it('counts no rate above a step that missed the bound, and gives each step its requests', async () => {
  const counts: number[] = []
  const offer = (perSecond: number, seconds: number) => {
    const length = Math.round(perSecond * seconds)
    counts.push(length)
    const slow = Math.round(perSecond) === 53 ? 6 : 5
    const answer = { dueMs: 0, outcome: 'ok', isCheck: false } as const
    return Promise.resolve(
      Array.from({ length }, (_, at) => ({ ...answer, endedMs: at < slow ? 900 : 10 })),
    )
  }
  const plan = { capacity: 100, stepRequests: 500, stepSeconds: 5, from: 0, hosts: [] }
  const { perSecond } = await ramp({ offer }, { ...plan, onStep: () => undefined })
  expect(Math.round(perSecond)).toBe(46)
  expect(counts.slice(1)).toEqual([500, 500, 500])
})
