import { describe, expect, it } from 'vitest'
import { background } from '../../../../../src/base/background.ts'
import {
  LEASE_MS,
  NO_POLICY,
} from '../../../../../src/databases/replication/takeover/core/record.ts'
import { FirstStart } from '../../../../../src/databases/replication/takeover/first-start.ts'
import { failure, fake, like, NEVER } from '../../../../support/drivers.ts'
import { A, B, recordOf, SYNC } from './core/fixtures.ts'
import { FakeMesh, noQuorum } from './fake-mesh.ts'

function setUp(isAgreed?: boolean, policy = SYNC) {
  const mesh = new FakeMesh(A)
  const { clock, log } = mesh
  const history = { identity: '1', isAgreed }
  const saved: unknown[] = []
  const setAgreed = (value?: boolean) => Promise.resolve(saved.push((history.isAgreed = value)))
  const holds: unknown[] = []
  const first: FirstStart = new FirstStart({
    database: 'shop',
    source: fake({ history, setAgreed }),
    policy: () => policy,
    onChange: () => holds.push(first.hold),
    signal: NEVER,
    clock,
    log,
  })
  const runFor = (ms: number) => {
    background(first.run(fake(mesh)))
    return clock.pass(ms)
  }
  return { mesh, clock, log, first, saved, holds, runFor }
}

it('holds the writes at its start, unless an earlier run has checked the name', () => {
  expect([setUp().first.hold, setUp(false).first.hold]).toEqual([like(/not learned yet/), null])
})

it('holds the writes while the mesh may have a group, and warns once after 5 s', async () => {
  const { mesh, clock, log, first, saved, runFor } = setUp()
  mesh.coordination = () => 'unknown'
  await runFor(4_999)
  expect([saved, log.lines]).toEqual([[], []])
  await clock.pass(1)
  expect(log.lines).toEqual([like(/takes no writes: it has not learned/)])
  await clock.pass(500)
  mesh.coordination = () => 'open'
  await clock.pass(100)
  expect([first.hold, first.unarmed, saved, log.lines.length]).toEqual([null, null, [true], 1])
})

it.each([
  ['none', null, /no coordination group/],
  ['none', 'too few voters', /too few voters/],
  ['open', 'too few voters', /too few voters/],
])('writes without its settings if coordination is %s (%s)', async (found, lack, reason) => {
  const { mesh, log, first, saved, holds, runFor } = setUp()
  mesh.coordination = () => found
  mesh.lackOfVoters = () => lack
  await runFor(5_000)
  expect([holds[0], first.unarmed, saved]).toEqual([null, like(reason), [false]])
  expect(log.lines).toEqual([like(/failover=auto is refused for shop/)])
})

it('needs no third voter without failover=auto', async () => {
  const { mesh, first, runFor } = setUp(undefined, { ...SYNC, isAutomatic: false })
  mesh.lackOfVoters = () => 'too few voters'
  await runFor(0)
  expect(first.unarmed).toBeNull()
})

describe('beside another database of its name', () => {
  async function besideNamesake(isAgreed?: boolean) {
    const made = setUp(isAgreed)
    const { mesh, clock, first, runFor } = made
    mesh.put(recordOf({ writer: B, isChallenged: true }), '2')
    mesh.statusOf = () => 'dead'
    await runFor(0)
    return { ...made, replace: () => clock.timed(first.replaceNamesakes(fake(mesh), NEVER)) }
  }

  it.each([
    [false, 1],
    [undefined, 0],
  ])('forgets an earlier check of the name (%s)', async (isAgreed, writes) => {
    const { first, saved } = await besideNamesake(isAgreed)
    expect([first.hold, saved]).toEqual([
      like(/which two has written last/),
      Array(writes).fill(undefined),
    ])
  })

  it('ends its record, and writes only after its lease', async () => {
    const { mesh, clock, first, holds, replace } = await besideNamesake()
    expect(await replace()).toEqual({ ms: LEASE_MS })
    expect(holds.length).toBeGreaterThan(5)
    expect(mesh.get('2')).toEqual(recordOf({ epoch: 3, policy: NO_POLICY }))
    await clock.pass(500)
    expect(first.hold).toBeNull()
  })

  it('does not end a record that has changed, or without a quorum', async () => {
    const { mesh, replace } = await besideNamesake()
    mesh.put(recordOf({ writer: B }), '2')
    expect(await replace()).toEqual(failure(LEASE_MS, /has changed meanwhile/))
    mesh.reach = noQuorum
    expect(await replace()).toEqual(failure(LEASE_MS, /no quorum/))
  })
})
