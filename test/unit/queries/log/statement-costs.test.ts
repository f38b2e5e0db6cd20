import { expect, it } from 'vitest'
import {
  type CountedStatement,
  StatementCosts,
  type StatementCostsDeps,
  SUMS_MAX,
} from '../../../../src/queries/log/statement-costs.ts'
import type { ClientRights } from '../../../../src/query-protocol/core/client-rights.ts'

function costsOf(
  statements: ReadonlyArray<Partial<CountedStatement>>,
  mode: StatementCostsDeps['mode'] = 'full',
): StatementCosts {
  const costs = new StatementCosts({
    mode,
    copyAt: (_database, peerId) => ({ engineKind: 'postgres', isPrimary: peerId === 'db1' }),
  })
  const usual = { database: 'shop', peerId: 'db1', sql: 'SELECT 1', durationMs: 1, caller: null }
  for (const statement of statements) costs.count({ ...usual, ...statement }, 'pinned')
  return costs
}

it('sums a shape over its servers', () => {
  expect(
    costsOf([{}, { sql: 'SELECT $1', peerId: 'db2', durationMs: 4 }]).list(null),
  ).toMatchObject([
    {
      shape: 'SELECT ?',
      calls: 2,
      totalMs: 5,
      primaryMs: 1,
      replicaRatio: 0.5,
      stay: { code: 'pinned' },
    },
  ])
})

it.each([
  "SET app.tenant = 'hidden'",
  'BEGIN; SET LOCAL app.tenant TO hidden',
  'ALTER ROLE ada SET app.tenant="hidden"',
  "ALTER ROLE ada PASSWORD 'hidden'",
  'ALTER ROLE ada PASSWORD hidden',
  "SELECT set_config('a.b', 'hidden', true) -- hidden",
  'DO $x$ hidden $x$',
  "SELECT 'it\\'s hidden'",
  "SELECT E'hidden', U&'hidden', 'now hidden'",
  "CREATE TABLE t (a text DEFAULT 'hidden')",
  `SELECT '${'hidden '.repeat(10_000)}'`,
])('shows no literal of statement %#', (sql) => {
  expect(costsOf([{ sql }]).list(null)[0]?.shape).not.toContain('hidden')
})

it('shows a client only its own calls, unless it monitors', () => {
  const ada = { client: 'ada', credential: 'user' } as ClientRights
  const costs = costsOf([{ caller: ada }, { caller: { ...ada, credential: 'token' } }, {}])
  expect(costs.list(ada)).toMatchObject([{ calls: 1 }])
  expect(costs.costliest({ ...ada, client: 'bob' }, 'shop')).toEqual({})
  expect(costs.list({ ...ada, monitors: true })).toMatchObject([{ calls: 3 }])
})

it.each(['off', 'redacted'] as const)('keeps nothing with queryLog: %s', (mode) => {
  expect(costsOf([{}], mode).list(null)).toEqual([])
})

it('keeps the costly shapes within its bound', () => {
  const many = Array.from({ length: SUMS_MAX }, (_, at) => ({ sql: `SAVEPOINT s${at}` }))
  const rows = costsOf([{ durationMs: 9 }, ...many, {}]).list(null)
  expect(rows.length).toBeLessThanOrEqual(SUMS_MAX)
  expect(rows[0]).toMatchObject({ shape: 'SELECT ?', calls: 2 })
})
