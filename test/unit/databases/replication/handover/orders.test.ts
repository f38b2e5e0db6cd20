/** A peer or an operator orders a copy to take the writes. */
import { expect, it } from 'vitest'
import { Handovers } from '../../../../../src/databases/replication/handover/handovers.ts'
import { decodeAnswer, encode } from '../../../../../src/databases/replication/wire/handover.ts'
import { DriverClock, failure, fake, NEVER } from '../../../../support/drivers.ts'
import { B } from '../takeover/core/fixtures.ts'

/** The copy begins a takeover that never ends. */
function setUp(fields: object | null = {}) {
  const clock = new DriverClock()
  const successor = { mayReplaceWriter: true, force: () => undefined }
  const replica = fields && { closing: NEVER, beforeClose: () => undefined, successor, ...fields }
  const checked: unknown[] = []
  const check = (...given: unknown[]) => checked.push(given) > 0
  const handovers = new Handovers(
    fake({
      membership: { self: B, nameOf: String, permissions: { check, allows: check } },
      replicaOf: () => replica,
      peersOf: () => ({}),
      isStopping: () => false,
      clock,
    }),
  )
  const question = encode({ ask: 'take', database: 'shop', isRepeat: false })
  const order = () => clock.timed(handovers.answer('a', question).then(decodeAnswer))
  return { clock, checked, handovers, order }
}

it('checks the rights of the peer that asks, and says that the work goes on', async () => {
  const { checked, order } = setUp()
  expect((await order()).value).toEqual({ type: 'working' })
  expect(checked).toEqual([
    ['writes', { remote: { kind: 'peer', peerId: 'a' }, visited: [] }],
    ['settings', ['a']],
  ])
})

it.each([
  ['is missing', null],
  ['closes', { closing: AbortSignal.abort() }],
])('is refused if the copy %s', async (_, fields) => {
  expect(await setUp(fields).order()).toEqual(failure(0, /two has no copy/))
})

it.each([
  ['its time is up', NEVER, failure(30_000, /has not finished/)],
  ['the operator aborts', AbortSignal.abort(), failure(500, /aborted/)],
])('ends a forced order when %s', async (_, signal, end) => {
  const { clock, handovers } = setUp()
  expect(await clock.timed(handovers.force('shop', signal))).toEqual(end)
})
