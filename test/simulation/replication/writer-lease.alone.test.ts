/** The driver of a primary's lease, among fakes. */
import { LoneDisk } from './lone-disk.ts'
import { describe, expect, it, onTestFinished } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { OtherFileFault, SourceFault } from '../../../src/databases/replication/follow-error.ts'
import { LEASE_MS, NO_POLICY } from '../../../src/databases/replication/takeover/core/record.ts'
import { WriterLease } from '../../../src/databases/replication/takeover/writer-lease.ts'
import { done, failure, fake, hangs, like, NEVER } from '../../support/drivers.ts'
import {
  A,
  ASYNC,
  B,
  C,
  recordOf,
  SYNC,
} from '../../unit/databases/replication/takeover/core/fixtures.ts'
import { FakeMesh, noQuorum } from '../../unit/databases/replication/takeover/fake-mesh.ts'

const BLOCKING = { ...SYNC, blocksAlone: true }
const CONFIRMATION = {
  type: 'held',
  sequence: 1,
  place: { run: 'run', head: '', logBytes: 0 },
} as const
const refuses = () => Promise.reject(new Error('its disk is full'))
const gone = new SourceFault('the file is gone', 'Put it back.')

function setUp(policy = SYNC, history: { isAgreed?: boolean } = { isAgreed: true }) {
  const mesh = new FakeMesh(A)
  const { clock, log } = mesh
  mesh.answer = () => Promise.resolve(CONFIRMATION)
  const calls: string[] = []
  const call =
    (name: string) =>
    (...given: boolean[]) =>
      Promise.resolve(void calls.push([name, ...given].join(' ')))
  const source = {
    path: new LoneDisk().put('shop.duckdb'),
    history: { identity: '1', epoch: 2, run: 'run', ...history },
    state: null,
    fault: null as MeshError | null,
    failure: null,
    failedAtMs: -Infinity,
    position: () => ({ sequence: 1 }),
    check: done,
    checkHeaders: call('checkHeaders'),
    setAgreed: call('setAgreed'),
    acceptFile: () => Promise.resolve((source.fault = null)),
  }
  const engine = { refusal: () => null, open: done, commitSchemaAlone: call('commitSchemaAlone') }
  const holds: unknown[] = []
  const onChange = () => holds.push(lease.hold)
  const lease: WriterLease = new WriterLease({
    database: 'shop',
    source: fake(source),
    engine: () => fake(engine),
    policy,
    onChange,
    clock,
    log,
  })
  onTestFinished(() => void lease.close())
  const start = async (...others: FakeMesh['others']) => {
    mesh.others = others
    lease.start(fake(mesh))
    for (let turns = 0; turns < 5; turns++) await clock.pass(0)
  }
  const depose = () => {
    mesh.put(recordOf({ epoch: 3, writer: B, follower: C }))
    lease.handleNews()
  }
  return { mesh, clock, log, source, calls, holds, lease, start, depose }
}

describe('before its start', () => {
  it('confirms nothing', async () => {
    const { clock, lease } = setUp()
    lease.handleNews()
    const details = { database: 'shop', started: 'no' }
    expect(await clock.timed(lease.admit(250))).toEqual(
      failure(250, /has not confirmed yet/, { details }),
    )
    expect(await clock.timed(lease.confirmRead())).toEqual({ ms: 3_000, value: false })
    expect(await clock.timed(lease.confirmWrite())).toEqual(failure(5_000, /has not confirmed yet/))
    expect(await clock.timed(lease.untilAgreed())).toEqual(
      failure(7_000, /settings of shop/, {
        code: 'ERR_NO_COORDINATION',
        nextStep: like(/may still take effect/),
      }),
    )
    expect([lease.record, lease.hasWritten, await lease.mayPublish('b', NEVER)]).toEqual([
      null,
      false,
      true,
    ])
  })

  it('keeps a command, and admits a waiting write once it has the record', async () => {
    const { mesh, holds, lease, start } = setUp()
    lease.command(ASYNC)
    expect(lease.policy).toEqual(ASYNC)
    await Promise.all([lease.admit(250), lease.untilAgreed(), start()])
    expect([mesh.get()?.policy, lease.record, lease.hasWritten, holds]).toEqual([
      ASYNC,
      mesh.get(),
      true,
      [null],
    ])
  })

  it.each([
    [SYNC, { isAgreed: false }, undefined, true],
    [BLOCKING, { isAgreed: false }, like(/needs a synchronous follower/), true],
    [SYNC, {}, like(/has not learned yet/), false],
  ])('without a record, with %j and %j', async (policy, history, obstacle, mayRead) => {
    const { clock, lease } = setUp(policy, history)
    expect(lease.obstacle?.message).toEqual(obstacle)
    expect(await clock.timed(lease.confirmRead())).toEqual({ ms: 0, value: mayRead })
  })
})

describe('the follower', () => {
  it('is the fittest one, and is replaced when it goes down', async () => {
    const { mesh, clock, log, lease, start } = setUp()
    await start(B, { ...C, capacity: 2 })
    mesh.others = [B]
    lease.refresh()
    await clock.pass(3_000)
    expect(log.lines).toEqual([
      like(/three is the synchronous/),
      like(/three is no longer .* it is down/),
      like(/two is the synchronous/),
    ])
    expect(mesh.openStreams).toBe(1)
  })

  it('is unlisted without a warning when sync is switched off', async () => {
    const { mesh, clock, log, lease, start } = setUp()
    await start(B)
    lease.command(ASYNC)
    await clock.pass(0)
    expect([mesh.get()?.follower, log.lines.length, mesh.openStreams]).toEqual([null, 1, 0])
  })

  it('gets a state before any other peer', async () => {
    const { mesh, lease, start } = setUp()
    await start(B)
    expect(await lease.mayPublish('c', NEVER)).toBe(true)
    mesh.answer = hangs
    const atOnce = AbortSignal.abort()
    expect([await lease.mayPublish('b', atOnce), await lease.mayPublish('c', atOnce)]).toEqual([
      true,
      false,
    ])
  })

  it('is not blamed for 5 s after the source has failed to give a state', async () => {
    const { mesh, clock, log, source, start } = setUp()
    await start(B)
    source.failedAtMs = clock.nowMs()
    mesh.answer = refuses
    await clock.pass(4_900)
    expect(mesh.get()?.follower?.name).toBe('two')
    await clock.pass(2_000)
    expect(log.lines.at(-1)).toMatch(/two is no longer .* its disk is full/)
  })

  it('is not awaited by a transaction that prevents the checkpoint which it needs', async () => {
    const { mesh, clock, source, lease, start } = setUp()
    await start(B)
    Object.assign(source, { awaitsCheckpoint: true, failedAtMs: clock.nowMs() })
    mesh.answer = refuses
    const committed = lease.confirmWrite()
    expect(await clock.timed(lease.confirmWrite(true))).toEqual(failure(0, /neither its follower/))
    Object.assign(source, { awaitsCheckpoint: false })
    mesh.answer = () => Promise.resolve(CONFIRMATION)
    const both = Promise.all([committed, lease.confirmWrite(true)])
    expect(await clock.timed(both)).toMatchObject({ value: [undefined, undefined] })
  })

  it('stays listed if a failed round reveals a fault of the file', async () => {
    const { mesh, clock, source, lease, start } = setUp()
    await start(B)
    source.check = () => Promise.resolve(void (source.fault = gone))
    mesh.answer = refuses
    await clock.pass(2_000)
    expect([mesh.get()?.follower?.name, lease.fault]).toEqual(['two', gone])
  })

  it.each([
    [[], ['checkHeaders', 'checkHeaders']],
    [[B], []],
  ])('%j replaces the check of the file', async (others, checks) => {
    const { calls, lease, start } = setUp()
    await start(...others)
    await Promise.all([lease.confirmWrite(), lease.confirmRead()])
    expect(calls).toEqual(checks)
  })
})

describe('a commit without a follower, with withoutFollower=block', () => {
  it.each([
    ['holds', done, 40_000],
    ['runs out', noQuorum, 9_750],
  ])('is ambiguous after a wait if the lease %s', async (_, reach, ms) => {
    const { mesh, clock, lease, start } = setUp(BLOCKING)
    await start()
    mesh.reach = reach
    expect(await clock.timed(lease.confirmWrite())).toEqual(failure(ms, /neither its follower/))
  })

  it('names the cause before the client of a stopped write gives up', async () => {
    const { clock, lease, start } = setUp(BLOCKING)
    await start()
    const client = new AbortController()
    clock.setTimer(500, () => client.abort())
    expect(await clock.timed(lease.confirmWrite(false, client.signal))).toEqual(
      failure(2_250, /neither its follower/),
    )
  })
})

describe('a fault', () => {
  it('is found without any write, if the source fails to give a state', async () => {
    const { clock, source, lease, start } = setUp()
    await start()
    Object.assign(source, { failure: gone })
    await clock.pass(1_000)
    expect(lease.fault).toBe(gone)
  })

  it('holds the writes until it has passed, and is logged once', async () => {
    const { clock, log, source, holds, lease, start } = setUp()
    await start()
    source.fault = gone
    lease.refresh()
    await clock.pass(1_000)
    expect([lease.obstacle?.nextStep, lease.wrongData]).toEqual(['Put it back.', null])
    source.fault = null
    lease.refresh()
    expect(await clock.timed(lease.admit(2_000))).toEqual({ ms: 0 })
    expect(holds).toEqual([null, gone.message, null])
    expect(log.lines).toEqual([like(/^error the file is gone/), like(/^info .* again/)])
  })

  it.each([
    [SYNC, [B], true],
    [SYNC, [], false],
    [{ ...SYNC, isAutomatic: false }, [B], false],
  ])('follows from one failed write with %j and %j: %s', async (policy, others, isFaulty) => {
    const { source, lease, start } = setUp(policy)
    await start(...others)
    lease.handleError(
      new MeshError('ERR_SQL', `Could not write "${source.path}.wal"`, { details: { kind: 'IO' } }),
    )
    expect(lease.fault !== null).toBe(isFaulty)
  })

  it.each([
    ['nothing happens', { ms: LEASE_MS }, true],
    ['another takes over', failure(100, /two has taken over/), false],
    ['the operator aborts', failure(100, /aborted/), false],
  ])(
    'of another file is accepted after one lease only, when %s',
    async (event, end, isAccepted) => {
      const { clock, source, lease, start, depose } = setUp()
      const operator = new AbortController()
      await start()
      source.fault = new OtherFileFault('shop', source.path)
      if (event === 'another takes over') clock.setTimer(100, depose)
      if (event === 'the operator aborts') clock.setTimer(100, () => operator.abort())
      expect(await clock.timed(lease.acceptData(operator.signal))).toEqual(end)
      expect(lease.wrongData === null).toBe(isAccepted)
    },
  )
})

describe('the end of a lease', () => {
  it('by a release frees the writes of all checks', async () => {
    const { clock, source, calls, lease, start } = setUp()
    await start()
    lease.command(NO_POLICY)
    await clock.pass(10_000)
    lease.handleError(new MeshError('ERR_PROTOCOL', 'the engine is confused'))
    await lease.confirmWrite()
    source.fault = gone
    lease.refresh()
    await clock.pass(0)
    expect([lease.obstacle, lease.fault, clock.pending]).toEqual([null, null, 0])
    expect(calls).toEqual(['setAgreed false', 'commitSchemaAlone false'])
  })

  it('by a takeover refuses all callers at once, and logs no more', async () => {
    const { clock, log, source, lease, start, depose } = setUp()
    await start()
    depose()
    await clock.pass(0)
    for (const wait of [
      () => lease.admit(250),
      () => lease.confirmWrite(),
      () => lease.untilAgreed(),
    ])
      expect(await clock.timed(wait())).toEqual(failure(0, /two has taken over/))
    expect(await clock.timed(lease.confirmRead())).toEqual({ ms: 0, value: false })
    source.fault = gone
    lease.refresh()
    expect(log.lines).toEqual([])
  })

  it('by a stop ends waiting commits, the link and all timers', async () => {
    const { mesh, clock, lease, start } = setUp()
    await start(B)
    mesh.answer = hangs
    clock.setTimer(100, () => void lease.close())
    expect(await clock.timed(lease.confirmWrite())).toEqual(failure(100, /may be lost/))
    expect([mesh.openStreams, clock.pending]).toEqual([0, 0])
  })
})
