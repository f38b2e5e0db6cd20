import { expect, it } from 'vitest'
import {
  firstStep,
  Giver,
  grantedHistory,
  nextStep,
  PAUSE_MS_MAX,
} from '../../../../../src/databases/replication/core/handover.ts'

const ticket = { id: 'one', peerId: 'taker' }

function paused(): Giver {
  const giver = new Giver(null)
  giver.pause(100, ticket)
  return giver
}

it('grants the writes once, to the ticket for which they are paused and drained', () => {
  const giver = paused()
  expect([
    giver.pause(100, { ...ticket, id: 'two' }),
    giver.handleDrained('two'),
    giver.handleCommit(ticket),
  ]).toEqual([false, false, 'wait'])
  expect(giver.handleDrained('one')).toBe(true)
  for (const other of [
    { ...ticket, id: 'two' },
    { ...ticket, peerId: 'other' },
  ])
    expect(giver.handleCommit(other)).toBe('refused')
  expect([giver.handleCommit(ticket), giver.handleCommit(ticket)]).toEqual(['save', 'wait'])
  giver.handleCancel('taker')
  giver.handleTimeout(1e9)
  expect([giver.pausedFor, giver.nextDeadlineMs()]).toEqual(['one', null])
  giver.handleSaved(true)
  expect([giver.pausedFor, giver.handleCommit(ticket), giver.pause(0, ticket)]).toEqual([
    null,
    'granted',
    false,
  ])
  giver.handlePromoted()
  expect([giver.handleCommit(ticket), giver.pause(0, ticket)]).toEqual(['refused', true])
})

it('refuses a ticket whose grant was not saved', () => {
  const giver = paused()
  giver.handleDrained('one')
  giver.handleCommit(ticket)
  giver.handleSaved(false)
  expect([giver.handleCommit(ticket), giver.handleDrained('one')]).toEqual(['refused', false])
})

it('ends a pause after its time, or for its taker', () => {
  const [late, cancelled] = [paused(), paused()]
  late.handleTimeout(99 + PAUSE_MS_MAX)
  cancelled.handleCancel('other')
  expect([late.pausedFor, cancelled.pausedFor]).toEqual(['one', 'one'])
  late.handleTimeout(100 + PAUSE_MS_MAX)
  for (const giver of [late, cancelled]) giver.handleCancel('taker')
  expect([late.pausedFor, cancelled.pausedFor, late.nextDeadlineMs()]).toEqual([null, null, null])
})

it('lets a taker with an offer ask until it is granted or refused', () => {
  expect([firstStep(false), firstStep(true)]).toEqual(['prepare', 'commit'])
  expect(
    (['done', 'failed', 'refused'] as const).map((outcome) => nextStep('commit', outcome)),
  ).toEqual(['install', 'commit', 'withdraw'])
})

it.each([
  [undefined, 1_010],
  [7, 7],
])('ends the run of the giver in the history, up to %s', (until, sequence) => {
  const first = { run: 'first', sequence: 1, mark: null }
  const history = {
    identity: '1',
    epoch: 2,
    run: 'run',
    reserved: 10,
    ended: [first],
    origin: null,
  }
  expect(grantedHistory(history, 'id', until)).toEqual({
    ...history,
    epoch: 3,
    run: 'id',
    reserved: 1_010,
    ended: [first, { run: 'run', sequence, mark: null }],
  })
})
