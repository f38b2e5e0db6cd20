import { expect, it } from 'vitest'
import { Turn } from '../../../../../src/engines/postgres/pool/core/turn.ts'

it('is longer for a session that is dear to move', () => {
  const turn = new Turn()
  let done = 1
  while (turn.keepUntilMs(done, 10, 10, true) > done) done++
  expect(done).toBe(64)
})

it.each([
  [1, 10, 16],
  [50, 10, 10],
  [600, 10, 1],
  [1, 2_000, 10],
])(
  'with transactions of %i ms and %i waiters for 10 connections, a turn has %i',
  (ms, waiters, count) => {
    const turn = new Turn()
    let done = 1
    while (turn.keepUntilMs(done * ms, 10, waiters) > done * ms) done++
    expect(done).toBe(count)
  },
)
