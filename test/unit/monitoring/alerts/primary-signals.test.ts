import { expect, it } from 'vitest'
import type { MemberView } from '../../../../src/mesh/membership/views.ts'
import { primarySignals } from '../../../../src/monitoring/alerts/primary-signals.ts'

function primaryOf(name: string, engine: string, system: string, timeline: number): MemberView {
  const server = { report: { state: 'primary', system, timeline }, inUse: { system, timeline } }
  const databases = [{ name: 'sales', role: 'primary', engine, server }]
  return { name, state: 'alive', record: { databases } } as unknown as MemberView
}

it.each([
  ['a DuckDB primary that was taken over', 'duckdb', 'x', 1, 60_000],
  ['a DuckDB primary of the same epoch', 'duckdb', 'x', 2, 0],
  ['another DuckDB database', 'duckdb', 'y', 1, 0],
  ['a replaced PostgreSQL server', 'postgres', 'x', 1, 0],
])('the alert on %s waits as long as it may step down', (_, engine, system, timeline, graceMs) => {
  const members = [primaryOf('old', engine, system, timeline), primaryOf('new', engine, 'x', 2)]
  const refusedPrimaries = [{ database: 'sales', node: 'old', reason: 'r', nextStep: 'n' }]
  expect(primarySignals(members, { refusedPrimaries })).toMatchObject([{ node: 'old', graceMs }])
})
