/** The giver of a handover, among fakes. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { describe, expect, it } from 'vitest'
import { firstRun } from '../../../src/databases/replication/core/lineage.ts'
import type { StateVersion } from '../../../src/databases/replication/core/state.ts'
import { Giving } from '../../../src/databases/replication/handover/giving.ts'
import {
  type SavedRole,
  writeSavedRole,
} from '../../../src/databases/replication/handover/saved-role.ts'
import { done, DriverClock, failure, fake, hangs, like } from '../../support/drivers.ts'
import { createRecordingLog } from '../../support/log.ts'
import { A, B, C, HELD } from '../../unit/databases/replication/takeover/core/fixtures.ts'
import { systemError } from './disk.ts'

const fails = (): Promise<never> => Promise.reject(systemError('EIO', 'the disk'))

function setUp() {
  const [disk, clock, log] = [new LoneDisk(), new DriverClock(), createRecordingLog()]
  const { state } = fakeStore()
  const calls: string[] = []
  const call = (name: string) => () => Promise.resolve(calls.push(name) > 0)
  const follower = {
    seed: call('seed'),
    seedSpare: call('spare'),
    remove: call('remove'),
    close: call('close'),
  }
  const source = {
    path: disk.put('shop.duckdb'),
    history: { ...firstRun('1', 'run', null), epoch: 2, reserved: 100 },
    fault: null as Error | null,
    state: null,
    check: done,
    latest: () => Promise.resolve(state),
    handleChange: call('change'),
  }
  const gate = { closedFor: null, locks: 0, running: 0, unconfirmed: 0 }
  const replica = {
    source,
    gate,
    role: 'primary',
    note: null,
    savedRole: null as SavedRole | null,
    engine: { checkpointIfOpen: call('checkpoint') },
    untilSettled: done,
    openFollower: () => Promise.resolve(follower),
    exclusively: (_: null, work: () => Promise<void>) => work(),
    saveRole: (role: SavedRole): Promise<unknown> => Promise.resolve((replica.savedRole = role)),
    becomeFollower: call('follow'),
  }
  const closing = new AbortController()
  const giving = new Giving({
    replica: fake(replica),
    database: 'shop',
    folder: disk.path,
    self: A,
    signal: closing.signal,
    clock,
    log,
  })
  const prepare = async (held?: StateVersion) => {
    await giving.prepare(held)
    return await giving.prepare(held)
  }
  /** Returns the id of the pause. */
  const pause = async (held?: StateVersion) => {
    await prepare(held)
    return ((await giving.pause(B, held)) as { id: string }).id
  }
  return {
    disk,
    clock,
    log,
    calls,
    follower,
    source,
    gate,
    replica,
    closing,
    giving,
    prepare,
    pause,
  }
}

describe('the preparation', () => {
  it('allows no pause before its end', async () => {
    const { clock, follower, giving } = setUp()
    follower.seed = hangs
    expect(await clock.timed(giving.prepare())).toEqual({ ms: 2_000, value: { type: 'working' } })
    await expect(giving.pause(B)).rejects.toThrow('is busy')
  })

  it('is deleted ten minutes after the last question', async () => {
    const { clock, calls, prepare } = setUp()
    await prepare()
    await clock.pass(1_000)
    await prepare()
    await clock.pass(599_999)
    expect(calls).toEqual(['seed', 'spare', 'seed'])
    await clock.pass(1)
    expect(calls.at(-1)).toBe('remove')
  })

  it('reports errors of the disk', async () => {
    const { log, follower, giving, prepare } = setUp()
    follower.seed = fails
    await expect(prepare()).rejects.toThrow('EIO')
    follower.remove = fails
    await giving.close()
    expect(log.lines).toEqual([like(/Spare files of shop are left: EIO/)])
  })

  it('passes on why a sound source has no state', async () => {
    const { source, prepare } = setUp()
    await prepare()
    source.latest = fails
    await expect(prepare(HELD)).rejects.toThrow('EIO')
  })

  it.each([{ source: null }, { role: 'replica' }])('is refused at once with %j', async (fields) => {
    const { clock, replica, prepare } = setUp()
    Object.assign(replica, fields, { untilSettled: hangs })
    expect(await clock.timed(prepare())).toEqual(failure(0, /does not take the writes/))
  })
})

describe('the pause', () => {
  it.each([
    ['locks', 'locks'],
    ['running', 'writes'],
    ['unconfirmed', 'writes'],
  ] as const)('waits 5 s for %s', async (count, closedFor) => {
    const { clock, gate, pause } = setUp()
    const seen: unknown[] = []
    gate[count] = 1
    clock.setTimer(10, () => seen.push(gate.closedFor))
    expect(await clock.timed(pause())).toEqual(failure(5_000, new RegExp(closedFor)))
    expect([...seen, gate.closedFor]).toEqual([closedFor, null])
  })

  it.each([0, 1])('leaves the gate open after a cancel, with %i locks left', async (locks) => {
    const { clock, gate, giving, pause } = setUp()
    gate.locks = 1
    clock.setTimer(8, () => {
      gate.locks = locks
      giving.cancel('b')
    })
    expect([await clock.timed(pause()), gate.closedFor]).toEqual([failure(10, /shop/), null])
  })

  it('fails after three tries if the file keeps changing', async () => {
    const { follower, gate, giving, prepare } = setUp()
    await prepare()
    let tries = 0
    follower.seed = () => Promise.resolve(++tries > 3)
    await expect(giving.pause(B)).rejects.toThrow('did not get the last state')
    expect([tries, gate.closedFor]).toEqual([3, null])
  })

  it('ends by itself after 15 s', async () => {
    const { clock, gate, giving, pause } = setUp()
    const id = await pause()
    await clock.pass(15_000)
    expect([gate.closedFor, await giving.commit(B, id)]).toEqual([null, { type: 'refused' }])
  })

  it('leaves no timer when the node stops', async () => {
    const { clock, giving, pause } = setUp()
    await pause()
    await giving.close()
    expect(clock.pending).toBe(0)
  })
})

describe('the grant', () => {
  it('follows a checkpoint, goes to the taker alone, and is undone by a takeover', async () => {
    const { clock, log, calls, gate, replica, giving, pause } = setUp()
    const id = await pause({ ...HELD })
    expect(await giving.commit(B, id)).toMatchObject({
      history: { epoch: 3, ended: [{ sequence: 1_100 }] },
    })
    expect([calls.slice(3), gate.closedFor, clock.pending, log.lines]).toEqual([
      ['checkpoint', 'change', 'seed', 'follow'],
      null,
      0,
      [like(/over to two\.$/)],
    ])
    expect(await giving.commit(C, id)).toEqual({ type: 'refused' })
    replica.savedRole = null
    expect(await giving.commit(B, id)).toEqual({ type: 'refused' })
  })

  it("of a faulty file ends the history at a forced taker's state", async () => {
    const { calls, source, replica, giving, prepare, pause } = setUp()
    Object.assign(source, { fault: new Error('the file is gone'), latest: fails })
    await expect(prepare({ ...HELD, identity: '2' })).rejects.toThrow('writes that no follower has')
    await giving.commit(B, await pause(HELD))
    expect(replica.savedRole).toMatchObject({
      grant: { look: 'faulty', history: { ended: [{ sequence: 50 }] } },
    })
    expect(calls).toEqual(['remove', 'change', 'follow'])
  })

  it.each([
    ['is certainly not on disk', { saveRole: fails }, /stay here: EIO/],
    ['comes after a takeover', { role: 'replica' }, /stay here: one does not take/],
  ])('is refused if it %s', async (_, fields, line) => {
    const { log, gate, replica, giving, pause } = setUp()
    const id = await pause()
    Object.assign(replica, fields)
    expect([await giving.commit(B, id), gate.closedFor, log.lines]).toEqual([
      { type: 'refused' },
      null,
      [like(line)],
    ])
  })

  it.each(['written', 'unreadable'])(
    'is saved again, with the writes paused, if it fails and is %s',
    async (kind) => {
      const { disk, clock, gate, replica, giving, pause } = setUp()
      const id = await pause()
      const { saveRole } = replica
      replica.saveRole = (role) => writeSavedRole(disk.path, role).then(fails)
      if (kind === 'unreadable') disk.failure = { code: 'EIO', ratio: 1 }
      if (kind === 'unreadable') replica.source.fault = new Error('the disk fails')
      const granting = giving.commit(B, id)
      await clock.pass(16_000)
      giving.cancel('b')
      expect([await giving.commit(B, id), gate.closedFor]).toEqual([{ type: 'working' }, 'writes'])
      replica.saveRole = saveRole
      expect(await clock.timed(granting)).toMatchObject({ ms: 500, value: { type: 'granted' } })
    },
  )

  it('that may be on disk keeps the slots and the pause when the node stops', async () => {
    const { disk, clock, calls, gate, replica, closing, giving, pause } = setUp()
    const id = await pause()
    replica.saveRole = (role) => writeSavedRole(disk.path, role).then(fails)
    const granting = giving.commit(B, id)
    clock.setTimer(100, () => closing.abort())
    expect(await clock.timed(giving.close())).toEqual({ ms: 100 })
    expect([await granting, calls.at(-1), gate.closedFor]).toEqual([
      { type: 'working' },
      'close',
      'writes',
    ])
  })
})
