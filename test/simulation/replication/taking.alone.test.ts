/** The taker of a handover, with a scripted giver. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { pause } from '../../../src/base/time/clock.ts'
import { Taking } from '../../../src/databases/replication/handover/taking.ts'
import type { Question } from '../../../src/databases/replication/wire/handover.ts'
import { done, DriverClock, failure, fake, like } from '../../support/drivers.ts'
import { createRecordingLog } from '../../support/log.ts'
import { A, B, HELD } from '../../unit/databases/replication/takeover/core/fixtures.ts'

const ANSWERS = {
  prepare: { type: 'prepared', stamp: HELD },
  pause: { type: 'paused', stamp: HELD, id: 'id' },
  commit: { type: 'refused' },
  cancel: { type: 'done' },
}
const UNDECIDED = { commit: { type: 'working' } }

function setUp(script: Record<string, object> = {}, stopsAt?: string) {
  const [disk, clock, log] = [new LoneDisk(), new DriverClock(), createRecordingLog()]
  const { store, contents } = fakeStore()
  const until = (holds: () => boolean, ms: number) => (holds() ? done() : pause(clock, ms))
  const follower = { store, served: HELD, until }
  const replica = {
    follower,
    role: 'replica',
    unready: null,
    savedRole: null as object | null,
    untilSettled: done,
    primaryPathOf: () => `${disk.path}/shop.duckdb`,
    exclusively: (_: unknown, work: () => Promise<void>) => work(),
    saveRole: (role: object | null): Promise<unknown> =>
      Promise.resolve((replica.savedRole = role)),
  }
  const copies = [{ ...A, role: 'source', isUp: true, takesWrites: true }]
  const answers: Record<string, object> = { ...ANSWERS, ...script }
  const asked: Question[] = []
  const ask = (_: unknown, question: Question) => {
    asked.push(question)
    const answer = answers[question.ask]
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer)
  }
  const closing = new AbortController()
  const peers = { copies: () => copies, sourceInUse: () => null }
  const isStopping = () => asked.some((question) => question.ask === stopsAt)
  const taking = new Taking(
    fake({
      replica,
      database: 'shop',
      self: B,
      peers,
      ask,
      isStopping,
      signal: closing.signal,
      clock,
      log,
    }),
  )
  const repeat = async (isForced?: boolean) => {
    for (let isRepeat = false; !(await taking.take(isRepeat, isForced));) isRepeat = true
  }
  const take = (isForced?: boolean) => clock.timed(repeat(isForced))
  const steps = () => asked.map((question) => question.ask).join(' ')
  return {
    disk,
    clock,
    log,
    contents,
    follower,
    replica,
    copies,
    answers,
    asked,
    closing,
    taking,
    take,
    steps,
  }
}

describe('a handover does not begin', () => {
  it.each([
    [
      'for data files',
      { engine: { isReadOnly: true } },
      failure(0, /data files/, { code: 'ERR_DATABASE_UNKNOWN', nextStep: like(/at their source/) }),
    ],
    ['at a plain copy', { follower: null }, failure(0, /a file of its own/)],
    [
      'at a copy that refuses its source',
      { follower: { isRefusing: true, problem: new Error('rewound') } },
      failure(0, /the writes: rewound/),
    ],
    ['at the primary', { role: 'primary' }, { ms: 0 }],
  ])('%s', async (_, fields, end) => {
    const { replica, take, steps } = setUp()
    Object.assign(replica, fields)
    expect([await take(), steps()]).toEqual([end, ''])
  })

  it('without a source that writes', async () => {
    const { copies, take } = setUp()
    for (const copy of copies) copy.takesWrites = false
    expect(await take()).toEqual(failure(0, /one only reads shop/))
    copies.length = 0
    expect(await take()).toEqual(failure(0, /is down/))
  })
})

describe('a handover is called off, and leaves nothing behind', () => {
  it.each([
    [
      'a refusal',
      {},
      'prepare pause commit cancel',
      failure(0, /has resumed/, { nextStep: like(/log of one/) }),
    ],
    [
      'an odd preparation',
      { prepare: { type: 'done' } },
      'prepare cancel',
      failure(0, /answered done/),
    ],
    [
      'an odd pause',
      { pause: { type: 'done' } },
      'prepare pause cancel',
      failure(0, /answered done/),
    ],
    [
      'a denial',
      { prepare: new MeshError('ERR_FORBIDDEN', 'denied') },
      'prepare cancel',
      failure(0, /denied/, { code: 'ERR_FORBIDDEN' }),
    ],
    [
      'a state of another run',
      { prepare: { ...ANSWERS.prepare, stamp: { ...HELD, run: 'other' } } },
      'prepare cancel',
      failure(30_000, /did not catch up/),
    ],
    [
      'a missed last state',
      { pause: { ...ANSWERS.pause, stamp: { ...HELD, sequence: 51 } } },
      'prepare pause cancel',
      failure(5_000, /did not catch up/),
    ],
  ])('after %s', async (_, script, questions, end) => {
    const { disk, replica, take, steps } = setUp(script)
    expect([await take(), steps(), replica.savedRole, disk.list(disk.path)]).toEqual([
      end,
      questions,
      null,
      [],
    ])
  })

  it('if a block of the copy has other bytes, or the copy has no state', async () => {
    const { contents, follower, take } = setUp()
    contents.set('shop.duckdb', Buffer.from('junk'))
    expect(await take()).toEqual(failure(0, /changed while it was read/))
    follower.store.served = null
    expect(await take()).toEqual(failure(0, /did not catch up/))
  })

  it('but the grant of an earlier handover', async () => {
    const { replica, take } = setUp()
    const before = (replica.savedRole = { part: 'follower', grant: { id: 'old' }, offer: null })
    await take()
    expect(replica.savedRole).toEqual(before)
  })
})

it.each([
  [true, HELD],
  [undefined, undefined],
])('names its own state only if it is forced: %s', async (isForced, held) => {
  const { asked, take } = setUp()
  await take(isForced)
  expect(asked[0]).toEqual({ ask: 'prepare', database: 'shop', held })
})

describe('an undecided offer', () => {
  it('is reported once after 10 s, and a second command joins it', async () => {
    const { clock, log, answers, taking, steps } = setUp(UNDECIDED)
    await clock.pass(60_000)
    await clock.timed(taking.take(false))
    taking.resume()
    await clock.pass(7_999)
    expect(log.lines).toEqual([])
    await clock.pass(1)
    expect(log.lines).toEqual([like(/is not finished: the primary has answered working/)])
    expect(await clock.timed(taking.take(false))).toEqual(failure(2_000, /is not finished/))
    expect(log.lines.length).toBe(1)
    Object.assign(answers, ANSWERS)
    expect(await clock.timed(taking.close())).toEqual({ ms: 500 })
    await expect(taking.take(true)).rejects.toThrow('has resumed')
    expect(steps()).toMatch(/^prepare pause (commit )+cancel$/)
  })

  it('stays, with its synced file, when the node stops', async () => {
    const { disk, clock, replica, closing, take } = setUp(UNDECIDED)
    clock.setTimer(100, () => closing.abort())
    expect(await take()).toEqual(failure(100, /stops serving it/))
    disk.cutPower()
    expect(replica.savedRole).toMatchObject({ offer: { id: 'id', ...A } })
    expect(disk.text('.shop.duckdb.handover/shop.duckdb')).toBe('data')
  })

  it('names the new work file before it places it, if the first one was lost', async () => {
    const { disk, clock, replica, answers, taking } = setUp(UNDECIDED)
    await clock.timed(taking.take(false))
    disk.remove(`${disk.path}/.shop.duckdb.handover`)
    answers['commit'] = { type: 'granted', history: {} }
    Object.assign(replica, { folder: disk.path, becomeSource: done })
    expect(await clock.timed(taking.take(true))).toEqual({ ms: 500, value: true })
    const inode = String(disk.get(replica.primaryPathOf()).number)
    expect(replica.savedRole).toMatchObject({ offer: { id: 'id', inode } })
  })

  it('ends when a takeover promotes the copy', async () => {
    const { clock, replica, taking } = setUp(UNDECIDED)
    clock.setTimer(100, () => Object.assign(replica, { follower: null, role: 'primary' }))
    expect(await clock.timed(taking.take(false))).toEqual({ ms: 500, value: true })
  })
})

describe('a primary that has stepped aside', () => {
  function besideFaultyPrimary() {
    const made = setUp()
    const orders: boolean[] = []
    const successor = {
      mayReplaceWriter: true,
      force: (isWanted: boolean) => orders.push(isWanted),
    }
    Object.assign(made.replica, { successor })
    return { ...made, orders }
  }

  it('is taken over without a question', async () => {
    const { clock, replica, orders, take, steps } = besideFaultyPrimary()
    clock.setTimer(700, () => (replica.role = 'primary'))
    expect([await take(), orders.at(-1), steps()]).toEqual([{ ms: 1_000 }, true, ''])
  })

  it('counts as taken over if that happens at the last moment', async () => {
    const { clock, replica, take } = besideFaultyPrimary()
    clock.setTimer(29_900, () => (replica.role = 'primary'))
    expect(await take()).toEqual({ ms: 30_000 })
  })

  it('is given up 30 s after the last new command', async () => {
    const { clock, orders, taking, take } = besideFaultyPrimary()
    await clock.timed(taking.take(false))
    expect([await take(), orders.at(-1)]).toEqual([failure(30_000, /has not finished/), false])
  })
})

describe('a taker that stops', () => {
  it.each([
    ['prepare', 'prepare cancel'],
    ['pause', 'prepare pause cancel'],
  ])('calls the handover off after %s', async (stopsAt, expected) => {
    const { clock, taking, replica, steps } = setUp({}, stopsAt)
    await clock.timed(taking.take(false).catch(() => undefined))
    await expect(taking.take(true)).rejects.toThrow(/is stopping/)
    expect([steps(), replica.savedRole]).toEqual([expected, null])
  })

  it('stays until the paused giver has decided', async () => {
    const { clock, taking, answers, steps } = setUp(UNDECIDED, 'commit')
    await clock.timed(taking.take(false))
    answers['commit'] = ANSWERS.commit
    const stepsAtLeave = taking.untilUnpaused().then(steps)
    await clock.timed(stepsAtLeave)
    expect(await stepsAtLeave).toMatch(/commit cancel$/)
  })
})
