import { expect, it } from 'vitest'
import { ClientRecord } from '../../../../src/databases/copies/client-record.ts'
import { SeenStates } from '../../../../src/databases/copies/seen-states.ts'
import { VirtualClock } from '../../../support/clock.ts'

const NEVER = new Promise<never>(() => undefined)

/** A copy without a position hangs. */
function setUp(positions: Record<string, number>, lost = '', isStarved = false) {
  const clock = new VirtualClock()
  const asked: string[] = []
  const positionAt = (peerId: string) => {
    asked.push(peerId)
    return peerId in positions ? Promise.resolve(String(positions[peerId])) : NEVER
  }
  const states = new SeenStates({
    positionAt,
    askCommitted: () => positionAt('primary'),
    ask: (peerId, position) => Promise.resolve((positions[peerId] ?? 0) >= Number(position)),
    isSuperseded: (position) => position === lost,
    isStarved: () => isStarved,
    clock,
  })
  return { clock, asked, states, client: new ClientRecord() }
}

it('compares a copy with the state soon after the read, not with a later one', async () => {
  const positions = { peer: 2, local: 1 }
  const { clock, states, client } = setUp(positions)
  states.handleRead(client, 'peer')
  await clock.pass(100)
  positions.peer = 3
  expect(await states.isMissingAt(client, 'local')).toBe(true)
  positions.local = 2
  expect(await states.isMissingAt(client, 'local')).toBe(false)
  expect(states.isKnownAt(client, 'local')).toBe(true)
  states.handleRead(client, 'peer')
  expect(await states.isMissingAt(client, 'local')).toBe(true)
})

it.each([
  [10, false],
  [2, true],
])('asks %d times a second for clients that stay with their peer', async (times, isStarved) => {
  const { clock, asked, states, client } = setUp({ peer: 1 }, '', isStarved)
  for (let ms = 0; ms < 950; ms++) {
    states.handleRead(client, 'peer')
    await clock.pass(1)
  }
  expect(asked).toHaveLength(times)
  expect(states.isKnownAt(client, 'peer')).toBe(true)
})

it('doubts after a peer that hangs, until the primary answers for it', async () => {
  const positions: Record<string, number> = { local: 1 }
  const { clock, states, client } = setUp(positions)
  states.handleRead(client, 'peer')
  await clock.pass(2_000)
  positions['primary'] = 1
  expect(await states.isMissingAt(client, 'local')).toBe(true)
  expect(await states.isMissingAt(client, 'local')).toBe(true)
  await clock.pass(1_000)
  expect(await states.isMissingAt(client, 'local')).toBe(false)
})

it('forgets a state from before a failover', async () => {
  const { states, client } = setUp({ peer: 2, primary: 2, local: 1 }, '2')
  states.handleRead(client, 'peer')
  expect(await states.isMissingAt(client, 'local')).toBe(false)
})
