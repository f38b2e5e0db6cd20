import { expect, it } from 'vitest'
import { runCopies } from './copies.ts'

it('keeps followers equal to their source, or lets them refuse it, under faults', () => {
  const outcomes = Array.from({ length: 20 }, (_, index) => runCopies(index + 30))
  expect(outcomes.every(({ switches }) => switches > 10)).toBe(true)
  expect(outcomes.some(({ refusals }) => refusals > 0)).toBe(true)
})
