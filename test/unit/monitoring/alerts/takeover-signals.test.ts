import { expect, it } from 'vitest'
import type { ReplicationView, TakeoverView } from '../../../../src/databases/views.ts'
import { takeoverSignals } from '../../../../src/monitoring/alerts/takeover-signals.ts'

it.each<[Partial<TakeoverView>, Partial<ReplicationView>, string[]]>([
  [{}, {}, []],
  [{ obstacle: 'b is down' }, {}, ['noSuccessor: b is down']],
  [{ obstacle: 'b is down' }, { part: 'follower' }, []],
  [{ failover: 'manual', obstacle: 'failover is manual' }, {}, []],
  [{ refusal: 'no voters', obstacle: 'it is refused' }, {}, ['takeoverRefused: no voters']],
  [{}, { part: 'follower', unmerged: ['x', 'y'] }, ['unmerged: x, y']],
])('a takeover with %j at a copy with %j gives %j', (takeover, given, expected) => {
  const replication: ReplicationView = {
    ...{ part: 'source', activity: 'serving', identity: '1', epoch: 1, sequence: 1, lagMs: null },
    ...{ progress: null, sentBytes: 0, receivedBytes: 0, diskBytes: 0, problem: null },
    takeover: {
      ...{ failover: 'auto', sync: 1, withoutFollower: 'continue', synchronousFollower: 'b' },
      ...{ refusal: null, obstacle: null, ...takeover },
    },
    ...given,
  }
  const copy = { name: 'sales', role: 'primary', engine: 'duckdb', ready: true, lagMs: null }
  const databases = [{ problem: null, ...copy, replication }]
  const signals = takeoverSignals('a', { databases, coordination: null, etcd: null })
  expect(signals.map(({ rule, detail }) => `${rule}: ${detail}`)).toEqual(expected)
})
