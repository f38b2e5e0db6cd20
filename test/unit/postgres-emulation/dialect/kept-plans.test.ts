import { expect, it } from 'vitest'
import { createCache } from '../../../../src/base/core/cache.ts'
import type { StatementPlan } from '../../../../src/postgres-emulation/catalog/types.ts'
import {
  KeptPlans,
  type KeptPlansDeps,
  type PlanRequest,
} from '../../../../src/postgres-emulation/dialect/plans/kept-plans.ts'

/** Asks twice for the plan of a statement, and returns how often it was planned. */
async function plannings(sql: string): Promise<number> {
  let count = 0
  const plan = { kind: 'mesh', sql, draws: { list: [] }, typed: { rebind: () => [] } }
  const plans = new KeptPlans({
    shared: createCache(8),
    types: { version: 1 },
    database: 'shop',
    session: { user: 'me' },
    catalog: {} as KeptPlansDeps['catalog'],
    planAnew: () => {
      count++
      return Promise.resolve(plan as unknown as StatementPlan)
    },
  })
  const request = { values: [], typeIds: [] } as unknown as PlanRequest
  await plans.plan(sql, request)
  await plans.plan(sql, request)
  return count
}

it.each([
  ['/* two\nlines */ -- one\nSELECT 1', 1],
  ['/* a /* nested */ select */ EXPLAIN SELECT 1', 2],
  [`${'/* a */ '.repeat(100)}(SELECT 1)`, 2],
])('finds the first word of statement %# behind its comments', async (sql, count) => {
  expect(await plannings(sql)).toBe(count)
})
