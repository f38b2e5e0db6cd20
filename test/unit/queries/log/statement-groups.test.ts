import { expect, it } from 'vitest'
import { statementGroups } from '../../../../src/queries/log/statement-groups.ts'
import { queryRecord } from '../../servers/http/fake-node.ts'

it('counts queries by shape, and puts the most time first', () => {
  const local = { decision: 'local', outcome: 'ok', sentBy: null } as const
  const [first, ...others] = statementGroups([
    queryRecord(1, { ...local, sql: 'SELECT a FROM t', durationMs: 6 }),
    queryRecord(2, { ...local, sql: 'SELECT 1', durationMs: 1, decision: 'forward' }),
    queryRecord(3, { ...local, sql: 'SELECT 2', durationMs: 4, outcome: 'error' }),
    queryRecord(4, { ...local, sql: 'select 3', durationMs: 2, decision: 'forward', sentBy: 'b' }),
  ])
  expect(first).toEqual({
    shape: 'SELECT ?',
    lastSql: 'select 3',
    count: 3,
    fromPeers: 1,
    forwarded: 1,
    failed: 1,
    totalMs: 7,
    longestMs: 4,
  })
  expect(others).toMatchObject([{ shape: 'SELECT a FROM t', count: 1 }])
})
