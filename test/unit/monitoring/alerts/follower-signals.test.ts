import { expect, it } from 'vitest'
import type { ReplicationView } from '../../../../src/databases/views.ts'
import { followerSignals } from '../../../../src/monitoring/alerts/follower-signals.ts'

const problem = { reason: 'a is down', nextStep: 'Start it.' }

function signalsOf(given: Partial<ReplicationView>): string[] {
  const replication: ReplicationView = {
    ...{ part: 'follower', activity: 'following', identity: '1', epoch: 1, sequence: 1 },
    ...{ lagMs: 90_000, progress: null, sentBytes: 0, receivedBytes: 0, diskBytes: 0 },
    problem: null,
    ...given,
  }
  const copy = { name: 'sales', role: 'replica', engine: 'duckdb', ready: true, lagMs: null }
  return followerSignals('b', { databases: [{ problem: null, ...copy, replication }] }).map(
    ({ rule, value, detail = '', remedy = '' }) => `${rule} ${value} ${detail} ${remedy}`.trim(),
  )
}

it.each<[Partial<ReplicationView>, string[]]>([
  [{}, ['followerStuck 0', 'followerLag 90000']],
  [{ activity: 'fetching' }, ['followerStuck 0']],
  [{ activity: 'stuck', problem }, ['followerStuck 1 a is down Start it.']],
  [{ activity: 'refusing', problem }, ['followerStuck 1 a is down Start it.']],
  [{ part: 'source', activity: 'serving' }, []],
])('a copy with %j gives %j', (given, expected) => {
  expect(signalsOf(given)).toEqual(expected)
})
