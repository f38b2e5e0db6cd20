import { expect, it } from 'vitest'
import { NO_POLICY } from '../../../../../src/databases/replication/takeover/core/record.ts'
import { force } from '../../../../../src/databases/replication/takeover/force.ts'
import { failure, fake, NEVER } from '../../../../support/drivers.ts'
import { B, C, HELD, recordOf } from './core/fixtures.ts'
import { FakeMesh } from './fake-mesh.ts'

function setUp(record = recordOf(), copy = {}) {
  const mesh = new FakeMesh(B)
  mesh.put(record)
  mesh.statusOf = () => 'dead'
  const replica = { database: 'shop', source: null, closing: NEVER, unready: null }
  const successor = {
    identity: '1',
    follower: { served: HELD, stalenessMs: 2_000, ...copy },
    isForced: false,
    force: (isWanted: boolean) => void (successor.isForced = isWanted),
  }
  const steps = force(fake(successor), fake({ replica, mesh }), NEVER)
  return { clock: mesh.clock, replica, successor, steps }
}

it.each([
  ['a record without settings', recordOf({ policy: NO_POLICY }), {}, /has no record/],
  ['a copy that is not whole', recordOf(), { served: null }, /cannot take the writes/],
  ['a copy that may not write', recordOf(), { mayTakeOver: false }, /peers.writes at one/],
])('refuses %s', async (_, record, copy, reason) => {
  await expect(setUp(record, copy).steps.next()).rejects.toThrow(reason)
})

it.each([
  ['is listed', { follower: B }, {}, /no acknowledged write is lost/],
  ['is listed with an older epoch', { follower: B, epoch: 3 }, {}, /may be lost/],
  ['is not the listed one', { follower: C }, {}, /three has them all/],
  ['lags', {}, {}, /in the last 2.* if it returns\.$/],
  ['has never heard of the primary', {}, { stalenessMs: null }, /any number of writes/],
])('names the risk for a copy that %s', async (_, fields, copy, risk) => {
  expect((await setUp(recordOf(fields), copy).steps.next()).value).toMatch(risk)
})

it.each([
  ['the primary clears the challenge', { isForced: false }, {}, failure(100, /one .* is alive/)],
  [
    'another takes over',
    { isForced: false, record: recordOf({ writer: C }) },
    {},
    failure(100, /three .* is alive/),
  ],
  [
    'the promotion hangs',
    { isForced: false, record: recordOf({ writer: B }) },
    {},
    failure(60_000, /not finished/),
  ],
  ['the copy closes', {}, { closing: AbortSignal.abort() }, failure(100, /not finished/)],
  ['the copy is the primary', {}, { source: {} }, { ms: 100, value: { done: true } }],
])('ends when %s', async (_, ofSuccessor, ofReplica, end) => {
  const { clock, replica, successor, steps } = setUp()
  await steps.next()
  clock.setTimer(50, () => {
    Object.assign(successor, ofSuccessor)
    Object.assign(replica, ofReplica)
  })
  expect([await clock.timed(steps.next()), successor.isForced]).toEqual([end, false])
})
