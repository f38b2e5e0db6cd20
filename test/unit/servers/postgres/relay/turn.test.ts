import { expect, it } from 'vitest'
import { Turn } from '../../../../../src/servers/postgres/relay/turn.ts'

it.each([
  [0.1, 64],
  [50, 5],
  [300, 1],
])('with transactions of %d ms, a turn has %i', (ms, count) => {
  const turn = new Turn()
  let done = 1
  while (turn.pause(done * ms)) turn.resume(done++ * ms)
  expect(done).toBe(count)
})

it('a client that keeps pausing has none, until it is busy again', () => {
  const turn = new Turn()
  const run = (nowMs: number) => {
    turn.resume(nowMs)
    turn.begin(nowMs)
    return turn.pause(nowMs)
  }
  expect([0, 1_000, 2_000, 2_001].map(run)).toEqual([true, true, false, true])
})
