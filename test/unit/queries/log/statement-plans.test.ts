import { describe, expect, it } from 'vitest'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import { AdmissionDriver } from '../../../../src/queries/admission/admission-driver.ts'
import { PLAN_CHARS_MAX, StatementPlans } from '../../../../src/queries/log/statement-plans.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import { createRowsResult } from '../../../../src/query-protocol/results/rows-result.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { request } from '../../../support/query-plane.ts'
import { queryRecord } from '../../monitoring/mesh-tables/query-record.ts'

function plansOf(changes: Partial<QueryEngine> = {}, mode: 'full' | 'redacted' = 'full') {
  const clock = new VirtualClock()
  const ran: string[] = []
  const engine = fakeEngine({
    database: 'users',
    kind: 'postgres',
    execute: ({ sql }) => {
      ran.push(sql)
      return Promise.resolve(
        createRowsResult([{ name: 'QUERY PLAN', type: 'text' }], [['Sort'], ['  ->  Scan']]),
      )
    },
    ...changes,
  })
  const plans = new StatementPlans({
    self: { peerId: 'peer-near' },
    engines: new Map([['users', engine]]),
    admission: new AdmissionDriver(new Admission(), clock),
    clock,
    mode,
  })
  const ask = (sql: string, record = {}, clientSql?: string) =>
    plans.planOf(queryRecord(record), request({ database: 'users', sql, clientSql }))
  return { ask, ran, clock }
}

describe('StatementPlans', () => {
  it('explains a statement without running it, once in ten minutes', async () => {
    const { ask, ran, clock } = plansOf()
    const plan = { plan: 'Sort\n  ->  Scan', planProblem: null }
    expect(await Promise.all([ask('SELECT 1'), ask('SELECT 1')])).toEqual([plan, plan])
    expect(ran).toEqual(['EXPLAIN SELECT 1'])
    clock.advance(600_000)
    await ask('SELECT 1')
    expect(ran).toHaveLength(2)
  })

  it("takes no plan if only the client's text reveals a secret", async () => {
    const { ask, ran } = plansOf()
    const plan = await ask("SELECT f('hunter2')", {}, "SELECT password = 'hunter2'")
    expect([plan.plan, ran]).toEqual([null, []])
  })

  it.each([
    'ANALYZE DELETE FROM users',
    '/* SELECT */ ANALYZE DELETE FROM users',
    '-- SELECT\nANALYZE DELETE FROM users',
    'EXPLAIN ANALYZE DELETE FROM users',
    '(ANALYZE) DELETE FROM users',
    'CREATE INDEX i ON users (id)',
  ])('asks for no plan of %s', async (sql) => {
    const { ask, ran } = plansOf()
    expect(await ask(sql)).toMatchObject({
      plan: null,
      planProblem: 'EXPLAIN takes only queries and changes of rows.',
    })
    expect(ran).toEqual([])
  })

  it('says why there is no plan', async () => {
    const { ask } = plansOf()
    const problem = async (plan: ReturnType<typeof ask>): Promise<string | null> =>
      (await plan).planProblem
    expect(await problem(ask('SELECT 1', { executedBy: { peerId: 'b', name: 'far' } }))).toBe(
      'far ran the query: look into its own slow_queries.',
    )
    const refused = { executedBy: null, decision: 'refused' }
    expect(await problem(ask('SELECT 1', refused))).toBe('No node ran the query.')
    expect(await problem(ask('SELECT 1', { executedBy: null, decision: 'local' }))).toBe(null)
    expect(await problem(plansOf({}, 'redacted').ask('SELECT 1'))).toBe(
      'A plan shows values, and queryLog is redacted.',
    )
    expect(await problem(plansOf({ kind: 'mine' }).ask('SELECT 1'))).toBe(
      'The engine mine has no EXPLAIN known to this node.',
    )
    const failing = plansOf({ classify: () => Promise.reject(new Error('syntax error at x')) })
    expect(await problem(failing.ask('SELECT x; DROP TABLE users'))).toBe(
      'EXPLAIN failed: syntax error at x',
    )
    expect(failing.ran).toEqual([])
  })

  it('gives up after ten seconds, and keeps no endless plan', async () => {
    const hanging = plansOf({
      execute: ({ signal }) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => reject(new Error('interrupted')))
        }),
    })
    const plan = hanging.ask('SELECT 1')
    await settle()
    hanging.clock.advance(10_000)
    expect(await plan).toEqual({ plan: null, planProblem: 'EXPLAIN failed: interrupted' })

    const long = plansOf({
      execute: () =>
        Promise.resolve(createRowsResult([{ name: 'p', type: 'text' }], [['x'.repeat(1e6)]])),
    })
    expect((await long.ask('SELECT 1')).plan).toHaveLength(PLAN_CHARS_MAX + 1)
  })
})
