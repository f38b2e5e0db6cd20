import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import {
  freshState,
  type LinkReceiver,
  type ServerLink,
} from '../../../../../../src/engines/postgres/links/server-link.ts'
import { LaneGroup } from '../../../../../../src/servers/postgres/relay/lanes/lane-group.ts'
import {
  isSingleRun,
  LaneStatement,
} from '../../../../../../src/servers/postgres/relay/lanes/lane-statement.ts'
import { ServerMessages } from '../../../../../../src/servers/postgres/wire/server-messages.ts'
import { VirtualClock } from '../../../../../support/clock.ts'
import { client } from '../../../../../support/postgres-messages.ts'

const BIND = client.bind({ statement: 's' })
const RUN = Buffer.concat([BIND, client.execute(), client.sync()])
const IDENTITY_ROW = Buffer.from('D\0\0\0\x0b\0\x01\0\0\0\x01i')
const ANSWER = new ServerMessages()
  .signal('2')
  .commandComplete('SELECT 0')
  .readyForQuery('I')
  .take()

/** A group whose lane is busy with the reads `a` and `b`. */
async function busyGroup() {
  const clock = new VirtualClock()
  const loop = { idleMs: 0 }
  const events: string[] = []
  const link = {
    state: freshState(new Map()),
    write: vi.fn(),
    park: vi.fn(),
    unpark: vi.fn(),
    release: vi.fn(),
  }
  const borrow = vi.fn((_: LinkReceiver) => Promise.resolve(link as unknown as ServerLink))
  const twins = { pool: {}, login: '', borrow }
  const group = new LaneGroup({
    twins,
    settings: '',
    identity: 'i',
    clock,
    idleMs: () => loop.idleMs,
  })
  const message = client.parse('SELECT', 's')
  const statement = new LaneStatement({ message, parameters: null, columns: null })
  const offer = async (...names: string[]) => {
    for (const name of names) {
      const sender = {
        handleAnswer: (_: unknown, answer: Buffer) =>
          events.push(answer.equals(ANSWER) ? name : 'garbled'),
        handleReturned: () => events.push(`${name} returned`),
      }
      group.offer({ statement, messages: RUN, sender })
    }
    await nextTurn()
  }
  const answer = async (...parts: Buffer[]) => {
    for (const part of parts) borrow.mock.calls[0]?.[0].handleData(part)
    await nextTurn()
  }
  await offer('x', 'y')
  await answer(ANSWER, IDENTITY_ROW, ANSWER, ANSWER)
  await offer('a', 'b')
  await answer(statement.description, ANSWER)
  expect(events.splice(0)).toEqual(['x returned', 'y returned'])
  return { clock, loop, events, link, statement, offer, answer }
}

describe('a lane group', () => {
  it('sends the reads that have waited in one write, however the answers are cut', async () => {
    const { events, link, offer, answer } = await busyGroup()
    await offer('c')
    await offer('d')
    await answer(...[...ANSWER, ...ANSWER].map((byte) => Buffer.of(byte)))
    await answer(Buffer.concat([ANSWER, ANSWER]))
    expect(events).toEqual(['a', 'b', 'c', 'd'])
    expect(link.write).toHaveBeenCalledTimes(3)
  })

  it('lets no read wait once the node has idled for the lane', async () => {
    const { loop, events, offer, answer } = await busyGroup()
    await offer('c', 'd')
    loop.idleMs += 51
    await answer(ANSWER, ANSWER)
    await offer('e')
    expect(events).toEqual(['a', 'b', 'e returned'])
  })

  it('returns the waiting reads of a stalled lane, and cuts it in the end', async () => {
    const { clock, events, link, offer } = await busyGroup()
    await offer('c')
    clock.advance(30)
    await nextTurn()
    expect(events).toEqual(['a returned', 'b returned', 'c returned'])
    clock.advance(5_000)
    expect(link.release.mock.calls).toEqual([['broken']])
  })

  it('bars a slow statement for a while', async () => {
    const { clock, statement, answer } = await busyGroup()
    clock.advance(29)
    await answer(ANSWER, ANSWER)
    expect([0, 10_000].map((ms) => statement.isBarred(clock.nowMs() + ms))).toEqual([true, false])
  })

  it('gives an unused connection back for a reset', async () => {
    const { clock, link, answer } = await busyGroup()
    await answer(ANSWER, ANSWER)
    clock.advance(5_000)
    expect([link.release.mock.calls, clock.pending]).toEqual([[['dirty']], 0])
  })
})

it.each([
  [true, [RUN]],
  [true, [BIND, client.describePortal(), client.execute(), client.sync()]],
  [false, [RUN, RUN]],
  [false, [BIND, client.execute('', 5), client.sync()]],
  [false, [BIND, client.execute(), client.flush()]],
  [false, [client.bind(), client.execute(), client.sync()]],
  [false, [client.bind({ statement: 's', portal: 'p' }), client.execute(), client.sync()]],
])('isSingleRun is %s for case %#', (expected, messages) => {
  expect(isSingleRun(Buffer.concat(messages))).toBe(expected)
})
