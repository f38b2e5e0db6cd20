import { expect, it } from 'vitest'
import { NO_POLICY } from '../../../../../src/databases/replication/takeover/core/record.ts'
import {
  policyOf,
  settingsOf,
  takeoverFieldsOf,
  takeoverProblem,
} from '../../../../../src/databases/replication/takeover/options.ts'
import { like } from '../../../../support/drivers.ts'

it.each([
  { failover: 'auto', sync: 0, withoutFollower: 'continue' },
  { failover: 'manual', sync: 1, withoutFollower: 'block' },
])('reads back the settings and the fields that it writes for %j', (settings) => {
  const policy = policyOf(settings) ?? NO_POLICY
  expect([settingsOf(policy), policyOf(takeoverFieldsOf(policy))]).toEqual([settings, policy])
})

it('implies sync=1 with failover=auto, and does not write that down', () => {
  const policy = policyOf({ failover: 'auto' }) ?? NO_POLICY
  expect([settingsOf(policy).sync, takeoverFieldsOf(policy)['sync']]).toEqual([1, null])
})

it.each([
  [{ failover: 'auto', withoutFollower: 'block', role: 'primary' }, false, null],
  [{ role: 'replica' }, true, null],
  [{ failover: 'auto', sync: 1 }, true, like(/^remove failover, sync: PostgreSQL/)],
  [{ sync: 1, follow: true }, false, like(/^remove sync: followers take/)],
  [{ sync: 1, role: 'replica' }, false, like(/only role=primary/)],
  [{ failover: 'auto', role: 'primary' }, false, null],
  [{ withoutFollower: 'block', role: 'primary' }, false, like(/needs sync=1/)],
  [{ withoutFollower: 'block', sync: 1, role: 'primary' }, false, null],
])('checks %j, for a server: %s', (values, isServer, problem) => {
  expect(takeoverProblem(values, isServer)).toEqual(problem)
})
