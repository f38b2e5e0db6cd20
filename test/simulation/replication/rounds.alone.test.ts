/** Each end of a round by itself: the shipper, the receiver and its file. */
import { fakeStore, LoneDisk } from './lone-disk.ts'
import { describe, expect, it } from 'vitest'
import { DUCKDB_HEAD_BYTES } from '../../../src/databases/replication/core/blocks.ts'
import { hashOf } from '../../../src/databases/replication/hashes.ts'
import { placeOf } from '../../../src/databases/replication/takeover/core/log-tail.ts'
import { Receiver } from '../../../src/databases/replication/takeover/receiver.ts'
import { Shipper } from '../../../src/databases/replication/takeover/shipper.ts'
import { TailFile } from '../../../src/databases/replication/takeover/tail-file.ts'
import { DriverClock, fake } from '../../support/drivers.ts'
import { entryOf, logHeaderOf, newFile } from './database-file.ts'

const MIB = 2 ** 20

describe('the shipper', () => {
  const place = { run: 'run', head: hashOf(newFile().subarray(0, DUCKDB_HEAD_BYTES)), logBytes: 0 }

  /** The follower takes a second for each answer. */
  function setUp(answerAt: (seconds: number) => object) {
    const [disk, clock] = [new LoneDisk(), new DriverClock()]
    const asked: string[] = []
    const ask = ({ type }: { type: string }) => {
      clock.advance(1_000)
      return Promise.resolve({ type: 'held', sequence: 5, place, ...answerAt(asked.push(type)) })
    }
    const source = {
      path: disk.put('shop.duckdb'),
      history: { run: 'run' },
      position: () => ({ sequence: 5 }),
    }
    return {
      disk,
      asked,
      shipper: new Shipper(fake({ database: 'shop', source, link: { ask }, clock })),
    }
  }

  it.each([
    ['stays behind', 30, () => ({ sequence: 4 })],
    ['has another run', 30, () => ({ place: { ...place, run: 'other' } })],
    ['stalls', 40, (seconds: number) => ({ sequence: 4, doneBytes: Math.min(seconds, 10) })],
    ['fetches for ever', 600, (seconds: number) => ({ sequence: 4, doneBytes: seconds })],
  ])('gives up on a follower that %s after %i s', async (_, seconds, answerAt) => {
    const { asked, shipper } = setUp(answerAt)
    await expect(shipper.ship()).rejects.toThrow(`within ${seconds} s`)
    expect(asked.length).toBe(seconds)
  })

  it('sends the log, and names a state if the follower has another log', async () => {
    const { asked, shipper } = setUp((seconds) =>
      seconds < 3 ? {} : { place: { ...place, head: 'other' } },
    )
    for (let round = 0; round < 4; round++) await shipper.ship()
    expect(asked).toEqual(['state', 'log', 'log', 'state', 'state'])
  })

  it.each([
    [0, ['state', 'log']],
    [1, ['state', 'log', 'state']],
  ])('counts a commit as shipped only if no byte is missing: %i', async (missing, questions) => {
    const log = Buffer.concat([logHeaderOf(0), entryOf('rows'), entryOf('commit')])
    const { disk, asked, shipper } = setUp((seconds) =>
      seconds === 1 ? {} : { place: { ...place, logBytes: log.length - missing } },
    )
    await shipper.ship()
    disk.put('shop.duckdb.wal', log)
    await shipper.ship()
    expect(asked).toEqual(questions)
  })

  it('refuses an answer to another question', async () => {
    await expect(setUp(() => ({ type: 'rival' })).shipper.ship()).rejects.toThrow('answered rival')
  })
})

describe('the receiver', () => {
  function setUp(fields = {}) {
    const disk = new LoneDisk()
    const { store, state } = fakeStore()
    const follower = {
      store,
      served: state.stamp,
      until: (holds: () => boolean) => Promise.resolve(holds()),
      ...fields,
    }
    const open = () => new Receiver(disk.path, fake(follower))
    const receiver = open()
    const send = (text: string, place = {}) =>
      receiver.receive(
        { type: 'log', database: 'shop', place: { ...placeOf(state), ...place } },
        Buffer.from(text),
      )
    const askFor = (run: string, sequence: number) =>
      receiver.receive({ type: 'state', database: 'shop', run, sequence }, Buffer.alloc(0))
    return { disk, store, state, open, receiver, send, askFor }
  }

  it('has what it confirms after a power cut', async () => {
    const { disk, state, open, receiver, send } = setUp()
    expect([(await receiver.logAfter(state)).length, receiver.place, disk.list(disk.path)]).toEqual(
      [0, null, []],
    )
    await send('ab')
    expect(await send('bcd', { logBytes: 4 })).toEqual({
      type: 'held',
      sequence: 50,
      place: { ...placeOf(state), logBytes: 7 },
    })
    disk.cutPower()
    expect([receiver.place?.logBytes, String(await open().logAfter(state))]).toEqual([7, 'abcd'])
  })

  it.each([{ logBytes: 4 }, { logBytes: 1 }, { head: 'other' }])(
    'writes no piece that does not continue its log: %j',
    async (place) => {
      const { disk, send } = setUp()
      await send('ab', place)
      expect(disk.text('synced.log')).toBe('')
    },
  )

  it('reports its progress towards a state', async () => {
    const { askFor } = setUp({ progress: { doneBytes: 9 } })
    expect(await askFor('run', 51)).toMatchObject({ sequence: 50, doneBytes: 9 })
  })

  it('refuses a state that a stuck copy lacks', async () => {
    const { askFor } = setUp({ isStuck: true, problem: new Error('disk full') })
    await askFor('run', 50)
    await expect(askFor('run', 51)).rejects.toThrow('disk full')
    await expect(askFor('other', 50)).rejects.toThrow('disk full')
  })

  it('refuses without a whole copy, and once it closes', async () => {
    const { store, receiver, send, askFor } = setUp({ served: null })
    store.served = null
    await expect(askFor('run', 50)).rejects.toThrow('not whole')
    expect(receiver.place).toBeNull()
    const refusals = [send('a'), send('b')].map((round) =>
      expect(round).rejects.toThrow('stopped following'),
    )
    await Promise.all([receiver.close(), ...refusals])
  })
})

describe('the file of confirmed commits', () => {
  const at = (logBytes: number) => ({ run: 'run', head: 'head', logBytes })

  async function setUp() {
    const disk = new LoneDisk()
    const path = `${disk.path}/tail`
    const tail = await TailFile.open(path)
    const append = (offset: number, size: number, served = 0) =>
      tail.append({ ...at(offset), bytes: Buffer.alloc(size, 1) }, at(served))
    const endOnDisk = async (served = 0) => (await TailFile.open(path)).endOf(at(served)).logBytes
    return { disk, file: disk.get(path), tail, append, endOnDisk }
  }

  it.each([3, 8, 20, -1])('drops a last entry that is torn at byte %i', async (end) => {
    const { disk, file, append, endOnDisk } = await setUp()
    await append(0, 10)
    const whole = file.content
    await append(10, 10)
    disk.truncate(file, end + (end < 0 ? file.content : whole).length)
    expect([await endOnDisk(), file.durable]).toEqual([10, whole])
  })

  it('is emptied from 1 MiB on, once the served state has all of it', async () => {
    const { file, append, endOnDisk } = await setUp()
    await append(0, 10)
    await append(10, MIB, 10)
    await append(MIB + 10, 10, 10)
    expect(await endOnDisk()).toBe(MIB + 20)
    await append(MIB + 20, 10, MIB + 20)
    expect([file.content.length < 100, await endOnDisk(MIB + 20)]).toEqual([true, MIB + 30])
  })

  it('takes no piece beyond 32 MiB', async () => {
    const { tail, append } = await setUp()
    await append(0, 32 * MIB)
    await append(32 * MIB, 1)
    expect(tail.endOf(at(0))).toEqual(at(32 * MIB))
  })
})
