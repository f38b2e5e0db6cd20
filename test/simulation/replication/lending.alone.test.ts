/** A node lends its writes for a restart, and takes them back. The handovers are fakes. */
import { LoneDisk } from './lone-disk.ts'
import { describe, expect, it } from 'vitest'
import { pause } from '../../../src/base/time/clock.ts'
import { Handovers } from '../../../src/databases/replication/handover/handovers.ts'
import { DriverClock, fake, like } from '../../support/drivers.ts'
import { createRecordingLog } from '../../support/log.ts'
import { A, SYNC } from '../../unit/databases/replication/takeover/core/fixtures.ts'

const FOLLOWER = {
  role: 'follower',
  isUp: true,
  ready: true,
  roundTripMs: 5,
  lagMs: 0,
  mayWrite: true,
}

/** The other copies are called b, c and d. */
function setUp(others: object[], own = {}) {
  const [disk, clock, log] = [new LoneDisk(), new DriverClock(), createRecordingLog()]
  const copies = others.map((other, index) => ({
    ...FOLLOWER,
    peerId: 'bcd'[index],
    name: 'bcd'[index],
    ...other,
  }))
  const closing = new AbortController()
  const replica = fake({
    database: 'shop',
    folder: disk.path,
    role: 'primary',
    policy: null,
    closing: closing.signal,
    beforeClose: () => undefined,
    ...own,
  })
  const mayTakeWrites = (peerId: string) => copies.find((copy) => copy.peerId === peerId)?.mayWrite
  const mesh = {
    request: () =>
      Promise.reject(
        new Error('no stream', {
          cause: Object.assign(new Error(), { name: 'UnsupportedProtocolError' }),
        }),
      ),
  }
  const handovers = new Handovers(
    fake({
      membership: { self: A, mesh },
      isStopping: () => false,
      databases: { get: () => ({ candidates: () => copies }) },
      peersOf: () => ({ copies: () => copies, mayTakeWrites, sourceInUse: () => null }),
      clock,
      log,
    }),
  )
  const asked: string[] = []
  const promoteWith = (outcome: (isRepeat: boolean) => Promise<boolean>) => {
    handovers.promote = (_, { peerId }, isRepeat) => {
      if (!isRepeat) asked.push(peerId)
      return outcome(isRepeat)
    }
  }
  const isLent = () => disk.text('lent') !== undefined
  return { disk, clock, log, closing, replica, handovers, asked, promoteWith, isLent }
}

const refuses = () => Promise.reject(new Error('it is busy'))

describe('lending', () => {
  it.each([
    ['the two nearest', [{ roundTripMs: 9 }, { roundTripMs: 7 }, {}], 'dc'],
    ['an unmeasured one last', [{ roundTripMs: null }, {}], 'cb'],
    ['one that lags by 2 s last', [{ roundTripMs: 1, lagMs: 2_000 }, { lagMs: 1_999 }], 'cb'],
    ['one without a source last', [{ roundTripMs: 1, isOrphaned: true }, {}], 'cb'],
    ['one with an unknown lag in its turn', [{}, { roundTripMs: 1, lagMs: null }], 'cb'],
    ['none that is down or does not follow', [{ isUp: false }, { role: 'plain' }, {}], 'd'],
    ['none that is unready or may not write', [{ ready: false }, { mayWrite: false }, {}], 'd'],
  ])('asks %s', async (_, others, order) => {
    const { log, replica, handovers, asked, promoteWith, isLent } = setUp(others)
    promoteWith(refuses)
    await handovers.lend(replica, true)
    expect([asked.join(''), isLent(), log.lines]).toEqual([
      order,
      false,
      [like(/wait while this node restarts: it is busy/)],
    ])
  })

  it('says nothing about a database without followers', async () => {
    const { log, replica, handovers } = setUp([{ role: 'plain' }])
    await handovers.lend(replica, true)
    expect(log.lines).toEqual([])
  })

  it.each([true, false])('notes on disk that the writes return: %s', async (takesBack) => {
    const { replica, handovers, asked, promoteWith, isLent } = setUp([{}, {}])
    promoteWith((isRepeat) => Promise.resolve(isRepeat))
    await handovers.lend(replica, takesBack)
    expect([asked, isLent()]).toEqual([['b'], takesBack])
  })

  it('waits two minutes, and keeps its note if the writes have left', async () => {
    const { clock, log, replica, handovers, promoteWith, isLent } = setUp([{}], {
      role: 'replica',
      policy: SYNC,
    })
    promoteWith(() => pause(clock, 2_000).then(() => false))
    expect(await clock.timed(handovers.lend(replica, true))).toEqual({ ms: 120_000 })
    expect([isLent(), log.lines]).toEqual([true, [like(/for a takeover: .* longer than 120 s/)]])
  })
})

describe('taking back', () => {
  const primary = { role: 'source', takesWrites: true }

  it.each([
    ['is tried three times', { lagMs: 0 }, [primary], 1_500, 'aaa'],
    ['waits for a copy that lags', { lagMs: 2_000 }, [primary], 120_000, ''],
    ['waits for a known lag', { lagMs: null }, [primary], 120_000, ''],
    ['waits for a primary', { lagMs: 0 }, [], 120_000, ''],
    ['is not needed at a primary', null, [], 0, ''],
  ])('%s', async (_, follower, others, ms, tries) => {
    const { disk, clock, replica, handovers, asked, promoteWith, isLent } = setUp(others, {
      follower,
    })
    disk.put('lent', '')
    promoteWith(refuses)
    expect([await clock.timed(handovers.resume(replica)), asked.join(''), isLent()]).toEqual([
      { ms },
      tries,
      false,
    ])
  })

  it('needs the note, which stays for the next start if the node stops', async () => {
    const { disk, clock, closing, replica, handovers, isLent } = setUp([], { follower: {} })
    expect(await clock.timed(handovers.resume(replica))).toEqual({ ms: 0 })
    disk.put('lent', '')
    clock.setTimer(700, () => closing.abort())
    expect([await clock.timed(handovers.resume(replica)), isLent()]).toEqual([{ ms: 700 }, true])
  })
})
