import { expect, it } from 'vitest'
import { ReplicatedEngine } from '../../../../../src/databases/replication/replicated-engine.ts'
import {
  type Change,
  PolicyChanges,
} from '../../../../../src/databases/replication/takeover/policy-changes.ts'
import { done, DriverClock, failure, fake, like } from '../../../../support/drivers.ts'
import { A, SYNC } from './core/fixtures.ts'

const BLOCKING = { ...SYNC, blocksAlone: true }
const SETTINGS = { failover: 'auto', sync: 1, withoutFollower: 'block' }

function setUp(fields: object | null = {}) {
  const clock = new DriverClock()
  const calls: string[] = []
  const call = (name: string) => () => Promise.resolve(void calls.push(name))
  const gate = { closedFor: null as string | null, running: 0 }
  const lease = { isReleased: false, command: call('command'), untilAgreed: call('agree') }
  const replica = {
    database: 'shop',
    role: 'primary',
    policy: BLOCKING,
    gate,
    lease,
    renewLease: call('renew'),
    ...fields,
  }
  const engine: unknown = Object.setPrototypeOf({ replica }, ReplicatedEngine.prototype)
  const served = {
    local: fields && { engine },
    remoteCopies: () => [
      { peerId: 'server', offer: { engine: 'postgres' } },
      { peerId: 'follower', offer: { engine: 'duckdb' } },
      { peerId: 'primary', offer: { engine: 'duckdb' } },
    ],
    isPrimaryAt: (peerId: string) => peerId !== 'follower',
  }
  const takeover = { untilVoters: done, check: call('check'), refresh: call('refresh') }
  const allows = (right: string, [peerId]: string[]) => right === 'settings' && peerId === 'admin'
  const changes = new PolicyChanges(
    fake({
      databases: { get: () => served },
      membership: { self: A, nameOf: String, permissions: { allows } },
      messages: { product: { request: () => Promise.resolve('garbage') } },
      takeover,
      clock,
    }),
  )
  const change = (settings: Change['settings']) =>
    clock.timed(changes.change({ database: 'shop', settings }))
  const answer = (peerId: string, settings: unknown) =>
    clock.timed(changes.answer(peerId, { database: 'shop', settings }))
  return { clock, calls, gate, lease, takeover, change, answer }
}

it.each([
  [{}, {}, []],
  [{ failover: 'manual' }, {}, ['check', 'command', 'agree']],
  [{ withoutFollower: 'continue' }, {}, ['check', 'command', 'agree']],
  [{ sync: 0 }, { withoutFollower: 'continue' }, ['check', 'command', 'agree']],
  [{ sync: 0, failover: 'manual' }, { withoutFollower: 'continue' }, ['command', 'agree']],
] as const)('changes %j, and keeps the other settings', async (settings, implied, steps) => {
  const { calls, change } = setUp()
  expect((await change(settings)).value).toEqual({ ...SETTINGS, ...settings, ...implied })
  expect(calls).toEqual(steps)
})

it('starts no lease for settings that stay off', async () => {
  const { calls, change } = setUp({ policy: null, lease: null })
  expect([(await change({ sync: 0 })).value?.sync, calls]).toEqual([0, []])
})

it('renews a released lease when the running writes have ended, within 5 s', async () => {
  const { clock, calls, gate, lease, change } = setUp()
  lease.isReleased = true
  gate.running = 1
  expect(await change({ sync: 1 })).toEqual(
    failure(5_000, /is busy/, { code: 'ERR_HANDOVER', nextStep: like(/Let them end/) }),
  )
  clock.setTimer(20, () => (gate.running = gate.closedFor === 'writes' ? 0 : 1))
  expect(await change({ sync: 1 })).toEqual({ ms: 20, value: SETTINGS })
  expect([calls.slice(-3), gate.closedFor]).toEqual([['renew', 'refresh', 'agree'], null])
})

it('refuses a change beside another, or beside a handover', async () => {
  const { gate, change } = setUp()
  const [, second] = await Promise.all([change({ sync: 1 }), change({ sync: 0 })])
  expect(second).toEqual(failure(0, /is busy/))
  gate.closedFor = 'locks'
  expect(await change({ sync: 0 })).toEqual(failure(0, /is busy/))
})

it('leaves the gate to a handover that began during the wait for voters', async () => {
  const { gate, takeover, change } = setUp({ lease: null })
  takeover.untilVoters = () => Promise.resolve(void (gate.closedFor = 'locks'))
  expect([await change({ sync: 1 }), gate.closedFor]).toEqual([failure(0, /is busy/), 'locks'])
})

it('asks the DuckDB primary, and checks its answer', async () => {
  expect(await setUp(null).change({})).toEqual(
    failure(0, /^primary has sent malformed/, { code: 'ERR_PROTOCOL' }),
  )
})

it('shows the settings to any peer, and lets only an allowed one change them', async () => {
  const { answer } = setUp()
  expect((await answer('guest', {})).value).toEqual(SETTINGS)
  expect((await answer('admin', { sync: 1 })).value).toEqual(SETTINGS)
  expect(await answer('guest', { sync: 1 })).toEqual(
    failure(0, /no orders/, { nextStep: like(/add guest to peers.settings/) }),
  )
})

it.each([
  [{}, { sync: 2 }, { code: 'ERR_PROTOCOL' }],
  [{}, { sync: 0, withoutFollower: 'block' }, { nextStep: 'Add --sync 1.' }],
  [{ engine: { isReadOnly: true } }, {}, { code: 'ERR_OPTION_INVALID' }],
  [{ role: 'replica' }, {}, { code: 'ERR_NOT_PRIMARY', nextStep: like(/db:nodes shop/) }],
  [null, {}, { code: 'ERR_NOT_PRIMARY' }],
])('refuses at the copy %j the settings %j', async (copy, settings, error) => {
  expect((await setUp(copy).answer('admin', settings)).error).toMatchObject(error)
})
